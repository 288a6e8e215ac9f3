"""Runs the scenarios of kafka-python against one broker: `kafka_python_scenarios.py BOOTSTRAP`."""
import contextlib
import re
import threading
import time

import kafka.errors
from kafka import (
    ConsumerRebalanceListener,
    KafkaAdminClient,
    KafkaConsumer,
    KafkaProducer,
    OffsetAndMetadata,
    OffsetSpec,
    TopicPartition,
)
from kafka.admin import ConfigResource, MemberToRemove
from kafka.coordinator.assignors.cooperative_sticky import CooperativeStickyAssignor
from kafka.coordinator.assignors.range import RangePartitionAssignor
from kafka.coordinator.assignors.roundrobin import RoundRobinPartitionAssignor
from kafka.coordinator.assignors.sticky.sticky_assignor import StickyPartitionAssignor
from kafka.protocol.schemas.fields.struct import StructField
from kafka.structs import OffsetAndTimestamp

from play import broker, play, until

start = 1_700_000_000_000

# kafka-python 3.0 compiles a decoder at its first use. If two threads do so at once, it may keep one that always
# fails, and then no client of this process works any more.
compiling = threading.RLock()
compile_decoder = StructField.compiled_decode_from


def compile_alone(*args, **options):
    with compiling:
        return compile_decoder(*args, **options)


StructField.compiled_decode_from = compile_alone


def admin():
    return contextlib.closing(KafkaAdminClient(bootstrap_servers=broker()))


def producer(**settings):
    return contextlib.closing(KafkaProducer(bootstrap_servers=broker(), **settings))


def consumer(*topics, **settings):
    # If a member joins its group before it knows the topic, it receives partitions only after its next
    # request for metadata. `metadata_max_age_ms` makes the member send this request soon.
    defaults = {"auto_offset_reset": "earliest", "enable_auto_commit": False, "metadata_max_age_ms": 500}
    defaults["allow_auto_create_topics"] = False
    return contextlib.closing(KafkaConsumer(*topics, bootstrap_servers=broker(), **{**defaults, **settings}))


def outcome(action):
    """Calls `action` and returns its result. If it raises an error, returns the name of the error."""
    try:
        return plain(action())
    except kafka.errors.KafkaError as error:
        return type(error).__name__


def plain(value):
    """Converts a value for JSON. An error class becomes its name, and a struct the list of its fields."""
    if isinstance(value, type):
        return value.__name__
    if isinstance(value, dict):
        sortable = sorted(value.items(), key=lambda entry: str(entry[0]))
        return {str(plain(key)): plain(inner) for key, inner in sortable}
    if isinstance(value, TopicPartition):
        return value.partition
    if isinstance(value, (OffsetAndMetadata, OffsetAndTimestamp)):
        return list(value)
    if isinstance(value, (list, tuple, set)):
        return [plain(inner) for inner in value]
    return value if isinstance(value, (str, int, float, type(None))) else str(value)


def without(entry, *fields):
    return {key: value for key, value in entry.items() if key not in fields}


def create(client, name, partitions=1, **configs):
    made = {"num_partitions": partitions, "replication_factor": 1, "configs": configs}
    # If the response is late, the client sends the request again. The topic already exists then.
    with contextlib.suppress(kafka.errors.TopicAlreadyExistsError):
        client.create_topics({name: made})
    client.wait_for_topics([name], timeout_ms=20_000)


def send(name, values, partition=None, **settings):
    """Sends all values. Returns the offset of each value, or the name of the error."""
    with producer(**settings) as client:
        futures = [client.send(name, value.encode(), partition=partition) for value in values]
        return [outcome(lambda: future.get(20).offset) for future in futures]


def numbers(first, last):
    return [str(number) for number in range(first, last)]


def read(client, count, seconds=30):
    records = []
    deadline = time.monotonic() + seconds
    while len(records) < count:
        if time.monotonic() > deadline:
            raise TimeoutError(f"read {len(records)} of {count}")
        polled = client.poll(5_000, max_records=count - len(records))
        for partition in sorted(polled):
            records.extend(polled[partition])
    return records


