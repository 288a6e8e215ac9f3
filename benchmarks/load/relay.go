package main

// Limits and counts the bytes that clients send to a server, for programs that have no option for a rate. The
// kernel splices the bytes, so this takes little CPU time.

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"sync"
	"time"
)

const relayStep = 256 << 10

// A client that has waited, as for the sync at the end of a copy, may make up for this much time.
const relayCredit = 500 * time.Millisecond

type limiter struct {
	sync.Mutex
	bytesPerSecond float64 // 0 is no limit
	due            time.Time
	bytes          int64
}

// runRelay prints its port, and forwards connections to -broker. Each line of its input sets the bytes per
// second of all connections together, and is answered with the number of bytes so far.
func runRelay(o options) (none report, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return none, err
	}
	fmt.Println(listener.Addr().(*net.TCPAddr).Port)
	var limit limiter
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go limit.forward(client, o.broker)
		}
	}()
	for lines := bufio.NewScanner(os.Stdin); err == nil && lines.Scan(); {
		limit.Lock()
		limit.bytesPerSecond, err = strconv.ParseFloat(lines.Text(), 64)
		limit.due = time.Now()
		fmt.Println(limit.bytes)
		limit.Unlock()
	}
	return none, err
}

func (l *limiter) forward(client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer server.Close()
	go func() {
		defer server.(*net.TCPConn).CloseWrite()
		for {
			bytes, err := io.CopyN(server, client, relayStep)
			time.Sleep(l.count(bytes))
			if err != nil {
				return
			}
		}
	}()
	io.Copy(client, server)
}

// count returns the time until the next bytes are due.
func (l *limiter) count(bytes int64) time.Duration {
	l.Lock()
	defer l.Unlock()
	l.bytes += bytes
	if l.bytesPerSecond == 0 {
		return 0
	}
	if earliest := time.Now().Add(-relayCredit); l.due.Before(earliest) {
		l.due = earliest
	}
	l.due = l.due.Add(time.Duration(float64(bytes) / l.bytesPerSecond * float64(time.Second)))
	return time.Until(l.due)
}
