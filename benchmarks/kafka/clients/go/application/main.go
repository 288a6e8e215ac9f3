// The application of the matrix for franz-go and sarama. ../../../matrix/application.ts specifies it.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// A transaction is committed when it has reached one of these.
const (
	transactionRecords      = 1_000
	transactionMicroseconds = 20_000
)

type command struct {
	Do, Client, Address, Topic, Codec, Corpus string
	Keys, UnreadMax, Records                  int64
	Producers, Groups, Headers                int
	BatchBytes, LingerMs                      int32
	HasTransactions                           bool
	Login                                     *struct{ Authority, User, Password string }
	Seconds, Rate                             float64
}

type answer map[string]any

type producer interface {
	send(key, value []byte)
	// flush sends the records that linger, and commits the transaction if there is one.
	flush()
	close()
}

type group struct {
	read      atomic.Int64
	lock      sync.Mutex // sarama reads each partition in a goroutine of its own
	latencies []int64
	leave     func()
}

type session struct {
	command
	events    [][]byte
	sent      atomic.Int64
	producers []producer
	groups    []*group
}

var origin = time.Now()

func nowMicroseconds() int64 { return 1e12 + time.Since(origin).Microseconds() }

func secondsSince(began int64) float64 { return float64(nowMicroseconds()-began) / 1e6 }

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func (g *group) take(value []byte) {
	latency := nowMicroseconds() - must(strconv.ParseInt(string(value[7:20]), 10, 64))
	g.lock.Lock()
	g.latencies = append(g.latencies, latency)
	g.lock.Unlock()
	g.read.Add(1)
}

func open(c command) *session {
	s := &session{command: c, events: bytes.Split(must(os.ReadFile(c.Corpus)), []byte("\n"))}
	newProducer, join := newFranzProducer, joinWithFranz
	if c.Client == "sarama" {
		newProducer, join = newSaramaProducer, joinWithSarama
	}
	for index := range max(1, c.Producers) {
		s.producers = append(s.producers, newProducer(c, fmt.Sprint(c.Topic, "-", index)))
	}
	for index := range max(1, c.Groups) {
		g := &group{}
		g.leave = join(c, fmt.Sprint(c.Topic, "-", index), g.take)
		s.groups = append(s.groups, g)
	}
	return s
}

// unread returns how many records the slowest group has yet to read.
func (s *session) unread() (records int64) {
	for _, g := range s.groups {
		records = max(records, s.sent.Load()-g.read.Load())
	}
	return records
}

// produce sends one producer's share of a run.
func (s *session) produce(index int, began int64, seconds, rate float64) {
	p, uncommitted, committedAt := s.producers[index], 0, began
	defer p.flush()
	for place := index; ; place += len(s.producers) {
		due := nowMicroseconds()
		if rate > 0 {
			due = began + int64(float64(place)/rate*1e6)
		}
		if due >= began+int64(seconds*1e6) {
			return
		}
		// An open transaction holds the groups back, so a producer commits before it waits for them.
		isFull := s.unread() >= s.UnreadMax
		if s.HasTransactions && (isFull || uncommitted >= transactionRecords || due-committedAt >= transactionMicroseconds) {
			p.flush()
			uncommitted, committedAt = 0, nowMicroseconds()
		}
		for due > nowMicroseconds() || isFull && s.unread() >= s.UnreadMax {
			time.Sleep(time.Millisecond)
		}
		number := s.sent.Add(1) - 1
		event := s.events[number%int64(len(s.events))]
		p.send(fmt.Appendf(nil, "customer-%d", number%s.Keys), fmt.Appendf(nil, `{"due":%d,%s}`, due, event))
		uncommitted++
	}
}

func (s *session) run(seconds, rate float64) answer {
	began, sentBefore := nowMicroseconds(), s.sent.Load()
	var producing sync.WaitGroup
	for index := range s.producers {
		producing.Go(func() { s.produce(index, began, seconds, rate) })
	}
	producing.Wait()
	for s.unread() > 0 {
		time.Sleep(time.Millisecond)
	}
	elapsed := secondsSince(began)
	var all []int64
	for _, g := range s.groups {
		all, g.latencies = append(all, g.latencies...), g.latencies[:0]
	}
	slices.Sort(all)
	return answer{
		"records": s.sent.Load() - sentBefore,
		"read":    float64(len(all)) / float64(len(s.groups)),
		"seconds": elapsed,
		"p50Ms":   float64(all[len(all)/2]) / 1e3,
		"p99Ms":   float64(all[len(all)*99/100]) / 1e3,
	}
}

func (s *session) close() {
	for _, p := range s.producers {
		p.close()
	}
	for _, g := range s.groups {
		g.leave()
	}
}

func main() {
	sessions := map[string]*session{}
	for commands := json.NewDecoder(os.Stdin); commands.More(); {
		var c command
		check(commands.Decode(&c))
		result := answer{}
		switch c.Do {
		case "open":
			sessions[c.Topic] = open(c)
		case "run":
			result = sessions[c.Topic].run(c.Seconds, c.Rate)
		case "reread":
			result = rereadWithFranz(c)
		case "close":
			sessions[c.Topic].close()
			delete(sessions, c.Topic)
		}
		check(json.NewEncoder(os.Stdout).Encode(result))
	}
}
