package servertest

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// A Seaweed is SeaweedFS as an S3 server on loopback.
type Seaweed struct {
	*Process
	Address string // of S3
	Buckets string // the URL under which it shows its buckets as folders, without keys
}

// StartSeaweed starts the program weed with its data in dir, and waits until a bucket takes objects. users is
// the content of the file -s3.config.
func StartSeaweed(ctx context.Context, weed, dir, bucket, users string) (*Seaweed, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(dir, "users.json"), []byte(users), 0o600); err != nil {
		return nil, err
	}
	// The sockets have relative names, because the path of a socket may have only about 100 bytes.
	args := []string{
		"server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
		"-master.volumeSizeLimitMB=1024", "-volume.max=100", "-volume.minFreeSpace=100MiB",
		"-filer.localSocket=filer.sock", "-s3", "-s3.config=users.json", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock",
	}
	var flags []string
	for _, service := range []string{"master", "volume", "filer", "s3"} {
		flags = append(flags, service+".port", service+".port.grpc")
	}
	free, err := FreeAddresses(len(flags))
	if err != nil {
		return nil, err
	}
	addresses := make(map[string]string)
	for i, flag := range flags {
		addresses[flag] = free[i]
		_, port, _ := net.SplitHostPort(free[i]) // FreeAddresses has joined them
		args = append(args, "-"+flag+"="+port)
	}
	cmd := exec.Command(weed, args...)
	// It would take settings and keys from the user's home and variables.
	cmd.Env = []string{"HOME=" + dir, "TMPDIR=" + dir, "WEED_MASTER_VOLUME_GROWTH_COPY_1=1"}
	p, err := Start(cmd, filepath.Join(dir, "output"))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	// A bucket is a folder of the filer. After its first object, a new server takes no other one for some seconds.
	buckets := "http://" + addresses["filer.port"] + "/buckets/"
	err = p.Await(ctx, func() error {
		for range 2 {
			if _, err := Request(ctx, http.MethodPut, buckets+bucket+"/ready", "ready"); err != nil {
				return err
			}
		}
		_, err := Request(ctx, http.MethodGet, "http://"+addresses["s3.port"]+"/healthz", "")
		return err
	})
	if err != nil {
		p.Kill()
		return nil, err
	}
	return &Seaweed{Process: p, Address: addresses["s3.port"], Buckets: buckets}, nil
}

// Request sends an HTTP request, and returns the body of the answer. Any answer but a success is an error.
func Request(ctx context.Context, method, url, content string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(content))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", "application/json") // the filer lists a folder as a web page otherwise
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %s", method, request.URL, answer.Status, body)
	}
	return body, err
}
