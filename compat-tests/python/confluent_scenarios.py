"""Runs the scenarios of confluent-kafka against one broker: `confluent_scenarios.py BOOTSTRAP`."""
import json
import time

from confluent_kafka import (
    OFFSET_BEGINNING,
    OFFSET_END,
    Consumer,
    ConsumerGroupState,
    ConsumerGroupTopicPartitions,
    ElectionType,
    IsolationLevel,
    KafkaException,
    Producer,
    TopicCollection,
    TopicPartition,
)
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewPartitions,
    NewTopic,
    OffsetSpec,
    ResourceType,
)

from play import broker, play, until

start = 1_700_000_000_000


def admin():
    return AdminClient({"bootstrap.servers": broker()})


def producer(**settings):
    return Producer({"bootstrap.servers": broker(), "message.timeout.ms": 20_000, **dotted(settings)})


def consumer(group="none", **settings):
    defaults = {"auto.offset.reset": "earliest", "enable.auto.commit": False}
    return Consumer({"bootstrap.servers": broker(), "group.id": group, **defaults, **dotted(settings)})


def dotted(settings):
    return {name if name.endswith("_cb") else name.replace("_", "."): value for name, value in settings.items()}


def outcome(action):
    """Calls `action` and returns its result. If it raises an error, returns the name of the error."""
    try:
        value = action()
        return "none" if value is None else value
    except KafkaException as error:
        return error.args[0].name()


def outcomes(futures):
    """Waits for the futures in a response. Returns the result of each one, or the name of its error."""
    return {str(asked): outcome(future.result) for asked, future in futures.items()}


def create(name, partitions=1, **config):
    client = admin()
    topic = NewTopic(name, partitions, 1, config=dotted(config))
    client.create_topics([topic])[name].result()
    until(f"topic {name}", lambda: partitions_of(client, name) == partitions)
    return client


def produce(client, topic, values, **options):
    """Sends all values. Returns the offset of each value, or the name of the error."""
    reports = []
    report = lambda error, message: reports.append(error.name() if error else message.offset())
    for value in values:
        client.produce(topic, value, on_delivery=report, **options)
        client.poll(0)
    client.flush(70)
    return reports


def numbers(first, last):
    return [str(number) for number in range(first, last)]


def read(client, count, seconds=30):
    messages = []
    deadline = time.monotonic() + seconds
    while len(messages) < count:
        if time.monotonic() > deadline:
            raise TimeoutError(f"read {len(messages)} of {count}")
        for message in client.consume(count - len(messages), 0.1):
            if message.error():
                raise KafkaException(message.error())
            messages.append(message)
    return messages


def values(messages):
    return [text(message.value()) for message in messages]


def text(value):
    return None if value is None else value.decode()


def reader(name, **settings):
    client = consumer(**settings)
    client.assign([TopicPartition(name, 0, OFFSET_BEGINNING)])
    return client


def topics(name):
    client = admin()
    topic = NewTopic(name, 3, 1, config={"retention.ms": "1000000"})
    created = outcomes(client.create_topics([topic]))
    described = until("topic", lambda: describe(client, name))
    extended = outcomes(client.create_partitions([NewPartitions(name, 5)]))
    until("five", lambda: len(client.list_topics(name).topics[name].partitions) == 5)
    checked = NewTopic(name + "-check", 1, 1)
    return {
        "created": created,
        "described": described,
        "extended": extended,
        "checkedOnly": outcomes(client.create_topics([checked], validate_only=True)),
        "notMade": name + "-check" in client.list_topics().topics,
        "deleted": outcomes(client.delete_topics([name])),
        "gone": until("deletion", lambda: not describe(client, name)),
    }


def describe(client, name):
    try:
        topic = client.describe_topics(TopicCollection([name]))[name].result()
    except KafkaException:
        return None
    each = [[one.id, one.leader.id, len(one.replicas), len(one.isr)] for one in topic.partitions]
    return {"name": topic.name, "hasId": str(topic.topic_id) != "", "internal": topic.is_internal, "partitions": each}