def values(records):
    return [record.value.decode() for record in records]


@contextlib.contextmanager
def reader(name, **settings):
    with consumer(**settings) as client:
        client.assign([TopicPartition(name, 0)])
        yield client


def topics(name):
    with admin() as client:
        made = {"num_partitions": 3, "replication_factor": 1, "configs": {"retention.ms": "1000000"}}
        created = client.create_topics({name: made}, wait_for_metadata=True)["topics"][0]
        answer = {"created": without(created, "topic_id", "configs"), "setting": created["configs"]["retention.ms"]}
        answer["described"] = [without(one, "topic_id") for one in client.describe_topics([name])]
        identity = client.describe_topics([name])[0]["topic_id"]
        answer["sameId"] = identity == created["topic_id"]
        paged = client.describe_topic_partitions([name], response_partition_limit=2)
        answer["paged"] = [[len(one["partitions"]) for one in paged["topics"]], plain(paged["next_cursor"])]
        answer["listed"] = name in client.list_topics()
        checked = {name + "-check": {"num_partitions": 1, "replication_factor": 1}}
        answer["checkedOnly"] = client.create_topics(checked, validate_only=True)["topics"][0]["error_code"]
        client.create_partitions({name: 5})
        until("five", lambda: len(client.describe_topics([name])[0]["partitions"]) == 5)
        answer["deleted"] = client.delete_topics([name])["topics"][0]["error_code"]
        return answer


def wrong_topics(name):
    with admin() as client:
        create(client, name, 2)

        def made(topic, **given):
            wanted = {topic: {"num_partitions": 1, "replication_factor": 1, **given}}
            return client.create_topics(wanted, raise_errors=False)["topics"][0]["error_code"]

        partitions = lambda topic, count: outcome(lambda: client.create_partitions({topic: count}) and None)
        return {
            "existing": made(name),
            "raised": outcome(lambda: client.create_topics({name: {}}) and None),
            "invalid": made("not/valid"),
            "empty": made(""),
            "long": made("x" * 250),
            "replicas": made(name + "-r", replication_factor=2),
            "partitions": made(name + "-p", num_partitions=0),
            "config": made(name + "-c", configs={"retention.ms": "soon"}),
            "unknownConfig": made(name + "-u", configs={"no.such.setting": "1"}),
            "assignment": made(name + "-a", num_partitions=-1, replication_factor=-1, assignments={0: [7]}),
            "deleteUnknown": outcome(lambda: client.delete_topics([name + "-none"]) and None),
            "describeUnknown": client.describe_topics([name + "-none"])[0]["error_code"],
            "shrink": partitions(name, 1),
            "extendUnknown": partitions(name + "-none", 3),
        }


def configs(name):
    with admin() as client:
        create(client, name, 1, **{"retention.ms": "1000"})
        topic = lambda entries=None, of=name: ConfigResource("TOPIC", of, entries)
        described = lambda: client.describe_configs([topic()], config_filter="all")["topic"][name]
        modified = lambda: client.describe_configs([topic()], include_synonyms=True)["topic"][name]
        codes = lambda answer: re.findall(r"OK|\[Error \d+\]", str(answer))
        alter = lambda entries, **more: outcome(lambda: codes(client.alter_configs([topic(entries)], **more)))

        def arrived(setting, wanted):
            until(f"{setting} {wanted}", lambda: described()[setting]["value"] == wanted)
            return modified()

        answer = {"all": [[key, one["value"], one["config_type"]] for key, one in sorted(described().items())]}
        answer["modified"] = modified()
        answer["altered"] = alter({"max.message.bytes": "2000"})
        answer["afterAltered"] = arrived("max.message.bytes", "2000")
        answer["wholly"] = alter({"segment.bytes": "1048576"}, incremental=False)
        answer["afterWholly"] = arrived("segment.bytes", "1048576")
        answer["reset"] = codes(client.reset_configs([topic(["segment.bytes"])]))
        answer["afterReset"] = arrived("segment.bytes", "1073741824")
        answer["checkedOnly"] = alter({"retention.ms": "5"}, validate_only=True)
        answer["wrongValue"] = alter({"retention.ms": "soon"})
        answer["wrongName"] = alter({"no.such.setting": "1"}, raise_on_unknown=False)
        unknown = topic({"retention.ms": "1"}, name + "-none")
        answer["unknownTopic"] = outcome(lambda: codes(client.alter_configs([unknown], raise_on_unknown=False)))
        answer["describeUnknown"] = outcome(lambda: client.describe_configs([topic(of=name + "-none")]))
        node = client.describe_configs([ConfigResource("BROKER", "1")], config_filter="all")["broker"]["1"]
        answer["broker"] = [node[each]["value"] for each in ("node.id", "num.partitions", "message.max.bytes")]
        answer["resources"] = [name in client.list_config_resources(["TOPIC"])["topic"], client.list_config_resources(["BROKER"])]
        return answer


