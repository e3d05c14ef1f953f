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
	"sierradb/core/event"
)

// searchPage finds events by the beginning of their stream ids, their names, a tag and their time. The node passes over
// the others.
type searchPage struct {
	Prefix, Events, Tag, Since string
	Limits                     access.Streams
	Rows                       []row
	Next                       string
	IsOpen                     bool           // nothing is asked for yet, or the user's rights allow no such search
	LeftOut                    access.Streams // that the user may read, but not by a prefix, which a search needs
	MaySearch                  bool           // the user may read some prefix
	IsContinued                bool           // an earlier page has begun the search

	from string // position
}

// correlationTag begins the tag that clients with the option correlationTag give to the effects of a cause.
const correlationTag = "$correlation:"

// Correlation returns the id if the page searches for such a tag.
func (p *searchPage) Correlation() string {
	if id, found := strings.CutPrefix(p.Tag, correlationTag); found {
		return id
	}
	return ""
}

// timeLayouts are how a time may be typed; it is in UTC unless it says otherwise. Seconds may have a fraction.
var timeLayouts = []string{
	time.DateOnly, "2006-01-02 15:04", time.DateTime, "2006-01-02T15:04", "2006-01-02T15:04:05", time.RFC3339,
}

func parseSearch(q *query) page {
	p := &searchPage{Prefix: q.name("prefix"), Events: q.Get("events"), Since: strings.TrimSpace(q.Get("since"))}
	p.Tag = q.name("tag") // with its blanks, since the page has to show what a condition sees
	if len(q.Values["tag"]) > 1 {
		q.expected("tag", "only one tag")
	}
	if id := strings.TrimSpace(q.Get("correlation")); id != "" && p.Tag != "" {
		q.expected("correlation", "either a tag or a correlation id, and not both")
	} else if id != "" {
		p.Tag = event.CutText(correlationTag+id, nameMax)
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
	p.IsContinued = q.Get("from") != ""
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

// IsBlank reports whether nothing is asked for yet.
func (p *searchPage) IsBlank() bool { return p.Prefix+p.Events+p.Tag+p.Since == "" }

// selection returns what the page searches for in the streams with some prefixes.
func (p *searchPage) selection(prefixes []string) client.Selection {
	q := client.Query{Prefixes: prefixes}
	item := client.QueryItem{Names: namesIn(p.Events)}
	if p.Tag != "" {
		item.Tags = []string{p.Tag}
	}
	if len(item.Names)+len(item.Tags) > 0 {
		q.Items = []client.QueryItem{item}
	}
	return client.All().UntilEnd().Query(q)
}

var errSpent = errors.New("the turn is spent")

func (p *searchPage) load(ctx context.Context, v *visit) error {
	patterns, err := v.readableWith(prefixIn(p.Prefix))
	if err != nil {
		return err
	}
	prefixes, exact := splitPatterns(patterns)
	p.Limits, p.LeftOut = v.limits(), exact
	isPrefix := func(right access.Pattern) bool { return right.Prefix }
	p.MaySearch = len(prefixes) > 0 || slices.ContainsFunc(p.Limits, isPrefix)
	p.IsOpen = p.IsBlank() || len(prefixes) == 0 || len(prefixes) > event.FilterPrefixesMax
	if p.IsOpen {
		return nil
	}
	stop := func(position string) {
		p.Next = link("search", "prefix", p.Prefix, "events", p.Events, "tag", p.Tag, "since", p.Since, "from", position)
	}
	what := p.selection(prefixes).OnPassed(func(position string) error {
		if !v.spent() {
			return nil
		}
		stop(position)
		return errSpent
	})
	last := "" // the position behind the last row
	for e, err := range v.db.Follow(ctx, what, p.from) {
		if errors.Is(err, errSpent) {
			break
		} else if err != nil {
			return err
		}
		if len(p.Rows) == rowsMax { // only a further event shows that there is a next page
			stop(last)
			break
		}
		v.size += len(e.Payload) + len(e.Metadata)
		if p.Since != "" && !e.CommitTime.IsZero() {
			e.Time = e.CommitTime
		}
		p.Rows = append(p.Rows, rowOf(&e))
		last = e.Position
		if v.spent() {
			stop(last)
			break
		}
	}
	return nil
}
