// Reads topics with several consumers until it is killed. See readers.ts for its arguments and its output.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	for _, run := range os.Args[3:] {
		go read(os.Args[1], strings.Split(os.Args[2], ","), strings.Split(run, ","))
	}
	select {}
}

func read(bootstrap string, topics, run []string) {
	id, isolation := run[0], kgo.ReadUncommitted()
	if run[1] == "read_committed" {
		isolation = kgo.ReadCommitted()
	}
	bytes, err := strconv.Atoi(run[2])
	if err != nil {
		log.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ClientID(id), kgo.ConsumeTopics(topics...),
		kgo.FetchIsolationLevel(isolation), kgo.FetchMaxPartitionBytes(int32(bytes)))
	if err != nil {
		log.Fatal(err)
	}
	for {
		fetches := client.PollFetches(context.Background())
		if err := fetches.Err(); err != nil {
			log.Fatal(err)
		}
		for _, record := range fetches.Records() {
			fmt.Println(id, record.Topic, string(record.Value))
		}
	}
}