def cluster(name):
    with admin() as client:
        create(client, name)
        send(name, numbers(0, 3))
        found = client.describe_cluster()
        quorum = client.describe_metadata_quorum()["topics"][0]
        [directories] = client.describe_log_dirs()
        [directory] = directories["log_dirs"]
        [replica] = [topic for topic in directory["topics"] if topic["name"] == name]
        partition = replica["partitions"][0]
        producers = client.describe_producers([TopicPartition(name, 0)])[TopicPartition(name, 0)]
        shape = lambda one: [one.producer_epoch, one.last_sequence, one.coordinator_epoch, one.current_transaction_start_offset]
        elect = lambda kind: client.elect_leaders(kind, {name: [0, 9]}, raise_errors=False)
        elected = lambda kind: [
            [one.partition_id, one.error_code] for one in elect(kind).replica_election_results[0].partition_result
        ]
        reassign = lambda *replicas: outcome(
            lambda: client.alter_partition_reassignments({TopicPartition(name, 0): list(replicas)})
        )
        return {
            "addressed": [f"{one['host']}:{one['port']}" for one in found["brokers"]] == [broker()],
            "cluster": [found["controller_id"], len(found["cluster_id"]), sorted(found["authorized_operations"])],
            "quorum": [quorum["topic_name"], quorum["partitions"][0]["leader_id"], len(quorum["partitions"][0]["current_voters"])],
            "metadata": client.describe_features()["metadata.version"]["finalized"],
            "updated": outcome(lambda: client.update_features({"metadata.version": 99}) and None),
            "directory": [directory["error_code"], directory["is_cordoned"], directory["total_bytes"] > directory["usable_bytes"]],
            "replica": [partition["offset_lag"], partition["is_future_key"], partition["partition_size"] > 0],
            "producers": [shape(one) for one in producers.active_producers],
            "elected": [elected(0), elected(1)],
            "reassigned": [reassign(1), reassign(2), reassign(1, 2)],
            "reassignments": plain(client.list_partition_reassignments()),
            "users": plain(client.describe_user_scram_credentials()),
        }


def compressed(codec):
    def scenario(name):
        with admin() as client:
            create(client, name)
        codecs = {"compression_type": None if codec == "none" else codec}
        sent = send(name, [f"value {number} " * 20 for number in range(200)], linger_ms=50, **codecs)
        with reader(name, isolation_level="read_committed") as client:
            return {"offsets": sent, "read": values(read(client, 200))}

    return scenario


def acknowledged(acks):
    def scenario(name):
        with admin() as client:
            create(client, name)
        idempotence = {} if acks == "all" else {"enable_idempotence": False}
        sent = send(name, numbers(0, 50), acks=acks, linger_ms=20, **idempotence)
        with reader(name) as client:
            # Without a response, the client counts from 0 in each batch. So its offsets depend on timing.
            return {"offsets": sent if acks else len(sent), "read": values(read(client, 50))}

    return scenario


