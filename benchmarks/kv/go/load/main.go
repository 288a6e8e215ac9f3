// Command load puts a load on servers of etcd's API, and prints one line of JSON with what it has measured.
//
//	load put -endpoints 127.0.0.1:2379 -clients 100 -seconds 5 -pids 4711
//
// It uses the official client, with one connection for each client, so that every server gets the same
// requests. An error ends the program, because a figure with errors means nothing.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"
)

var (
	endpoints    = flag.String("endpoints", "127.0.0.1:2379", "addresses of the servers, separated by commas")
	pids         = flag.String("pids", "", "processes of the servers, separated by commas")
	clients      = flag.Int("clients", 100, "number of clients, each with a connection of its own")
	seconds      = flag.Float64("seconds", 5, "length of the measurement")
	rate         = flag.Float64("rate", 0, "requests per second of all clients together; 0 is no limit")
	keys         = flag.Int("keys", 10_000, "number of keys")
	bytes        = flag.Int("bytes", 100, "length of a value")
	reads        = flag.Int("reads", 80, "share of reads in percent (mixed)")
	serializable = flag.Bool("serializable", false, "whether a server answers reads from what it has")
	rotating     = flag.Bool("rotating", false, "whether each client uses all servers in rotation, instead of one")
	headers      = flag.String("metadata", "", "metadata of each request: NAME=VALUE,NAME=VALUE")
	watchers     = flag.Int("watchers", 1_000, "number of watchers (watch, idle-watchers)")
	rounds       = flag.Int("rounds", 100, "number of rounds (contend, watch)")
	revision     = flag.Int64("revision", 0, "revision that is read; 0 is the newest (pages)")
	leases       = flag.Int("leases", 100_000, "number of leases (expire)")
	revisions    = flag.Int("revisions", 1_000_000, "number of revisions of the key (compact)")
)

// report has the fields that a mode measures. Times are in milliseconds.
type report struct {
	Requests          int     `json:"requests"`
	Seconds           float64 `json:"seconds"`
	RequestsPerSecond float64 `json:"requestsPerSecond"`
	P50Ms             float64 `json:"p50Ms"`
	P99Ms             float64 `json:"p99Ms"`
	// CPU time of all servers for each request.
	CPUMicroseconds float64 `json:"cpuMicroseconds"`
	ResidentBytes   int64   `json:"residentBytes"`
	// Share of transactions that had to be tried again.
	Aborted float64 `json:"aborted"`
	// Time of a single attempt of a transaction, whether it succeeds or not.
	AttemptP99Ms float64 `json:"attemptP99Ms"`
	// The longest time that a client has needed for one change, with all its attempts.
	LongestMs float64 `json:"longestMs"`
	// Changes of the least successful client, divided by those of an average client.
	SmallestShare float64 `json:"smallestShare"`
	// CPU time of a put, divided by that of a put without watchers.
	Slowdown float64 `json:"slowdown"`
	// The revision before the keys were changed.
	Revision int64 `json:"revision"`
	// The slowest request of a client that has nothing to do with the load.
	PauseMs float64 `json:"pauseMs"`
	// The longest delay of a server's event loop. Missing if the servers have no such metric.
	LoopDelayMs *float64 `json:"loopDelayMs,omitempty"`
	// Leases that have ended although they were renewed.
	LostLeases int `json:"lostLeases"`
}

var modes = map[string]func(context.Context, []*clientv3.Client) report{
	"put":           measurePuts,
	"get":           measureGets,
	"mixed":         measureMixed,
	"txn":           measureTransactions,
	"interactive":   measureInteractive,
	"contend":       measureContention,
	"watch":         measureWatches,
	"fill":          fill,
	"churn":         churn,
	"pages":         measurePages,
	"idle-watchers": measureIdleWatchers,
	"delete":        measureDeletion,
	"expire":        measureExpiry,
	"compact":       measureCompaction,
}

func main() {
	log.SetFlags(0)
	mode := modes[strings.Join(os.Args[1:min(2, len(os.Args))], "")]
	if mode == nil {
		log.Fatalf("usage: load %s [options]", strings.Join(slices.Sorted(maps.Keys(modes)), "|"))
	}
	must(flag.CommandLine.Parse(os.Args[2:]))
	ctx := context.Background()
	for _, header := range strings.FieldsFunc(*headers, func(r rune) bool { return r == ',' }) {
		name, value, _ := strings.Cut(header, "=")
		ctx = metadata.AppendToOutgoingContext(ctx, name, value)
	}
	measured := mode(ctx, connect())
	must(json.NewEncoder(os.Stdout).Encode(measured))
}

// connect opens the connections. The clients are spread over the servers.
func connect() []*clientv3.Client {
	servers := strings.Split(*endpoints, ",")
	opened := make([]*clientv3.Client, *clients)
	for i := range opened {
		own := []string{servers[i%len(servers)]}
		if *rotating {
			own = servers
		}
		client, err := clientv3.New(clientv3.Config{Endpoints: own, DialTimeout: 10 * time.Second})
		must(err)
		opened[i] = client
	}
	return opened
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

const prefix = "bench/"

func keyOf(number int) string { return fmt.Sprintf("%s%08d", prefix, number) }

func milliseconds(length time.Duration) float64 { return length.Seconds() * 1000 }
