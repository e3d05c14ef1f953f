package objectstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

// s3 keeps the objects in a bucket. Unless that has versioning, a server needs only the four requests that all vendors
// have in common.
type s3 struct {
	bucket    string
	prefix    string // "" or with a slash at its end
	keys      *keySource
	server    string // for errors; it names the endpoint, which the URL may lack
	transport *http.Transport
	answers   answerChecker
	hasProbed atomic.Bool // a put has read its object back, to see whether that has a version
	// hasGenerations says that a listing has named versions as Google Cloud Storage does.
	hasGenerations atomic.Bool
	listsV1        bool
	sse            encrypt.ServerSide // nil leaves the encryption to the bucket
	// The writer never tries again. Otherwise a Put could succeed while its first try is still on its way, and that one
	// could bring the object back after its deletion.
	reader, writer *minio.Core
}

const (
	readTries = 3
	// connectMax is less than any time limit, so that a server that can't be reached does not count as a slow one.
	connectMax = 5 * time.Second
)

func openS3(t Target) (*s3, error) {
	if t.endpoint == "" {
		var err error
		t.endpoint, err = parseEndpoint(cmp.Or(variable("AWS_ENDPOINT_URL_S3"), variable("AWS_ENDPOINT_URL"),
			"s3.amazonaws.com"))
		if err = cmp.Or(err, t.checkEncrypted()); err != nil {
			return nil, fmt.Errorf("AWS_ENDPOINT_URL: %w", err)
		}
	}
	transport, err := newTransport()
	if err != nil {
		return nil, err
	}
	s := &s3{bucket: t.bucket, prefix: strings.TrimPrefix(t.prefix+"/", "/"), keys: new(keySource), transport: transport}
	s.answers.next = transport
	s.listsV1 = t.list == "v1"
	if s.sse, err = t.encryption(); err != nil {
		return nil, err
	}
	if t.usesRole {
		s.keys.role = &credentials.IAM{Client: &http.Client{Transport: transport, Timeout: connectMax}}
	}
	scheme, host, _ := strings.Cut(t.endpoint, "://")
	s.server = host
	o := minio.Options{
		Creds: credentials.New(s.keys), Secure: scheme == "https", Transport: &s.answers, MaxRetries: 1,
		Region: cmp.Or(t.region, variable("AWS_REGION"), variable("AWS_DEFAULT_REGION")),
	}
	switch t.addressing {
	case "host":
		o.BucketLookup = minio.BucketLookupDNS
	case "path":
		o.BucketLookup = minio.BucketLookupPath
	}
	if s.writer, err = minio.NewCore(host, &o); err != nil {
		return nil, fmt.Errorf("the endpoint can't be used: %w", err)
	}
	o.MaxRetries = readTries
	if s.reader, err = minio.NewCore(host, &o); err != nil {
		return nil, fmt.Errorf("the endpoint can't be used: %w", err)
	}
	// The library would otherwise replace a host of AWS by another one, which a firewall may not allow.
	s.writer.SetS3EnableDualstack(strings.Contains(host, "dualstack"))
	s.reader.SetS3EnableDualstack(strings.Contains(host, "dualstack"))
	return s, nil
}

// encryption returns what each Put asks of the server, or nil.
func (t *Target) encryption() (encrypt.ServerSide, error) {
	switch {
	case t.sse == sseKMS || t.kmsKey != "":
		return encrypt.NewSSEKMS(t.kmsKey, nil)
	case t.sse == sseS3:
		return encrypt.NewSSE(), nil
	}
	return nil, nil
}

// newTransport speaks HTTP/1.1 only, where a request that is given up closes its connection.
func newTransport() (*http.Transport, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if name := variable("AWS_CA_BUNDLE"); name != "" {
		pem, err := textfile.Read(name)
		if err != nil {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %s has no certificate in PEM format", name)
		}
	}
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dial, TLSClientConfig: config, DisableCompression: true,
		TLSHandshakeTimeout: 2 * connectMax, MaxConnsPerHost: RequestsMax, MaxIdleConnsPerHost: RequestsMax,
		IdleConnTimeout: 15 * time.Second, // a Put fails if the server closes the connection at the same moment
	}, nil
}

// dial returns a connection whose Close discards unsent bytes. The kernel would otherwise go on sending a Put for
// minutes after its deadline.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: connectMax}).DialContext(ctx, network, address)
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // it fails only for a connection that has ended already
	}
	return conn, err
}

