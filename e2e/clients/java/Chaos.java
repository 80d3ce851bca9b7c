// Load of the chaos tests by Apache's Java client at its default settings: a producer, a reader of everything, a group
// of two.
//
// Each tick one record leaves for every partition. What was asked and answered is printed as `e2e/src/chaos/told.rs`
// reads it, with the time of the machine's monotonic clock. The line "stop" on standard input ends the producer once
// all is answered; the end of standard input ends the rest.
// Run: java -cp "$LOGSPINE_KAFKA_LIBS/*" Chaos.java BOOTSTRAP TOPIC PARTITIONS WRITER TICK_MS
import java.io.BufferedOutputStream;
import java.io.PrintStream;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Chaos {
    static final Duration POLL = Duration.ofMillis(200);
    static final PrintStream out = new PrintStream(new BufferedOutputStream(System.out, 1 << 16), false);
    static final CountDownLatch stop = new CountDownLatch(1);
    static String bootstrap, topic, writer;
    static int partitions, tickMs;
    static volatile boolean isOver = false;

    public static void main(String[] args) throws Exception {
        bootstrap = args[0];
        topic = args[1];
        partitions = Integer.parseInt(args[2]);
        writer = args[3];
        tickMs = Integer.parseInt(args[4]);
        var running = List.of(
            new Thread(Chaos::produce), new Thread(Chaos::readAll),
            new Thread(() -> new Member("java-group/1").run()), new Thread(() -> new Member("java-group/2").run()));
        running.forEach(Thread::start);
        var flushing = new Thread(Chaos::flushOften);
        flushing.setDaemon(true);
        flushing.start();
        for (int read; (read = System.in.read()) >= 0; ) if (read == '\n') stop.countDown();
        isOver = true;
        for (Thread thread : running) thread.join();
        tell("end");
        out.flush();
        Runtime.getRuntime().halt(0);
    }

    /** One line at a time: threads share the output. */
    static void tell(Object... fact) {
        var line = new StringBuilder();
        for (Object word : fact) line.append(line.isEmpty() ? "" : " ").append(word);
        synchronized (out) {
            out.append(line.append('\n'));
        }
    }

    static void flushOften() {
        while (true) {
            synchronized (out) {
                out.flush();
            }
            try {
                Thread.sleep(100);
            } catch (InterruptedException never) {
                return;
            }
        }
    }

    /** Kafka's name of an error. */
    static String name(Throwable error) {
        Errors known = Errors.forException(error);
        return known == Errors.UNKNOWN_SERVER_ERROR ? error.getClass().getSimpleName() : known.name();
    }

    static void produce() {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "acks", "all");
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            int number = 0;
            do {
                for (int partition = 0; partition < partitions; partition++) {
                    String value = "w" + writer + "-" + number++;
                    tell("send", value, partition, System.nanoTime());
                    producer.send(new ProducerRecord<>(topic, partition, null, value), (metadata, error) -> {
                        if (error == null) tell("ack", value, metadata.offset(), System.nanoTime());
                        else tell("fail", value, name(error), System.nanoTime());
                    });
                }
            } while (!stop.await(tickMs, TimeUnit.MILLISECONDS));
        } catch (Exception error) {
            tell("error", "producer", name(error));
        }
        tell("stopped");
    }

    static KafkaConsumer<String, String> consumer(Map<String, Object> more) {
        var config = new HashMap<String, Object>(Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest"));
        config.putAll(more);
        return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    }

    /** One poll, told partition by partition; the positions behind it. */
    static Map<TopicPartition, OffsetAndMetadata> poll(String reader, KafkaConsumer<String, String> from) {
        var positions = new HashMap<TopicPartition, OffsetAndMetadata>();
        long began = System.nanoTime();
        try {
            var records = from.poll(POLL);
            long ended = System.nanoTime();
            for (TopicPartition partition : records.partitions()) {
                var line = new StringBuilder();
                for (var record : records.records(partition)) {
                    line.append(line.isEmpty() ? "" : " ").append(record.offset()).append(' ').append(record.value());
                    positions.put(partition, new OffsetAndMetadata(record.offset() + 1));
                }
                tell("read", reader, partition.partition(), began, ended, line);
            }
        } catch (RuntimeException error) {
            tell("error", reader, name(error));
        }
        return positions;
    }

    static void readAll() {
        try (var reader = consumer(Map.of())) {
            reader.assign(IntStream.range(0, partitions).mapToObj(index -> new TopicPartition(topic, index)).toList());
            while (!isOver) poll("java", reader);
        }
    }

    /** Commits what it was given before it asks for more. */
    record Member(String name) implements Runnable, ConsumerRebalanceListener {
        public void run() {
            try (var from = consumer(Map.of("group.id", "java-group", "enable.auto.commit", false))) {
                from.subscribe(List.of(topic), this);
                while (!isOver) {
                    var positions = poll(name, from);
                    if (!positions.isEmpty()) commit(from, positions);
                }
            }
        }

        void commit(KafkaConsumer<String, String> from, Map<TopicPartition, OffsetAndMetadata> positions) {
            long began = System.nanoTime();
            String outcome = "done";
            try {
                from.commitSync(positions);
            } catch (RuntimeException error) {
                outcome = Chaos.name(error);
            }
            long ended = System.nanoTime();
            for (var position : positions.entrySet())
                tell("commit", name, position.getKey().partition(), began, ended, outcome, position.getValue().offset());
        }

        public void onPartitionsAssigned(Collection<TopicPartition> given) {
            for (TopicPartition partition : given) tell("hold", name, partition.partition(), System.nanoTime());
        }

        public void onPartitionsRevoked(Collection<TopicPartition> taken) {}
    }
}
