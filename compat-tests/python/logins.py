"""
Connects to one broker in every way that a file lists: `logins.py CLIENT FILE`. CLIENT is `confluent-kafka` or
`kafka-python`. The client creates a topic, produces to it, consumes as a member of a group, and commits.
"""
import contextlib
import json
import logging
import sys
import time

from play import play, until

values = ["0", "1", "2"]


def protocol(case):
    return ("SASL_" if "mechanism" in case else "") + ("SSL" if "authority" in case else "PLAINTEXT")


def confluent(case):
    from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
    from confluent_kafka.admin import AdminClient, NewTopic

    refusals = []

    def refuse(error):
        # librdkafka tries again for ever, so the first reason that it gives is the answer. The general error
        # has no reason in it, only a count of brokers that depends on timing.
        if error.code() == KafkaError._ALL_BROKERS_DOWN:
            refusals.append(error.name())
        else:
            refusals.insert(0, f"{error.name()}: {error.str()}")

    paths = {
        "ssl.ca.location": "authority",
        "ssl.certificate.location": "certificate",
        "ssl.key.location": "key",
        "sasl.mechanism": "mechanism",
        "sasl.username": "user",
        "sasl.password": "password",
    }
    settings = {"bootstrap.servers": case["bootstrap"], "security.protocol": protocol(case), "log_level": 0}
    settings.update({setting: case[field] for setting, field in paths.items() if field in case})
    if "token" in case:
        settings["oauth_cb"] = lambda _: (case["token"], time.time() + 3600)

    def scenario(name):
        admin = AdminClient({**settings, "error_cb": refuse})

        def is_connected():
            admin.poll(0.1)
            if refusals:
                return True
            with contextlib.suppress(KafkaException):
                return admin.list_topics(timeout=0.5)

        until("an answer", is_connected, case["patienceMs"] / 1000)
        if refusals:
            admin.poll(0.2)
            return {"refused": refusals[0]}
        [created] = admin.create_topics([NewTopic(name, 1, 1)]).values()
        created.result()
        producer = Producer(settings)
        for value in values:
            producer.produce(name, value)
        if producer.flush(20):
            raise TimeoutError("the producer got no answer")
        consumer = Consumer({**settings, "group.id": name, "auto.offset.reset": "earliest"})
        consumer.subscribe([name])
        read = []
        until("three records", lambda: read.extend(consumer.consume(3, 0.5)) or len(read) == 3)
        [committed] = consumer.commit(asynchronous=False)
        consumer.close()
        return {"values": [one.value().decode() for one in read], "committed": committed.offset}

    return scenario


def kafka_python(case):
    from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
    from kafka.net.sasl.oauth import AbstractTokenProvider

    class Token(AbstractTokenProvider):
        def token(self):
            return case["token"]

    logging.disable()
    fields = {
        "ssl_cafile": "authority",
        "ssl_certfile": "certificate",
        "ssl_keyfile": "key",
        "sasl_mechanism": "mechanism",
        "sasl_plain_username": "user",
        "sasl_plain_password": "password",
    }
    settings = {"bootstrap_servers": case["bootstrap"], "security_protocol": protocol(case)}
    settings.update({setting: case[field] for setting, field in fields.items() if field in case})
    if "token" in case:
        settings["sasl_oauth_token_provider"] = Token()

    def scenario(name):
        try:
            admin = KafkaAdminClient(**settings, bootstrap_timeout_ms=case["patienceMs"])
        except Exception as error:
            return {"refused": f"{type(error).__name__}: {error}"}
        admin.create_topics({name: {"num_partitions": 1, "replication_factor": 1}})
        producer = KafkaProducer(**settings)
        for value in values:
            producer.send(name, value.encode()).get(20)
        producer.close()
        consumer = KafkaConsumer(name, group_id=name, auto_offset_reset="earliest", metadata_max_age_ms=500, **settings)
        read = []

        def is_done():
            for records in consumer.poll(1_000).values():
                read.extend(record.value.decode() for record in records)
            return len(read) == 3

        until("three records", is_done)
        consumer.commit()
        committed = consumer.committed(TopicPartition(name, 0))
        consumer.close()
        admin.close()
        return {"values": read, "committed": committed}

    return scenario


client, path = sys.argv[1:]
connect = {"confluent-kafka": confluent, "kafka-python": kafka_python}[client]
with open(path) as file:
    play(client, {case["title"]: connect(case) for case in json.load(file)}, lanes=16)
