package client

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

const (
	// reasonMax is how many bytes of a reason a node keeps. A longer reason might exceed the limit for an argument.
	reasonMax = 1024
	// delayMax caps the delay before the next try. EGFAIL refuses a DELAY above 2^31-1 milliseconds, about 24.9 days.
	delayMax = 24 * 24 * time.Hour
	// laterMin is the shortest wait after Later, so that a handler which always names a past time does not spin.
	laterMin = 100 * time.Millisecond
	// timeMillisMin is the earliest time that Later and AtTime take, in 1973. A time in seconds is earlier if it is read
	// as milliseconds.
	timeMillisMin = 1e11
	// doublingsMax is how often the Delay of a worker is doubled.
	doublingsMax = 6
)

// A LaterError is what [Later] and [LaterForGroup] return.
type LaterError struct {
	Time        time.Time
	PausesGroup bool
}

func (e *LaterError) Error() string {
	return "the handler waits until " + e.Time.UTC().Format(time.RFC3339Nano)
}

// Later returns the error with which a handler has its event delivered again at a time, without using a try. The later
// events of its stream wait, too. The wait may end early, and ends after 24 days, so a handler that depends on the time
// checks it and returns Later again. It serves a few irregular waits: for timeouts, create a [Group] with After.
//
// A time before 1973 is a missing value or has a wrong unit, so the result is then an ordinary error. A handler may
// wrap the result, but if it joins that with another error, the event has failed.
func Later(t time.Time) error { return checkedLater(t, false) }

// LaterForGroup is [Later] for the whole group, as during the outage of a provider. The worker pauses the group until
// the time, and returns all its jobs without using a try. If the group can't be paused, only this event waits.
func LaterForGroup(t time.Time) error { return checkedLater(t, true) }

func checkedLater(t time.Time, pausesGroup bool) error {
	if t.Before(time.UnixMilli(timeMillisMin)) {
		return invalidArg("Later has got the time %s: pass one such as time.Now().Add(30 * time.Second)", t.UTC())
	}
	return &LaterError{Time: t, PausesGroup: pausesGroup}
}

// millisLeft returns the wait for EGRELEASE or for a pause, which have the same limit.
func (e *LaterError) millisLeft() string {
	return millisOf(min(max(time.Until(e.Time), laterMin), delayMax))
}

// laterOf returns the LaterError in err, or nil if err has none or also has another error.
func laterOf(err error) (later *LaterError) {
	switch e := err.(type) {
	case *LaterError:
		return e
	case interface{ Unwrap() error }:
		return laterOf(e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, part := range e.Unwrap() {
			later = laterOf(part)
			if later == nil {
				return nil
			}
		}
	}
	return later
}

// defaultDelays are the pauses after the first tries. The last pause also follows each further try.
var defaultDelays = []time.Duration{time.Second, 10 * time.Second, 100 * time.Second, 10 * time.Minute}

// giveBack tells the group that a handler has returned an error.
func (w *working) giveBack(j *Job, why error) error {
	if later := laterOf(why); later != nil {
		return w.postpone(j, later)
	}
	reason := cutText(strings.ToValidUTF8(w.reasonOf(j, why), "\ufffd"), reasonMax)
	text := w.c.textForLog(why)
	details := []any{"group", w.Group, "event", j.ID, "type", j.Name, "stream", j.Stream, "version", j.Version}
	if !strings.Contains(text, reason) { // an operator looks for the reason in the log
		details = append(details, "failure", reason)
	}
	w.c.log().Warn("an event has failed", append(details, "tries", j.Tries, "error", text)...)
	if errors.Is(why, ErrPark) {
		return w.fail(j, reason, "PARK")
	}
	earlierTries := max(j.Tries-1, 0)
	delay := cmp.Or(w.Delay<<min(earlierTries, doublingsMax), defaultDelays[min(earlierTries, len(defaultDelays)-1)])
	return w.fail(j, reason, "DELAY", millisOf(min(delay, delayMax)))
}

// postpone has an event delivered again later.
func (w *working) postpone(j *Job, later *LaterError) error {
	_, err := w.ask(w.ctx, newCommand("EGRELEASE", w.Group, "DELAY", later.millisLeft(), j.Receipt))
	return err
}

// pauseIfAsked pauses the group if the result of a handler asks for that, and reports whether it has.
func (w *working) pauseIfAsked(why error) bool {
	later := laterOf(why)
	if later == nil || !later.PausesGroup {
		return false
	}
	_, err := w.ask(w.ctx, newCommand("EGROUP", "PAUSE", w.Group, "FOR", later.millisLeft()))
	if err != nil {
		w.c.logOnce("a handler could not pause its group",
			fmt.Sprintf("the jobs of the group %q are postponed singly; the cause is %v", w.Group, err))
	}
	return err == nil
}

func (w *working) fail(j *Job, reason string, how ...string) error {
	_, err := w.ask(w.ctx, newCommand("EGFAIL", w.Group, j.Receipt).words(how).word("REASON").word(reason))
	return err
}

// reasonOf returns what the group stores of a handler's error.
func (w *working) reasonOf(j *Job, why error) string {
	parts := partsOf(why)
	i := slices.IndexFunc(parts, func(part error) bool { return !isOwn(part) })
	switch {
	case i < 0 && errors.Is(why, ErrPark): // the handler has put its text there on purpose
		return why.Error()
	case i < 0:
		return textWithoutData(why)
	}
	if panicked, ok := parts[i].(*panicError); ok {
		return panicked.summary()
	}
	handler := cmp.Or(casesOfHandle(w.ctx, w.Handle).handlers[j.Name], codeIdentity(w.Handle))
	return typeAt(fmt.Sprintf("%T", parts[i]), handler)
}

// typeAt returns "TYPE at FILE:LINE", without the folder and without further blanks.
func typeAt(kind, place string) string {
	return strings.ReplaceAll(kind, " ", "") + " at " + strings.ReplaceAll(path.Base(place), " ", "")
}