def wrong_topics(name):
    client = create(name, 2)
    made = lambda *topic, **more: outcomes(client.create_topics([NewTopic(*topic, **more)]))
    return {
        "existing": made(name, 1, 1),
        "invalid": made("not/valid", 1, 1),
        "long": list(made("x" * 250, 1, 1).values()),
        "empty": made("", 1, 1),
        "replicas": made(name + "-r", 1, 2),
        "partitions": made(name + "-p", 0, 1),
        "config": made(name + "-c", 1, 1, config={"retention.ms": "soon"}),
        "unknownConfig": made(name + "-u", 1, 1, config={"no.such.setting": "1"}),
        "assignment": made(name + "-a", 1, replica_assignment=[[7]]),
        "deleteUnknown": outcomes(client.delete_topics([name + "-none"])),
        "describeUnknown": outcomes(client.describe_topics(TopicCollection([name + "-none"]))),
        "shrink": outcomes(client.create_partitions([NewPartitions(name, 1)])),
        "extendUnknown": outcomes(client.create_partitions([NewPartitions(name + "-none", 3)])),
        "createdOnUse": until("a topic on use", lambda: partitions_of(client, name + "-use")),
    }


def partitions_of(client, name):
    return len(client.list_topics(name).topics[name].partitions)


def configs(name):
    client = create(name, 1, retention_ms="1000")
    described = lambda resource: describe_configs(client, resource)
    names = ["retention.ms", "cleanup.policy", "max.message.bytes", "segment.bytes"]

    def now(setting, wanted):
        """
        Waits until a setting has the wanted value, and returns four settings of the topic. Apache Kafka responds to a
        change before the change takes effect.
        """
        topic = ConfigResource(ResourceType.TOPIC, name)
        until(f"{setting} {wanted}", lambda: described(topic)[setting][0] == wanted)
        entries = described(topic)
        return {each: entries[each] for each in names}

    def alter(*changes, kind=ResourceType.TOPIC, of=name):
        entries = [ConfigEntry(*change[:2], incremental_operation=change[2]) for change in changes]
        resource = ConfigResource(kind, of, incremental_configs=entries)
        return list(outcomes(client.incremental_alter_configs([resource])).values())

    op = AlterConfigOpType
    answer = {"before": now("retention.ms", "1000"), "all": sorted(described(ConfigResource(ResourceType.TOPIC, name)))}
    answer["set"] = alter(("max.message.bytes", "2000", op.SET), ("cleanup.policy", "compact", op.APPEND))
    answer["afterSet"] = now("max.message.bytes", "2000")
    answer["removed"] = alter(("retention.ms", None, op.DELETE), ("cleanup.policy", "delete", op.SUBTRACT))
    answer["afterRemoved"] = now("retention.ms", "604800000")
    answer["wrongValue"] = alter(("retention.ms", "soon", op.SET))
    answer["wrongName"] = alter(("no.such.setting", "1", op.SET))
    answer["appendToNumber"] = alter(("retention.ms", "1", op.APPEND))
    answer["unknownTopic"] = alter(("retention.ms", "1", op.SET), of=name + "-none")
    answer["readOnly"] = alter(("node.id", "2", op.SET), kind=ResourceType.BROKER, of="1")
    whole = ConfigResource(ResourceType.TOPIC, name, set_config={"segment.bytes": "1048576"})
    answer["alteredWhole"] = list(outcomes(client.alter_configs([whole])).values())
    answer["afterWhole"] = now("segment.bytes", "1048576")
    unknown = ConfigResource(ResourceType.TOPIC, name + "-none")
    answer["describeUnknown"] = outcome(client.describe_configs([unknown])[unknown].result)
    node = described(ConfigResource(ResourceType.BROKER, "1"))
    answer["broker"] = [node[each] for each in ("node.id", "num.partitions", "message.max.bytes")]
    return answer


def describe_configs(client, resource):
    entries = client.describe_configs([resource])[resource].result()
    shape = lambda entry: [entry.value, entry.source, entry.is_read_only, entry.is_default, entry.is_sensitive]
    return {name: shape(entry) for name, entry in entries.items()}


def cluster(name):
    client = admin()
    found = client.describe_cluster(include_authorized_operations=True).result()
    nodes = [f"{node.host}:{node.port}" for node in found.nodes]
    return {
        "addressed": nodes == [broker()],
        "controller": found.controller.id,
        "idLength": len(found.cluster_id),
        "operations": sorted(operation.name for operation in found.authorized_operations),
    }


