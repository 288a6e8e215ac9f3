package main

// The bare server for writes shows what the machine allows. It makes the system calls and copies that a broker
// which syncs must make, and nothing else: it reads requests, computes their checksums, writes all that have
// arrived with one sync to a file that exists, and sends responses that were built in advance. It keeps no
// offsets and no index, and nobody can read the records.
//
// Its threads take turns: while one syncs, the next one reads. With followers, it sends each commit to all of
// them, and answers when it and one of them have synced. A follower is the same server.

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"net"
	"runtime"
	"strings"
	"sync"
	"syscall"
)

const (
	readBytesMax   = 2 << 20
	commitBytes    = 4 << 20  // a commit takes no more requests when it has this size
	bufferBytes    = 32 << 20 // more than a commit and a read, even after a follower has joined two commits
	apiAppend      = -1       // a commit that a leader sends
	appendAckBytes = 8
)

type bareClient struct {
	socket
	unread    []byte
	responses []byte // one response, several times in a row
	eachBytes int
}

// commit has the requests that share a sync.
type commit struct {
	bytes   []byte // begins with the header of an apiAppend frame
	waiting []waiting
	number  int
}

type waiting struct {
	client    *socket
	responses []byte
}

type bareWriter struct {
	file      *syncedFile
	followers []*socket

	reading         sync.Mutex // guards the next four fields, and the order of frames to followers
	epoll, listener int
	clients         map[int32]*bareClient
	commits         int

	answering *sync.Cond // guards the rest
	answered  int
	ackEpoll  int
	ackBytes  []int // received from each follower
}

func runBareWrites(o options) (r report, err error) {
	runtime.GOMAXPROCS(o.inFlight + 1) // a thread in a system call keeps its processor
	w := &bareWriter{clients: map[int32]*bareClient{}, answering: sync.NewCond(&sync.Mutex{})}
	if w.file, err = openSynced(o.folder, o.sync, o.layout, largeRingBytes); err != nil {
		return r, err
	}
	w.epoll, w.ackEpoll = must(syscall.EpollCreate1(0)), must(syscall.EpollCreate1(0))
	for i, address := range strings.Fields(o.followers) {
		w.followers, w.ackBytes = append(w.followers, must(dial(address))), append(w.ackBytes, 0)
		check(watch(w.ackEpoll, syscall.EPOLL_CTL_ADD, w.followers[i].fd, i, syscall.EPOLLIN))
	}
	w.listener = listen(o.broker)
	check(watch(w.epoll, syscall.EPOLL_CTL_ADD, w.listener, w.listener, syscall.EPOLLIN))
	for range o.inFlight {
		go w.serve()
	}
	select {}
}

func (w *bareWriter) serve() {
	c := commit{bytes: alignedBytes(bufferBytes)}
	events := make([]syscall.EpollEvent, 256)
	for {
		w.collect(&c, events)
		check(w.file.write(c.bytes[:(len(c.bytes)+blockBytes-1)/blockBytes*blockBytes]))
		w.answer(&c, events)
	}
}

// collect waits for requests, copies them into the commit, and sends that to the followers.
func (w *bareWriter) collect(c *commit, events []syscall.EpollEvent) {
	w.reading.Lock()
	defer w.reading.Unlock()
	c.bytes, c.waiting = (&frame{c.bytes[:4]}).int16(apiAppend).b, c.waiting[:0]
	for len(c.waiting) == 0 {
		for _, event := range ready(w.epoll, events) {
			if int(event.Fd) == w.listener {
				fd := accept(w.listener)
				w.clients[int32(fd)] = &bareClient{socket: socket{fd: fd}, unread: alignedBytes(bufferBytes)[:0]}
				check(watch(w.epoll, syscall.EPOLL_CTL_ADD, fd, fd, syscall.EPOLLIN))
			} else if len(c.bytes) < commitBytes {
				w.read(w.clients[event.Fd], c)
			}
		}
	}
	c.number = w.commits
	w.commits++
	for _, follower := range w.followers {
		check(follower.send((&frame{c.bytes}).done()))
	}
}

func (w *bareWriter) read(client *bareClient, c *commit) {
	had := len(client.unread)
	n, _ := syscall.Read(client.fd, client.unread[had:had+readBytesMax])
	if n <= 0 {
		client.close()
		check(syscall.Munmap(client.unread[:bufferBytes]))
		return
	}
	rest, requests := client.unread[:had+n], 0
	for len(rest) >= 4 && len(rest) >= 4+int(binary.BigEndian.Uint32(rest)) {
		request := rest[:4+binary.BigEndian.Uint32(rest)]
		crc32.Checksum(request, castagnoli)
		if client.responses == nil {
			client.responses = responseTo(request)
			client.eachBytes = len(client.responses)
		}
		c.bytes, rest = append(c.bytes, request...), rest[len(request):]
		requests++
	}
	if requests == 0 {
		client.unread = rest
		return
	}
	client.unread = append(client.unread[:0], rest...)
	for len(client.responses) < requests*client.eachBytes {
		client.responses = append(client.responses, client.responses...)
	}
	c.waiting = append(c.waiting, waiting{&client.socket, client.responses[:requests*client.eachBytes]})
}

// answer waits for the earlier commits and for one follower, then sends the responses.
func (w *bareWriter) answer(c *commit, events []syscall.EpollEvent) {
	w.answering.L.Lock()
	defer w.answering.L.Unlock()
	for w.answered < c.number {
		w.answering.Wait()
	}
	var acks [1024]byte
	for isReplicated := len(w.followers) == 0; ; {
		for _, received := range w.ackBytes {
			isReplicated = isReplicated || received/appendAckBytes > c.number
		}
		if isReplicated {
			break
		}
		for _, event := range ready(w.ackEpoll, events) {
			w.ackBytes[event.Fd] += must(syscall.Read(w.followers[event.Fd].fd, acks[:]))
		}
	}
	for _, each := range c.waiting {
		check(each.client.send(each.responses))
	}
	w.answered++
	w.answering.Broadcast()
}

// responseTo returns a successful response to produceFrame, or to a leader.
func responseTo(request []byte) []byte {
	a := &answer{b: request, at: 4}
	if a.int16() == apiAppend {
		return newResponse().done()
	}
	a.take(2 + 4) // version, correlation id
	a.string()    // client id
	a.string()    // transactional id
	a.take(2 + 4 + 4)
	f := newResponse().int32(1).string(a.string()).int32(1).int32(0).int16(errorNone)
	return f.int64(0).int64(-1).int64(0).int32(0).done()
}

func newResponse() *frame { return (&frame{make([]byte, 4, 256)}).int32(0) }

func ready(epoll int, events []syscall.EpollEvent) []syscall.EpollEvent {
	n, err := syscall.EpollWait(epoll, events, -1)
	if err == syscall.EINTR {
		return nil
	}
	return events[:must(n, err)]
}

func listen(address string) int {
	resolved := must(net.ResolveTCPAddr("tcp4", address))
	fd := must(syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0))
	check(syscall.Bind(fd, &syscall.SockaddrInet4{Port: resolved.Port, Addr: [4]byte(resolved.IP.To4())}))
	check(syscall.SetsockoptInt(fd, syscall.IPPROTO_TCP, syscall.TCP_NODELAY, 1)) // connections inherit it
	check(syscall.Listen(fd, 1024))
	return fd
}

func accept(listener int) int {
	fd, _, err := syscall.Accept(listener)
	return must(fd, err)
}

// check ends a bare server at its first error. The load that it serves then fails too.
func check(err error) {
	if err != nil {
		panic(fmt.Errorf("bare server: %w", err))
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
