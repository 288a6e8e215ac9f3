"""Runs consumers of confluent-kafka, each in a thread. clients.ts describes the commands and the output."""

import os
import sys
import threading

from confluent_kafka import Consumer, KafkaException

running = set()


def say(line):
    os.write(1, f"{line}\n".encode())


def consume(name, topic, settings):
    try:
        consumer = Consumer({**settings, "auto.offset.reset": "earliest", "fetch.wait.max.ms": 100})
        consumer.subscribe([topic])
        while name in running:
            message = consumer.poll(0.05)
            if message is None:
                continue
            if message.error():
                raise KafkaException(message.error())
            say(f"{name} {message.partition()} {message.offset()}")
        consumer.close()
        say(f"{name} stopped")
    except KafkaException as error:
        say(f"{name} failed {error}")


for line in sys.stdin:
    command, name, *rest = line.split()
    if command == "stop":
        running.discard(name)
    else:
        running.add(name)
        settings = dict(word.split("=") for word in rest[1:])
        threading.Thread(target=consume, args=(name, rest[0], settings), daemon=True).start()
os._exit(0)
