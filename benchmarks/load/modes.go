package main

import (
	"encoding/binary"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"
)

// report is the result of a run, printed as one line of JSON. Fields that a mode does not measure are
// omitted.
type report struct {
	Requests          int            `json:"requests,omitempty"`
	Records           int            `json:"records,omitempty"`
	Bytes             int64          `json:"bytes,omitempty"`
	Seconds           float64        `json:"seconds,omitempty"`
	RequestsPerSecond float64        `json:"requestsPerSecond,omitempty"`
	RecordsPerSecond  float64        `json:"recordsPerSecond,omitempty"`
	MegabytesPerSec   float64        `json:"megabytesPerSecond,omitempty"`
	P50Ms             float64        `json:"p50Ms,omitempty"`
	P99Ms             float64        `json:"p99Ms,omitempty"`
	P999Ms            float64        `json:"p999Ms,omitempty"`
	MaxMs             float64        `json:"maxMs,omitempty"`
	Errors            map[string]int `json:"errors,omitempty"`
	CPUSeconds        float64        `json:"cpuSeconds"`
	CPUPerGB          float64        `json:"cpuSecondsPerGB,omitempty"`
	CPUPerRequest     float64        `json:"cpuMicrosecondsPerRequest,omitempty"`
	CompilerSeconds   float64        `json:"compilerSeconds"`
	ResidentBytes     int64          `json:"residentBytes,omitempty"`
	ReadyAtUnixMs     float64        `json:"readyAtUnixMs,omitempty"`
	GroupMs           float64        `json:"groupMs,omitempty"`
	GroupMembers      int            `json:"groupMembers,omitempty"`
	Generations       []int          `json:"generations,omitempty"`
}

func (r *report) latencies(l []time.Duration) {
	if len(l) == 0 {
		return
	}
	slices.Sort(l)
	at := func(q float64) float64 { return l[int(q*float64(len(l)-1))].Seconds() * 1_000 }
	r.P50Ms, r.P99Ms, r.P999Ms, r.MaxMs = at(0.5), at(0.99), at(0.999), at(1)
}

// charge records the CPU time that the brokers have used since `before` was taken.
func (r *report) charge(pids string, before usage) {
	r.CPUSeconds = usageOf(pids).cpuSeconds - before.cpuSeconds
	if r.Bytes > 0 {
		r.CPUPerGB = r.CPUSeconds / (float64(r.Bytes) / 1e9)
	}
	if r.Requests > 0 {
		r.CPUPerRequest = r.CPUSeconds / float64(r.Requests) * 1e6
	}
}

func (r *report) rates() {
	r.RequestsPerSecond = float64(r.Requests) / r.Seconds
	r.RecordsPerSecond = float64(r.Records) / r.Seconds
	r.MegabytesPerSec = float64(r.Bytes) / r.Seconds / 1e6
}

func runProduce(o options) (r report, err error) {
	batch := newBatch(o.records, o.valueBytes, 1)
	if o.batch != "" {
		if batch, err = os.ReadFile(o.batch); err != nil {
			return r, err
		}
	}
	p := pace{inFlight: o.inFlight}
	if o.rate > 0 {
		p = pace{interval: time.Duration(float64(time.Second) / o.rate)}
		o.seconds += leadIn.Seconds()
	}
	streams := make([]*stream, o.connections)
	for i := range streams {
		streams[i], err = newStream(o, i, batch)
		if err != nil {
			return r, err
		}
	}
	before := usageOf(o.pids)
	seen, err := drive(streams, p, o.duration(), o.bytesMax/len(streams[0].frame))
	if err != nil {
		return r, err
	}
	r.Requests, r.Records = seen.requests, seen.requests*o.records
	r.Bytes, r.Seconds = int64(seen.requests)*int64(len(batch)), seen.elapsed.Seconds()
	r.rates()
	r.latencies(seen.latencies)
	r.charge(o.pids, before)
	for code, n := range seen.errors {
		if r.Errors == nil {
			r.Errors = map[string]int{}
		}
		r.Errors[fmt.Sprint(code)] = n
	}
	return r, nil
}

// runFetch reads one partition with one request in flight. It decodes only the headers of batches.
func runFetch(o options) (r report, err error) {
	s, err := dial(o.broker)
	if err != nil {
		return r, err
	}
	from, err := offsetOf(s, o.topic, o.partition, timestampEarliest)
	if err != nil {
		return r, err
	}
	end, err := offsetOf(s, o.topic, o.partition, timestampLatest)
	if err != nil {
		return r, err
	}
	if o.tailBytes > 0 {
		batches := o.tailBytes / len(newBatch(o.records, o.valueBytes, 1))
		from = max(from, end-int64(batches*o.records))
	}
	before := usageOf(o.pids)
	for isOver := false; !isOver; {
		if o.cold {
			if err := evict(o.folder, o.topic); err != nil {
				return r, err
			}
		}
		if isOver, err = fetchPass(s, o, from, end, &r); err != nil {
			return r, err
		}
	}
	r.rates()
	r.charge(o.pids, before)
	return r, nil
}

