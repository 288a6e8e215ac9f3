"""Converts between events and messages with the CloudEvents SDK for Python. sdk.ts describes the jobs."""
import base64
import json
import sys

from cloudevents.core.bindings import http, kafka
from cloudevents.core.formats.json import JSONFormat
from cloudevents.core.v1.event import CloudEvent

FORMAT = JSONFormat()


def write(binding, mode, event):
    module = http if binding == "http" else kafka
    convert = module.to_binary if mode == "binary" else module.to_structured
    message = convert(FORMAT.read(CloudEvent, json.dumps(event)), FORMAT)
    if binding == "http":
        headers, body = message.headers, message.body
    else:
        headers, body = {name: value.decode() for name, value in message.headers.items()}, message.value
    return {"headers": headers, "body": base64.b64encode(body).decode()}


def read(binding, message):
    headers, body = message["headers"], base64.b64decode(message["body"])
    if binding == "http":
        event = http.from_http(http.HTTPMessage(headers=headers, body=body), FORMAT)
    else:
        encoded = {name: value.encode() for name, value in headers.items()}
        event = kafka.from_kafka(kafka.KafkaMessage(headers=encoded, key=None, value=body), FORMAT)
    return json.loads(FORMAT.write(event))


json.dump([write(**job) if "event" in job else read(**job) for job in json.load(sys.stdin)], sys.stdout)
