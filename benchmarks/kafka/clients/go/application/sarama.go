package main

// Produces and consumes with sarama.

import (
	"context"

	"github.com/IBM/sarama"
)

type saramaProducer struct {
	client sarama.AsyncProducer
	topic  string
}

func newSaramaProducer(c command, _ string) producer {
	config := sarama.NewConfig()
	check(config.Producer.Compression.UnmarshalText([]byte(c.Codec)))
	client := must(sarama.NewAsyncProducer([]string{c.Address}, config))
	go func() {
		for err := range client.Errors() {
			check(err)
		}
	}()
	return saramaProducer{client, c.Topic}
}

func (p saramaProducer) send(key, value []byte) {
	p.client.Input() <- &sarama.ProducerMessage{Topic: p.topic, Key: sarama.ByteEncoder(key), Value: sarama.ByteEncoder(value)}
}

// By default, sarama lets no record linger.
func (p saramaProducer) flush() {}

func (p saramaProducer) close() { check(p.client.Close()) }

type saramaHandler func(value []byte)

func (saramaHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (take saramaHandler) ConsumeClaim(member sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		take(message.Value)
		member.MarkMessage(message, "")
	}
	return nil
}

func joinWithSarama(c command, group string, take func(value []byte)) (leave func()) {
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	client := must(sarama.NewConsumerGroup([]string{c.Address}, group, config))
	consuming, stop := context.WithCancel(context.Background())
	go func() {
		for consuming.Err() == nil {
			check(client.Consume(consuming, []string{c.Topic}, saramaHandler(take)))
		}
	}()
	return func() {
		stop()
		check(client.Close())
	}
}
