package main

// Reads a whole topic once, as a consumer that catches up does: each request asks for all partitions that
// have records left. A response may lack the records of any partition, for example while the broker reads
// them from a bucket. Only the headers of batches are decoded.

import (
	"fmt"
	"time"
)

func runConsume(o options) (r report, err error) {
	s, err := dial(o.broker)
	if err != nil {
		return r, err
	}
	next, ends := make([]int64, o.partitions), make([]int64, o.partitions)
	for partition := range next {
		if next[partition], err = offsetOf(s, o.topic, partition, timestampEarliest); err != nil {
			return r, err
		}
		if ends[partition], err = offsetOf(s, o.topic, partition, timestampLatest); err != nil {
			return r, err
		}
	}
	before, start := usageOf(o.pids), time.Now()
	for {
		var left []int
		for partition := range next {
			if next[partition] < ends[partition] {
				left = append(left, partition)
			}
		}
		if len(left) == 0 {
			break
		}
		if time.Since(start) > o.duration() {
			return r, fmt.Errorf("%d partitions have records left after %v s", len(left), o.seconds)
		}
		body, err := s.call(fetchFrame(o.topic, left, func(partition int) int64 { return next[partition] }))
		if err != nil {
			return r, err
		}
		r.Requests++
		err = eachFetched(body, func(partition int, records []byte) {
			if whole, end := endOfBatches(records); whole > 0 {
				r.Bytes += int64(whole)
				r.Records += int(end - next[partition])
				next[partition] = end
			}
		})
		if err != nil {
			return r, err
		}
	}
	r.Seconds = time.Since(start).Seconds()
	r.rates()
	r.charge(o.pids, before)
	return r, nil
}
