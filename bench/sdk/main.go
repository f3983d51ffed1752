// Sends one load through minio-go from clients in a closed loop, and prints its duration
// in seconds. Exits with an error at the first wrong response.
package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

var (
	hosts      = flag.String("hosts", "", "the addresses and ports that share the clients, with commas")
	region     = flag.String("region", "", "the server's region")
	bucket     = flag.String("bucket", "", "an existing bucket")
	folder     = flag.String("folder", "", "the prefix below which each client has its own")
	pattern    = flag.String("pattern", "", "the cycle of operations: Get, Head, Put, Delete, List")
	size       = flag.Int("size", 0, "the size of each object in bytes")
	clients    = flag.Int("clients", 1, "the number of concurrent clients")
	folders    = flag.Int("folders", 0, "the folders that the clients share, if they only read")
	stored     = flag.Int("stored", 0, "the objects of each client that an earlier run has put")
	operations = flag.Int("operations", 0, "the operations of each client")
	distinct   = flag.Bool("distinct", false, "whether to vary the bodies, to prevent deduplication")
)

// The distance between the random marks of a distinct body. No server has smaller blocks.
const markStride = 64 << 10

func main() {
	flag.Parse()
	keys := credentials.NewStaticV4(os.Getenv("ACCESS_KEY"), os.Getenv("SECRET_KEY"), "")
	transport, err := minio.DefaultTransport(false)
	check(err)
	transport.MaxIdleConnsPerHost = *clients
	options := minio.Options{Creds: keys, Region: *region, Transport: transport, MaxRetries: 1}
	var servers []*minio.Client
	for _, host := range strings.Split(*hosts, ",") {
		s3, err := minio.New(host, &options)
		check(err)
		servers = append(servers, s3)
	}
	body := make([]byte, *size)
	rand.Read(body)
	bodies := make([][]byte, *clients)
	for client := range bodies {
		bodies[client] = body
		if *distinct {
			bodies[client] = bytes.Clone(body)
		}
	}
	var running sync.WaitGroup
	start := time.Now()
	for client := range *clients {
		running.Go(func() { run(servers[client%len(servers)], client, bodies[client]) })
	}
	running.Wait()
	fmt.Println(time.Since(start).Seconds())
}

// run puts new keys, deletes the oldest ones, and reads those in between.
func run(s3 *minio.Client, client int, body []byte) {
	ctx, prefix := context.Background(), fmt.Sprintf("%s/%d/", *folder, client%cmp.Or(*folders, *clients))
	first, end := 0, *stored
	key := func(n int) string { return fmt.Sprint(prefix, n) }
	for n := range *operations {
		existing := key(first + n*7919%max(end-first, 1))
		switch (*pattern)[(n+client)%len(*pattern)] {
		case 'G':
			object, _, _, err := minio.Core{Client: s3}.GetObject(ctx, *bucket, existing, minio.GetObjectOptions{})
			check(err)
			count, err := io.Copy(io.Discard, object)
			check(err)
			check(object.Close())
			expect(int(count), len(body))
		case 'H':
			info, err := s3.StatObject(ctx, *bucket, existing, minio.StatObjectOptions{})
			check(err)
			expect(int(info.Size), len(body))
		case 'P':
			for at := 0; *distinct && at < len(body); at += markStride {
				rand.Read(body[at:min(at+16, len(body))])
			}
			_, err := s3.PutObject(ctx, *bucket, key(end), bytes.NewReader(body), int64(len(body)), minio.PutObjectOptions{})
			check(err)
			end++
		case 'D':
			check(s3.RemoveObject(ctx, *bucket, key(first), minio.RemoveObjectOptions{}))
			first++
		case 'L':
			count := 0
			for object := range s3.ListObjects(ctx, *bucket, minio.ListObjectsOptions{Prefix: prefix, MaxKeys: 100}) {
				check(object.Err)
				count++
			}
			expect(count, end-first)
		}
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func expect(found, wanted int) {
	if found != wanted {
		log.Fatalf("expected %d bytes or keys, but got %d", wanted, found)
	}
}
