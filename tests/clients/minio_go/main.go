// Appends with minio-go, which checks the size in each response and the type of the checksum.
// The argument is the server's HTTP URL. The program exits at the first unexpected result.
package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const bucket = "minio-go"

func main() {
	if len(os.Args) == 1 {
		fmt.Println("minio-go")
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	client, err := minio.New(strings.TrimPrefix(os.Args[1], "http://"), &minio.Options{
		Creds:           credentials.NewStaticV4("minioadmin", "minioadmin", ""),
		TrailingHeaders: true,
		MaxRetries:      1,
	})
	check(err)
	check(client.MakeBucket(ctx, bucket, minio.MakeBucketOptions{}))
	appendTo(ctx, client, "default", minio.PutObjectOptions{})
	appendTo(ctx, client, "crc32", minio.PutObjectOptions{Checksum: minio.ChecksumFullObjectCRC32})
	appendTo(ctx, client, "sha256", minio.PutObjectOptions{Checksum: minio.ChecksumSHA256})
}

func appendTo(ctx context.Context, client *minio.Client, key string, first minio.PutObjectOptions) {
	expected := []byte("first\n")
	_, err := client.PutObject(ctx, bucket, key, bytes.NewReader(expected), 6, first)
	check(err)
	for _, size := range []int{1, 1000, 300_000, 7} {
		tail := bytes.Repeat([]byte{byte(size)}, size)
		options := minio.AppendObjectOptions{}
		_, err = client.AppendObject(ctx, bucket, key, bytes.NewReader(tail), int64(size), options)
		check(err)
		expected = append(expected, tail...)
	}
	object, err := client.GetObject(ctx, bucket, key, minio.GetObjectOptions{Checksum: true})
	check(err)
	defer object.Close()
	actual, err := io.ReadAll(object)
	check(err)
	if !bytes.Equal(actual, expected) {
		log.Fatalf("%s has other bytes than were appended", key)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
