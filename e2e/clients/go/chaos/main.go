// Load of the chaos tests by franz-go at its default settings: a producer, a reader of everything, a group of two.
// A second producer, the writer with the next number, is less patient, because by it is measured how long nobody was served:
// what it waits for shall be the cluster, not a connection that it still believes in.
//
// Each tick one record leaves for every partition. What was asked and answered is printed as `e2e/src/chaos/told.rs`
// reads it, with the time of the machine's monotonic clock. The line "stop" on standard input ends the producer once
// all is answered; the end of standard input ends the rest.
// Run: go run . BOOTSTRAP TOPIC PARTITIONS WRITER TICK_MS
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// How long the impatient producer waits for a broker.
const patience = time.Second

var (
	bootstrap, topic string
	partitions       int32
	tick             time.Duration
	out              = bufio.NewWriter(os.Stdout)
	printing         sync.Mutex
)

// The clock that other processes have, too; Go's own monotonic time counts from the start of the process.
func now() int64 {
	const clockMonotonic = 1
	var at syscall.Timespec
	syscall.Syscall(syscall.SYS_CLOCK_GETTIME, clockMonotonic, uintptr(unsafe.Pointer(&at)), 0)
	return at.Nano()
}

func tell(fact ...any) {
	printing.Lock()
	defer printing.Unlock()
	fmt.Fprintln(out, fact...)
}

func flush() {
	printing.Lock()
	defer printing.Unlock()
	out.Flush()
}

func client(more ...kgo.Opt) *kgo.Client {
	made, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(strings.Split(bootstrap, ",")...)}, more...)...)
	if err != nil {
		panic(err)
	}
	return made
}

// Kafka's name of an error, or how its words begin.
func name(err error) string {
	var known *kerr.Error
	if errors.As(err, &known) {
		return known.Message
	}
	words, _, _ := strings.Cut(err.Error(), ":")
	return strings.ReplaceAll(words, " ", "_")
}

var impatient = []kgo.Opt{
	kgo.ProduceRequestTimeout(patience / 2), kgo.RequestTimeoutOverhead(patience / 2), kgo.DialTimeout(patience / 8),
	kgo.MetadataMinAge(patience / 8), kgo.RetryBackoffFn(func(int) time.Duration { return patience / 8 }),
}

func produce(stop <-chan struct{}, writer int, settings ...kgo.Opt) {
	producer := client(append(settings, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	defer producer.Close()
	for number := 0; ; {
		for partition := range partitions {
			value := fmt.Sprintf("w%d-%d", writer, number)
			number++
			tell("send", value, partition, now())
			record := &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)}
			producer.Produce(context.Background(), record, func(record *kgo.Record, err error) {
				if err != nil {
					tell("fail", value, name(err), now())
				} else {
					tell("ack", value, record.Offset, now())
				}
			})
		}
		select {
		case <-stop:
			if err := producer.Flush(context.Background()); err != nil {
				tell("error", "producer", name(err))
			}
			tell("stopped")
			return
		case <-time.After(tick):
		}
	}
}

// One poll, told partition by partition; the positions behind it.
func poll(ctx context.Context, reader string, from *kgo.Client) map[int32]kgo.EpochOffset {
	began := now()
	fetches := from.PollFetches(ctx)
	ended := now()
	positions := map[int32]kgo.EpochOffset{}
	fetches.EachError(func(_ string, _ int32, err error) {
		if ctx.Err() == nil {
			tell("error", reader, name(err))
		}
	})
	fetches.EachPartition(func(fetched kgo.FetchTopicPartition) {
		if len(fetched.Records) == 0 {
			return
		}
		line := []any{"read", reader, fetched.Partition, began, ended}
		for _, record := range fetched.Records {
			line = append(line, record.Offset, string(record.Value))
			positions[record.Partition] = kgo.EpochOffset{Epoch: record.LeaderEpoch, Offset: record.Offset + 1}
		}
		tell(line...)
	})
	return positions
}

func readAll(ctx context.Context) {
	offsets := map[int32]kgo.Offset{}
	for partition := range partitions {
		offsets[partition] = kgo.NewOffset().AtStart()
	}
	reader := client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: offsets}))
	defer reader.Close()
	for ctx.Err() == nil {
		poll(ctx, "franz-go", reader)
	}
}

// A member commits what it was given before it asks for more.
func member(ctx context.Context, reader string) {
	from := client(
		kgo.ConsumerGroup("franz-go-group"), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, given map[string][]int32) {
			for _, partition := range given[topic] {
				tell("hold", reader, partition, now())
			}
		}),
	)
	defer from.CloseAllowingRebalance()
	for ctx.Err() == nil {
		if positions := poll(ctx, reader, from); len(positions) > 0 {
			commit(reader, from, positions)
		}
		from.AllowRebalance()
	}
}

func commit(reader string, from *kgo.Client, positions map[int32]kgo.EpochOffset) {
	began := now()
	failed := map[int32]string{}
	offsets := map[string]map[int32]kgo.EpochOffset{topic: positions}
	from.CommitOffsetsSync(context.Background(), offsets,
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
			for partition := range positions {
				if err != nil {
					failed[partition] = name(err)
				}
			}
			if response == nil {
				return
			}
			for _, answered := range response.Topics {
				for _, partition := range answered.Partitions {
					if err := kerr.ErrorForCode(partition.ErrorCode); err != nil {
						failed[partition.Partition] = name(err)
					}
				}
			}
		})
	ended := now()
	for partition, position := range positions {
		outcome := "done"
		if name, is := failed[partition]; is {
			outcome = name
		}
		tell("commit", reader, partition, began, ended, outcome, position.Offset)
	}
}

func main() {
	bootstrap, topic = os.Args[1], os.Args[2]
	writer, _ := strconv.Atoi(os.Args[4])
	count, _ := strconv.Atoi(os.Args[3])
	milliseconds, _ := strconv.Atoi(os.Args[5])
	partitions, tick = int32(count), time.Duration(milliseconds)*time.Millisecond
	ctx, end := context.WithCancel(context.Background())
	stop := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() { produce(stop, writer) })
	running.Go(func() { produce(stop, writer+1, impatient...) })
	running.Go(func() { readAll(ctx) })
	running.Go(func() { member(ctx, "franz-go-group/1") })
	running.Go(func() { member(ctx, "franz-go-group/2") })
	go func() {
		for range time.Tick(100 * time.Millisecond) {
			flush()
		}
	}()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		close(stop)
	}
	end()
	running.Wait()
	tell("end")
	flush()
}
