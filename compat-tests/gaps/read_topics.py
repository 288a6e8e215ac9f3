"""Reads topics with several consumers until it is killed. See readers.ts for its arguments and its output."""
import os
import sys
from threading import Thread

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, TopicPartition

bootstrap, topics, *runs = sys.argv[1:]


def read(client_id, isolation, size):
    consumer = Consumer({
        "bootstrap.servers": bootstrap, "client.id": client_id, "group.id": client_id, "check.crcs": True,
        "enable.auto.commit": False, "isolation.level": isolation, "max.partition.fetch.bytes": size,
    })
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING) for topic in topics.split(",")])
    while True:
        message = consumer.poll()
        if message.error():
            raise KafkaException(message.error())
        os.write(1, f"{client_id} {message.topic()} {message.value().decode()}\n".encode())


for run in runs:
    Thread(target=read, args=run.split(",")).start()
