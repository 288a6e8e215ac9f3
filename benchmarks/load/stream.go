package main

import (
	"encoding/binary"
	"fmt"
	"syscall"
	"time"
)

const unreadBytesMax = 64 << 10

// stream is one connection that sends the same prebuilt Produce frame repeatedly.
type stream struct {
	fd               int
	frame            []byte
	partition        []byte      // the field in the frame
	step, partitions uint32      // each frame goes to a partition that is `step` further
	errorAt          int         // position of the error code in a response
	written          int         // bytes of the current frame that are already written
	owed             int         // frames that flush must still write
	dueAt            []time.Time // due times of the requests in flight, oldest first
	unread           []byte      // bytes of responses that are still incomplete
	full             bool        // the socket's buffer is full; epoll reports when it has space
}

func newStream(o options, index int, batch []byte) (*stream, error) {
	socket, err := dial(o.broker)
	if err != nil {
		return nil, err
	}
	s := &stream{
		fd: socket.fd, frame: produceFrame(o.topic, index%o.partitions, int16(o.acks), batch),
		partitions: uint32(o.partitions), errorAt: produceErrorAt(o.topic), unread: make([]byte, 0, unreadBytesMax),
	}
	s.partition = s.frame[len(s.frame)-len(batch)-8:]
	if o.spread {
		s.step = uint32(o.connections)
	}
	return s, syscall.SetNonblock(s.fd, true)
}

// owe adds n frames to those that flush must write, and stores when these requests were due.
func (s *stream) owe(n int, due time.Time) {
	s.owed += n
	for ; n > 0; n-- {
		s.dueAt = append(s.dueAt, due)
	}
}

// flush writes the owed frames until the socket's buffer is full. Each frame has a write of its own, as with
// real clients. One write for several would favour a broker that takes several requests with one read.
func (s *stream) flush() error {
	for s.owed > 0 && !s.full {
		n, err := syscall.Write(s.fd, s.frame[s.written:])
		switch err {
		case nil:
			if s.written += n; s.written == len(s.frame) {
				s.owed, s.written = s.owed-1, 0
				binary.BigEndian.PutUint32(s.partition, (binary.BigEndian.Uint32(s.partition)+s.step)%s.partitions)
			}
		case syscall.EAGAIN:
			s.full = true
		case syscall.EINTR:
		default:
			return fmt.Errorf("write: %w", err)
		}
	}
	return nil
}

// take reads the available bytes. It calls each with the due time and the error code of every complete
// response, and returns the number of these responses.
func (s *stream) take(each func(due time.Time, code int16)) (answers int, err error) {
	n, err := syscall.Read(s.fd, s.unread[len(s.unread):cap(s.unread)])
	if err == syscall.EAGAIN || err == syscall.EINTR {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read: %w", err)
	}
	if n == 0 {
		return 0, fmt.Errorf("the broker closed a connection")
	}
	rest := s.unread[:len(s.unread)+n]
	for len(rest) >= 4 {
		length := 4 + int(binary.BigEndian.Uint32(rest))
		if length < s.errorAt+2 || length > unreadBytesMax {
			return answers, fmt.Errorf("an answer to Produce has %d bytes", length)
		}
		if len(rest) < length {
			break
		}
		if answers == len(s.dueAt) {
			return answers, fmt.Errorf("more answers than requests")
		}
		each(s.dueAt[answers], int16(binary.BigEndian.Uint16(rest[s.errorAt:])))
		answers++
		rest = rest[length:]
	}
	s.dueAt = s.dueAt[:copy(s.dueAt, s.dueAt[answers:])]
	s.unread = s.unread[:copy(s.unread[:unreadBytesMax], rest)]
	return answers, nil
}