def shapes(name):
    with admin() as client:
        create(client, name)
    with producer() as sender, reader(name) as client_of_topic:
        sender.send(name, None, b"k", [("a", b"1"), ("a", b"2"), ("b", b"")], 0, start).get(20)
        sender.send(name, b"", b"", [], 0, start + 1).get(20)
        sender.send(name, "value ☃".encode(), None, timestamp_ms=1).get(20)
        shape = lambda one: [one.key, one.value, one.timestamp_type, one.timestamp, one.leader_epoch, one.headers]
        return [plain(shape(record)) for record in read(client_of_topic, 3)]


def partitioned(name):
    with admin() as client, producer() as sender:
        create(client, name, 5)
        futures = [sender.send(name, b"x", f"key {number}".encode()) for number in range(20)]
        answer = {"keys": [future.get(20).partition for future in futures]}
        answer["known"] = sorted(sender.partitions_for(name))
        answer["given"] = sender.send(name, b"x", partition=4).get(20).partition
    return answer


def too_large(name):
    with admin() as client:
        create(client, name)
        create(client, name + "-small", 1, **{"max.message.bytes": "1000"})
    settings = {"max_request_size": 5_000_000, "linger_ms": 0}
    # The default limit for a batch is 1,048,588 bytes. A batch with one large record needs 72 bytes in
    # addition to the value. So the longest value that fits has 1,048,516 bytes.
    sizes = (1_000_000, 1_048_516, 1_048_517, 2_000_000)
    answer = {size: send(name, ["x" * size], **settings) for size in sizes}
    answer["small"] = {size: send(name + "-small", ["x" * size], **settings) for size in (930, 931)}
    with reader(name) as client:
        answer["read"] = [len(record.value) for record in read(client, 2)]
    return answer


def idempotent(name):
    with admin() as client:
        create(client, name)
    sent = send(name, numbers(0, 5_000), enable_idempotence=True, batch_size=200, max_in_flight_requests_per_connection=5)
    with reader(name) as client:
        records = read(client, 5_000)
    return {"offsets": sent == list(range(5_000)), "inOrder": values(records) == numbers(0, 5_000)}


def transactions(name):
    copy = name + "-copy"
    with admin() as client:
        create(client, name)
        create(client, copy)
    source = TopicPartition(name, 0)
    committed = {"isolation_level": "read_committed"}
    with producer(transactional_id=name) as client, consumer(name, group_id=name, **committed) as member:
        client.init_transactions()
        client.begin_transaction()
        for value in numbers(0, 20):
            client.send(name, value.encode())
        client.commit_transaction()
        found = values(read(member, 20))
        for last, commits in ((10, False), (10, True), (20, True)):
            client.begin_transaction()
            for value in found[last - 10 : last]:
                client.send(copy, f"{value}!".encode())
            client.send_offsets_to_transaction({source: OffsetAndMetadata(last, "", -1)}, member.group_metadata())
            # An abort drops the records that are not sent yet.
            client.flush()
            client.commit_transaction() if commits else client.abort_transaction()
        client.begin_transaction()
        client.send(copy, b"late").get(20)
        with producer(transactional_id=name) as other:
            other.init_transactions()
        answer = {"fenced": outcome(client.commit_transaction), "offset": member.committed(source)}
    with reader(copy, **committed) as client:
        answer["committed"] = values(read(client, 20))
    with reader(copy) as client:
        answer["all"] = len(read(client, 31))
    return answer


def offsets(name):
    with admin() as client, producer() as sender, consumer() as asker:
        create(client, name, 2)
        for late in (10, 50, 30, 20):
            sender.send(name, b"x", partition=0, timestamp_ms=start + late).get(20)
        first, empty, unknown = (TopicPartition(name, number) for number in (0, 1, 9))
        answer = {f"at {late}": plain(asker.offsets_for_times({first: start + late})) for late in (0, 10, 11, 31, 50, 51)}
        answer["beginning"] = plain(asker.beginning_offsets([first, empty]))
        answer["end"] = plain(asker.end_offsets([first, empty]))
        for spec in (OffsetSpec.EARLIEST, OffsetSpec.LATEST, OffsetSpec.MAX_TIMESTAMP, OffsetSpec.EARLIEST_LOCAL):
            answer[spec.name] = plain(client.list_partition_offsets({first: spec, empty: spec}))
        answer["unknown"] = outcome(lambda: client.list_partition_offsets({unknown: OffsetSpec.LATEST}, timeout_ms=1_000))
        answer["partitions"] = [plain(asker.partitions_for_topic(name)), name in asker.topics()]
        return answer


