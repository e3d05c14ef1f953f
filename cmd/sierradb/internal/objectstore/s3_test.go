package objectstore

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/encrypt"

	"sierradb/core/actor"
	"sierradb/internal/testkit/porttest"
	"sierradb/vfs"
)

func TestS3_Refusals(t *testing.T) {
	useKeys(t)
	for _, c := range []struct {
		status     int
		code, want string
	}{
		{404, "NoSuchBucket", "there is no bucket events: create it"},
		{403, "SignatureDoesNotMatch", "refuses the keys from the environment"},
		{403, "AccessDenied", "read-only for the keys from the environment (AccessDenied): allow them s3:PutObject"},
		{403, "RequestTimeTooSkewed", "set its clock"},
		{403, "QuotaExceeded", "it is full"},
		{507, "XMinioStorageFull", "it is full"},
		{301, "PermanentRedirect", "another region or endpoint"},
		{503, "SlowDown", "the server fails at PutObject (SlowDown)"},
		{400, "Unheard", "the server refuses PutObject (Unheard)"},
	} {
		var requests atomic.Int32
		s := open(t, urlOf(serve(t, func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			refuse(w, c.status, c.code, testSecret+" "+r.Header.Get("Authorization"))
		})), Options{Limit: forever})
		expectError(t, s.Put("x", []byte("a")), "s3://events/a/b", c.want,
			"the server says: *** AWS4-HMAC-SHA256 Credential=***/")
		if n := requests.Load(); n != 1 {
			t.Errorf("%s: a Put was sent %d times", c.code, n)
		}
		if c.status != http.StatusNotFound {
			continue
		}
		if _, err := s.Get("x"); err == nil || errors.Is(err, vfs.ErrNotExist) {
			t.Errorf("a missing bucket counts as a missing object: %v", err)
		}
	}
	s := open(t, urlOf("http://"+porttest.Closed(t)), Options{Limit: forever})
	expectError(t, s.Put("x", nil), "unreachable", "connection refused")
}

func TestS3_PassesOnALongMessage(t *testing.T) {
	useKeys(t)
	user := "User: arn:aws:sts::123456789012:assumed-role/" + strings.Repeat("r", 64) + "/" + strings.Repeat("s", 64)
	s := open(t, urlOf(serve(t, func(w http.ResponseWriter, r *http.Request) {
		refuse(w, http.StatusForbidden, "AccessDenied", user+" is not authorized to perform: kms:GenerateDataKey on\n"+
			"resource: "+r.URL.Path+strings.Repeat(" and so on", 1000))
	})), Options{Limit: forever})
	first, second := s.Put("first", nil), s.Put("second", nil)
	expectError(t, first, "kms:GenerateDataKey on resource: /events/a/b/...")
	if first.Error() != second.Error() || len(first.Error()) > 2*messageMax {
		t.Errorf("the errors are %q and %q", first, second)
	}
}

func TestS3_GetTriesAgain(t *testing.T) {
	useKeys(t)
	b := new(bucket)
	must(t, b.objects.Put("a/b/x", []byte("whole")))
	var requests atomic.Int32
	s := open(t, urlOf(serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) {
		case 1:
			refuse(w, http.StatusServiceUnavailable, "SlowDown", "")
		case 2:
			w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
			w.Header().Set("Content-Length", "5")
			fmt.Fprint(w, "who")
		default:
			b.ServeHTTP(w, r)
		}
	})), Options{Limit: forever})
	if data, err := s.Get("x"); err != nil || string(data) != "whole" {
		t.Errorf("got %q: %v", data, err)
	}
}

// The server's Close returns only when the connections have ended.
func TestS3_SilentServer(t *testing.T) {
	useKeys(t)
	url := urlOf(serve(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}))
	const short = 20 * time.Millisecond
	err := open(t, url, Options{Limit: forever}).Within(actor.Instant(short)).Put("x", []byte("a"))
	expectError(t, err, "too slow", "raise backup.interval_ms")
	_, err = open(t, url, Options{Limit: short}).List("")
	expectError(t, err, "too slow", "20ms")
}

func TestS3_KeysFromAFile(t *testing.T) {
	useKeys(t)
	s := open(t, urlOf(serve(t, new(bucket).ServeHTTP)), Options{Limit: forever})
	t.Setenv(idName, "")
	expectError(t, s.Put("x", nil), "the environment are incomplete")
	t.Setenv(secretName, "")
	expectError(t, s.Put("x", nil), "there are no keys: set AWS_ACCESS_KEY_ID")
	file := filepath.Join(t.TempDir(), "keys")
	t.Setenv(fileName, file)
	expectError(t, s.Put("x", nil), "the keys can't be read", file)

	const good = "aws_access_key_id = " + testID + "\r\naws_secret_access_key = " + testSecret + "\r\n"
	for _, c := range []struct{ text, want string }{
		{"[default]\naws_access_key_id=old\naws_secret_access_key=old", "refuses the keys from " + file},
		{"[default]\n" + good + "[other]\naws_access_key_id=other\n", ""},
		{"[other]\n" + good, "[default] are incomplete"},
		{testID + ":" + testSecret, "are incomplete"},
		{"export AWS_ACCESS_KEY_ID=\"" + testID + "\"\nAWS_SECRET_ACCESS_KEY=" + testSecret, ""},
	} {
		must(t, os.WriteFile(file, []byte(c.text), 0o600))
		if err := s.Put("x", nil); c.want == "" {
			must(t, err)
		} else {
			expectError(t, err, c.want)
		}
	}
}

