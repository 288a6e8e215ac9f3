package main

// Runs transactions as newer clients do (KIP-890): the first batch adds its partition to the transaction, and each
// transaction has an epoch of its own. Produce v12 and EndTxn v5 are flexible versions, so their frames are built
// here.

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"sync"
	"time"
)

const (
	apiInitProducerID  = 22
	apiEndTxn          = 26
	batchAttributesAt  = 21
	batchEpochAt       = 51
	batchSequenceAt    = 53
	transactional      = 0x10
	errorConcurrent    = 51
	coordinatorOfTxn   = 1
	transactionTimeout = 60_000
	// Clients that get CONCURRENT_TRANSACTIONS ask again. Real ones wait 20 ms or more.
	concurrentPause = time.Millisecond
)

// flexible begins a frame of a flexible version.
func flexible(api, version int16) *frame {
	f := &frame{make([]byte, 4, 256)}
	return f.int16(api).int16(version).int32(0).string("load").tags()
}

func (f *frame) tags() *frame { return f.int8(0) }
func (f *frame) length(n int) *frame {
	f.b = binary.AppendUvarint(f.b, uint64(n+1))
	return f
}
func (f *frame) compact(s string) *frame {
	f.length(len(s))
	f.b = append(f.b, s...)
	return f
}

// transactor is a producer with a transactional id. It writes to one partition.
type transactor struct {
	socket    *socket
	id, topic string
	partition int
	producer  int64
	epoch     int16
	batch     []byte
	ended     int
	latencies []time.Duration
	err       error
}

func newTransactor(o options, index int) (*transactor, error) {
	s, err := dial(o.broker)
	if err != nil {
		return nil, err
	}
	t := &transactor{
		socket: s, topic: o.topic, partition: index % o.partitions, id: fmt.Sprintf("load-%d", index),
		batch: newBatch(o.records, o.valueBytes, int64(index)),
	}
	for give := time.Now().Add(30 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		code, err := t.register()
		if err != nil || code == errorNone {
			return t, err
		}
		if time.Now().After(give) {
			return t, fmt.Errorf("InitProducerId answers error %d", code)
		}
	}
}

func (t *transactor) register() (int16, error) {
	if _, err := t.socket.call(newFrame(apiFindCoordinator).string(t.id).int8(coordinatorOfTxn).done()); err != nil {
		return 0, err
	}
	body, err := t.socket.call(newFrame(apiInitProducerID).string(t.id).int32(transactionTimeout).done())
	if err != nil {
		return 0, err
	}
	a := &answer{b: body}
	a.int32() // throttle time
	code := a.int16()
	t.producer, t.epoch = a.int64(), a.int16()
	return code, a.err
}

// write sends the batch as the first one of a transaction.
func (t *transactor) write() (int16, error) {
	b := t.batch
	binary.BigEndian.PutUint16(b[batchAttributesAt:], transactional)
	binary.BigEndian.PutUint64(b[batchProducerIDAt:], uint64(t.producer))
	binary.BigEndian.PutUint16(b[batchEpochAt:], uint16(t.epoch))
	binary.BigEndian.PutUint32(b[batchSequenceAt:], 0)
	binary.BigEndian.PutUint32(b[batchCrcAt:], crc32.Checksum(b[batchCrcCoversFrom:], castagnoli))
	f := flexible(apiProduce, 12).compact(t.id).int16(-1).int32(30_000)
	f.length(1).compact(t.topic).length(1).int32(t.partition).length(len(b))
	f.b = append(f.b, b...)
	body, err := t.socket.call(f.tags().tags().tags().done())
	if err != nil {
		return 0, err
	}
	// Before the error code are the tags of the header, two lengths, the topic's name with its length, and the index.
	a := &answer{b: body, at: 1 + 1 + 1 + len(t.topic) + 1 + 4}
	code := a.int16()
	return code, a.err
}

func (t *transactor) commit() (int16, error) {
	f := flexible(apiEndTxn, 5).compact(t.id).int64(t.producer).int16(t.epoch).int8(1).tags()
	body, err := t.socket.call(f.done())
	if err != nil {
		return 0, err
	}
	a := &answer{b: body, at: 1 + 4} // after the tags of the header, and the throttle time
	code, producer, epoch := a.int16(), a.int64(), a.int16()
	if code == errorNone {
		t.producer, t.epoch = producer, epoch
	}
	return code, a.err
}

// insist repeats a request while the last transaction has not ended everywhere.
func insist(what string, ask func() (int16, error)) error {
	for {
		code, err := ask()
		if err != nil || code == errorNone {
			return err
		}
		if code != errorConcurrent {
			return fmt.Errorf("%s answers error %d", what, code)
		}
		time.Sleep(concurrentPause)
	}
}

func (t *transactor) run(deadline time.Time) {
	for time.Now().Before(deadline) {
		start := time.Now()
		if t.err = insist("Produce", t.write); t.err != nil {
			return
		}
		if t.err = insist("EndTxn", t.commit); t.err != nil {
			return
		}
		t.ended++
		t.latencies = append(t.latencies, time.Since(start))
	}
}

// runTransactions commits one transaction after another on each connection. Each has one batch. A request in the
// report is a whole transaction.
func runTransactions(o options) (r report, err error) {
	transactors := make([]*transactor, o.connections)
	for i := range transactors {
		if transactors[i], err = newTransactor(o, i); err != nil {
			return r, err
		}
	}
	before, start := usageOf(o.pids), time.Now()
	deadline := start.Add(o.duration())
	var running sync.WaitGroup
	for _, t := range transactors {
		running.Add(1)
		go func() {
			defer running.Done()
			t.run(deadline)
		}()
	}
	running.Wait()
	r.Seconds = time.Since(start).Seconds()
	var latencies []time.Duration
	for _, t := range transactors {
		if t.err != nil {
			return r, t.err
		}
		r.Requests += t.ended
		latencies = append(latencies, t.latencies...)
	}
	r.Records, r.Bytes = r.Requests*o.records, int64(r.Requests)*int64(len(transactors[0].batch))
	r.rates()
	r.latencies(latencies)
	r.charge(o.pids, before)
	return r, nil
}
