package main

// Loads of many clients that send one request after another.

import (
	"context"
	"log"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// request sends one request of a client. `random` differs from client to client.
type request func(ctx context.Context, client *clientv3.Client, random *rand.Rand)

// measure lets all clients send requests for some time. The first fifth of that time is not counted.
func measure(ctx context.Context, clients []*clientv3.Client, send request) report {
	length := time.Duration(*seconds * float64(time.Second))
	begin := time.Now().Add(length / 5)
	end := begin.Add(length)
	times := make([][]time.Duration, len(clients))
	pace := newPace()
	var group sync.WaitGroup
	for i, client := range clients {
		group.Go(func() {
			random := rand.New(rand.NewPCG(uint64(i), 1))
			for now := pace(); now.Before(end); now = pace() {
				send(ctx, client, random)
				if now.After(begin) {
					times[i] = append(times[i], time.Since(now))
				}
			}
		})
	}
	time.Sleep(time.Until(begin))
	before := usageOf(*pids)
	time.Sleep(time.Until(end))
	after := usageOf(*pids)
	group.Wait()
	return summarize(slices.Concat(times...), length, before, after)
}

// newPace returns a function that waits until the next request is due, and returns the time.
func newPace() func() time.Time {
	var requests atomic.Int64
	begin := time.Now()
	return func() time.Time {
		if *rate > 0 {
			time.Sleep(time.Duration(float64(requests.Add(1)) / *rate * float64(time.Second)) - time.Since(begin))
		}
		return time.Now()
	}
}

func summarize(times []time.Duration, length time.Duration, before, after usage) report {
	slices.Sort(times)
	count := max(1, len(times))
	return report{
		Requests:          len(times),
		Seconds:           length.Seconds(),
		RequestsPerSecond: float64(len(times)) / length.Seconds(),
		P50Ms:             percentile(times, 0.5),
		P99Ms:             percentile(times, 0.99),
		CPUMicroseconds:   (after.cpuSeconds - before.cpuSeconds) * 1e6 / float64(count),
		ResidentBytes:     after.residentBytes,
	}
}

// percentile returns a percentile of sorted times, in milliseconds.
func percentile(times []time.Duration, share float64) float64 {
	if len(times) == 0 {
		return 0
	}
	at := min(len(times)-1, int(share*float64(len(times))))
	return milliseconds(times[at])
}

func put(ctx context.Context, client *clientv3.Client, random *rand.Rand) {
	_, err := client.Put(ctx, keyOf(random.IntN(*keys)), strings.Repeat("v", *bytes))
	must(err)
}

func get(ctx context.Context, client *clientv3.Client, random *rand.Rand) {
	var options []clientv3.OpOption
	if *serializable {
		options = append(options, clientv3.WithSerializable())
	}
	_, err := client.Get(ctx, keyOf(random.IntN(*keys)), options...)
	must(err)
}

func measurePuts(ctx context.Context, clients []*clientv3.Client) report {
	return measure(ctx, clients, put)
}

func measureGets(ctx context.Context, clients []*clientv3.Client) report {
	return measure(ctx, clients, get)
}

func measureMixed(ctx context.Context, clients []*clientv3.Client) report {
	return measure(ctx, clients, func(ctx context.Context, client *clientv3.Client, random *rand.Rand) {
		if random.IntN(100) < *reads {
			get(ctx, client, random)
		} else {
			put(ctx, client, random)
		}
	})
}

// measurePages reads pages from a random key to the end of the prefix, as Kubernetes does for a list. The
// revision that is read must have exactly the keys of `fill`.
func measurePages(ctx context.Context, clients []*clientv3.Client) report {
	const limit = 100
	toEnd := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
	return measure(ctx, clients, func(ctx context.Context, client *clientv3.Client, random *rand.Rand) {
		first := random.IntN(*keys)
		page, err := client.Get(ctx, keyOf(first), toEnd, clientv3.WithLimit(limit), clientv3.WithRev(*revision))
		must(err)
		if rest := *keys - first; page.Count != int64(rest) || len(page.Kvs) != min(limit, rest) {
			log.Fatalf("the page from %s has %d keys of %d, but %d follow", keyOf(first), len(page.Kvs), page.Count, rest)
		}
	})
}

// spread calls `work` with each number below `count`. Each client does one at a time.
func spread(clients []*clientv3.Client, count int, work func(client *clientv3.Client, number int)) {
	var group sync.WaitGroup
	for i, client := range clients {
		group.Go(func() {
			for number := i; number < count; number += len(clients) {
				work(client, number)
			}
		})
	}
	group.Wait()
}

// write carries out `count` operations, many in a transaction.
func write(ctx context.Context, clients []*clientv3.Client, count int, operation func(number int) clientv3.Op) {
	const together = 100
	spread(clients, (count+together-1)/together, func(client *clientv3.Client, batch int) {
		operations := make([]clientv3.Op, 0, together)
		for number := batch * together; number < min((batch+1)*together, count); number++ {
			operations = append(operations, operation(number))
		}
		_, err := client.Txn(ctx).Then(operations...).Commit()
		must(err)
	})
}

// fill puts all keys once, and reports the memory that the servers have afterwards.
func fill(ctx context.Context, clients []*clientv3.Client) report {
	value := strings.Repeat("v", *bytes)
	begin := time.Now()
	before := usageOf(*pids)
	write(ctx, clients, *keys, func(key int) clientv3.Op { return clientv3.OpPut(keyOf(key), value) })
	took := time.Since(begin)
	after := usageOf(*pids)
	return report{
		Requests:          *keys,
		Seconds:           took.Seconds(),
		RequestsPerSecond: float64(*keys) / took.Seconds(),
		CPUMicroseconds:   (after.cpuSeconds - before.cpuSeconds) * 1e6 / float64(*keys),
		ResidentBytes:     after.residentBytes,
	}
}

// churn makes a change at every tenth key: it overwrites it, deletes it, or creates another key after it.
// It reports the revision before these changes.
func churn(ctx context.Context, clients []*clientv3.Client) report {
	const every = 10
	before, err := clients[0].Get(ctx, prefix)
	must(err)
	value := strings.Repeat("w", *bytes)
	write(ctx, clients, *keys/every, func(number int) clientv3.Op {
		key := keyOf(number * every)
		return [...]clientv3.Op{
			clientv3.OpPut(key, value),
			clientv3.OpDelete(key),
			clientv3.OpPut(key+"/new", value),
		}[number%3]
	})
	return report{Revision: before.Header.Revision}
}