// The variable makes the test's own server the only source of a role.
func TestS3_RoleOnlyOnRequest(t *testing.T) {
	useKeys(t)
	t.Setenv(idName, "")
	t.Setenv(secretName, "")
	var asked atomic.Int32
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", serve(t, func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		fmt.Fprintf(w, `{"AccessKeyId":%q,"SecretAccessKey":%q,"Token":"t","Expiration":%q}`,
			testID, testSecret, time.Now().Add(forever).Format(time.RFC3339))
	}))
	url := urlOf(serve(t, new(bucket).ServeHTTP))
	expectError(t, open(t, url, Options{Limit: forever}).Put("x", nil), "there are no keys", "role=true")
	if asked.Load() != 0 {
		t.Error("the role was asked for without the option")
	}
	s := open(t, url+"&role=true", Options{Limit: forever})
	must(t, s.Put("x", nil))
	must(t, s.Delete("x"))
	if n := asked.Load(); n != 1 {
		t.Errorf("the role was asked for %d times", n)
	}
}

// The variable makes the test's own server the only source of a role.
func TestS3_RoleKeysLastUntilTheyExpire(t *testing.T) {
	useKeys(t)
	var asked atomic.Int32
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", serve(t, func(w http.ResponseWriter, _ *http.Request) {
		if asked.Add(1) > 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(w, `{"AccessKeyId":%q,"SecretAccessKey":%q,"Token":"the-token","Expiration":%q}`,
			testID, testSecret, time.Now().Add(forever).Format(time.RFC3339))
	}))
	s := open(t, urlOf(serve(t, new(bucket).ServeHTTP))+"&role=true", Options{Limit: forever})
	must(t, s.Put("x", nil))
	keys := s.backend.(*s3).keys
	keys.role.SetExpiration(time.Time{}, 0) // the renewal is due
	must(t, s.Put("x", nil))
	if n := asked.Load(); n != 2 || !keys.askAgainAt.After(keys.last.Load().Expiration.Add(-forever)) {
		t.Errorf("the role was asked for %d times, and is asked again at %v", n, keys.askAgainAt)
	}
	keys.askAgainAt = time.Now().Add(forever)
	must(t, s.Put("x", nil))
	if asked.Load() != 2 {
		t.Error("the role is asked for at each request")
	}
	keys.askAgainAt, keys.last.Load().Expiration = time.Time{}, time.Time{}
	expectError(t, s.Put("x", nil), "gives no keys", "503")
}

func TestS3_Options(t *testing.T) {
	useKeys(t)
	var last atomic.Pointer[http.Request]
	endpoint := serve(t, func(w http.ResponseWriter, r *http.Request) {
		last.Store(r.Clone(t.Context()))
		fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
	})
	address := strings.TrimPrefix(endpoint, "http://")
	f := func(options, want string) {
		t.Helper()
		s := open(t, urlOf("http://localhost")+options, Options{Limit: forever})
		transport := s.backend.(*s3).transport // any host stands for the test's server
		transport.Proxy = nil
		transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return dial(ctx, network, address)
		}
		must(t, s.Put("x", nil))
		put := last.Load()
		_, err := s.List("")
		must(t, err)
		got := fmt.Sprintf("%s%s list-type=%s sse=%s key=%s", put.Host, put.URL.Path, last.Load().FormValue("list-type"),
			put.Header.Get(encrypt.SseGenericHeader), put.Header.Get(encrypt.SseKmsKeyID))
		if got != want {
			t.Errorf("%q sends %q, expected %q", options, got, want)
		}
	}
	f("", "localhost/events/a/b/x list-type=2 sse= key=")
	f("&addressing=host&list=v1", "events.localhost/a/b/x list-type= sse= key=")
	f("&addressing=path&list=v2&sse=AES256", "localhost/events/a/b/x list-type=2 sse=AES256 key=")
	f("&sse=aws:kms", "localhost/events/a/b/x list-type=2 sse=aws:kms key=")
	f("&kms_key=alias/events", "localhost/events/a/b/x list-type=2 sse=aws:kms key=alias/events")
}

