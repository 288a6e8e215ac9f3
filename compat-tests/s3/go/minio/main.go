// Plays the scenario of libraries.ts with minio-go. Over HTTP, this client signs each chunk of a body.
package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	. "loggerhead/compat/s3/steps"
)

func connect(secret string) *minio.Client {
	key := credentials.NewStaticV4(os.Getenv("AWS_ACCESS_KEY_ID"), secret, "")
	address := strings.TrimPrefix(os.Getenv("AWS_ENDPOINT_URL"), "http://")
	return Must(minio.New(address, &minio.Options{Creds: key, TrailingHeaders: true}))
}

func codeOf(_ any, err error) string { return minio.ToErrorResponse(err).Code }

func main() {
	ctx, bucket, s3 := context.Background(), os.Args[1], connect(os.Getenv("AWS_SECRET_ACCESS_KEY"))
	read := func(key string, options minio.GetObjectOptions) ([]byte, error) {
		return io.ReadAll(Must(s3.GetObject(ctx, bucket, key, options)))
	}
	names := func(isRecursive bool) (all []string) {
		for entry := range s3.ListObjects(ctx, bucket, minio.ListObjectsOptions{Recursive: isRecursive, MaxKeys: 2}) {
			all = append(all, Must(entry.Key, entry.Err))
		}
		return all
	}
	Must(0, s3.MakeBucket(ctx, bucket, minio.MakeBucketOptions{}))
	described := minio.PutObjectOptions{ContentType: "text/plain", UserMetadata: map[string]string{"owner": "ann"}}
	for _, key := range Names {
		Must(s3.PutObject(ctx, bucket, key, strings.NewReader("0123456789"), 10, described))
	}
	Say("names in pages of two", strings.Join(names(true), "|"))
	Say("prefixes", names(false)[1])
	whole, part := minio.GetObjectOptions{Checksum: true}, minio.GetObjectOptions{}
	Must(0, part.SetRange(2, 5))
	Say("range", string(Must(read("a b+c", part))))
	head := Must(s3.StatObject(ctx, bucket, "a b+c", whole))
	Say("metadata", head.ContentType, head.UserMetadata["Owner"])
	Say("missing object", codeOf(read("missing", whole)))
	once := minio.PutObjectOptions{}
	once.SetMatchETagExcept("*")
	Say("second creation", codeOf(s3.PutObject(ctx, bucket, "a b+c", strings.NewReader("x"), 1, once)))

	parts := minio.PutObjectOptions{PartSize: 5 << 20}
	Say("multipart", Must(s3.PutObject(ctx, bucket, "large", bytes.NewReader(Large()), 11<<20, parts)).ETag)
	Say("multipart is read back", bytes.Equal(Must(read("large", whole)), Large()))
	source := minio.CopySrcOptions{Bucket: bucket, Object: "dir/ü&<"}
	Must(s3.CopyObject(ctx, minio.CopyDestOptions{Bucket: bucket, Object: "copy"}, source))
	Say("copy", string(Must(read("copy", whole))))
	GetPresigned(Must(s3.PresignedGetObject(ctx, bucket, "a b+c", time.Minute, nil)).String())
	Say("wrong secret", codeOf(connect("guessed").PutObject(ctx, bucket, "x", strings.NewReader("x"), 1, described)))

	all := s3.ListObjects(ctx, bucket, minio.ListObjectsOptions{Recursive: true})
	for failure := range s3.RemoveObjects(ctx, bucket, all, minio.RemoveObjectsOptions{}) {
		panic(failure.Err)
	}
	Say("objects after deletion", len(names(true)))
	Must(0, s3.RemoveBucket(ctx, bucket))
}
