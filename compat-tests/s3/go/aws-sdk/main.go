// Plays the scenario of libraries.ts with the SDK for Go.
package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/url"
	"os"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/feature/s3/manager"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	. "loggerhead/compat/s3/steps"
)

func codeOf(_ any, err error) string {
	var refusal smithy.APIError
	if errors.As(err, &refusal) {
		return refusal.ErrorCode()
	}
	return Must("no error", err)
}

func main() {
	ctx, bucket, first := context.Background(), &os.Args[1], aws.String("a b+c")
	client := s3.NewFromConfig(Must(config.LoadDefaultConfig(ctx)))
	read := func(key string, byteRange *string) string {
		input := &s3.GetObjectInput{Bucket: bucket, Key: &key, Range: byteRange}
		return string(Must(io.ReadAll(Must(client.GetObject(ctx, input)).Body)))
	}
	names := func() (all []string) {
		pages := s3.NewListObjectsV2Paginator(client, &s3.ListObjectsV2Input{Bucket: bucket, MaxKeys: aws.Int32(2)})
		for pages.HasMorePages() {
			for _, entry := range Must(pages.NextPage(ctx)).Contents {
				all = append(all, *entry.Key)
			}
		}
		return all
	}
	Must(client.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: bucket}))
	for _, key := range Names {
		Must(client.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: &key, Body: strings.NewReader("0123456789"),
			ContentType: aws.String("text/plain"), Metadata: map[string]string{"owner": "ann"}}))
	}
	Say("names in pages of two", strings.Join(names(), "|"))
	top := Must(client.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: bucket, Delimiter: aws.String("/")}))
	Say("prefixes", *top.CommonPrefixes[0].Prefix)
	Say("range", read(*first, aws.String("bytes=2-5")))
	head := Must(client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: bucket, Key: first}))
	Say("metadata", *head.ContentType, head.Metadata["owner"])
	Say("missing object", codeOf(client.GetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: aws.String("missing")})))
	once := &s3.PutObjectInput{Bucket: bucket, Key: first, IfNoneMatch: aws.String("*")}
	Say("second creation", codeOf(client.PutObject(ctx, once)))

	large := &s3.PutObjectInput{Bucket: bucket, Key: aws.String("large"), Body: bytes.NewReader(Large())}
	Say("multipart", strings.Trim(*Must(manager.NewUploader(client).Upload(ctx, large)).ETag, `"`))
	Say("multipart is read back", read("large", nil) == string(Large()))
	source := *bucket + "/" + url.QueryEscape("dir/ü&<")
	Must(client.CopyObject(ctx, &s3.CopyObjectInput{Bucket: bucket, Key: aws.String("copy"), CopySource: &source}))
	Say("copy", read("copy", nil))
	GetPresigned(Must(s3.NewPresignClient(client).PresignGetObject(ctx, &s3.GetObjectInput{Bucket: bucket, Key: first})).URL)
	stranger := s3.NewFromConfig(Must(config.LoadDefaultConfig(ctx)), func(o *s3.Options) {
		o.Credentials = credentials.NewStaticCredentialsProvider(os.Getenv("AWS_ACCESS_KEY_ID"), "guessed", "")
	})
	Say("wrong secret", codeOf(stranger.PutObject(ctx, &s3.PutObjectInput{Bucket: bucket, Key: first})))

	all := &types.Delete{}
	for _, key := range names() {
		all.Objects = append(all.Objects, types.ObjectIdentifier{Key: &key})
	}
	Must(client.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: bucket, Delete: all}))
	Say("objects after deletion", len(names()))
	Must(client.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: bucket}))
}