func TestS3_PrivateCA(t *testing.T) {
	useKeys(t)
	server := httptest.NewUnstartedServer(new(bucket))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	url := urlOf(server.URL)
	expectError(t, open(t, url, Options{Limit: forever}).Put("x", nil), "certificate", "AWS_CA_BUNDLE")

	file := filepath.Join(t.TempDir(), "ca.pem")
	t.Setenv("AWS_CA_BUNDLE", file)
	must(t, os.WriteFile(file, nil, 0o600))
	_, err := Open(Target{bucket: "events", region: "here", endpoint: server.URL}, Options{})
	expectError(t, err, "AWS_CA_BUNDLE", "no certificate")
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	must(t, os.WriteFile(file, ca, 0o600))
	must(t, open(t, url, Options{Limit: forever}).Put("x", nil))
}

// Open sends no request.
func TestS3_EndpointFromTheEnvironment(t *testing.T) {
	useKeys(t)
	t.Setenv("AWS_ENDPOINT_URL", "http://s3.invalid")
	_, err := Open(Target{bucket: "events", region: "here"}, Options{})
	expectError(t, err, "AWS_ENDPOINT_URL", "unencrypted")

	endpoint := serve(t, new(bucket).ServeHTTP)
	t.Setenv("AWS_ENDPOINT_URL", endpoint)
	s := open(t, "s3://events?region=here", Options{Limit: forever})
	if got := s.backend.(*s3).writer.EndpointURL().String(); got != endpoint {
		t.Errorf("the endpoint is %s, expected %s", got, endpoint)
	}
}

func TestS3_KeysInPlaceOfTheirFile(t *testing.T) {
	useKeys(t)
	t.Setenv(idName, "")
	t.Setenv(secretName, "")
	t.Setenv(fileName, "[default]\naws_secret_access_key = "+testSecret)
	s := open(t, urlOf(serve(t, new(bucket).ServeHTTP)), Options{Limit: forever})
	expectError(t, s.Put("x", nil), "must be the name of a file")
}

func TestS3_ReadsOutlastAnOutage(t *testing.T) {
	useKeys(t)
	b := new(bucket)
	must(t, b.objects.Put("a/b/x", []byte("whole")))
	var failures atomic.Int32
	s := open(t, urlOf(serve(t, func(w http.ResponseWriter, r *http.Request) {
		if failures.Add(-1) >= 0 {
			refuse(w, http.StatusInsufficientStorage, "Outage", "") // the library does not repeat this one by itself
		} else {
			b.ServeHTTP(w, r)
		}
	})), Options{Limit: forever, Pauses: make([]time.Duration, 3)})
	for _, c := range []struct {
		failures int32
		succeeds bool
	}{{1, false}, {0, true}, {3, true}, {4, false}} {
		failures.Store(c.failures)
		if _, err := s.Get("x"); (err == nil) != c.succeeds {
			t.Errorf("after %d failures, the error is %v", c.failures, err)
		}
	}
}

func TestS3_ReadsOutlastARefusal(t *testing.T) {
	useKeys(t)
	b := new(bucket)
	must(t, b.objects.Put("a/b/x", []byte("whole")))
	var refusals, pauses atomic.Int32
	s := open(t, urlOf(serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.URL.Path, "/cold"):
			refuse(w, http.StatusForbidden, "InvalidObjectState", "")
		case refusals.Add(-1) >= 0:
			refuse(w, http.StatusForbidden, "InvalidAccessKeyId", "") // the library does not repeat this one by itself
		default:
			b.ServeHTTP(w, r)
		}
	})), Options{Limit: forever, Pauses: make([]time.Duration, 3), OnPause: func(error) { pauses.Add(1) }})
	f := func(s *Store, name string, refused int32, want string, wantPauses int32) {
		t.Helper()
		refusals.Store(refused)
		if _, err := s.Get(name); want == "" {
			must(t, err)
		} else {
			expectError(t, err, want)
		}
		if n := pauses.Swap(0); n != wantPauses {
			t.Errorf("%d reads have paused, expected %d", n, wantPauses)
		}
	}
	_, err := s.List("")
	must(t, err)
	f(s, "x", 1, "refuses the keys", 0) // a listing says nothing about the right to read objects
	f(s, "x", 0, "", 0)
	f(s, "x", 3, "", 1)
	f(s, "x", 4, "refuses the keys", 1)
	f(s.WithoutPauses(), "x", 1, "refuses the keys", 0)
	long := time.Now().Add(-2 * forever)
	s.hasRead.nothingSince.Store(&long)
	f(s, "x", 1, "refuses the keys", 0) // the outage has taken all the patience
	f(s, "x", 0, "", 0)
	f(s, "x", 3, "", 1)
	f(s, "y", 0, "is missing", 0)
	f(s, "cold", 0, "the object cold is in a storage class", 0)
}
