package world

import (
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
)

// KeyChecker checks the replies to requests that name a stream without its partition key ("D3 namesakes").
//
// It knows where such a stream lives, and when a node must say that it lives elsewhere. The simulator has the rule of
// docs/reference/commands.md a second time, so that a mistake in the node's shows.
type KeyChecker struct {
	*checker.Run
	w *World
}

// KeyIn parses a partition key: a UUID, or a stream id in braces.
func KeyIn(s string) uuid.UUID {
	if name, ok := strings.CutPrefix(s, "{"); ok && strings.HasSuffix(name, "}") {
		return model.HomeOf(strings.TrimSuffix(name, "}"))
	}
	return IDIn(s)
}

// KeyText writes a partition key. name is the stream that it is for, "" if there is none.
func (g *Gen) KeyText(key uuid.UUID, name string) string {
	if name != "" && model.HomeOf(name) == key && g.Chance(1, 2) {
		return "{" + name + "}"
	}
	return strings.Trim(g.UUIDText(key), "{}")
}

// GivesKey says whether a request should give the partition key of a stream. keyed: it has to. Most others do so, too,
// if the stream may have a namesake with a key: otherwise the node refuses them.
func (g *Gen) GivesKey(name event.StreamKey, keyed bool) bool {
	return keyed || g.World.Model.Namesakes[name.ID] && g.Chance(2, 3)
}

// keyless returns the streams that a request names without a partition key.
func (req *Request) keyless() (names []event.StreamKey) {
	switch {
	case req.Sub != nil:
		for i, word := range req.Args[1:req.Sub.selectorWords] {
			s := event.StreamKey{Key: model.HomeOf(string(word)), ID: string(word)}
			if req.Sub.source(uint64(route.PartitionOf(s.Key, len(req.Conn.Machine.World.Model.Partitions))), s) != nil &&
				!hasKey(req.Args, 2+i, 3+i) {
				names = append(names, s)
			}
		}
	case req.Append != nil && len(req.Append.Events) > 0 && !req.Append.Multi && !hasKey(req.Args, 3, len(req.Args)):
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
		if IsOption(words[i], "PARTITION_KEY") {
			return true
		}
	}
	return false
}

// checkElsewhere checks WRONGKEY: a stream that is named without a key may have been empty, and has a namesake.
func (ck *KeyChecker) checkElsewhere(req *Request) *model.Violation {
	ck.Checked("D3 namesakes")
	for _, name := range req.keyless() {
		var records []*model.Record
		if s := ck.Model.Streams[name]; s != nil {
			records = s.Records
		}
		step := ck.Model.Namesake(name)
		if step > 0 && step <= req.Return && slices.Contains(LengthsIn(records, req.StepRange(ck.Model)), 0) {
			return nil
		}
	}
	return model.Violated("D3 namesakes",
		"%s is answered %s, but no such stream lives elsewhere, or it has events at home",
		req, req.Reply)
}

// CheckEmpty is called when a node has taken a stream for empty. That was wrong if no key was given and an event of a
// namesake was visible before. Several nodes know that from each other a moment later, and corruption hides it.
func (ck *KeyChecker) CheckEmpty(req *Request) *model.Violation {
	if len(ck.w.Machines) > 1 {
		return nil
	}
	for _, name := range req.keyless() {
		ck.Checked("D3 namesakes")
		s := ck.Model.Streams[name]
		if req.Append == nil && s != nil && len(s.Records) > 0 && s.Records[0].Step <= req.Return {
			continue // it got its first event meanwhile
		}
		if step := ck.Model.Namesake(name); step > 0 && step <= req.Call &&
			!((ck.w.Machines[0].wasCorrupt() || ck.w.Machines[0].IsHurt()) && ck.Excuse("namesake that can't be read")) {
			return model.Violated("D3 namesakes", "%s takes stream %q for empty, though it lives under a key of its own: %s",
				req, name.ID, req.Reply)
		}
	}
	return nil
}
