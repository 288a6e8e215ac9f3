package main

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// member is a minimal consumer in a group that uses the classic protocol.
type member struct {
	socket      *socket
	group       string
	topic       string
	id          string
	generations []int
	led         int // the size of the group if this member is its leader, otherwise 0
	err         error
}

// awaitCoordinator waits until the group's coordinator is available and has loaded the group's partition.
func awaitCoordinator(s *socket, group string) error {
	for give := time.Now().Add(30 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		body, err := s.call(newFrame(apiFindCoordinator).string(group).int8(0).done())
		if err != nil {
			return err
		}
		found := &answer{b: body}
		found.int32() // throttle time
		code := found.int16()
		if code == errorNone {
			if body, err = s.call(newFrame(apiDescribeGroups).int32(1).string(group).done()); err != nil {
				return err
			}
			described := &answer{b: body}
			described.count()
			if code = described.int16(); code == errorNone {
				return described.err
			}
		}
		if time.Now().After(give) {
			return fmt.Errorf("the coordinator of group %s answers error %d", group, code)
		}
	}
}

// enter sends JoinGroup and SyncGroup, and repeats both until the member has its assignment.
func (m *member) enter() {
	for {
		joined, err := m.join()
		if err != nil {
			m.err = err
			return
		}
		if joined.code == errorMemberIDRequired || joined.code == errorRebalanceInProgress {
			continue
		}
		if joined.code != errorNone {
			m.err = fmt.Errorf("JoinGroup answers error %d", joined.code)
			return
		}
		m.generations = append(m.generations, joined.generation)
		m.led = len(joined.members)
		code, err := m.sync(joined)
		if err != nil {
			m.err = err
			return
		}
		if code == errorNone {
			return
		}
		if code != errorRebalanceInProgress {
			m.err = fmt.Errorf("SyncGroup answers error %d", code)
			return
		}
	}
}

type joined struct {
	code       int16
	generation int
	leader     string
	members    []string // empty unless this member is the leader
}

func (m *member) join() (j joined, err error) {
	subscription := (&frame{}).int16(0).int32(1).string(m.topic).int32(-1).b
	f := newFrame(apiJoinGroup).string(m.group).int32(30_000).int32(30_000).string(m.id).null()
	f.string("consumer").int32(1).string("range").bytes(subscription)
	body, err := m.socket.call(f.done())
	if err != nil {
		return j, err
	}
	a := &answer{b: body}
	a.int32() // throttle time
	j.code, j.generation = a.int16(), a.int32()
	a.string() // protocol
	j.leader, m.id = a.string(), a.string()
	for n := a.count(); n > 0; n-- {
		j.members = append(j.members, a.string())
		a.string() // group instance id
		a.bytes()
	}
	return j, a.err
}

// sync sends SyncGroup. If this member is the leader, the request has an empty assignment for every member.
func (m *member) sync(j joined) (code int16, err error) {
	assignment := (&frame{}).int16(0).int32(0).int32(-1).b
	f := newFrame(apiSyncGroup).string(m.group).int32(j.generation).string(m.id).null().int32(len(j.members))
	for _, id := range j.members {
		f.string(id).bytes(assignment)
	}
	body, err := m.socket.call(f.done())
	if err != nil {
		return 0, err
	}
	a := &answer{b: body}
	a.int32() // throttle time
	code = a.int16()
	return code, a.err
}

// runCommits gives each connection a group with one member, which sends a heartbeat and an offset commit in turn.
func runCommits(o options) (r report, err error) {
	// A thread that blocks in a read keeps its processor, as in runGroup.
	runtime.GOMAXPROCS(o.connections + 1)
	members := make([]*member, o.connections)
	for i := range members {
		s, err := dial(o.broker)
		if err != nil {
			return r, err
		}
		m := &member{socket: s, group: fmt.Sprintf("%s-%d", o.group, i), topic: o.topic}
		if err := awaitCoordinator(s, m.group); err != nil {
			return r, err
		}
		members[i] = m
	}
	together(members, (*member).enter)
	var requests atomic.Int64
	before, start := usageOf(o.pids), time.Now()
	together(members, func(m *member) {
		for offset := int64(0); m.err == nil && time.Since(start) < o.duration(); offset++ {
			m.ask(m.frame(apiHeartbeat))
			m.ask(m.frame(apiOffsetCommit).int32(1).string(m.topic).int32(1).int32(0).int64(offset).int32(-1).null())
			requests.Add(2)
		}
	})
	r.Requests, r.Seconds = int(requests.Load()), time.Since(start).Seconds()
	r.rates()
	r.charge(o.pids, before)
	for _, m := range members {
		if m.ask(newFrame(apiLeaveGroup).string(m.group).string(m.id)); m.err != nil {
			return r, m.err
		}
	}
	return r, nil
}

// together runs a function for all members at once, and waits for them.
func together(members []*member, run func(*member)) {
	var finished sync.WaitGroup
	for _, m := range members {
		finished.Add(1)
		go func() {
			defer finished.Done()
			run(m)
		}()
	}
	finished.Wait()
}

// frame begins a request that names the group, the generation and the member.
func (m *member) frame(api int16) *frame {
	return newFrame(api).string(m.group).int32(m.generations[len(m.generations)-1]).string(m.id).null()
}

// ask sends a request whose response ends with its error code, unless an earlier one has failed.
func (m *member) ask(f *frame) {
	if m.err != nil {
		return
	}
	var body []byte
	if body, m.err = m.socket.call(f.done()); m.err != nil {
		return
	}
	last := &answer{b: body, at: len(body) - 2}
	if code := last.int16(); code != errorNone {
		m.err = fmt.Errorf("a member of group %s got error %d", m.group, code)
	}
}