func (s *s3) put(r request, name string, data []byte) error {
	// All vendors check Content-MD5, and the signature covers it. Some refuse the newer checksums.
	sum := md5.Sum(data)
	info, err := s.writer.PutObject(r, s.bucket, s.prefix+name, bytes.NewReader(data), int64(len(data)),
		base64.StdEncoding.EncodeToString(sum[:]), "",
		minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: s.sse})
	if isVersion(info.VersionID) && !s.hasVersions() && !s.hasProbed.Swap(true) {
		// Only a read confirms the version, and the proof of an erasure may come before the next one.
		s.hasProbed.Store(s.probe(r, name) == nil)
	}
	return s.explain(err, "PutObject", name)
}

func (s *s3) get(r request, name string) (data []byte, err error) {
	for range readTries { // the library does not try again once the body has begun
		var body io.ReadCloser
		var info minio.ObjectInfo
		body, info, _, err = s.reader.GetObject(r, s.bucket, s.prefix+name, minio.GetObjectOptions{})
		if s.isMissing(r, name, err) || s.isDeniedAsMissing(r, name, err) {
			return nil, vfs.ErrNotExist
		}
		if err != nil {
			break
		}
		data, err = readObject(r, name, body, info.Size)
		if err == nil || archive.IsCorrupt(err) {
			return data, err
		}
	}
	return data, s.explain(err, "GetObject", name)
}

// probe sends a GET, since a HEAD succeeds for a cold object, and without the right to decrypt.
func (s *s3) probe(r request, name string) error {
	var o minio.GetObjectOptions
	o.Set("Range", "bytes=0-0")
	body, _, _, err := s.reader.GetObject(r, s.bucket, s.prefix+name, o)
	if s.isMissing(r, name, err) || s.isDeniedAsMissing(r, name, err) {
		return vfs.ErrNotExist
	}
	if err == nil {
		_, err = io.CopyN(io.Discard, body, 1)
		err = cmp.Or(err, body.Close())
	}
	return s.explain(err, "GetObject", name)
}

func (s *s3) hasVersions() bool { return s.answers.hasVersions.Load() }

func (s *s3) list(r request, dir, after string) (l listed, err error) {
	o := minio.ListObjectsOptions{Prefix: s.prefix + dir, FetchOwner: new(false), UseV1: s.listsV1}
	if after != "" {
		o.StartAfter = o.Prefix + after
	}
	for object := range s.reader.ListObjectsIter(withListing(r), s.bucket, o) {
		if object.Err != nil {
			return listed{}, s.explain(object.Err, "ListBucket", "")
		}
		// Consoles create an empty object with the name of a folder.
		name, isBelow := strings.CutPrefix(object.Key, o.Prefix)
		if isBelow && (name != "" || !strings.HasSuffix(object.Key, "/")) {
			l.names = append(l.names, name)
			if object.StorageClass == "GLACIER" || object.StorageClass == "DEEP_ARCHIVE" {
				l.cold = append(l.cold, name)
			}
		}
	}
	return l, nil
}

func (s *s3) delete(r request, name string) error {
	err := s.writer.RemoveObject(r, s.bucket, s.prefix+name, minio.RemoveObjectOptions{})
	if s.isMissing(r, name, err) {
		return nil
	}
	return s.explain(err, "DeleteObject", name)
}

// isMissing reports whether an error means that an object does not exist. A proxy whose server is down sends a bare
// 404, too, so a listing has to confirm that one.
func (s *s3) isMissing(r request, name string, err error) bool {
	if !errors.Is(err, errBare404) {
		return minio.ToErrorResponse(err).Code == minio.NoSuchKey
	}
	rests, err := s.list(r, name, "")
	return err == nil && !slices.Contains(rests.names, "")
}

// isDeniedAsMissing reports whether a read was denied because its object does not exist. S3 answers so unless the right
// to list covers the request. That right may be limited to directories, so the listing is one of the directory.
func (s *s3) isDeniedAsMissing(r request, name string, err error) bool {
	if minio.ToErrorResponse(err).Code != minio.AccessDenied {
		return false
	}
	dir, base := path.Split(name)
	listed, err := s.list(r, dir, base[:max(len(base)-1, 0)])
	return err == nil && !slices.Contains(listed.names, base)
}

func (s *s3) close() { s.transport.CloseIdleConnections() }

// variable returns a variable of the environment.
func variable(name string) string { return cmdline.WithoutQuotes(os.Getenv(name)) }
