"""The application of the matrix for librdkafka and kafka-python. ../matrix/application.ts specifies it."""
import json
import os
import sys
import threading
import time

ORIGIN = time.monotonic()


def now_microseconds():
    return 1e12 + (time.monotonic() - ORIGIN) * 1e6


def fail(error):
    print(repr(error), file=sys.stderr, flush=True)
    os._exit(1)


class Librdkafka:
    def __init__(self, address, topic, codec):
        from confluent_kafka import Consumer, Producer

        self.topic = topic
        # A callback into Python for each success would cost more than the library's own work.
        failures = {"delivery.report.only.error": True, "on_delivery": lambda error, _: fail(error)}
        self.producer = Producer({"bootstrap.servers": address, "compression.type": codec, **failures})
        self.consumer = Consumer({"bootstrap.servers": address, "group.id": topic, "auto.offset.reset": "earliest"})

    def send(self, key, value):
        try:
            self.producer.produce(self.topic, value, key)
        except BufferError:  # delivered records stay in the queue until a poll
            self.producer.poll(1)
            self.send(key, value)

    def poll(self):
        # With a timeout, consume() would wait until it has all the records that it may return.
        first = self.consumer.poll(0.2)
        messages = [] if first is None else [first, *self.consumer.consume(1000, 0)]
        return [fail(message.error()) if message.error() else message.value() for message in messages]


class KafkaPython:
    def __init__(self, address, topic, codec):
        from kafka import KafkaConsumer, KafkaProducer

        self.topic = topic
        self.producer = KafkaProducer(bootstrap_servers=address, compression_type=None if codec == "none" else codec)
        self.consumer = KafkaConsumer(bootstrap_servers=address, group_id=topic, auto_offset_reset="earliest")

    def send(self, key, value):
        self.producer.send(self.topic, value=value, key=key).add_errback(fail)

    def poll(self):
        return [record.value for records in self.consumer.poll(timeout_ms=200).values() for record in records]


class Session:
    def __init__(self, options):
        self.options, self.sent, self.latencies, self.is_open = options, 0, [], True
        with open(options["corpus"], "rb") as corpus:
            self.events = corpus.read().split(b"\n")
        kind = {"librdkafka": Librdkafka, "kafka-python": KafkaPython}[options["client"]]
        self.client = kind(options["address"], options["topic"], options["codec"])
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        self.client.consumer.subscribe([self.options["topic"]])
        while self.is_open:
            values = self.client.poll()
            now = now_microseconds()
            self.latencies.extend([now - int(value[7:20]) for value in values])
        self.client.consumer.close()

    def run(self, seconds, rate):
        self.latencies.clear()
        events, keys, unread_max = self.events, self.options["keys"], self.options["unreadMax"]
        began, records = now_microseconds(), 0
        while (due := began + records / rate * 1e6 if rate else now_microseconds()) < began + seconds * 1e6:
            while due > now_microseconds() or records - len(self.latencies) >= unread_max:
                time.sleep(0.001)
            value = b'{"due":%d,%b}' % (due, events[self.sent % len(events)])
            self.client.send(b"customer-%d" % (self.sent % keys), value)
            self.sent += 1
            records += 1
        self.client.producer.flush()
        while len(self.latencies) < records:
            time.sleep(0.001)
        elapsed, read = (now_microseconds() - began) / 1e6, len(self.latencies)
        ordered = sorted(self.latencies)
        p50, p99 = (ordered[int(read * share)] / 1000 for share in (0.5, 0.99))
        return {"records": records, "read": read, "seconds": elapsed, "p50Ms": p50, "p99Ms": p99}

    def close(self):
        self.is_open = False
        self.client.producer.close()
        self.reader.join()


threading.excepthook = lambda failure: fail(failure.exc_value)
sessions = {}
for line in sys.stdin:
    command, answer = json.loads(line), {}
    if command["do"] == "open":
        sessions[command["topic"]] = Session(command)
    elif command["do"] == "run":
        answer = sessions[command["topic"]].run(command["seconds"], command["rate"])
    else:
        sessions.pop(command["topic"]).close()
    print(json.dumps(answer), flush=True)
