package objectstore

import (
	"fmt"
	"net/http"
	"regexp"
	"sync"
	"time"

	"sierradb/cmd/sierradb/internal/cmdline"
)

// expiryFor is how long an announcement counts. An answer without one disproves nothing, since a rule may select
// objects by their name or size, and an idle server reads a piece only once an hour.
const expiryFor = 3 * time.Hour

var (
	expiryDate = regexp.MustCompile(`expiry-date="([^"]*)"`)
	expiryRule = regexp.MustCompile(`rule-id="([^"]*)"`)
)

// expiry keeps the earliest deletion by a lifecycle rule that S3 has announced lately.
type expiry struct {
	mu      sync.Mutex
	date    time.Time
	rule    string
	notedAt time.Time
}

// note takes the header x-amz-expiration of an answer.
func (e *expiry) note(header string, now time.Time) {
	date, err := http.ParseTime(submatch(expiryDate, header))
	if err != nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if date.After(e.date) && now.Sub(e.notedAt) < expiryFor/2 {
		return
	}
	e.date = date
	e.rule = submatch(expiryRule, header)
	e.notedAt = now
}

// warning returns the cause and the remedy, or "".
func (e *expiry) warning(now time.Time) string {
	e.mu.Lock()
	defer e.mu.Unlock()
	if now.Sub(e.notedAt) >= expiryFor {
		return ""
	}
	return fmt.Sprintf("the lifecycle rule %q of the S3 bucket expires an object of the archive on %s, and older ones "+
		"sooner: let no rule expire current objects, because every restore needs the oldest one",
		cmdline.Clip(e.rule), e.date.Format(time.DateOnly))
}

func submatch(pattern *regexp.Regexp, text string) string {
	if match := pattern.FindStringSubmatch(text); match != nil {
		return match[1]
	}
	return ""
}

// Expiry implements [archive.Inspector].
func (s *Store) Expiry() string {
	bucket, isS3 := s.backend.(*s3)
	if !isS3 {
		return ""
	}
	return bucket.answers.expiry.warning(time.Now())
}
