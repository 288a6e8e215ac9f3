package main

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// measureWatches lets many watchers follow one prefix. For each change, it measures the time from the request
// until the last watcher has it.
func measureWatches(ctx context.Context, clients []*clientv3.Client) report {
	seen := make([]sync.WaitGroup, *rounds)
	for round := range seen {
		seen[round].Add(*watchers)
	}
	for i := range *watchers {
		changes := clients[i%len(clients)].Watch(ctx, "bench-watched/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		<-changes // the watch exists
		go func() {
			for change := range changes {
				must(change.Err())
				for _, event := range change.Events {
					round, err := strconv.Atoi(string(event.Kv.Value))
					must(err)
					seen[round].Done()
				}
			}
		}()
	}
	times := make([]time.Duration, *rounds)
	begin := time.Now()
	before := usageOf(*pids)
	for round := range times {
		start := time.Now()
		_, err := clients[0].Put(ctx, "bench-watched/key", strconv.Itoa(round))
		must(err)
		seen[round].Wait()
		times[round] = time.Since(start)
	}
	return summarize(slices.Clone(times), time.Since(begin), before, usageOf(*pids))
}

// measureIdleWatchers compares puts with and without watchers that get none of them. The watchers wait for
// single keys, prefixes and ranges, which lie between the keys that are put.
func measureIdleWatchers(ctx context.Context, clients []*clientv3.Client) report {
	without := measurePuts(ctx, clients)
	spread(clients, *watchers, func(client *clientv3.Client, number int) {
		key := keyOf(number%*keys) + "/" + strconv.Itoa(number)
		extent := [...]clientv3.OpOption{clientv3.WithRange(""), clientv3.WithPrefix(), clientv3.WithRange(key + "z")}
		created := <-client.Watch(ctx, key, extent[number%len(extent)], clientv3.WithCreatedNotify())
		must(created.Err())
	})
	with := measurePuts(ctx, clients)
	with.Slowdown = with.CPUMicroseconds / without.CPUMicroseconds
	return with
}
