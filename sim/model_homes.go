package sim

import (
	"regexp"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
)

// Where a stream lives if nobody gives a partition key, and when a node must say that it lives elsewhere. The simulator
// has the rule of docs/reference/commands.md a second time, so that a mistake in the node's shows.

var tagPattern = regexp.MustCompile(`^[^{]*\{([^}]+)\}`)

// homeOf returns the partition key of a stream without one.
func homeOf(stream string) uuid.UUID {
	if tag := tagPattern.FindStringSubmatch(stream); tag != nil {
		return route.KeyOf(tag[1])
	}
	return route.KeyOf(stream)
}

// keyIn parses a partition key: a UUID, or a stream id in braces.
func keyIn(s string) uuid.UUID {
	if name, ok := strings.CutPrefix(s, "{"); ok && strings.HasSuffix(name, "}") {
		return homeOf(strings.TrimSuffix(name, "}"))
	}
	return idIn(s)
}

// keyText writes a partition key. name is the stream that it is for, "" if there is none.
func (g *Gen) keyText(key uuid.UUID, name string) string {
	if name != "" && homeOf(name) == key && g.Chance(1, 2) {
		return "{" + name + "}"
	}
	return strings.Trim(g.uuidText(key), "{}")
}

// givesKey says whether a request should give the partition key of a stream. keyed: it has to. Most others do so, too,
// if the stream may have a namesake with a key: otherwise the node refuses them.
func (g *Gen) givesKey(name event.StreamKey, keyed bool) bool {
	return keyed || g.w.model.namesakes[name.ID] && g.Chance(2, 3)
}

// noteNames notes which streams of an append live under a key of their own.
func (m *Model) noteNames(ap *Append) {
	for i := range ap.Events {
		if id := ap.Events[i].Stream; homeOf(id) != ap.Key {
			m.namesakes[id] = true
		}
	}
}

// keyless returns the streams that a request names without a partition key.
func (req *Request) keyless() (names []event.StreamKey) {
	switch {
	case req.Sub != nil:
		for i, word := range req.Args[1:req.Sub.selectorWords] {
			s := event.StreamKey{Key: homeOf(string(word)), ID: string(word)}
			if req.Sub.source(uint64(route.PartitionOf(s.Key, len(req.Conn.machine.w.model.partitions))), s) != nil &&
				!hasKey(req.Args, 2+i, 3+i) {
				names = append(names, s)
			}
		}
	case req.Append != nil && !req.Append.Multi && !hasKey(req.Args, 3, len(req.Args)):
		names = append(names, event.StreamKey{Key: req.Append.Key, ID: req.Append.Events[0].Stream})
	case req.Append == nil && req.Selection.Stream.ID != "" && req.Selection.Kind != event.ListStreams &&
		!hasKey(req.Args, 2, len(req.Args)):
		names = append(names, req.Selection.Stream)
	}
	return names
}

// hasKey says whether PARTITION_KEY is an option of a request. The options begin at from, and end before to.
func hasKey(words [][]byte, from, to int) bool {
	for i := from; i < min(to, len(words)); i += 2 {
		if isOption(words[i], "PARTITION_KEY") {
			return true
		}
	}
	return false
}

// namesake returns the first time at which an event of a stream was visible that has the same id, but a key of its own.
// 0: there is none.
func (m *Model) namesake(name event.StreamKey) (step uint64) {
	if !m.namesakes[name.ID] {
		return 0
	}
	for other, s := range m.streams { //det:ok the lowest
		if other.ID == name.ID && other.Key != name.Key && len(s.records) > 0 && (step == 0 || s.records[0].Step < step) {
			step = s.records[0].Step
		}
	}
	return step
}

// checkElsewhere checks WRONGKEY: a stream that is named without a key may have been empty, and has a namesake.
func (w *World) checkElsewhere(req *Request) *Violation {
	w.checked("D3 namesakes")
	for _, name := range req.keyless() {
		var records []*Record
		if s := w.model.streams[name]; s != nil {
			records = s.records
		}
		step := w.model.namesake(name)
		if step > 0 && step <= req.Return && slices.Contains(lengthsIn(records, req.stepRange(w.model)), 0) {
			return nil
		}
	}
	return violated("D3 namesakes", "%s is answered %s, but no such stream lives elsewhere, or it has events at home",
		req, req.Reply)
}

// keyWasUnreadable says whether a node has rightly answered that it cannot look up the key of a stream. The index file
// may be one of any bucket.
func (w *World) keyWasUnreadable(req *Request) bool {
	if !strings.Contains(req.Reply.Text(), "probably has a partition key") || len(req.keyless()) == 0 {
		return false
	}
	failed := func(f ioFailures) bool { return f.ever && f.readAt >= req.CallAt }
	return slices.ContainsFunc(w.machines, func(m *machine) bool { return slices.ContainsFunc(m.failures, failed) }) ||
		slices.ContainsFunc(w.machines, (*machine).wasDamaged) && w.excuse("namesake that can't be read")
}

// checkEmpty is called when a node has taken a stream for empty. That was wrong if no key was given and an event of a
// namesake was visible before. Several nodes know that from each other a moment later, and damage hides it.
func (w *World) checkEmpty(req *Request) *Violation {
	if len(w.machines) > 1 {
		return nil
	}
	for _, name := range req.keyless() {
		w.checked("D3 namesakes")
		s := w.model.streams[name]
		if req.Append == nil && s != nil && len(s.records) > 0 && s.records[0].Step <= req.Return {
			continue // it got its first event meanwhile
		}
		if step := w.model.namesake(name); step > 0 && step <= req.Call &&
			!((w.machines[0].wasDamaged() || w.machines[0].isHurt()) && w.excuse("namesake that can't be read")) {
			return violated("D3 namesakes", "%s takes stream %q for empty, though it lives under a key of its own: %s",
				req, name.ID, req.Reply)
		}
	}
	return nil
}