def seeks(name):
    with admin() as client:
        create(client, name)
    send(name, numbers(0, 50), linger_ms=100, compression_type="gzip")
    partition = TopicPartition(name, 0)
    with reader(name, auto_offset_reset="none", group_id=name, isolation_level="read_committed") as client:
        client.seek(partition, 33)
        answer = {"middle": [record.offset for record in read(client, 17)]}
        client.seek_to_beginning(partition)
        answer["first"] = read(client, 1)[0].offset
        client.pause(partition)
        answer["paused"] = [plain(client.paused()), len(client.poll(300))]
        client.resume(partition)
        answer["resumed"] = read(client, 1)[0].offset
        answer["highwater"] = client.highwater(partition)
        client.seek_to_end(partition)
        answer["end"] = client.position(partition)
        client.seek(partition, 1_000)
        answer["beyond"] = outcome(lambda: len(read(client, 1)))
    with reader(name, auto_offset_reset="none", group_id=name + "-fresh") as client:
        answer["noOffset"] = outcome(lambda: len(read(client, 1)))
    return answer


def limits(name):
    """
    Reads with a very small maximum of bytes for a fetch, and then with a very large minimum. All records must arrive
    in both cases.
    """
    with admin() as client:
        create(client, name)
    send(name, [str(number) * 20_000 for number in range(10)])
    with reader(name, fetch_max_bytes=1_000, max_partition_fetch_bytes=1_000) as client:
        answer = {"sizes": [len(record.value) for record in read(client, 10)]}
    began = time.monotonic()
    with reader(name, fetch_min_bytes=10_000_000, fetch_max_wait_ms=700) as client:
        answer["patient"] = len(read(client, 10))
        answer["waited"] = 0.6 < time.monotonic() - began < 20
    with reader(name, enable_incremental_fetch_sessions=False) as client:
        answer["withoutSession"] = len(read(client, 10))
    return answer


def commits(name):
    with admin() as client:
        create(client, name, 2)
    send(name, numbers(0, 10), 0)
    first, second = TopicPartition(name, 0), TopicPartition(name, 1)
    with consumer(name, group_id=name) as member:
        read(member, 10)
        commit = lambda *offset: outcome(lambda: member.commit({first: OffsetAndMetadata(*offset)}))
        answer = {"before": plain(member.committed(first))}
        answer["all"] = outcome(member.commit)
        answer["committed"] = [plain(member.committed(one)) for one in (first, second)]
        answer["noted"] = commit(4, "a note ☃", 0)
        answer["note"] = plain(member.committed(first, metadata=True))
        answer["tooLong"] = commit(5, "m" * 5_000, -1)
        noted = []
        done = member.commit_async({first: OffsetAndMetadata(6, "", -1)}, lambda _, result: noted.append(plain(result)))
        until("the commit", lambda: member.poll(50) or done.is_done)
        answer["async"] = [plain(member.committed(first)), done.succeeded()]
        none = {TopicPartition(name + "-none", 0): OffsetAndMetadata(1, "", -1)}
        answer["unknownTopic"] = outcome(lambda: member.commit(none, timeout_ms=2_000))
    with consumer(name, group_id=name) as again:
        answer["again"] = [record.offset for record in read(again, 4)]
    return answer


def auto_commits(name):
    with admin() as client:
        create(client, name)
    send(name, numbers(0, 10))
    settings = {"group_id": name, "enable_auto_commit": True, "auto_commit_interval_ms": 100}
    with consumer(name, **settings) as member:
        read(member, 10)
        until("the commit", lambda: member.poll(1_000) or member.committed(TopicPartition(name, 0)) == 10)
        send(name, numbers(10, 15))
        answer = {"more": values(read(member, 5))}
    send(name, ["new"])
    with consumer(name, **settings) as again:
        answer["again"] = values(read(again, 1))
    return answer


