// Converts between events and messages with the CloudEvents SDK for Go. sdk.ts describes the jobs.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"os"
	"unicode/utf8"

	"github.com/IBM/sarama"
	kafka "github.com/cloudevents/sdk-go/protocol/kafka_sarama/v2"
	"github.com/cloudevents/sdk-go/v2/binding"
	"github.com/cloudevents/sdk-go/v2/event"
	cehttp "github.com/cloudevents/sdk-go/v2/protocol/http"
)

type message struct {
	Headers map[string]string `json:"headers"`
	Body    []byte            `json:"body"`
}

type job struct {
	Binding string       `json:"binding"`
	Mode    string       `json:"mode"`
	Event   *event.Event `json:"event"`
	Message *message     `json:"message"`
}

func main() {
	var jobs []job
	check(json.NewDecoder(os.Stdin).Decode(&jobs))
	results := make([]any, len(jobs))
	for i, one := range jobs {
		if one.Event != nil {
			results[i] = write(one)
		} else {
			results[i] = read(one)
		}
	}
	check(json.NewEncoder(os.Stdout).Encode(results))
}

func write(j job) message {
	ctx := binding.WithForceBinary(context.Background())
	if j.Mode == "structured" {
		ctx = binding.WithForceStructured(context.Background())
	}
	out := message{Headers: map[string]string{}, Body: []byte{}}
	var err error
	if j.Binding == "http" {
		request := &http.Request{Header: http.Header{}}
		check(cehttp.WriteRequest(ctx, binding.ToMessage(j.Event), request))
		for name := range request.Header {
			out.Headers[name] = request.Header.Get(name)
		}
		if request.Body != nil {
			out.Body, err = io.ReadAll(request.Body)
		}
	} else {
		var record sarama.ProducerMessage
		check(kafka.WriteProducerMessage(ctx, binding.ToMessage(j.Event), &record))
		for _, header := range record.Headers {
			out.Headers[string(header.Key)] = string(header.Value)
		}
		if record.Value != nil {
			out.Body, err = record.Value.Encode()
		}
	}
	check(err)
	return out
}

func read(j job) *event.Event {
	headers := http.Header{}
	record := sarama.ConsumerMessage{Value: j.Message.Body}
	for name, value := range j.Message.Headers {
		headers.Set(name, value)
		record.Headers = append(record.Headers, &sarama.RecordHeader{Key: []byte(name), Value: []byte(value)})
	}
	var received binding.Message = kafka.NewMessageFromConsumerMessage(&record)
	if j.Binding == "http" {
		received = cehttp.NewMessage(headers, io.NopCloser(bytes.NewReader(j.Message.Body)))
	}
	found, err := binding.ToEvent(context.Background(), received)
	check(err)
	check(found.Validate())
	// The SDK would print the bytes of a binary message as a text.
	found.DataBase64 = found.DataBase64 || !utf8.Valid(found.Data())
	return found
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