// fetchPass reads the offsets from `offset` to `end` once, and adds that to the report.
func fetchPass(s *socket, o options, offset, end int64, r *report) (isOver bool, err error) {
	start, before := time.Now(), r.Seconds
	for !isOver {
		body, err := s.call(fetchFrame(o.topic, []int{o.partition}, func(int) int64 { return offset }))
		if err != nil {
			return true, err
		}
		var records []byte
		if err := eachFetched(body, func(_ int, fetched []byte) { records = fetched }); err != nil {
			return true, err
		}
		whole, next := endOfBatches(records)
		if whole == 0 || next <= offset {
			return true, fmt.Errorf("no records at offset %d of %d", offset, end)
		}
		r.Requests++
		r.Bytes += int64(whole)
		r.Records += int(next - offset)
		r.Seconds = before + time.Since(start).Seconds()
		isOver = r.Seconds >= o.seconds || r.Bytes >= int64(o.bytesMax)
		if offset = next; offset >= end {
			break
		}
	}
	return isOver || o.once, nil
}

// eachFetched passes the records of each partition of a Fetch response to `take`.
func eachFetched(body []byte, take func(partition int, records []byte)) error {
	a := &answer{b: body}
	a.int32() // throttle time
	code := a.int16()
	a.int32() // session
	for range a.count() {
		a.string()
		for range a.count() {
			partition := a.int32()
			if partitionCode := a.int16(); code == 0 {
				code = partitionCode
			}
			a.take(3 * 8) // high watermark, last stable offset, log start
			a.take(16 * a.count())
			a.int32() // preferred replica
			if records := a.bytes(); a.err == nil {
				take(partition, records)
			}
		}
	}
	if a.err == nil && code != 0 {
		return fmt.Errorf("Fetch answers error %d", code)
	}
	return a.err
}

// runReady measures when a broker becomes ready. It starts before the broker does. It creates the topic if
// necessary, retries until every partition has acknowledged a record, and reports the time at which this
// happened.
func runReady(o options) (r report, err error) {
	deadline := time.Now().Add(o.duration())
	for time.Now().Before(deadline) {
		if err = produceToEach(o, deadline); err == nil {
			r.ReadyAtUnixMs = float64(time.Now().UnixMicro()) / 1_000
			return r, nil
		}
		time.Sleep(time.Millisecond)
	}
	return r, fmt.Errorf("not ready within %v s: %w", o.seconds, err)
}

func produceToEach(o options, deadline time.Time) error {
	s, err := dial(o.broker)
	if err != nil {
		return err
	}
	defer s.close()
	if err := createTopic(s, o, deadline); err != nil {
		return err
	}
	batch := newBatch(1, o.valueBytes, 1)
	for first := 0; first < o.partitions; first += partitionsAtOnce {
		end := min(first+partitionsAtOnce, o.partitions)
		var frames []byte
		for partition := first; partition < end; partition++ {
			frames = append(frames, produceFrame(o.topic, partition, int16(o.acks), batch)...)
		}
		if err := s.send(frames); err != nil {
			return err
		}
		for partition := first; partition < end; partition++ {
			body, err := s.receive()
			if err != nil {
				return err
			}
			if code := int16(binary.BigEndian.Uint16(body[produceErrorAt(o.topic)-8:])); code != 0 {
				return fmt.Errorf("Produce answers error %d in partition %d", code, partition)
			}
		}
	}
	return nil
}

// runGroup connects all clients, then lets them join one group at the same moment. It measures the time from
// the first JoinGroup to the last response to SyncGroup. It reports all generations, because the group may
// need several before every client is a member.
func runGroup(o options) (r report, err error) {
	// In Go, a thread that blocks in a read keeps its processor for up to 10 ms. With GOMAXPROCS=2, the members
	// would not start together.
	runtime.GOMAXPROCS(o.connections + 1)
	members := make([]*member, o.connections)
	for i := range members {
		s, err := dial(o.broker)
		if err != nil {
			return r, err
		}
		if err := awaitCoordinator(s, o.group); err != nil {
			return r, err
		}
		members[i] = &member{socket: s, group: o.group, topic: o.topic}
	}
	var together, finished sync.WaitGroup
	together.Add(1)
	for _, m := range members {
		finished.Add(1)
		go func() {
			defer finished.Done()
			together.Wait()
			m.enter()
		}()
	}
	start := time.Now()
	together.Done()
	finished.Wait()
	r.GroupMs = time.Since(start).Seconds() * 1_000
	for _, m := range members {
		if m.err != nil {
			return r, m.err
		}
		r.GroupMembers = max(r.GroupMembers, m.led)
		for _, generation := range m.generations {
			if !slices.Contains(r.Generations, generation) {
				r.Generations = append(r.Generations, generation)
			}
		}
	}
	slices.Sort(r.Generations)
	return r, nil
}

// runUsage reports the memory of the brokers, and the CPU time that they have used since they started.
func runUsage(o options) (r report, err error) {
	now := usageOf(o.pids)
	r.CPUSeconds, r.ResidentBytes, r.CompilerSeconds = now.cpuSeconds, now.residentBytes, compilerSeconds(o.pids)
	return r, nil
}