def compressed(codec):
    def scenario(name):
        create(name)
        client = producer(compression_type=codec, linger_ms=50)
        reports = produce(client, name, [f"value {number} " * 20 for number in range(200)], key="key")
        return {"reports": reports, "read": values(read(reader(name), 200))}

    return scenario


def acknowledged(acks):
    def scenario(name):
        create(name)
        reports = produce(producer(acks=acks, linger_ms=20), name, numbers(0, 50))
        return {"reports": reports, "read": values(read(reader(name), 50))}

    return scenario


def shapes(name):
    create(name)
    client = producer()
    produce(client, name, [None], key="k", timestamp=start, headers=[("a", b"1"), ("a", None), ("b", b"")])
    produce(client, name, [b""], key=b"", timestamp=start + 1)
    produce(client, name, ["value ☃"], timestamp=1, headers={"only": "☃"})
    shape = lambda message: {
        "key": text(message.key()),
        "value": text(message.value()),
        "time": message.timestamp(),
        "epoch": message.leader_epoch(),
        "headers": [[key, text(value)] for key, value in message.headers() or []],
    }
    return [shape(message) for message in read(reader(name), 3)]


def partitioned(name):
    """
    Returns the partitions that each partitioner chooses for 20 keys. The partitioner `random` chooses
    differently in each run, so only the total number of stored records is checked for it.
    """
    create(name, 5)
    answer = {}
    for partitioner in ("consistent", "murmur2", "murmur2_random", "fnv1a", "fnv1a_random", "consistent_random"):
        client = producer(partitioner=partitioner)
        places = []
        for number in range(20):
            client.produce(name, "x", f"key {number}", on_delivery=lambda _, one: places.append((one.key(), one.partition())))
        client.flush(20)
        answer[partitioner] = [partition for _, partition in sorted(places)]
    produce(producer(partitioner="random"), name, numbers(0, 20))
    produce(producer(), name, numbers(0, 20), partition=4)
    client = consumer()
    ends = [client.get_watermark_offsets(TopicPartition(name, each), cached=False)[1] for each in range(5)]
    answer["total"] = sum(ends)
    answer["unknown"] = outcome(lambda: produce(producer(message_timeout_ms=4_000), name, ["x"], partition=7))
    return answer


def too_large(name):
    create(name)
    create(name + "-small", 1, max_message_bytes="1000")
    client = producer(message_max_bytes=5_000_000)
    # The default limit for a batch is 1,048,588 bytes. A batch with one large record needs 72 bytes in
    # addition to the value. So the longest value that fits has 1,048,516 bytes.
    sizes = (1_000_000, 1_048_516, 1_048_517, 1_048_588, 2_000_000)
    answer = {size: produce(client, name, ["x" * size]) for size in sizes}
    answer["small"] = {size: produce(client, name + "-small", ["x" * size]) for size in (900, 930, 931, 1_001)}
    answer["goesOn"] = produce(client, name, ["after"])
    answer["read"] = [len(message.value()) for message in read(reader(name), 3)]
    return answer


def idempotent(name):
    create(name)
    # On a busy machine, these 500 round trips outlast the usual timeout, and the client drops the last records.
    client = producer(enable_idempotence=True, batch_num_messages=10, max_in_flight=5, message_timeout_ms=60_000)
    reports = produce(client, name, numbers(0, 5_000))
    errors = {report for report in reports if isinstance(report, str)}
    assert not errors, f"not acknowledged: {errors}"
    messages = read(reader(name), 5_000)
    return {
        "reports": reports == list(range(5_000)),
        "inOrder": values(messages) == numbers(0, 5_000),
        "offsets": [message.offset() for message in messages] == list(range(5_000)),
    }


