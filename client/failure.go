package client

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"
)

const (
	// reasonMax is how many bytes of a reason a node keeps. More might exceed its limit for an argument.
	reasonMax = 1024
	// reasonsPause is for how long a worker sends no reasons after a node has refused one. It may be upgraded by then.
	reasonsPause = 10 * time.Minute
	// delayMax caps the delay before the next try. EGFAIL refuses a DELAY above 2^31-1 milliseconds, about 24.9 days.
	delayMax = 24 * 24 * time.Hour
)

// defaultDelays are the pauses after the first tries; the last is that after all further ones.
var defaultDelays = []time.Duration{time.Second, 10 * time.Second, 100 * time.Second, 10 * time.Minute}

// fail tells the group that a handler has returned an error.
func (w *working) fail(j *Job, why error) error {
	w.log.Warn("an event has failed", "group", w.Group, "event", j.ID, "tries", j.Tries, "error", why)
	if time.Now().After(w.reasonsFrom) {
		_, err := w.ask(w.ctx, w.failure(j, why).word("REASON").word(reasonOf(why)))
		if !errors.Is(err, ErrSyntax) {
			return err
		}
		w.reasonsFrom = time.Now().Add(reasonsPause) // an older release, which has done nothing
	}
	_, err := w.ask(w.ctx, w.failure(j, why))
	return err
}

func (w *Worker) failure(j *Job, why error) *command {
	if errors.Is(why, ErrPark) {
		return newCommand("EGFAIL", w.Group, j.Receipt, "PARK")
	}
	before := max(j.Tries-1, 0)
	delay := cmp.Or(w.Delay<<min(before, 6), defaultDelays[min(before, len(defaultDelays)-1)])
	return newCommand("EGFAIL", w.Group, j.Receipt, "DELAY", millisOf(min(delay, delayMax)))
}

func reasonOf(why error) string {
	text := strings.ToValidUTF8(fmt.Sprint(why), "\ufffd") // Error would panic on a nil pointer
	return strings.ToValidUTF8(text[:min(len(text), reasonMax)], "")
}
