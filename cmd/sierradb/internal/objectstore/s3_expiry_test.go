package objectstore

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

const (
	expiresEarly = `expiry-date="Tue, 01 Jan 2030 00:00:00 GMT", rule-id="month"`
	expiresLate  = `rule-id="year", expiry-date="Wed, 01 Jan 2031 00:00:00 GMT"`
)

func TestS3_Expiry(t *testing.T) {
	useKeys(t)
	s := open(t, urlOf(serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Amz-Expiration", expiresEarly)
	})), Options{Limit: forever})
	must(t, s.Put("x", []byte("content")))
	if got := s.Expiry(); !strings.Contains(got, `"month"`) || !strings.Contains(got, "2030-01-01") {
		t.Errorf("the warning is %q", got)
	}
}

func TestExpiry_KeepsTheEarliestForAWhile(t *testing.T) {
	var e expiry
	now := time.Unix(1e9, 0)
	f := func(header, want string) {
		t.Helper()
		now = now.Add(time.Hour)
		e.note(header, now)
		if got := e.warning(now); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("after %q the warning is %q, want %q", header, got, want)
		}
	}
	f("NotImplemented", "")
	f(expiresLate, "year")
	f(expiresEarly, "month")
	f(expiresLate, "month")
	f(expiresLate, "year")
	f("", "year")
	f("", "year")
	f("", "")
}