def transactions(name):
    create(name)
    create(name + "-copy")
    client = producer(transactional_id=name)
    client.init_transactions(30)
    client.begin_transaction()
    produce(client, name, numbers(0, 20))
    client.commit_transaction(30)
    member = consumer(name, isolation_level="read_committed")
    member.subscribe([name])
    found = values(read(member, 20))
    for last, commits in ((10, False), (10, True), (20, True)):
        client.begin_transaction()
        produce(client, name + "-copy", [value + "!" for value in found[last - 10 : last]])
        client.send_offsets_to_transaction([TopicPartition(name, 0, last)], member.consumer_group_metadata(), 30)
        (client.commit_transaction if commits else client.abort_transaction)(30)
    client.begin_transaction()
    produce(client, name + "-copy", ["late"])
    producer(transactional_id=name).init_transactions(30)
    return {
        "fenced": outcome(lambda: client.commit_transaction(30)),
        "offset": member.committed([TopicPartition(name, 0)])[0].offset,
        "committed": values(read(reader(name + "-copy", isolation_level="read_committed"), 20)),
        "all": len(read(reader(name + "-copy", isolation_level="read_uncommitted"), 31)),
    }


def offsets(name):
    client = create(name, 2)
    for late in (10, 50, 30, 20):
        produce(producer(), name, [str(late)], partition=0, timestamp=start + late)
    ask = consumer()
    at = lambda late: ask.offsets_for_times([TopicPartition(name, 0, start + late)])[0]
    answer = {f"at {late}": [at(late).offset, str(at(late).error)] for late in (0, 10, 11, 31, 50, 51)}
    watermarks = lambda partition: ask.get_watermark_offsets(TopicPartition(name, partition), 10, False)
    answer["watermarks"] = [watermarks(0), watermarks(1)]
    answer["unknownPartition"] = outcome(lambda: watermarks(9))
    specs = {
        "earliest": OffsetSpec.earliest(),
        "latest": OffsetSpec.latest(),
        "max": OffsetSpec.max_timestamp(),
        "at": OffsetSpec.for_timestamp(start + 25),
    }
    for label, spec in specs.items():
        for partition in (0, 1):
            for level in IsolationLevel:
                asked = TopicPartition(name, partition)
                found = client.list_offsets({asked: spec}, isolation_level=level)[asked].result()
                answer[f"{label} {partition} {level.name}"] = [found.offset, found.timestamp, found.leader_epoch]
    unknown = TopicPartition(name, 9)
    answer["unknown"] = outcome(client.list_offsets({unknown: OffsetSpec.latest()}, request_timeout=3)[unknown].result)
    return answer


def seeks(name):
    create(name)
    produce(producer(linger_ms=100, compression_type="lz4"), name, numbers(0, 50))
    client = consumer(name, auto_offset_reset="error", isolation_level="read_committed", enable_partition_eof=True)
    client.assign([TopicPartition(name, 0, 33)])
    answer = {"middle": [message.offset() for message in read(client, 17)]}
    answer["eof"] = outcome(lambda: read(client, 1))
    client.seek(TopicPartition(name, 0, 5))
    answer["five"] = read(client, 1)[0].offset()
    client.pause([TopicPartition(name, 0)])
    answer["paused"] = outcome(lambda: len(client.consume(10, 0.5)))
    client.resume([TopicPartition(name, 0)])
    answer["resumed"] = read(client, 1)[0].offset()
    answer["position"] = client.position([TopicPartition(name, 0)])[0].offset
    client.seek(TopicPartition(name, 0, 1_000))
    answer["beyond"] = outcome(lambda: read(client, 1))
    lost = consumer(name, auto_offset_reset="latest")
    lost.assign([TopicPartition(name, 0, 1_000)])
    lost.consume(1, 1)
    until("the end", lambda: produce(producer(), name, ["new"]) and lost.consume(1, 1))
    fresh = consumer(name + "-fresh", auto_offset_reset="error")
    fresh.assign([TopicPartition(name, 0)])
    answer["noOffset"] = outcome(lambda: read(fresh, 1))
    unknown = consumer(name + "-unknown")
    unknown.subscribe([name + "-none"])
    answer["unknownTopic"] = outcome(lambda: read(unknown, 1))
    return answer


