package main

// Encodes the few requests that the load generator needs, each in one fixed version: Produce v7, Fetch v11,
// Metadata v4, CreateTopics v4, CreatePartitions v1, DeleteTopics v1, ListOffsets v2, FindCoordinator v1,
// InitProducerId v1, JoinGroup v5, SyncGroup v3, Heartbeat v3, OffsetCommit v7, LeaveGroup v1, and
// DescribeGroups v0. None of these versions is a flexible one, so a frame consists of plain big-endian fields.

import (
	"encoding/binary"
	"errors"
	"fmt"
)

const (
	apiProduce          = 0
	apiFetch            = 1
	apiListOffsets      = 2
	apiMetadata         = 3
	apiOffsetCommit     = 8
	apiFindCoordinator  = 10
	apiJoinGroup        = 11
	apiHeartbeat        = 12
	apiLeaveGroup       = 13
	apiSyncGroup        = 14
	apiDescribeGroups   = 15
	apiCreateTopics     = 19
	apiDeleteTopics     = 20
	apiCreatePartitions = 37
)

var versionOf = map[int16]int16{
	apiProduce: 7, apiFetch: 11, apiListOffsets: 2, apiMetadata: 4, apiFindCoordinator: 1,
	apiInitProducerID: 1, apiJoinGroup: 5, apiSyncGroup: 3, apiDescribeGroups: 0, apiCreateTopics: 4,
	apiDeleteTopics: 1, apiCreatePartitions: 1, apiOffsetCommit: 7, apiHeartbeat: 3, apiLeaveGroup: 1,
}

// frame builds one request: its length, its header (version 1) and its body.
type frame struct{ b []byte }

func newFrame(api int16) *frame {
	f := &frame{make([]byte, 4, 256)}
	f.int16(api).int16(versionOf[api]).int32(0).string("load")
	return f
}

func (f *frame) int8(v int8) *frame   { f.b = append(f.b, byte(v)); return f }
func (f *frame) int16(v int16) *frame { f.b = binary.BigEndian.AppendUint16(f.b, uint16(v)); return f }
func (f *frame) int32(v int) *frame   { f.b = binary.BigEndian.AppendUint32(f.b, uint32(v)); return f }
func (f *frame) int64(v int64) *frame { f.b = binary.BigEndian.AppendUint64(f.b, uint64(v)); return f }
func (f *frame) null() *frame         { return f.int16(-1) }
func (f *frame) string(s string) *frame {
	f.int16(int16(len(s)))
	f.b = append(f.b, s...)
	return f
}
func (f *frame) bytes(b []byte) *frame {
	f.int32(len(b))
	f.b = append(f.b, b...)
	return f
}

// done sets the length of the frame, and returns its bytes.
func (f *frame) done() []byte {
	binary.BigEndian.PutUint32(f.b, uint32(len(f.b)-4))
	return f.b
}

// answer reads the fields of a response body, which begins after the length and the correlation id. If a
// field does not fit into the rest of the body, err is set, and this field and all later ones are read as
// zero.
type answer struct {
	b   []byte
	at  int
	err error
}

var errShort = errors.New("a response ends in the middle of a field")

func (a *answer) take(n int) []byte {
	if a.err != nil || n < 0 || a.at+n > len(a.b) {
		a.err = errShort
		return make([]byte, 8)
	}
	a.at += n
	return a.b[a.at-n : a.at]
}
func (a *answer) int16() int16 { return int16(binary.BigEndian.Uint16(a.take(2))) }
func (a *answer) int32() int   { return int(int32(binary.BigEndian.Uint32(a.take(4)))) }
func (a *answer) int64() int64 { return int64(binary.BigEndian.Uint64(a.take(8))) }
func (a *answer) string() string {
	n := int(a.int16())
	if n < 0 {
		return ""
	}
	return string(a.take(n))
}
func (a *answer) bytes() []byte {
	n := a.int32()
	if n < 0 {
		return nil
	}
	return a.take(n)
}

