package timeline

import (
	"fmt"
	"io"
	"slices"
	"sort"
	"strings"

	"sierradb/core/actor"
)

// textMax is the longest description of an event, in bytes.
const textMax = 260

// earlierMax is how many earlier lines are shown because they belong to the violation
// or are faults since then.
const earlierMax = 30

// Text writes the last lines of a timeline, or all if last is 0. A line has the time in
// milliseconds, the number of minor events since the line before, the states of the
// node and of each bucket with its last visible entry, and what happened. If a property
// was broken, earlier lines that belong to the violation come first.
func Text(w io.Writer, r *Run, last int) error {
	t := newTable(r)
	var b strings.Builder
	fmt.Fprintln(&b,
		"node: + up, # down. bucket: # down, r recovers, / serves, x halted, ! damaged; then its last visible entry.")
	fmt.Fprintln(&b, "-> request, <- reply, ** fault of the plan, -- the world, == entry that becomes visible, "+
		"!! violation; +n: so many minor events since the line above.")
	fmt.Fprintln(&b, "c1/7: request 7 of client 1. s0@5=e48.1: event 1 of append #48 at version 5 of stream s0.")
	fmt.Fprintf(&b, "%12s %6s %s event\n", "t(ms)", "", t.titles())
	cut := 0
	if last > 0 {
		cut = max(0, len(t.lines)-last)
	}
	var earlier []int
	for i := range cut {
		if l := &t.lines[i]; l.aboutViolation || l.turningPoint && len(earlier) > 0 {
			earlier = append(earlier, i)
		}
	}
	earlier = earlier[max(0, len(earlier)-earlierMax):]
	before, folded := -1, 0
	show := func(i int) {
		l := &t.lines[i]
		for j := before + 1; j < i; j++ {
			folded += 1 + t.lines[j].folded
		}
		t.print(&b, l, folded+l.folded)
		before, folded = i, 0
	}
	for _, i := range earlier {
		show(i)
	}
	for i := cut; i < len(t.lines); i++ {
		show(i)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// line is one line of the text form.
type line struct {
	at             actor.Instant
	folded         int          // minor events since the line before
	nodes          []nodeColumn // the states at that time
	text           string
	aboutViolation bool // it belongs to the violation
	turningPoint   bool // a fault, or the end or the beginning of a life
}

// textTable makes the lines: it goes through the beginnings and ends of all spans and
// keeps the states.
type textTable struct {
	lines   []line
	folded  int
	nodes   []*nodeStates
	related map[string]bool
	buckets map[int]bool // buckets whose entries the violation names
}

// nodeStates are the present states of one node.
type nodeStates struct {
	node         byte
	states       []byte
	last         []uint64     // by bucket: the last visible entry of this life
	entriesAgain []entryRange // by bucket: entries that became visible again since the last line
}

// nodeColumn is what a line shows of a node.
type nodeColumn struct {
	node   byte
	bucket []string
}

// node returns the states of the node that a lane belongs to.
func (t *textTable) node(l Lane) *nodeStates { return t.nodes[max(0, l.Node-1)] }

type entryRange struct{ from, to uint64 }

// edge is the beginning or the end of a span.
type edge struct {
	at  actor.Instant
	end bool
	m   *Span
}

func newTable(r *Run) *textTable {
	spans := r.spans()
	n := r.Plan.Knobs.Buckets
	t := &textTable{buckets: make(map[int]bool)}
	for range r.Plan.Knobs.NodeCount() {
		t.nodes = append(t.nodes, &nodeStates{
			node: '#', states: []byte(strings.Repeat("#", n)), last: make([]uint64, n), entriesAgain: make([]entryRange, n),
		})
	}
	if at := slices.IndexFunc(spans, func(s *Span) bool { return s.Kind == Broken }); at >= 0 {
		v := spans[at]
		t.related = related(spans, v)
		for _, tag := range v.Tags {
			t.related[tag] = t.related[tag] || !common(tag)
		}
		for tag := range t.related { //det:ok fills a set
			var bucket int
			if n, _ := fmt.Sscanf(tag, "bucket %d", &bucket); n == 1 {
				t.buckets[bucket] = true
			}
		}
	}
	var edges []edge
	for _, s := range spans {
		edges = append(edges, edge{s.At, false, s})
		if s.End > s.At && !s.Open || s.Kind == Request && s.Outcome != Pending ||
			(s.Kind == Barrier || s.Kind == Life) && !s.Open {
			edges = append(edges, edge{s.End, true, s})
		}
	}
	sort.SliceStable(edges, func(i, j int) bool {
		a, b := &edges[i], &edges[j]
		if a.at != b.at {
			return a.at < b.at
		}
		return rank(a) < rank(b)
	})
	for i := range edges {
		t.add(&edges[i])
	}
	return t
}

// rank orders what happens at the same time, so that a cause comes before its effects: the
// end of a sync, what becomes visible by it, replies and pushes, new requests, the end of the
// process, the fault that ended it, what was lost, and the violation last.
func rank(e *edge) int {
	switch s := e.m; {
	case s.Kind == Broken:
		return 7
	case e.end && s.Kind == Life:
		return 4
	case !e.end && (s.Kind == Fault || s.Kind == Death || s.Kind == Note):
		return 5
	case e.end && (connectionLost(s) || s.Kind == Barrier && s.Outcome != Done):
		return 6
	case s.Kind == Request && e.end || s.Kind == Push:
		return 2
	case s.Kind == Request:
		return 3
	case e.end && s.End > s.At:
		return 0
	}
	return 1
}

// connectionLost says whether a request lost its connection.
func connectionLost(s *Span) bool {
	return s.Kind == Request && strings.HasSuffix(s.Text, noReply)
}

// noReply ends the text of such a request.
const noReply = "no reply: the connection is lost"

// add updates the states, and adds a line if this edge is worth one.
func (t *textTable) add(e *edge) {
	m := e.m
	text := ""
	switch m.Kind {
	case Life:
		text = t.life(e)
	case State:
		text = t.state(e)
	case Entry:
		t.flush(e.at)
		t.node(m.Lane).last[m.Lane.N] = m.Index
		text = fmt.Sprintf("== bucket %d %s", m.Lane.N, m.Text)
	case EntryAgain:
		t.node(m.Lane).last[m.Lane.N] = m.Index
		if s := &t.node(m.Lane).entriesAgain[m.Lane.N]; s.from == 0 {
			*s = entryRange{m.Index, m.Index}
		} else {
			s.to = m.Index
		}
		return
	case Fault:
		text = faultText(e)
	case Death, Note:
		text = "-- " + t.place(m.Lane) + m.Text
	case Broken:
		text = "!! " + m.Text
	case Request:
		text = t.request(e)
	case Push:
		if t.related == nil || shares(m, t.related) {
			text = "<- " + m.Text
		}
	case Barrier:
		if e.end && (m.Outcome == Failed || m.Outcome == Lost) ||
			!e.end && slices.ContainsFunc(m.Tags, isFault) && m.Outcome != Failed {
			text = "-- " + m.Text
		} else if e.end && slices.ContainsFunc(m.Tags, isFault) {
			text = "-- " + m.Text + " is done after all"
		}
	case File:
		if m.Outcome != "" {
			text = "-- " + m.Text
			if m.Outcome == Died {
				text += " (the process dies at it)"
			}
		} else if t.buckets[m.Lane.N] && hasDetail(m, "during") && changes(m.Text) {
			text = "-- recovery: " + m.Text
		}
	}
	if text == "" {
		if !e.end {
			t.folded++
		}
		return
	}
	t.flush(e.at)
	t.push(e.at, text, t.related != nil && shares(m, t.related))
	t.lines[len(t.lines)-1].turningPoint = m.Kind == Fault || m.Kind == Death || m.Kind == Life
}

// changes says whether a file operation changes what is on the disk.
func changes(op string) bool {
	verb, _, _ := strings.Cut(op, " ")
	return slices.Contains([]string{"write", "truncate", "preallocate", "rename", "remove"}, verb)
}

func isFault(tag string) bool { return strings.HasPrefix(tag, "fault ") }

func (t *textTable) life(e *edge) string {
	n := t.node(e.m.Lane)
	if e.end {
		n.node = '#'
		for b := range n.states {
			n.states[b] = '#'
		}
		return ""
	}
	n.node = '+'
	return "-- " + t.place(e.m.Lane) + "the process boots: " + e.m.Tags[0]
}

func (t *textTable) state(e *edge) string {
	n, b := t.node(e.m.Lane), e.m.Lane.N
	if e.end {
		return "" // another state follows, or the life ends
	}
	switch e.m.Outcome {
	case Recovers:
		n.states[b], n.last[b] = 'r', 0
	case Serves:
		n.states[b] = '/'
	case Halted:
		n.states[b] = 'x'
	case Corrupt:
		n.states[b] = '!'
	}
	return "" // messages and entries say the same
}

func faultText(e *edge) string {
	name, plan := "a fault of the last phase", ""
	if len(e.m.Tags) > 0 {
		name = e.m.Tags[0]
	}
	if e.end {
		return "** " + name + " is over"
	}
	if len(e.m.Details) > 0 && !strings.HasSuffix(e.m.Details[0].Value, e.m.Text) {
		_, what, _ := strings.Cut(e.m.Details[0].Value, ": ")
		plan = " (" + what + ")"
	}
	return fmt.Sprintf("** %s%s: %s", name, plan, e.m.Text)
}

// request returns the lines of a request: two for an append, one for others. Requests
// that touch no bucket are shown only when they fail; after a violation only those are
// shown that belong to it.
func (t *textTable) request(e *edge) string {
	s := e.m
	asked, reply, _ := strings.Cut(s.Text, " -> ")
	write, read := hasDetail(s, "goes to"), hasDetail(s, "reads")
	switch {
	case !e.end && write:
		return "-> " + shortRequest(asked)
	case !e.end || !write && !read && s.Outcome == Done:
		return ""
	case !write && t.related != nil && !shares(s, t.related):
		return ""
	case write:
		asked, _, _ = strings.Cut(asked, " ")
	}
	if connectionLost(s) {
		return fmt.Sprintf("<- %s: %s", shortRequest(asked), noReply)
	}
	return fmt.Sprintf("<- %s: %s (%s ms)", shortRequest(asked), reply, millis(s.End-s.At))
}

// requestMax is how many bytes of a request a line shows.
const requestMax = 120

func shortRequest(request string) string {
	if len(request) <= requestMax {
		return request
	}
	return strings.ToValidUTF8(request[:requestMax], "") + "..."
}

// flush adds a line for the entries that became visible again.
func (t *textTable) flush(at actor.Instant) {
	for i, n := range t.nodes {
		for b := range n.entriesAgain {
			s := n.entriesAgain[b]
			if s.from == 0 {
				continue
			}
			n.entriesAgain[b] = entryRange{}
			what := fmt.Sprintf("entry %d", s.from)
			if s.to > s.from {
				what = fmt.Sprintf("entries %d to %d", s.from, s.to)
			}
			if len(t.nodes) > 1 {
				t.push(at, fmt.Sprintf("   node %d: bucket %d shows %s too", i, b, what), false)
				continue
			}
			t.push(at, fmt.Sprintf("   bucket %d shows %s again", b, what), false)
		}
	}
}

// push adds a line with the present states.
func (t *textTable) push(at actor.Instant, text string, near bool) {
	// Requests that were lost together share a line.
	if n := len(t.lines) - 1; n >= 0 && t.lines[n].at == at && strings.HasSuffix(text, noReply) &&
		strings.HasSuffix(t.lines[n].text, noReply) {
		name, _, _ := strings.Cut(strings.TrimPrefix(text, "<- "), ":")
		names, rest, _ := strings.Cut(t.lines[n].text, ":")
		t.lines[n].text = names + " " + name + ":" + rest
		t.lines[n].aboutViolation = t.lines[n].aboutViolation || near
		return
	}
	l := line{at: at, folded: t.folded, text: text, aboutViolation: near}
	for _, n := range t.nodes {
		column := nodeColumn{node: n.node}
		for b, state := range n.states {
			s := string(state)
			if state != '#' && state != '!' {
				s += fmt.Sprint(n.last[b])
			}
			column.bucket = append(column.bucket, s)
		}
		l.nodes = append(l.nodes, column)
	}
	t.folded = 0
	t.lines = append(t.lines, l)
}

// titles are the titles of the columns of all nodes.
func (t *textTable) titles() string {
	s := ""
	for i, n := range t.nodes {
		name := "node"
		if len(t.nodes) > 1 {
			name = fmt.Sprintf("n%d", i)
		}
		s += fmt.Sprintf("%-5s", name)
		for b := range n.states {
			s += fmt.Sprintf("%-6s", fmt.Sprintf("b%d", b))
		}
	}
	return s
}

// place names the node of a lane, if there are several.
func (t *textTable) place(l Lane) string {
	if l.Node == 0 {
		return ""
	}
	return fmt.Sprintf("node %d: ", l.Node-1)
}

func (t *textTable) print(b *strings.Builder, l *line, folded int) {
	n := ""
	if folded > 0 {
		n = fmt.Sprintf("+%d", folded)
	}
	text := l.text
	if len(text) > textMax && !strings.HasPrefix(text, "!! ") {
		text = strings.ToValidUTF8(text[:textMax], "") + "..."
	}
	fmt.Fprintf(b, "%12s %6s ", millis(l.at), n)
	for _, column := range l.nodes {
		fmt.Fprintf(b, "%c    ", column.node)
		for _, s := range column.bucket {
			fmt.Fprintf(b, "%-6s", s)
		}
	}
	fmt.Fprintf(b, " %s\n", text)
}
