package timeline

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
)

// The parts of the page. The script runs in the order of the files.
var (
	//go:embed page/page.html
	pageHTML string
	//go:embed page/page.css
	pageCSS string
	//go:embed page/model.js
	modelJS string
	//go:embed page/draw.js
	drawJS string
	//go:embed page/panel.js
	panelJS string
	//go:embed page/main.js
	mainJS string
)

// HTML writes the page of a run. The page needs no other file and no network.
func HTML(w io.Writer, r *Run) error {
	data, err := json.Marshal(pageOf(r)) // escapes <, > and &
	if err != nil {
		return fmt.Errorf("timeline: encode the run: %w", err)
	}
	page := strings.NewReplacer(
		"{{title}}", fmt.Sprintf("seed %d", r.Plan.Seed),
		"{{style}}", pageCSS,
		"{{data}}", string(data),
		"{{script}}", modelJS+drawJS+panelJS+mainJS,
	)
	_, err = page.WriteString(w, pageHTML)
	return err
}

// page is a run as the script reads it. Times are nanoseconds of virtual time.
type page struct {
	Seed    string     `json:"seed"` // JavaScript has no whole numbers of 64 bits
	Mode    string     `json:"mode"`
	Hash    string     `json:"hash"`
	Virtual int64      `json:"virtual"`
	Replay  string     `json:"replay"`
	Verdict *Violation `json:"verdict"` // null: the run is clean
	Size    string     `json:"size"`
	Knobs   []knob     `json:"knobs"` // with unusual values
	Faults  []string   `json:"faults"`
	Story   []string   `json:"story"` // comment of the plan
	Lanes   []lane     `json:"lanes"`
	Words   []string   `json:"words"` // to which spans refer by number
	// Spans are rows: at, length, lane, kind, outcome, open, text, lane of the
	// sender or -1, age of the message, index, details (name, value, ...), tags.
	// Lanes are numbers in Lanes; kind, outcome, names and tags in Words.
	Spans [][]any `json:"spans"`
}

type lane struct {
	Name string `json:"name"`
	Role string `json:"role"`
	N    int    `json:"n"`
}

func pageOf(r *Run) *page {
	spans := r.spans()
	k := &r.Plan.Knobs
	p := &page{Seed: fmt.Sprint(r.Plan.Seed), Mode: r.Plan.Mode, Hash: fmt.Sprintf("%016x", r.Hash),
		Virtual: int64(r.Virtual), Replay: r.Replay, Knobs: unusual(k), Faults: []string{},
		Story: append([]string{}, r.Plan.Comment...), Spans: [][]any{},
		Size: fmt.Sprintf("%d buckets, %d partitions, segments of %d bytes, %d clients with %d requests each, "+
			"at most %d in flight on a connection",
			k.Buckets, k.Partitions, k.SegmentSize, k.Clients, k.Requests, k.Depth)}
	for i := range r.Plan.Faults {
		p.Faults = append(p.Faults, r.Plan.Faults[i].String())
	}
	lanes := p.drawLanes(spans)
	words := make(map[string]int)
	word := func(s string) int {
		n, ok := words[s]
		if !ok {
			n = len(p.Words)
			words[s] = n
			p.Words = append(p.Words, s)
		}
		return n
	}
	for _, s := range spans {
		details, tags := []any{}, []int{}
		for _, d := range s.Details {
			details = append(details, word(d.Name), d.Value)
		}
		for _, tag := range s.Tags {
			tags = append(tags, word(tag))
		}
		open, from := 0, -1
		if s.Open {
			open = 1
		}
		if s.From.Role != "" {
			from = lanes[s.From]
		}
		age := int64(0)
		if from >= 0 {
			age = int64(s.At - s.Sent)
		}
		p.Spans = append(p.Spans, []any{int64(s.At), int64(s.End - s.At), lanes[s.Lane], word(string(s.Kind)),
			word(s.Outcome), open, s.Text, from, age, s.Index, details, tags})
		if s.Kind == Broken {
			v := *r.Violation
			v.At = s.At
			p.Verdict = &v
		}
	}
	return p
}

// drawLanes orders the lanes as a request passes them, and returns the place of each.
func (p *page) drawLanes(spans []*Span) map[Lane]int {
	at := make(map[Lane]int)
	var lanes []Lane
	for _, s := range spans {
		for _, l := range []Lane{s.Lane, s.From} {
			if _, known := at[l]; !known && l.Role != "" {
				at[l] = 0
				lanes = append(lanes, l)
			}
		}
	}
	// Client and session of one number are neighbours, and so are bucket and disk.
	// In a cluster each node follows the one before.
	order := func(l Lane) []int {
		switch l.Role {
		case World:
			return []int{0}
		case Node:
			return []int{1, l.Node}
		case Client:
			return []int{2, 0, l.N, 0}
		case Session:
			return []int{2, 0, l.N, 1}
		case Bucket:
			return []int{3, l.Node, 0, l.N, 0}
		}
		if l.N < 0 {
			return []int{3, l.Node, 1}
		}
		return []int{3, l.Node, 0, l.N, 1}
	}
	slices.SortFunc(lanes, func(a, b Lane) int { return slices.Compare(order(a), order(b)) })
	for i, l := range lanes {
		at[l] = i
		p.Lanes = append(p.Lanes, lane{l.String(), string(l.Role), l.N})
	}
	return at
}