class Member(ConsumerRebalanceListener):
    def __init__(self, name, **settings):
        self.events = []
        timing = {"session_timeout_ms": 6_000, "heartbeat_interval_ms": 100, "metadata_max_age_ms": 500}
        settings = {"enable_auto_commit": False, **timing, **settings}
        self.client = KafkaConsumer(bootstrap_servers=broker(), group_id=name, **settings)
        self.client.subscribe([name], listener=self)
        # If a poll ends while the member is joining its group, the member may never become part of the group.
        # Each poll is therefore long, and runs in a separate thread.
        self.is_stopping = False
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def on_partitions_revoked(self, revoked):
        self.note("gave", revoked)

    def on_partitions_assigned(self, assigned):
        self.note("got", assigned)

    def on_partitions_lost(self, lost):
        self.note("lost", lost)

    def note(self, what, partitions):
        """Records an event. Leaves out empty assignments, because their number differs from run to run."""
        if partitions:
            self.events.append(f"{what} {len(partitions)}")

    def run(self):
        while not self.is_stopping:
            self.client.poll(1_000 if self.count() else 3_000)

    def stop(self):
        """Stops polling. The client continues to send heartbeats."""
        self.is_stopping = True
        self.thread.join()

    def close(self):
        self.stop()
        self.client.close()

    def count(self):
        return len(self.client.assignment())

    def partitions(self):
        return sorted(one.partition for one in self.client.assignment())


def shares(assignor):
    def scenario(name):
        with admin() as client:
            create(client, name, 4)
        settings = {"partition_assignment_strategy": [assignor]}
        first = Member(name, **settings)
        until("all", lambda: first.count() == 4)
        second = Member(name, **settings)
        until("two each", lambda: [first.count(), second.count()] == [2, 2])
        answer = {"together": sorted(first.partitions() + second.partitions())}
        second.close()
        until("all again", lambda: first.count() == 4)
        first.close()
        return {**answer, "first": first.events, "second": second.events}

    return scenario


def static_member(name):
    with admin() as client:
        create(client, name, 4)
        first = Member(name, group_instance_id="one")
        second = Member(name, group_instance_id="two")
        until("two each", lambda: [first.count(), second.count()] == [2, 2])
        before = second.partitions()
        second.close()
        time.sleep(0.5)
        answer = {"whileAway": first.count()}
        second = Member(name, group_instance_id="two")
        until("its partitions", lambda: [first.count(), second.count()] == [2, 2])
        answer["same"] = before == second.partitions()
        second.stop()
        answer["removed"] = plain(client.remove_group_members(name, [MemberToRemove(group_instance_id="two")]))
        answer["removedAgain"] = plain(client.remove_group_members(name, [MemberToRemove(group_instance_id="two")]))
        until("all", lambda: first.count() == 4)
        second.close()
        first.close()
        return answer


def strangers(name):
    """Commits offsets as a client that is not a member of the group, and as a member that was removed."""
    with admin() as client:
        create(client, name)
    with admin() as client, reader(name, group_id=name) as stranger:
        member = Member(name)
        until("all", lambda: member.count() == 1)
        commit = lambda one: outcome(lambda: one.commit({TopicPartition(name, 0): OffsetAndMetadata(1, "", -1)}, 5_000))
        answer = {"inUse": commit(stranger)}
        [described] = client.describe_groups([name])[name]["members"]
        answer["removed"] = plain(list(client.remove_group_members(name, [MemberToRemove(described["member_id"])]).values()))
        member.stop()
        # Both errors are correct. Which one occurs depends on whether the member has sent a heartbeat since
        # it was removed.
        answer["lateCommit"] = commit(member.client) in ("CommitFailedError", "RebalanceInProgressError")
        member.close()
        answer["empty"] = commit(stranger)
        return answer


