// Run with `go test with_go_test.go`, in a module that requires the AWS SDK for Go v2. It needs the
// command `zs3` on the PATH.
package example

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// startZS3 starts a server that ends with the test, and returns a client for it.
func startZS3(t *testing.T) *s3.Client {
	server := exec.Command("zs3", "--host=127.0.0.1", "--port=0", "--data-dir="+t.TempDir(),
		"--access-key=tester", "--secret-key=tester-secret", "--buckets=uploads",
		"--durability=relaxed", "--log=off")
	server.Stderr = os.Stderr
	stdout, err := server.StdoutPipe()
	check(t, err)
	check(t, server.Start())
	t.Cleanup(func() {
		server.Process.Kill()
		server.Wait()
	})
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if url, isReady := strings.CutPrefix(lines.Text(), "zs3 ready "); isReady {
			return s3.New(s3.Options{
				BaseEndpoint: &url,
				Region:       "us-east-1",
				UsePathStyle: true,
				Credentials:  credentials.NewStaticCredentialsProvider("tester", "tester-secret", ""),
			})
		}
	}
	t.Fatal("zs3 did not start; its message is on stderr")
	return nil
}

func TestUploadCanBeReadBack(t *testing.T) {
	client := startZS3(t)
	bucket, key := aws.String("uploads"), aws.String("hello.txt")
	upload := &s3.PutObjectInput{Bucket: bucket, Key: key, Body: strings.NewReader("hello")}
	_, err := client.PutObject(t.Context(), upload)
	check(t, err)

	object, err := client.GetObject(t.Context(), &s3.GetObjectInput{Bucket: bucket, Key: key})
	check(t, err)
	defer object.Body.Close()
	body, err := io.ReadAll(object.Body)
	check(t, err)
	if string(body) != "hello" {
		t.Errorf("got %q, want hello", body)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
