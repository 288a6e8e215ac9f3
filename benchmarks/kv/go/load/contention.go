package main

// Clients that compete for one key.

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const contended = "bench-contended"

// increment adds one to the counter in the contended key: it reads the key, and writes it if nobody else has
// written it since. A failed attempt returns the newest value. It returns the time of each attempt.
func increment(ctx context.Context, client *clientv3.Client) (attempts []time.Duration) {
	found, err := client.Get(ctx, contended)
	must(err)
	kvs := found.Kvs
	for {
		revision, count := int64(0), 0
		if len(kvs) > 0 {
			revision = kvs[0].ModRevision
			count, err = strconv.Atoi(string(kvs[0].Value))
			must(err)
		}
		start := time.Now()
		answer, err := client.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision(contended), "=", revision)).
			Then(clientv3.OpPut(contended, strconv.Itoa(count+1))).
			Else(clientv3.OpGet(contended)).
			Commit()
		must(err)
		attempts = append(attempts, time.Since(start))
		if answer.Succeeded {
			return attempts
		}
		kvs = answer.Responses[0].GetResponseRange().Kvs
	}
}

// measureContention reports the time until every client has changed the key once, over several rounds.
func measureContention(ctx context.Context, clients []*clientv3.Client) report {
	var attempts atomic.Int64
	times := make([]time.Duration, *rounds)
	begin := time.Now()
	before := usageOf(*pids)
	for round := range times {
		start := time.Now()
		var group sync.WaitGroup
		for _, client := range clients {
			group.Go(func() { attempts.Add(int64(len(increment(ctx, client)))) })
		}
		group.Wait()
		times[round] = time.Since(start)
	}
	measured := summarize(slices.Clone(times), time.Since(begin), before, usageOf(*pids))
	measured.Aborted = 1 - float64(*rounds*len(clients))/float64(attempts.Load())
	return measured
}

// measureTransactions reports how many changes of the key succeed, how many had to be tried again, and how
// evenly the clients succeed. The figures about attempts and clients include the warm-up, because a client that
// starves makes its only attempt at a change there.
func measureTransactions(ctx context.Context, clients []*clientv3.Client) report {
	var lock sync.Mutex
	var attempts []time.Duration
	var longest time.Duration
	changes := make([]int, len(clients))
	succeeded := 0
	measured := measure(ctx, clients, func(ctx context.Context, client *clientv3.Client, _ *rand.Rand) {
		start := time.Now()
		times := increment(ctx, client)
		lock.Lock()
		defer lock.Unlock()
		attempts = append(attempts, times...)
		longest = max(longest, time.Since(start))
		changes[slices.Index(clients, client)]++
		succeeded++
	})
	slices.Sort(attempts)
	measured.Aborted = 1 - float64(succeeded)/float64(len(attempts))
	measured.AttemptP99Ms = percentile(attempts, 0.99)
	measured.LongestMs = milliseconds(longest)
	// The last change of each client does not count: it succeeds at the latest when the others have stopped.
	measured.SmallestShare = float64((slices.Min(changes)-1)*len(clients)) / float64(max(1, succeeded-len(clients)))
	return measured
}

// measureInteractive does the same as measureTransactions with the transactions that Loggerhead has over HTTP:
// they begin, read, write and commit.
func measureInteractive(ctx context.Context, clients []*clientv3.Client) report {
	var attempts, succeeded atomic.Int64
	measured := measure(ctx, clients, func(ctx context.Context, client *clientv3.Client, _ *rand.Rand) {
		for attempts.Add(1); !incrementInteractively(ctx, client.Endpoints()[0]); attempts.Add(1) {
		}
		succeeded.Add(1)
	})
	measured.Aborted = 1 - float64(succeeded.Load())/float64(attempts.Load())
	return measured
}

// web keeps a connection for each client.
var web = http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1_000}}

// incrementInteractively returns false if somebody else has changed the key during the transaction.
func incrementInteractively(ctx context.Context, endpoint string) bool {
	const transactions = "/kv/v1/transactions"
	status, body := call(ctx, "POST", endpoint+transactions, "")
	expect(status, http.StatusCreated)
	var begun struct{ ID string }
	must(json.Unmarshal([]byte(body), &begun))
	key := endpoint + "/kv/v1/keys/" + contended + "?transaction=" + begun.ID
	status, body = call(ctx, "GET", key, "")
	count := 0
	if status != http.StatusNotFound {
		expect(status, http.StatusOK)
		var err error
		count, err = strconv.Atoi(body)
		must(err)
	}
	status, _ = call(ctx, "PUT", key, strconv.Itoa(count+1))
	expect(status, http.StatusNoContent)
	status, _ = call(ctx, "POST", endpoint+transactions+"/"+begun.ID+"/commit", "")
	if status != http.StatusConflict {
		expect(status, http.StatusOK)
	}
	return status == http.StatusOK
}

// call sends a request, and returns the status and the body of the answer.
func call(ctx context.Context, method, address, body string) (int, string) {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+address, strings.NewReader(body))
	must(err)
	answer, err := web.Do(request)
	must(err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	must(err)
	return answer.StatusCode, string(text)
}

func expect(status, wanted int) {
	if status != wanted {
		log.Fatalf("status %d instead of %d", status, wanted)
	}
}