def limits(name):
    """
    Reads with a very small maximum of bytes for a fetch, and then with a very large minimum. All records must arrive
    in both cases.
    """
    create(name)
    produce(producer(), name, [str(number) * 20_000 for number in range(10)])
    small = reader(name, fetch_max_bytes=1_000, max_partition_fetch_bytes=1_000, message_max_bytes=1_000)
    answer = {"sizes": [len(message.value()) for message in read(small, 10)]}
    began = time.monotonic()
    patient = reader(name, fetch_min_bytes=10_000_000, fetch_wait_max_ms=700, fetch_error_backoff_ms=10)
    answer["patient"] = len(read(patient, 10))
    answer["waited"] = 0.6 < time.monotonic() - began < 20
    return answer


def commits(name):
    client = create(name, 2)
    produce(producer(), name, numbers(0, 10), partition=0)
    member = consumer(name, enable_auto_offset_store=False)
    member.subscribe([name])
    messages = read(member, 10)
    ours = [TopicPartition(name, 0), TopicPartition(name, 1)]
    shape = lambda found: [[one.partition, one.offset, one.metadata, one.leader_epoch, str(one.error)] for one in sorted(found)]
    commit = lambda **what: outcome(lambda: shape(member.commit(asynchronous=False, **what)))
    answer = {"nothing": commit(), "before": shape(member.committed(ours))}
    answer["message"] = commit(message=messages[3])
    noted = [TopicPartition(name, 0, 6, "a note ☃"), TopicPartition(name, 1, 0)]
    answer["noted"] = commit(offsets=noted)
    answer["committed"] = shape(member.committed(ours))
    member.store_offsets(messages[7])
    answer["stored"] = commit()
    answer["tooLong"] = commit(offsets=[TopicPartition(name, 0, 5, "m" * 5_000)])
    answer["unknownTopic"] = commit(offsets=[TopicPartition(name + "-none", 0, 5)])
    answer["position"] = shape(member.position(ours[:1]))
    member.close()
    again = consumer(name)
    again.subscribe([name])
    answer["again"] = [message.offset() for message in read(again, 2)]
    again.close()
    return answer


def auto_commits(name):
    create(name)
    produce(producer(), name, numbers(0, 10))
    member = consumer(name, enable_auto_commit=True, auto_commit_interval_ms=100)
    member.subscribe([name])
    read(member, 10)
    committed = lambda: member.committed([TopicPartition(name, 0)])[0].offset
    until("the commit", lambda: member.consume(1, 0.05) or committed() == 10)
    produce(producer(), name, numbers(10, 15))
    answer = {"more": values(read(member, 5))}
    member.close()
    again = consumer(name, enable_auto_commit=True)
    again.subscribe([name])
    produce(producer(), name, ["new"])
    answer["again"] = values(read(again, 1))
    again.close()
    return answer


class Member:
    def __init__(self, name, **settings):
        self.events = []
        self.client = consumer(name, session_timeout_ms=6_000, heartbeat_interval_ms=200, **settings)
        note = lambda what: lambda _, partitions: self.events.append(f"{what} {len(partitions)}")
        self.client.subscribe([name], on_assign=note("got"), on_revoke=note("gave"), on_lost=note("lost"))

    def poll(self):
        message = self.client.poll(0.05)
        if message and message.error():
            raise KafkaException(message.error())
        return len(self.client.assignment())

    def partitions(self):
        return sorted(one.partition for one in self.client.assignment())


def shares(strategy):
    def scenario(name):
        create(name, 4)
        first = Member(name, partition_assignment_strategy=strategy)
        until("all", lambda: first.poll() == 4)
        second = Member(name, partition_assignment_strategy=strategy)
        until("two each", lambda: [first.poll(), second.poll()] == [2, 2])
        answer = {"together": sorted(first.partitions() + second.partitions())}
        second.client.close()
        until("all again", lambda: first.poll() == 4)
        first.client.close()
        return {**answer, "first": first.events, "second": second.events}

    return scenario