// count reads the number of elements of an array. If this number is larger than the number of remaining
// bytes, count sets err and returns 0.
func (a *answer) count() int {
	n := a.int32()
	if n > len(a.b)-a.at {
		a.err = errShort
	}
	if n < 0 || a.err != nil {
		return 0
	}
	return n
}

func produceFrame(topic string, partition int, acks int16, batch []byte) []byte {
	f := newFrame(apiProduce).null().int16(acks).int32(30_000)
	f.int32(1).string(topic).int32(1).int32(partition).bytes(batch)
	return f.done()
}

// produceErrorAt returns the position of the error code in a response to produceFrame. Before the error code
// are the length, the correlation id, the number of topics, the topic's name, the number of partitions, and
// the partition's index.
func produceErrorAt(topic string) int { return 4 + 4 + 4 + 2 + len(topic) + 4 + 4 }

const (
	fetchBytesMax      = 1 << 20           // for a partition; the default of Kafka's clients
	fetchOffsetFromEnd = 8 + 8 + 4 + 4 + 2 // the position of the offset in fetchFrame
)

func fetchFrame(topic string, partitions []int, offsetOf func(partition int) int64) []byte {
	f := newFrame(apiFetch).int32(-1).int32(500).int32(1).int32(50 << 20).int8(0).int32(0).int32(-1)
	f.int32(1).string(topic).int32(len(partitions))
	for _, partition := range partitions {
		f.int32(partition).int32(-1).int64(offsetOf(partition)).int64(-1).int32(fetchBytesMax)
	}
	return f.int32(0).string("").done() // no forgotten topics, no rack
}

// createTopicFrame puts each partition on the brokers 1 to `replicas`, so that the first one leads it.
func createTopicFrame(topic string, partitions, replicas int) []byte {
	f := newFrame(apiCreateTopics).int32(1).string(topic)
	if replicas == 1 {
		f.int32(partitions).int16(1).int32(0)
	} else {
		f.int32(-1).int16(-1).int32(partitions)
		for partition := range partitions {
			f.int32(partition).int32(replicas)
			for id := range replicas {
				f.int32(id + 1)
			}
		}
	}
	return f.int32(0).int32(60_000).int8(0).done()
}

func createPartitionsFrame(topic string, partitions int) []byte {
	return newFrame(apiCreatePartitions).int32(1).string(topic).int32(partitions).int32(-1).int32(60_000).int8(0).done()
}

func deleteTopicFrame(topic string) []byte {
	return newFrame(apiDeleteTopics).int32(1).string(topic).int32(60_000).done()
}

func metadataFrame(topic string) []byte {
	return newFrame(apiMetadata).int32(1).string(topic).int8(0).done()
}

// countMetadata counts the brokers, and the partitions of the topic that have a leader and no error.
func countMetadata(b []byte) (brokers, leaders int, err error) {
	a := &answer{b: b}
	a.int32() // throttle time
	brokers = a.count()
	for range brokers {
		a.int32()
		a.string()
		a.int32()
		a.string()
	}
	a.string() // cluster id
	a.int32()  // controller
	if a.count() == 0 {
		return brokers, 0, a.err
	}
	a.int16()
	a.string()
	a.take(1)
	for partitions := a.count(); partitions > 0; partitions-- {
		code := a.int16()
		a.int32()
		leader := a.int32()
		for lists := 0; lists < 2; lists++ {
			a.take(4 * a.count())
		}
		if code == 0 && leader >= 0 {
			leaders++
		}
	}
	return brokers, leaders, a.err
}

func listOffsetsFrame(topic string, partition int, timestamp int64) []byte {
	f := newFrame(apiListOffsets).int32(-1).int8(0)
	return f.int32(1).string(topic).int32(1).int32(partition).int64(timestamp).done()
}

func listedOffset(b []byte) (int64, error) {
	a := &answer{b: b}
	a.int32() // throttle time
	a.count()
	a.string()
	a.count()
	a.int32()
	code := a.int16()
	a.int64() // timestamp
	offset := a.int64()
	if a.err == nil && code != 0 {
		return 0, fmt.Errorf("ListOffsets answers error %d", code)
	}
	return offset, a.err
}
