package console

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"sierradb/client"
	"sierradb/core/access"
)

// searchPage finds events by the beginning of their stream ids, their names and their time. The node passes over the
// others.
type searchPage struct {
	Prefix, Events, Since string
	Limits                access.Streams
	Rows                  []row
	Next                  string

	what client.Selection
	from string // position
}

// timeLayouts are how a time may be typed; it is in UTC unless it says otherwise. Seconds may have a fraction.
var timeLayouts = []string{
	time.DateOnly, "2006-01-02 15:04", time.DateTime, "2006-01-02T15:04", "2006-01-02T15:04:05", time.RFC3339,
}

func parseSearch(q *query) page {
	p := &searchPage{Prefix: q.name("prefix"), Events: q.Get("events"), Since: strings.TrimSpace(q.Get("since"))}
	p.what = client.All().UntilEnd().Prefix(strings.TrimSuffix(p.Prefix, "*")) // as rights are written
	if names := namesIn(p.Events); len(names) > 0 {
		p.what = p.what.Events(names...)
	}
	for _, layout := range timeLayouts {
		if t, err := time.Parse(layout, p.Since); err == nil {
			p.from = client.Since(t)
		}
	}
	if p.Since != "" && p.from == "" {
		q.expected("since", "a time in UTC such as 2026-03-01 or 2026-03-01 14:30")
	}
	p.from = cmp.Or(q.Get("from"), p.from)
	return p
}

// namesIn returns the names in a list as people type it. The whole is one of them, since a name may have commas.
func namesIn(list string) []string {
	names := strings.Split(list, ",")
	for i := range names {
		names[i] = strings.TrimSpace(names[i])
	}
	if whole := strings.TrimSpace(list); len(whole) <= nameMax && !strings.HasPrefix(whole, ",") {
		names = append(names, whole)
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

func (p *searchPage) Title() string { return "Search" }

// IsOpen reports whether nothing is asked for yet, or more than the user may read.
func (p *searchPage) IsOpen() bool {
	wanted := access.Pattern{Text: strings.TrimSuffix(p.Prefix, "*"), Prefix: true}
	return p.Prefix+p.Events+p.Since == "" || p.Limits != nil && !p.Limits.Cover(wanted)
}

var errSpent = errors.New("the turn is spent")

func (p *searchPage) load(ctx context.Context, v *visit) error {
	if _, err := v.rights(); err != nil {
		return err
	}
	p.Limits = v.limits()
	if p.IsOpen() {
		return nil
	}
	stop := func(position string) {
		p.Next = link("search", "prefix", p.Prefix, "events", p.Events, "since", p.Since, "from", position)
	}
	what := p.what.OnPassed(func(position string) error {
		if !v.spent() {
			return nil
		}
		stop(position)
		return errSpent
	})
	for e, err := range v.db.Follow(ctx, what, p.from) {
		if errors.Is(err, errSpent) {
			break
		} else if err != nil {
			return err
		}
		v.size += len(e.Payload) + len(e.Metadata)
		p.Rows = append(p.Rows, rowOf(&e))
		if len(p.Rows) == rowsMax || v.spent() {
			stop(e.Position)
			break
		}
	}
	return nil
}
