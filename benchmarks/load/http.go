package main

// Sends prebuilt HTTP requests, one at a time on each connection.

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// runHTTP sends the requests of a file in turn. Each line is `METHOD PATH`, followed by a tab and a JSON body
// if it has one. An answer whose status is not 2xx ends the run.
func runHTTP(o options) (r report, err error) {
	file, err := os.ReadFile(o.requests)
	if err != nil {
		return r, err
	}
	var requests [][]byte
	for _, line := range bytes.Split(file, []byte("\n")) {
		start, body, _ := bytes.Cut(line, []byte("\t"))
		const form = "%s HTTP/1.1\r\nHost: %s\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s"
		requests = append(requests, fmt.Appendf(nil, form, start, o.broker, o.mediaType, len(body), body))
	}
	var taken atomic.Int64
	before, start := usageOf(o.pids), time.Now()
	next := func() []byte {
		index := int(taken.Add(1)) - 1
		if o.once && index >= len(requests) || !o.once && time.Since(start) > o.duration() {
			return nil
		}
		return requests[index%len(requests)]
	}
	latencies := make([][]time.Duration, o.connections)
	failures := make([]error, o.connections)
	var running sync.WaitGroup
	for i := range latencies {
		running.Add(1)
		go func(i int) {
			defer running.Done()
			latencies[i], failures[i] = converse(o.broker, next)
		}(i)
	}
	running.Wait()
	var all []time.Duration
	for _, some := range latencies {
		all = append(all, some...)
	}
	r.Requests, r.Seconds = len(all), time.Since(start).Seconds()
	r.rates()
	r.latencies(all)
	r.charge(o.pids, before)
	return r, errors.Join(failures...)
}

func converse(address string, next func() []byte) (latencies []time.Duration, err error) {
	connection, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	defer connection.Close()
	answers := bufio.NewReader(connection)
	for request := next(); request != nil; request = next() {
		sent := time.Now()
		if _, err := connection.Write(request); err != nil {
			return nil, err
		}
		answer, err := http.ReadResponse(answers, nil)
		if err != nil {
			return nil, err
		}
		if answer.StatusCode/100 != 2 {
			body, _ := io.ReadAll(answer.Body)
			return nil, fmt.Errorf("status %d: %s", answer.StatusCode, body)
		}
		if _, err := io.Copy(io.Discard, answer.Body); err != nil {
			return nil, err
		}
		latencies = append(latencies, time.Since(sent))
	}
	return latencies, nil
}
