// Runs the jobs of client.ts with franz-go's package sr. A job with an order writes a record.
//
// sr leaves payloads to other libraries. They get their schemas from the registry, so the texts that it
// returns must be valid for them.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/bufbuild/protocompile"
	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
)

type order struct {
	Item  string `json:"item" avro:"item"`
	Price struct {
		Cents int `json:"cents" avro:"cents"`
	} `json:"price" avro:"price"`
}

type serialized struct {
	Value  []byte `json:"value"`
	Header []byte `json:"header,omitempty"`
}

type job struct {
	URL, Username, Password, Topic string
	Schema                         sr.Schema
	Order                          *order
	AutoRegister, UseHeader        bool
	serialized
}

type codec struct {
	encode func(any) ([]byte, error)
	decode func([]byte, any) error
}

var (
	ctx    = context.Background()
	header sr.ConfluentHeader
)

// must ends the job if a step has failed. answer turns the panic into the job's error.
func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func serialize(client *sr.Client, j job) serialized {
	find := client.LookupSchema
	if j.AutoRegister {
		find = client.CreateSchema
	}
	found := must(find(ctx, j.Topic+"-value", j.Schema))
	payload := must(codecOf(client, found.Schema).encode(j.Order))
	var index []int
	if found.Type == sr.TypeProtobuf {
		index = []int{0}
	}
	if j.UseHeader {
		return serialized{Value: payload, Header: must(header.AppendEncodeGUID(nil, found.GUID, index))}
	}
	return serialized{Value: append(must(header.AppendEncode(nil, found.ID, index)), payload...)}
}

func deserialize(client *sr.Client, j job) (o order) {
	id, guid, payload, err := header.DecodeIDOrGUID(append(j.Header, j.Value...))
	check(err)
	var schema sr.Schema
	if guid == "" {
		schema = must(client.SchemaByID(ctx, id))
	} else {
		schema = must(client.SchemaByGUID(ctx, guid)).Schema
	}
	if schema.Type == sr.TypeProtobuf {
		_, payload, err = header.DecodeIndex(payload, 1)
		check(err)
	}
	check(codecOf(client, schema).decode(payload, &o))
	return o
}

func codecOf(client *sr.Client, schema sr.Schema) codec {
	reference := schema.References[0]
	money := must(client.SchemaTextByVersion(ctx, reference.Subject, reference.Version))
	switch schema.Type {
	case sr.TypeAvro:
		names := new(avro.SchemaCache)
		must(avro.ParseWithCache(money, "", names))
		parsed := must(avro.ParseWithCache(schema.Schema, "", names))
		return codec{
			func(v any) ([]byte, error) { return avro.Marshal(parsed, v) },
			func(b []byte, v any) error { return avro.Unmarshal(parsed, b, v) },
		}
	case sr.TypeProtobuf:
		return protobufCodec(map[string]string{"order.proto": schema.Schema, reference.Name: money})
	default:
		return codec{json.Marshal, json.Unmarshal}
	}
}

func protobufCodec(files map[string]string) codec {
	sources := protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(files)}
	compiler := protocompile.Compiler{Resolver: &sources}
	message := dynamicpb.NewMessage(must(compiler.Compile(ctx, "order.proto"))[0].Messages().Get(0))
	return codec{
		func(v any) ([]byte, error) {
			check(protojson.Unmarshal(must(json.Marshal(v)), message))
			return proto.Marshal(message)
		},
		func(b []byte, v any) error {
			check(proto.Unmarshal(b, message))
			return json.Unmarshal(must(protojson.Marshal(message)), v)
		},
	}
}

func answer(j job) (line map[string]any) {
	defer func() {
		if err, failed := recover().(error); failed {
			if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
				err = fmt.Errorf("status %d: %w", refusal.StatusCode, err)
			}
			line = map[string]any{"error": err.Error()}
		}
	}()
	client := must(sr.NewClient(sr.URLs(j.URL), sr.BasicAuth(j.Username, j.Password)))
	if j.Order != nil {
		return map[string]any{"result": serialize(client, j)}
	}
	return map[string]any{"result": deserialize(client, j)}
}

func main() {
	for jobs := json.NewDecoder(os.Stdin); jobs.More(); {
		var j job
		check(jobs.Decode(&j))
		check(json.NewEncoder(os.Stdout).Encode(answer(j)))
	}
}
