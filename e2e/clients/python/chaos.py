"""Load of the chaos tests by librdkafka at its default settings: a producer, a reader of everything, a group of two.

Each tick one record leaves for every partition. What was asked and answered is printed as `e2e/src/chaos/told.rs` reads
it, with the time of the machine's monotonic clock. The line "stop" on standard input ends the producer once all is
answered; the end of standard input ends the rest.
Run: python3 chaos.py BOOTSTRAP TOPIC PARTITIONS WRITER TICK_MS
"""

import os
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

bootstrap, topic, partitions, writer, tick_s = (*sys.argv[1:3], int(sys.argv[3]), sys.argv[4], int(sys.argv[5]) / 1000)
# What it believed of brokers and leaders goes to standard error, for whoever looks into a failure.
SETTINGS = {"bootstrap.servers": bootstrap, "debug": "broker,topic,eos"}
CHUNK, CHUNK_S = 100, 0.1
# Longer than its own time-out of a request.
STUCK_S = 70
CLOSES_S = 10
now = time.monotonic_ns
printing = threading.Lock()
stop, over = threading.Event(), threading.Event()


def tell(*fact):
    with printing:
        print(*fact)


def produce():
    producer = Producer({**SETTINGS, "acks": "all", "enable.idempotence": True})

    def answered(error, message):
        value = message.value().decode()
        if error:
            tell("fail", value, error.name(), now())
        else:
            # Nobody was told an offset if only a later record's answer arrived: the broker takes none without those before it.
            tell("ack", value, -1 if message.offset() is None else message.offset(), now())

    def await_answers():
        while not flushed.is_set():
            producer.poll(0.1)

    flushed = threading.Event()
    threading.Thread(target=await_answers).start()
    number = 0
    while not stop.wait(tick_s):
        for partition in range(partitions):
            value = f"w{writer}-{number}"
            number += 1
            tell("send", value, partition, now())
            producer.produce(topic, value, partition=partition, on_delivery=answered)
    producer.flush()
    flushed.set()
    tell("stopped")


class Reader:
    """Gathers what single polls return, so that a line tells and a commit covers more than one record."""

    def __init__(self, name, config):
        self.name, self.chunk = name, {}
        self.began = now()
        # By partition: the last record's offset and leader epoch; and where epochs began.
        self.last, self.beginnings = {}, set()
        self.config = {**SETTINGS, "client.id": name, "auto.offset.reset": "earliest", "enable.auto.commit": False, **config}
        self.consumer = Consumer(self.config)

    def run(self):
        while not over.is_set():
            message = self.consumer.poll(CHUNK_S)
            if message is not None and message.error():
                tell("error", self.name, message.error().name())
            elif message is not None:
                self.watch(message.partition(), message.offset(), message.leader_epoch())
                self.chunk.setdefault(message.partition(), []).append((message.offset(), message.value().decode()))
            is_full = sum(map(len, self.chunk.values())) >= CHUNK or now() - self.began > CHUNK_S * 1e9
            if message is None or is_full:
                self.done(self.flush())
        self.consumer.close()

    def watch(self, partition, offset, epoch):
        """librdkafka may go back to where a leader epoch began: it asks where its epoch ends, takes a late fetch's records
        meanwhile, and compares the answer with its new position. That alone is excused, and counted."""
        last_offset, last_epoch = self.last.get(partition, (-1, None))
        if offset <= last_offset and (partition, offset) in self.beginnings:
            self.flush()
            tell("back", self.name, partition)
        elif epoch != last_epoch:
            self.beginnings.add((partition, offset))
        self.last[partition] = offset, epoch

    def flush(self):
        """Tells what was gathered; the positions behind it."""
        ended = now()
        for partition, records in self.chunk.items():
            tell("read", self.name, partition, self.began, ended, *(word for record in records for word in record))
        positions = {partition: records[-1][0] + 1 for partition, records in self.chunk.items()}
        self.chunk, self.began = {}, ended
        return positions


class ReaderOfAll(Reader):
    """librdkafka's main thread may hang for good when it drops a broker for which an OffsetForLeaderEpoch waits. Then another
    consumer goes on where it stood, as in an application that is restarted, and that is counted."""

    def __init__(self):
        super().__init__("librdkafka", {"group.id": "unused"})
        self.positions, self.abandoned = dict.fromkeys(range(partitions), 0), []
        self.assign()

    def assign(self):
        self.consumer.assign([TopicPartition(topic, *position) for position in self.positions.items()])
        self.moved = dict.fromkeys(self.positions, now())

    def done(self, positions):
        self.positions |= positions
        self.moved |= dict.fromkeys(positions, now())
        if now() - min(self.moved.values()) > STUCK_S * 1e9:
            tell("error", self.name, "stuck")
            self.abandoned.append(self.consumer)  # Its close may never return.
            self.consumer = Consumer(self.config)
            self.assign()


class Member(Reader):
    """Commits what it was given before it asks for more. If its library hangs, the other member is given its partitions."""

    def __init__(self, name):
        super().__init__(name, {"group.id": "librdkafka-group"})
        self.committing = 0, {}
        self.consumer.subscribe([topic], on_assign=self.given, on_revoke=lambda *_: self.done(self.flush()))

    def given(self, _, given):
        self.flush()
        for place in given:
            self.last.pop(place.partition, None)
            tell("hold", self.name, place.partition, now())

    def done(self, positions):
        if not positions:
            return
        self.committing, outcome = (now(), positions), "done"
        try:
            offsets = [TopicPartition(topic, partition, offset) for partition, offset in positions.items()]
            failed = [place.error for place in self.consumer.commit(offsets=offsets, asynchronous=False) if place.error]
            outcome = failed[0].name() if failed else outcome
        except KafkaException as error:
            outcome = error.args[0].name()
        self.tell_commit(outcome)

    def tell_commit(self, outcome):
        (began, positions), self.committing, ended = self.committing, (0, {}), now()
        for partition, offset in positions.items():
            tell("commit", self.name, partition, began, ended, outcome, offset)


def flush_often():
    while True:
        time.sleep(0.1)
        with printing:
            sys.stdout.flush()


everything = ReaderOfAll()
members = [Member("librdkafka-group/1"), Member("librdkafka-group/2")]
running = [threading.Thread(target=run) for run in (produce, everything.run, *(member.run for member in members))]
for thread in running:
    thread.start()
threading.Thread(target=flush_often, daemon=True).start()
for _ in sys.stdin:
    stop.set()
over.set()
for thread in running:
    thread.join(CLOSES_S)
    if thread.is_alive():
        tell("error", "librdkafka", "stuck")
for member in members:
    member.tell_commit("UNANSWERED")
tell("end")
sys.stdout.flush()
os._exit(0)
