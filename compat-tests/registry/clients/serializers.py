"""Runs the jobs of client.ts with the serializers of confluent-kafka. A job with an order writes a record."""

import json
import sys
from base64 import b64decode, b64encode

from confluent_kafka.schema_registry import Schema, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory

ID_HEADER = "__value_schema_id"


def client_of(job):
    login = f"{job['username']}:{job['password']}"
    return SchemaRegistryClient({"url": job["url"], "basic.auth.user.info": login})


def order_class(job):
    files = descriptor_pb2.FileDescriptorSet.FromString(b64decode(job["descriptors"]))
    return message_factory.GetMessages(files.file)["shop.Order"]


def serialize(job):
    client, schema, order = client_of(job), Schema.from_dict(job["schema"]), job["order"]
    conf = {"auto.register.schemas": job["autoRegister"]}
    if job["useHeader"]:
        conf["schema.id.serializer"] = header_schema_id_serializer
    if job["format"] == "AVRO":
        serializer = AvroSerializer(client, schema, conf=conf)
    elif job["format"] == "JSON":
        serializer = JSONSerializer(schema, client, conf=conf)
    else:
        order = json_format.ParseDict(order, order_class(job)())
        serializer = ProtobufSerializer(type(order), client, conf)
    headers = {}
    value = serializer(order, SerializationContext(job["topic"], MessageField.VALUE, headers))
    parts = {"value": value, "header": headers.get(ID_HEADER)}
    return {name: b64encode(part).decode() for name, part in parts.items() if part}


def deserialize(job):
    client, value = client_of(job), b64decode(job["value"])
    headers = {ID_HEADER: b64decode(job["header"])} if "header" in job else {}
    context = SerializationContext(job["topic"], MessageField.VALUE, headers)
    if job["format"] == "AVRO":
        return AvroDeserializer(client)(value, context)
    if job["format"] == "JSON":
        return JSONDeserializer(None, schema_registry_client=client)(value, context)
    deserializer = ProtobufDeserializer(order_class(job), schema_registry_client=client)
    return json_format.MessageToDict(deserializer(value, context))


for line in sys.stdin:
    job = json.loads(line)
    try:
        answer = {"result": serialize(job) if "order" in job else deserialize(job)}
    except Exception as error:
        answer = {"error": f"{type(error).__name__}: {error}"}
    print(json.dumps(answer), flush=True)
