// Runs consumers of franz-go, each in a goroutine. clients.ts describes the commands and the output.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func consume(running context.Context, id, topic string, settings map[string]string) error {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(settings["bootstrap.servers"], ",")...),
		kgo.ClientID(settings["client.id"]),
		kgo.ConsumerGroup(settings["group.id"]),
		kgo.ConsumeTopics(topic),
		kgo.ServerSideBalancer(),
		kgo.FetchMaxWait(100*time.Millisecond),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
	)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()
	for running.Err() == nil {
		fetches := client.PollFetches(running)
		if err := fetches.Err(); err != nil && running.Err() == nil {
			return err
		}
		fetches.EachRecord(func(record *kgo.Record) { fmt.Println(id, record.Partition, record.Offset) })
		if err := client.CommitUncommittedOffsets(context.Background()); err != nil {
			return err
		}
		client.AllowRebalance()
	}
	return nil
}

func main() {
	stops := map[string]context.CancelFunc{}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		id := words[1]
		if words[0] == "stop" {
			stops[id]()
			continue
		}
		settings := map[string]string{}
		for _, word := range words[3:] {
			name, value, _ := strings.Cut(word, "=")
			settings[name] = value
		}
		running, stop := context.WithCancel(context.Background())
		stops[id] = stop
		go func() {
			if err := consume(running, id, words[2], settings); err != nil {
				fmt.Println(id, "failed", err)
			} else {
				fmt.Println(id, "stopped")
			}
		}()
	}
}