def static_member(name):
    client = create(name, 4)
    first = Member(name, group_instance_id="one")
    until("all", lambda: first.poll() == 4)
    second = Member(name, group_instance_id="two")
    until("two each", lambda: [first.poll(), second.poll()] == [2, 2])
    before = second.partitions()
    second.client.close()
    for _ in range(20):
        first.poll()
    answer = {"whileAway": first.poll()}
    described = client.describe_consumer_groups([name])[name].result()
    answer["instances"] = sorted(member.group_instance_id for member in described.members)
    second = Member(name, group_instance_id="two")
    until("its partitions", lambda: [first.poll(), second.poll()] == [2, 2])
    answer["same"] = before == second.partitions()
    answer["events"] = first.events
    third = Member(name, group_instance_id="two")
    until("the third", lambda: [first.poll(), third.poll()] == [2, 2])
    answer["fenced"] = until("the fence", lambda: fence_of(second, first, third))
    return answer


def fence_of(fenced, *others):
    for other in others:
        other.poll()
    name = outcome(lambda: fenced.poll() and None)
    return name if name != "none" else None


def strangers(name):
    """Commits offsets as a client that is not a member of the group, and as a member that polled too late."""
    create(name, 1)
    member = Member(name)
    until("all", lambda: member.poll() == 1)
    stranger = consumer(name)
    stranger.assign([TopicPartition(name, 0)])
    offset = [TopicPartition(name, 0, 1)]
    answer = {"inUse": outcome(lambda: stranger.commit(offsets=offset, asynchronous=False) and None)}
    member.client.close()
    answer["empty"] = outcome(lambda: stranger.commit(offsets=offset, asynchronous=False) and None)
    late = Member(name, max_poll_interval_ms=6_000)
    until("all", lambda: late.poll() == 1)
    time.sleep(7)
    answer["late"] = outcome(lambda: late.poll() and None)
    answer["lateCommit"] = outcome(lambda: late.client.commit(offsets=offset, asynchronous=False) and None)
    until("back", lambda: late.poll() == 1)
    answer["events"] = late.events
    late.client.close()
    return answer


def groups(name):
    client = create(name)
    produce(producer(), name, numbers(0, 10))
    member = Member(name, client_id="reader", partition_assignment_strategy="range")
    until("all", lambda: member.poll() == 1)
    member.client.commit(offsets=[TopicPartition(name, 0, 10)], asynchronous=False)
    asked = lambda *partitions: [ConsumerGroupTopicPartitions(name, list(partitions) or None)]
    shape = lambda found: [[one.topic, one.partition, one.offset, one.metadata, str(one.error)] for one in found.topic_partitions]
    listed = lambda **filters: [
        [one.state.name, one.is_simple_consumer_group, one.type.name]
        for one in client.list_consumer_groups(**filters).result().valid
        if one.group_id == name
    ]
    alter = lambda partition, offset: outcome(
        lambda: shape(client.alter_consumer_group_offsets(asked(TopicPartition(*partition, offset)))[name].result())
    )
    offsets = lambda *partitions: outcome(lambda: shape(client.list_consumer_group_offsets(asked(*partitions))[name].result()))
    delete = lambda: outcome(client.delete_consumer_groups([name])[name].result)
    answer = {
        "described": described_group(client, name),
        "listed": listed(),
        "listedStable": listed(states={ConsumerGroupState.STABLE}),
        "listedEmpty": listed(states={ConsumerGroupState.EMPTY}),
        "offsets": offsets(),
        "alterInUse": alter((name, 0), 3),
        "deleteInUse": delete(),
    }
    member.client.close()
    answer["empty"] = described_group(client, name)
    answer["altered"] = alter((name, 0), 3)
    answer["asked"] = offsets(TopicPartition(name, 0), TopicPartition(name, 5))
    answer["alterUnknown"] = alter((name + "-none", 0), 3)
    answer["deleted"] = delete()
    answer["deletedAgain"] = delete()
    answer["gone"] = outcome(lambda: described_group(client, name))
    answer["offsetsOfUnknown"] = offsets()
    return answer


def described_group(client, name):
    group = client.describe_consumer_groups([name], include_authorized_operations=True)[name].result()
    member = lambda one: [one.client_id, one.host, [each.partition for each in one.assignment.topic_partitions]]
    operations = sorted(operation.name for operation in group.authorized_operations)
    return [group.state.name, group.partition_assignor, group.coordinator.id, operations, [member(one) for one in group.members]]


