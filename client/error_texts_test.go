package client_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"sierradb/client"
)

// A duplicateKey is the error of an SQL driver.
type duplicateKey struct{}

func (duplicateKey) Error() string    { return "Key (email)=(secret) already exists" }
func (duplicateKey) SQLState() string { return "23505" }

// spanTexts has the texts of the errors with which spans have ended.
type spanTexts struct{ sharedText }

func (*spanTexts) Current(context.Context) client.TraceContext { return client.TraceContext{} }

func (s *spanTexts) Start(
	ctx context.Context, _ string, _ client.Job, _ client.TraceContext,
) (context.Context, func(error)) {
	return ctx, s.StartCall(ctx, client.TracedCall{})
}

func (s *spanTexts) StartCall(context.Context, client.TracedCall) func(error) {
	return func(err error) { fmt.Fprintf(s, "%+v\n", err) }
}

func TestWork_WritesNoTextOfAnErrorUnlessThatIsAskedFor(t *testing.T) {
	const place = ` at error_texts_test\.go:\d+$`
	failures := []struct {
		reason string
		fail   func() error
	}{
		{`^\*errors\.errorString` + place, func() error { return errors.New("secret") }},
		{`^client_test\.duplicateKey` + place, func() error { return fmt.Errorf("secret: %w", duplicateKey{}) }},
		{`^client_test\.duplicateKey` + place, func() error { return errors.Join(client.ErrPark, duplicateKey{}) }},
		{`^WRONGVER$`, func() error { return fmt.Errorf("secret: %w", client.ErrWrongVersion) }},
		{`^panic\(string\)` + place, func() error { panic("secret") }},
		{`^panic\(client_test\.duplicateKey\)` + place, func() error { panic(duplicateKey{}) }},
	}
	for _, logsTexts := range []bool{false, true} {
		var log strings.Builder
		var spans spanTexts
		db, ctx := open(t, serve(t).addr, loggingTo(&log), func(o *client.Options) {
			o.Tracing = &spans
			o.LogErrorTexts = logsTexts
		}), within(t)
		defer db.Close()
		noError(t, db.CreateGroup(ctx, client.Group{Name: "g", From: client.Beginning, Tries: 1}))
		for i := range failures {
			_, err := db.Append(ctx, paid.New(fmt.Sprint("s", i), payment{i}))
			noError(t, err)
		}
		handler := client.NewHandler(client.On(paid, func(_ context.Context, _ client.Job, e client.Typed[payment]) error {
			return failures[e.Data.Cents].fail()
		}))
		noError(t, db.Work(ctx, client.Worker{Group: "g", Handle: handler.Handle, UntilEnd: true}))
		parked := 0
		for job, err := range db.Parked(ctx, "g") {
			noError(t, err)
			data, _ := paid.Read(job.Event)
			if !regexp.MustCompile(failures[data.Cents].reason).MatchString(job.Reason) {
				t.Errorf("failure %d has the reason %q", data.Cents, job.Reason)
			}
			wantLog(t, &log, job.Reason)
			parked++
		}
		refuse := func([]client.Event) ([]client.NewEvent, error) { return nil, duplicateKey{} }
		_, _, err := db.DecideStream(ctx, client.StreamID{ID: "s"}, refuse)
		wantError(t, err, duplicateKey{}, "secret")
		if parked != len(failures) || strings.Contains(log.String(), "secret") != logsTexts ||
			(spans.count("secret") > 0) != logsTexts {
			t.Errorf("%d events are parked, the log is\n%s\nand the spans have\n%s", parked, &log, &spans.text)
		}
		if !logsTexts {
			wantLog(t, &log, "SQLSTATE 23505", "Options.LogErrorTexts")
		}
	}
}

func TestWork_LogsWhyAnEventIsUnreadableOnce(t *testing.T) {
	f := func(name, payload, why string, hidesText bool) {
		t.Helper()
		var log strings.Builder
		db, ctx := open(t, serve(t).addr, loggingTo(&log)), within(t)
		defer db.Close()
		noError(t, db.CreateGroup(ctx, client.Group{Name: "g", From: client.Beginning, Tries: 1}))
		_, err := db.Append(ctx, client.NewEvent{Stream: "s", Name: name, Payload: []byte(payload)})
		noError(t, err)
		handle := func(context.Context, client.Job, client.Typed[payment]) error { return nil }
		handler := client.NewHandler(client.On(paid, handle))
		noError(t, db.Work(ctx, client.Worker{Group: "g", Handle: handler.Handle, UntilEnd: true}))
		if strings.Count(log.String(), why) != 1 || strings.Contains(log.String(), "LogErrorTexts") != hidesText {
			t.Errorf("the log for %s %s is\n%s", name, payload, &log)
		}
	}
	f("Other", `{}`, "has no case", false)
	f(paid.Name, `{}`, "is missing", false)
	f(paid.Name, `{"Euros":"5"}`, "does not fit", true)
}

func TestReadModel_WritesNoTextOfAHandlersError(t *testing.T) {
	testModel(t, func(t *modelTest) {
		t.append("a", "Paid", 1)
		model := t.define(sqlProjection{Apply: func(context.Context, *sql.Tx, client.Event) error { return duplicateKey{} }})
		stuck := model.CatchUp(t.Context())
		t.wantError(stuck, client.ErrStuck, "SQLSTATE 23505")
		t.wantError(stuck, duplicateKey{}, "")
		behind := model.Wait(t.limited())
		t.wantError(behind, client.ErrBehind, "SQLSTATE 23505")
		if text := fmt.Sprintf("%+v %+v", stuck, behind); strings.Contains(text, "secret") {
			t.Errorf("the errors quote the data: %s", text)
		}
		t.wantLogged("SQLSTATE 23505", 1)
		t.wantLogged("secret", 0)
	})
}
