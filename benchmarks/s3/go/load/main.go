// Command load puts a load on servers of S3's API, and prints one line of JSON with what it has measured.
//
//	load put -endpoints 127.0.0.1:9000 -access KEY -secret SECRET -connections 32 -bytes 4096 -seconds 5
//
// It uses minio-go, so every server gets the same signed requests. It compares every byte and every name that
// it reads. An error ends the program, because a figure with errors means nothing.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

var (
	endpoints   = flag.String("endpoints", "127.0.0.1:9000", "addresses of the servers, separated by commas")
	access      = flag.String("access", "bench", "access key")
	secret      = flag.String("secret", "secret-of-the-bench", "secret key")
	bucket      = flag.String("bucket", "bench", "bucket; the mode ready creates it")
	folder      = flag.String("folder", "load", "first part of the keys")
	connections = flag.Int("connections", 1, "connections, which are spread over the servers")
	size        = flag.Int64("bytes", 4096, "size of an object")
	keys        = flag.Int64("keys", 1<<40, "number of keys; requests start again at the first one")
	requests    = flag.Int64("requests", 1<<40, "stop after this many requests")
	seconds     = flag.Float64("seconds", 5, "begin no request after this time")
	unsigned    = flag.Bool("unsigned", false, "put: sign only the headers, and not each chunk of the body")
	victim      = flag.Int("kill", 0, "kill this process after a third of the time, and repeat requests that fail")
	ctx         = context.Background()
)

// A mode makes the request with the given number.
var modes = map[string]func(client *minio.Core, number int64) error{
	"ready": ready, "put": put, "get": get, "delete": remove, "list": list, "prefixes": listPrefixes,
}

const prefixes = 100

func main() {
	log.SetFlags(0)
	debug.SetGCPercent(800) // leaves more of the cores to the servers
	if len(os.Args) < 2 || modes[os.Args[1]] == nil {
		log.Fatal("usage: load ready|put|get|delete|list|prefixes [options]")
	}
	flag.CommandLine.Parse(os.Args[2:])
	if os.Args[1] == "ready" {
		*requests = 1
	}
	length := time.Duration(*seconds * float64(time.Second))
	if *victim != 0 {
		time.AfterFunc(length/3, func() { must(syscall.Kill(*victim, syscall.SIGKILL)) })
	}
	began := time.Now()
	times := drive(modes[os.Args[1]], began.Add(length))
	elapsed := time.Since(began).Seconds()
	slices.Sort(times)
	must(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"requests": len(times), "seconds": elapsed, "requestsPerSecond": float64(len(times)) / elapsed,
		"p50Ms": times[len(times)/2], "p99Ms": times[len(times)*99/100], "longestMs": times[len(times)-1],
		"endedAtUnixMs": time.Now().UnixMilli(),
	}))
}

// drive returns the milliseconds of each request. The numbers of the requests have no gaps.
func drive(request func(*minio.Core, int64) error, deadline time.Time) []float64 {
	servers := strings.Split(*endpoints, ",")
	times := make([][]float64, *connections)
	var next atomic.Int64
	var running sync.WaitGroup
	for i := range times {
		client := connect(servers[i%len(servers)])
		running.Go(func() {
			for len(times[i]) == 0 || time.Now().Before(deadline) {
				number, began := next.Add(1)-1, time.Now()
				if number >= *requests {
					return
				}
				err := request(client, number%*keys)
				for ; err != nil && *victim != 0; err = request(client, number%*keys) {
					time.Sleep(10 * time.Millisecond)
				}
				must(err)
				times[i] = append(times[i], time.Since(began).Seconds()*1000)
			}
		})
	}
	running.Wait()
	return slices.Concat(times...)
}

func connect(endpoint string) *minio.Core {
	key := credentials.NewStaticV4(*access, *secret, "")
	client, err := minio.NewCore(endpoint, &minio.Options{Creds: key, Region: "us-east-1", MaxRetries: 1})
	must(err)
	return client
}

func must(err error) {
	if err != nil {
		log.Fatalf("%v (%s)", err, minio.ToErrorResponse(err).Code)
	}
}

func keyOf(number int64) string { return fmt.Sprintf("%s/%02d/%08d", *folder, number%prefixes, number) }

// ready creates the bucket and stores one object, as soon as the server allows it.
func ready(client *minio.Core, number int64) error {
	for began := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		refusal := client.MakeBucket(ctx, *bucket, minio.MakeBucketOptions{})
		err := put(client, number)
		if err == nil {
			return nil
		} else if time.Since(began).Seconds() > *seconds {
			return errors.Join(refusal, err)
		}
	}
}

// put sends an object of any size in one request.
func put(client *minio.Core, number int64) error {
	options := minio.PutObjectOptions{DisableContentSha256: *unsigned}
	_, err := client.PutObject(ctx, *bucket, keyOf(number), io.LimitReader(contentOf(number), *size), *size, "", "", options)
	return err
}

func get(client *minio.Core, number int64) error {
	body, _, _, err := client.GetObject(ctx, *bucket, keyOf(number), minio.GetObjectOptions{})
	if err != nil {
		return err
	}
	defer body.Close()
	buffer := buffers.Get().(*[256 << 10]byte)
	defer buffers.Put(buffer)
	length, err := io.CopyBuffer(contentOf(number), body, buffer[:])
	if err == nil && length != *size {
		return fmt.Errorf("%s has %d bytes instead of %d", keyOf(number), length, *size)
	}
	return err
}

func remove(client *minio.Core, number int64) error {
	return client.RemoveObject(ctx, *bucket, keyOf(number), minio.RemoveObjectOptions{})
}

// list reads all pages, and expects each key once and in order.
func list(client *minio.Core, _ int64) error {
	var seen, number int64
	for token := ""; ; {
		page, err := client.ListObjectsV2(*bucket, *folder+"/", "", token, "", 1000)
		if err != nil {
			return err
		}
		for _, object := range page.Contents {
			if object.Key != keyOf(number) || object.Size != *size {
				return fmt.Errorf("the listing has %s of %d bytes instead of %s", object.Key, object.Size, keyOf(number))
			}
			if seen, number = seen+1, number+prefixes; number >= *keys {
				number = number%prefixes + 1
			}
		}
		if token = page.NextContinuationToken; !page.IsTruncated {
			return expect("keys", seen, *keys)
		}
	}
}

func listPrefixes(client *minio.Core, _ int64) error {
	page, err := client.ListObjectsV2(*bucket, *folder+"/", "", "", "/", 1000)
	if err != nil {
		return err
	}
	for i, common := range page.CommonPrefixes {
		if common.Prefix != fmt.Sprintf("%s/%02d/", *folder, i) {
			return fmt.Errorf("prefix %d of the listing is %s", i, common.Prefix)
		}
	}
	return expect("prefixes", int64(len(page.CommonPrefixes)), min(prefixes, *keys))
}

func expect(what string, found, wanted int64) error {
	if found != wanted {
		return fmt.Errorf("the listing has %d %s instead of %d", found, what, wanted)
	}
	return nil
}
