// load puts a Kafka broker under heavy load, and uses little CPU time itself: it sends prebuilt Produce
// frames, and reads Fetch responses without decoding records. The figures therefore show the speed of the
// broker, not of the load generator. load works with any Kafka broker, needs only Linux and Go's standard
// library, and prints one line of JSON. It also shows what the machine allows without a broker (disk.go,
// bare-writes.go, bare-reads.go), loads a schema registry (http.go), and paces other clients (relay.go).
//
//	load MODE [flags]
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

var modes = map[string]func(options) (report, error){
	"produce":      func(o options) (report, error) { o.rate = 0; return runProduce(o) },
	"latency":      runProduce,
	"transactions": runTransactions,
	"fetch":        runFetch,
	"consume":      runConsume,
	"ready":        runReady,
	"delete":       runDelete,
	"group":        runGroup,
	"commits":      runCommits,
	"http":         runHTTP,
	"relay":        runRelay,
	"usage":        runUsage,
	"disk":         runDisk,
	"syncs":        runSyncs,
	"bare-writes":  runBareWrites,
	"bare-reads":   runBareReads,
}

type options struct {
	broker, pids, topic, group, batch, requests, mediaType, authority string
	folder, sync, layout, followers                        string
	connections, partitions, partition, replicas, inFlight int
	records, valueBytes, acks, bytesMax, tailBytes         int
	seconds, rate                                          float64
	once, cold, spread, sendfile                           bool
}

func (o options) duration() time.Duration { return time.Duration(o.seconds * float64(time.Second)) }

func parse(arguments []string) (o options) {
	flags := flag.NewFlagSet("load", flag.ExitOnError)
	flags.StringVar(&o.broker, "broker", "127.0.0.1:9092", "the broker's address")
	flags.StringVar(&o.pids, "pid", "", "the process ids of the brokers, with commas, to measure their CPU time and memory")
	flags.StringVar(&o.authority, "authority", "", "a file with the authority of the broker's certificate; connects with TLS")
	flags.StringVar(&o.topic, "topic", "load", "topic")
	flags.StringVar(&o.group, "group", "load", "consumer group")
	flags.StringVar(&o.batch, "batch", "", "produce: a file with the batch to send, which has -records records")
	flags.StringVar(&o.requests, "requests", "", "http: a file with the requests to send")
	flags.StringVar(&o.mediaType, "media-type", "application/json", "http: the Content-Type of the requests")
	flags.IntVar(&o.connections, "connections", 1, "connections, or members of a group")
	flags.IntVar(&o.partitions, "partitions", 1, "partitions; each connection uses one")
	flags.BoolVar(&o.spread, "spread", false, "produce: the requests of all connections visit all partitions in turn")
	flags.IntVar(&o.partition, "partition", 0, "the partition to fetch")
	flags.IntVar(&o.replicas, "replicas", 1, "ready: replicas of a new topic; broker 1 leads all partitions")
	flags.IntVar(&o.inFlight, "in-flight", 5, "requests in flight per connection; disk, bare-writes: writes in flight")
	flags.IntVar(&o.records, "records", 100, "records per batch")
	flags.IntVar(&o.valueBytes, "bytes", 100, "size of a record's value")
	flags.IntVar(&o.acks, "acks", -1, "1 or -1")
	flags.Float64Var(&o.seconds, "seconds", 8, "duration; ready: the maximum time to wait")
	flags.IntVar(&o.bytesMax, "bytes-max", 1<<40, "stop after this many bytes of batches; bare-reads: the size of the file")
	flags.Float64Var(&o.rate, "rate", 1_000, "latency, syncs: requests per second over all connections")
	flags.IntVar(&o.tailBytes, "tail", 0, "fetch: read only the last bytes, up to this size, of batches with -records and -bytes")
	flags.BoolVar(&o.once, "once", false, "fetch, http: stop at the end instead of starting again")
	flags.BoolVar(&o.cold, "cold", false, "fetch: before each pass, evict the topic's files in -folder from the page cache")
	flags.StringVar(&o.folder, "folder", ".", "the folder for files")
	flags.StringVar(&o.sync, "sync", "O_DIRECT", "disk, syncs, bare-writes: fdatasync, O_DSYNC, or O_DIRECT with O_DSYNC")
	flags.StringVar(&o.layout, "layout", "overwritten", "disk, syncs, bare-writes: appended, allocated or overwritten")
	flags.StringVar(&o.followers, "followers", "", "bare-writes: the addresses of its followers, with spaces")
	flags.BoolVar(&o.sendfile, "sendfile", false, "bare-reads: send the file without looking at it")
	flags.Parse(arguments)
	return o
}

func main() {
	if len(os.Args) < 2 || modes[os.Args[1]] == nil {
		var names []string
		for name := range modes {
			names = append(names, name)
		}
		slices.Sort(names)
		fmt.Fprintf(os.Stderr, "usage: load %s [flags]\n", strings.Join(names, "|"))
		os.Exit(2)
	}
	o := parse(os.Args[2:])
	if o.authority != "" {
		if err := trust(o.authority); err != nil {
			fmt.Fprintf(os.Stderr, "load: %v\n", err)
			os.Exit(1)
		}
	}
	printed, err := modes[os.Args[1]](o)
	if err != nil {
		fmt.Fprintf(os.Stderr, "load %s: %v\n", os.Args[1], err)
		os.Exit(1)
	}
	json.NewEncoder(os.Stdout).Encode(printed)
}