def groups(name):
    with admin() as client:
        create(client, name)
        send(name, numbers(0, 10))
        first, none = TopicPartition(name, 0), TopicPartition(name + "-none", 0)
        alter = lambda partition: outcome(lambda: client.alter_group_offsets(name, {partition: OffsetAndMetadata(3, "moved", -1)}))
        listed = lambda **filters: [one for one in client.list_groups(**filters) if one["group_id"] == name]
        delete = lambda: outcome(lambda: client.delete_groups([name]))
        described = lambda: without(client.describe_groups([name])[name], "members")
        with consumer(name, group_id=name, client_id="reader") as member:
            read(member, 10)
            member.commit()
            members = client.describe_groups([name])[name]["members"]
            answer = {
                "described": described(),
                "members": [without(one, "member_id") for one in members],
                "listed": listed(),
                "listedEmpty": listed(states_filter=["Empty"]),
                "listedClassic": listed(types_filter=["classic"]),
                "alterInUse": alter(first),
                "deleteInUse": delete(),
                "deleteOffsetsInUse": outcome(lambda: client.delete_group_offsets(name, [first])),
            }
        answer["empty"] = described()
        answer["altered"] = alter(first)
        answer["offsets"] = plain(client.list_group_offsets(name))
        answer["reset"] = plain(client.reset_group_offsets(name, {first: OffsetSpec.LATEST}))
        answer["alterUnknown"] = alter(none)
        answer["offsetsDeleted"] = plain(client.delete_group_offsets(name, [first]))
        answer["without"] = plain(client.list_group_offsets(name))
        answer["deleted"] = delete()
        answer["deletedAgain"] = delete()
        answer["gone"] = outcome(described)
        return answer


def deletes_records(name):
    with admin() as client:
        create(client, name)
    with admin() as client, reader(name) as client_of_topic:
        send(name, numbers(0, 20))
        delete = lambda offset: outcome(lambda: client.delete_records({TopicPartition(name, 0): offset}))
        answer = {"low": delete(7), "beyond": delete(21), "first": read(client_of_topic, 1)[0].offset, "all": delete(-1)}
        answer["beginning"] = plain(client_of_topic.beginning_offsets([TopicPartition(name, 0)]))
        return answer


def pattern(name):
    with admin() as client, consumer(group_id=name) as member:
        create(client, name + "-a")
        member.subscribe(pattern=f"^{name}-.*")
        send(name + "-a", numbers(0, 3))
        seen = {record.topic for record in read(member, 3)}
        create(client, name + "-b")
        send(name + "-b", numbers(0, 3))
        more = lambda: [record.topic for records in member.poll(1_000).values() for record in records]
        until("both", lambda: seen.update(more()) or len(seen) == 2)
        return sorted(seen)


assignors = {
    "range": RangePartitionAssignor,
    "roundrobin": RoundRobinPartitionAssignor,
    "sticky": StickyPartitionAssignor,
    "cooperative-sticky": CooperativeStickyAssignor,
}

play(
    "kafka-python",
    {
        "keeps the partitions of a static member during a restart": static_member,
        **{f"assigns partitions with {name}": shares(assignor) for name, assignor in assignors.items()},
        "fences late and unknown members": strangers,
        "creates, describes, extends and deletes topics": topics,
        "reports errors for invalid topics": wrong_topics,
        "describes and alters settings": configs,
        "describes the cluster and what it stores": cluster,
        **{
            f"writes and reads records compressed with {codec}": compressed(codec)
            for codec in ("none", "gzip", "snappy", "lz4", "zstd")
        },
        **{f"produces with acks {acks}": acknowledged(acks) for acks in (0, 1, "all")},
        "keeps headers, nulls and timestamps": shapes,
        "partitions by key": partitioned,
        "cannot write records that are too large": too_large,
        "keeps the order of an idempotent producer": idempotent,
        "copies records in transactions": transactions,
        "finds offsets by time and watermarks": offsets,
        "seeks, pauses, and reads an offset out of range": seeks,
        "reads with small fetches and with long waits": limits,
        "commits offsets explicitly": commits,
        "commits offsets automatically": auto_commits,
        "lists, describes, alters and deletes groups": groups,
        "deletes records": deletes_records,
        "subscribes to topics by pattern": pattern,
    },
)
