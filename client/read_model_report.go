package client

import (
	"context"
	"fmt"
	"time"
)

const (
	// repeatOKEvery is how often a runner says that it goes on. A node may have missed a report, or another instance may
	// have failed since.
	repeatOKEvery = time.Minute
	reportTimeout = time.Second
	// reportedErrorMax is more than a node keeps, and less than its limit for an argument.
	reportedErrorMax = 1024
)

// A modelReporter tells the server why a read model fails, on a connection that has the model's name. A report only
// explains, so a failure to send one is no error.
type modelReporter struct {
	ask    asker
	nextOK time.Time
}

func (r *modelReporter) progress(ctx context.Context) {
	if now := time.Now(); !now.Before(r.nextOK) {
		r.nextOK = now.Add(repeatOKEvery)
		r.send(ctx, "OK")
	}
}

func (r *modelReporter) stuck(ctx context.Context, failed *Event, cause error) {
	text := textWithoutData(cause)
	r.send(ctx, "STUCK", failed.ID.String(), text[:min(len(text), reportedErrorMax)])
}

// failure reports the errors that stop a model. Others may concern only one instance.
func (r *modelReporter) failure(ctx context.Context, err error) {
	if code := codeOf(err); code == "WRONGPOS" || code == "INCONSISTENT" {
		r.send(ctx, code)
	} else if lacksTrimmedEvents(err) {
		r.send(ctx, "INCOMPLETE")
	}
}

func (r *modelReporter) send(ctx context.Context, words ...string) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	_, _ = r.ask(ctx, newCommand("CLIENT", "REPORT").words(words))
}

// reportedFailure returns what an instance has reported, in the words of its own error, or "".
func (m *ReadModel) reportedFailure(ctx context.Context) string {
	report, err := m.probe(ctx, newCommand("CLIENT", "REPORTED", m.name))
	if err != nil || report.IsNull() {
		return ""
	}
	field := func(name string) string {
		v, _ := report.Get(name)
		return v.Text()
	}
	if field("code") != "STUCK" {
		return fmt.Sprintf("%s the read model %s has stopped. %s", field("code"), m.name, field("advice"))
	}
	failed := "the event " + field("event_id")
	if found, err := m.probe(ctx, newCommand("EGET", field("event_id"))); err == nil && !found.IsNull() {
		if e, err := eventFrom(found); err == nil {
			failed = describeEvent(&e)
		}
	}
	return fmt.Sprintf("STUCK the read model %s can't apply the transaction of %s: %s. %s", m.name, failed,
		field("error"), field("advice"))
}