def deletes_records(name):
    client = create(name)
    produce(producer(), name, numbers(0, 20))
    delete = lambda partition, offset: list(
        outcome(lambda: future.result().low_watermark)
        for future in client.delete_records([TopicPartition(name, partition, offset)]).values()
    )
    return {
        "low": delete(0, 7),
        "beyond": delete(0, 21),
        "first": read(reader(name), 1)[0].offset(),
        "all": delete(0, OFFSET_END),
        "watermarks": consumer().get_watermark_offsets(TopicPartition(name, 0), 10, False),
    }


def elects(name):
    client = create(name)
    answer = {}
    for kind in ElectionType:
        elected = client.elect_leaders(kind, [TopicPartition(name, 0), TopicPartition(name, 9)]).result()
        answer[kind.name] = {one.partition: str(error and error.name()) for one, error in elected.items()}
    return answer


def statistics(name):
    """Returns some of librdkafka's statistics about the broker, a partition and a group."""
    create(name)
    seen = []
    client = producer(statistics_interval_ms=100, stats_cb=lambda line: seen.append(json.loads(line)))
    produce(client, name, numbers(0, 10))
    until("statistics", lambda: client.poll(0.1) or seen and seen[-1]["txmsgs"] == 10)
    member = consumer(name, statistics_interval_ms=100, stats_cb=lambda line: seen.append(json.loads(line)))
    produced = seen[-1]
    node = next(one for one in produced["brokers"].values() if one["nodeid"] == 1)
    member.subscribe([name])
    read(member, 10)
    member.commit(asynchronous=False)
    until("more", lambda: member.poll(0.1) or committed_in(seen[-1], name) == 10)
    partition = seen[-1]["topics"][name]["partitions"]["0"]
    return {
        "producer": [produced["txmsgs"], node["state"], node["txerrs"], node["rxerrs"], node["req"]["Produce"] > 0],
        "leader": produced["topics"][name]["partitions"]["0"]["leader"],
        "consumer": [partition[each] for each in ("lo_offset", "hi_offset", "ls_offset", "committed_offset", "consumer_lag", "leader_epoch")],
        "group": [seen[-1]["cgrp"][each] for each in ("state", "join_state", "assignment_size")],
    }


def committed_in(line, name):
    return line["topics"].get(name, {}).get("partitions", {}).get("0", {}).get("committed_offset")


def pattern(name):
    create(name + "-a")
    client = consumer(name, topic_metadata_refresh_interval_ms=300)
    client.subscribe([f"^{name}-.*"])
    produce(producer(), name + "-a", numbers(0, 3))
    seen = {message.topic() for message in read(client, 3)}
    create(name + "-b")
    produce(producer(), name + "-b", numbers(0, 3))
    until("both", lambda: seen.update(message.topic() for message in client.consume(10, 0.1)) or len(seen) == 2)
    client.close()
    return sorted(seen)


play(
    "confluent-kafka",
    {
        # The slowest scenarios come first, so that the others run at the same time.
        "fences late and unknown members": strangers,
        "keeps the partitions of a static member during a restart": static_member,
        **{f"assigns partitions with {name}": shares(name) for name in ("range", "roundrobin", "cooperative-sticky")},
        "partitions by key with every partitioner": partitioned,
        "seeks, pauses, and reads an offset out of range": seeks,
        "creates, describes, extends and deletes topics": topics,
        "reports errors for invalid topics": wrong_topics,
        "describes and alters settings": configs,
        "describes the cluster": cluster,
        **{
            f"writes and reads records compressed with {codec}": compressed(codec)
            for codec in ("none", "gzip", "snappy", "lz4", "zstd")
        },
        **{f"produces with acks {acks}": acknowledged(acks) for acks in ("0", "1", "all")},
        "keeps headers, nulls and timestamps": shapes,
        "cannot write records that are too large": too_large,
        "keeps the order of an idempotent producer": idempotent,
        "copies records in transactions": transactions,
        "finds offsets by time and watermarks": offsets,
        "reads with small fetches and with long waits": limits,
        "commits offsets explicitly": commits,
        "commits offsets automatically": auto_commits,
        "lists, describes, alters and deletes groups": groups,
        "deletes records": deletes_records,
        "elects leaders": elects,
        "gathers statistics": statistics,
        "subscribes to topics by pattern": pattern,
    },
)
