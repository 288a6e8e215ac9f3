package main

// Large pieces of work, and what other clients notice of them.

import (
	"context"
	"errors"
	"log"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// observe runs `work`, while one bystander at each server sends small requests. It reports the time of the
// work, and the slowest of these requests. Servers may go on in the background, so the bystanders stay for
// `seconds` more.
func observe(ctx context.Context, send func(context.Context, int), work func()) report {
	const interval, patience = 2 * time.Millisecond, time.Minute
	servers := strings.Split(*endpoints, ",")
	for server := range servers {
		send(ctx, server) // the first request of a connection is slower
	}
	loopDelayMs(ctx, servers) // the metric covers the time since it was last read
	var isOver atomic.Bool
	var group sync.WaitGroup
	pauses := make([]time.Duration, len(servers))
	for server := range servers {
		group.Go(func() {
			for ; !isOver.Load(); time.Sleep(interval) {
				start := time.Now()
				limited, cancel := context.WithTimeout(ctx, patience)
				send(limited, server)
				cancel()
				pauses[server] = max(pauses[server], time.Since(start))
			}
		})
	}
	begin := time.Now()
	work()
	took := time.Since(begin)
	time.Sleep(time.Duration(*seconds * float64(time.Second)))
	isOver.Store(true)
	group.Wait()
	return report{Seconds: took.Seconds(), PauseMs: milliseconds(slices.Max(pauses)), LoopDelayMs: loopDelayMs(ctx, servers)}
}

var loopDelay = regexp.MustCompile(`(?m)^nodejs_eventloop_lag_max_seconds (\S+)$`)

// loopDelayMs returns the longest delay of the servers' event loops, or nil if they have no such metric.
func loopDelayMs(ctx context.Context, servers []string) *float64 {
	longest := 0.0
	for _, server := range servers {
		_, metrics := call(ctx, "GET", server+"/metrics", "")
		found := loopDelay.FindStringSubmatch(metrics)
		if found == nil {
			return nil
		}
		delay, err := strconv.ParseFloat(found[1], 64)
		must(err)
		longest = max(longest, delay*1000)
	}
	return &longest
}

// reader returns a bystander that reads a key linearizably. The first clients have one server each.
func reader(clients []*clientv3.Client) func(context.Context, int) {
	return func(ctx context.Context, server int) {
		_, err := clients[server].Get(ctx, "bench-bystander")
		must(err)
	}
}

// measureDeletion deletes the keys of `fill` with one request. The bystanders renew leases of 5 s.
func measureDeletion(ctx context.Context, clients []*clientv3.Client) report {
	held := make([]clientv3.LeaseID, len(strings.Split(*endpoints, ",")))
	for server := range held {
		granted, err := clients[server].Grant(ctx, 5)
		must(err)
		held[server] = granted.ID
	}
	renew := func(ctx context.Context, server int) {
		if _, err := clients[server].KeepAliveOnce(ctx, held[server]); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			must(err)
		}
	}
	measured := observe(ctx, renew, func() {
		answer, err := clients[len(clients)-1].Delete(ctx, prefix, clientv3.WithPrefix())
		must(err)
		if answer.Deleted != int64(*keys) {
			log.Fatalf("%d keys were deleted instead of %d", answer.Deleted, *keys)
		}
	})
	for server, lease := range held {
		left, err := clients[server].TimeToLive(ctx, lease)
		must(err)
		if left.TTL < 0 {
			measured.LostLeases++
		}
	}
	return measured
}

// measureExpiry grants leases with one key each, which all end within the same second. The bystanders also see
// the time before, in which the leases only exist. The reported time is that from the end until the keys are gone.
func measureExpiry(ctx context.Context, clients []*clientv3.Client) report {
	const grantsPerSecond, sampleEvery = 2_000, 100 // a server that grants more slowly fails
	end := time.Now().Add(time.Duration(5+*leases/grantsPerSecond) * time.Second)
	leased := func(number int) string { return "bench-leased/" + strconv.Itoa(number) }
	granted := make([]clientv3.LeaseID, *leases)
	spread(clients, *leases, func(client *clientv3.Client, number int) {
		lease, err := client.Grant(ctx, int64(time.Until(end).Seconds())+1)
		must(err)
		granted[number] = lease.ID
	})
	write(ctx, clients, *leases, func(number int) clientv3.Op {
		return clientv3.OpPut(leased(number), "v", clientv3.WithLease(granted[number]))
	})
	lead := 2 * time.Second
	if time.Until(end) < lead {
		log.Fatal("the leases were not granted in time")
	}
	time.Sleep(time.Until(end) - lead)
	waitUntilGone := func(key string, options ...clientv3.OpOption) {
		for {
			found, err := clients[len(clients)-1].Get(ctx, key, append(options, clientv3.WithCountOnly())...)
			must(err)
			if found.Count == 0 {
				return
			}
			time.Sleep(50 * time.Millisecond)
		}
	}
	measured := observe(ctx, reader(clients), func() {
		// Counting many keys again and again would be a load of its own.
		for number := 0; number < *leases; number += sampleEvery {
			waitUntilGone(leased(number))
		}
		waitUntilGone("bench-leased/", clientv3.WithPrefix())
	})
	measured.Seconds -= lead.Seconds()
	return measured
}

// measureCompaction puts one key many times, and then compacts the history.
func measureCompaction(ctx context.Context, clients []*clientv3.Client) report {
	const key, inFlight = "bench-heartbeat", 10 // a transaction cannot put a key twice
	spread(slices.Repeat(clients, inFlight), *revisions, func(client *clientv3.Client, _ int) {
		_, err := client.Put(ctx, key, "v")
		must(err)
	})
	last, err := clients[0].Get(ctx, key)
	must(err)
	return observe(ctx, reader(clients), func() {
		_, err := clients[len(clients)-1].Compact(ctx, last.Header.Revision, clientv3.WithCompactPhysical())
		must(err)
	})
}
