package main

// Produces and consumes with franz-go, which also plays all variations of the load.

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

var franzCodecs = map[string]kgo.CompressionCodec{
	"none":   kgo.NoCompression(),
	"gzip":   kgo.GzipCompression(),
	"snappy": kgo.SnappyCompression(),
	"lz4":    kgo.Lz4Compression(),
	"zstd":   kgo.ZstdCompression(),
}

func connect(c command, options ...kgo.Opt) *kgo.Client {
	if c.Login != nil {
		authorities := x509.NewCertPool()
		authorities.AppendCertsFromPEM(must(os.ReadFile(c.Login.Authority)))
		login := plain.Auth{User: c.Login.User, Pass: c.Login.Password}
		options = append(options, kgo.DialTLSConfig(&tls.Config{RootCAs: authorities}), kgo.SASL(login.AsMechanism()))
	}
	return must(kgo.NewClient(append(options, kgo.SeedBrokers(c.Address))...))
}

type franzProducer struct {
	client                           *kgo.Client
	headers                          []kgo.RecordHeader
	hasTransactions, isInTransaction bool
}

func newFranzProducer(c command, name string) producer {
	options := []kgo.Opt{kgo.DefaultProduceTopic(c.Topic), kgo.ProducerBatchCompression(franzCodecs[c.Codec])}
	if c.BatchBytes > 0 {
		options = append(options, kgo.ProducerBatchMaxBytes(c.BatchBytes))
	}
	if c.LingerMs > 0 {
		options = append(options, kgo.ProducerLinger(time.Duration(c.LingerMs)*time.Millisecond))
	}
	if c.HasTransactions {
		options = append(options, kgo.TransactionalID(name))
	}
	p := &franzProducer{client: connect(c, options...), hasTransactions: c.HasTransactions}
	for index := range c.Headers {
		p.headers = append(p.headers, kgo.RecordHeader{Key: fmt.Sprint("header-", index), Value: fmt.Append(nil, "value-", index)})
	}
	return p
}

func (p *franzProducer) send(key, value []byte) {
	if p.hasTransactions && !p.isInTransaction {
		check(p.client.BeginTransaction())
		p.isInTransaction = true
	}
	record := &kgo.Record{Key: key, Value: value, Headers: p.headers}
	p.client.Produce(context.Background(), record, func(_ *kgo.Record, err error) { check(err) })
}

func (p *franzProducer) flush() {
	check(p.client.Flush(context.Background()))
	if p.isInTransaction {
		check(p.client.EndTransaction(context.Background(), kgo.TryCommit))
		p.isInTransaction = false
	}
}

func (p *franzProducer) close() { p.client.Close() }

func joinWithFranz(c command, group string, take func(value []byte)) (leave func()) {
	options := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(c.Topic)}
	if c.HasTransactions {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	client := connect(c, options...)
	polling, stop := context.WithCancel(context.Background())
	go func() {
		for fetches := client.PollFetches(polling); polling.Err() == nil; fetches = client.PollFetches(polling) {
			check(fetches.Err())
			fetches.EachRecord(func(record *kgo.Record) { take(record.Value) })
		}
	}()
	return func() {
		stop()
		client.Close()
	}
}

// fetched counts what has arrived, also ahead of the application, because the broker has worked for all of it.
type fetched struct{ records atomic.Int64 }

func (f *fetched) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, batch kgo.FetchBatchMetrics) {
	f.records.Add(int64(batch.NumRecords))
}

// rereadWithFranz reads at least this many of the oldest records. It has no group, because a bare server
// has none, and joining one is no part of a long read.
func rereadWithFranz(c command) answer {
	began, total := nowMicroseconds(), &fetched{}
	client := connect(c, kgo.ConsumeTopics(c.Topic), kgo.WithHooks(total))
	for total.records.Load() < c.Records {
		check(client.PollFetches(context.Background()).Err())
	}
	client.Close()
	return answer{"records": total.records.Load(), "seconds": secondsSince(began)}
}
