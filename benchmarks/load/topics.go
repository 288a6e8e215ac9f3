package main

import (
	"fmt"
	"time"
)

const (
	errorNone                = 0
	errorTopicExists         = 36
	errorInvalidPartitions   = 37 // the topic has these partitions already
	errorMemberIDRequired    = 79
	errorRebalanceInProgress = 27
)

// partitionsAtOnce limits a step. Apache Kafka refuses to create 10,000 partitions with one request.
const partitionsAtOnce = 1_000

// createTopic creates the topic if it does not exist, and waits until every partition has a leader.
func createTopic(s *socket, o options, deadline time.Time) error {
	if o.replicas > 1 {
		// Otherwise the topic would begin with another leader, or with fewer replicas in sync.
		if err := awaitMetadata(s, o.topic, o.replicas, 0, deadline); err != nil {
			return err
		}
	}
	first := createTopicFrame(o.topic, min(o.partitions, partitionsAtOnce), o.replicas)
	if err := changeTopic(s, first, errorTopicExists); err != nil {
		return fmt.Errorf("CreateTopics: %w", err)
	}
	for has := partitionsAtOnce; has < o.partitions; has += partitionsAtOnce {
		more := createPartitionsFrame(o.topic, min(o.partitions, has+partitionsAtOnce))
		if err := changeTopic(s, more, errorInvalidPartitions); err != nil {
			return fmt.Errorf("CreatePartitions: %w", err)
		}
	}
	return awaitMetadata(s, o.topic, 0, o.partitions, deadline)
}

func runDelete(o options) (r report, err error) {
	s, err := dial(o.broker)
	if err != nil {
		return r, err
	}
	return r, changeTopic(s, deleteTopicFrame(o.topic), errorNone)
}

// changeTopic sends CreateTopics, CreatePartitions or DeleteTopics, whose responses begin alike.
func changeTopic(s *socket, request []byte, harmless int16) error {
	body, err := s.call(request)
	if err != nil {
		return err
	}
	a := &answer{b: body}
	a.int32() // throttle time
	a.count()
	a.string()
	if code := a.int16(); code != errorNone && code != harmless {
		return fmt.Errorf("the broker answers error %d", code)
	}
	return a.err
}

func awaitMetadata(s *socket, topic string, brokersMin, leadersMin int, deadline time.Time) error {
	for ; ; time.Sleep(2 * time.Millisecond) {
		body, err := s.call(metadataFrame(topic))
		if err != nil {
			return err
		}
		brokers, leaders, err := countMetadata(body)
		if err != nil || brokers >= brokersMin && leaders >= leadersMin {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%d brokers run, and %d partitions of %s have a leader", brokers, leaders, topic)
		}
	}
}

// offsetOf returns the start offset of a partition for timestampEarliest, and its log end for
// timestampLatest.
func offsetOf(s *socket, topic string, partition int, timestamp int64) (int64, error) {
	body, err := s.call(listOffsetsFrame(topic, partition, timestamp))
	if err != nil {
		return 0, err
	}
	return listedOffset(body)
}

const (
	timestampLatest   = -1
	timestampEarliest = -2
)
