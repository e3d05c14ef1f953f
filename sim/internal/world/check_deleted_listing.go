package world

import (
	"slices"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
)

// The pages of ESTREAMS with DELETED name only deleted events, and together all that was deleted between the position
// and the first request ("D11 listed").

// Listing is what the pages of one such list have in common.
type Listing struct {
	position string
	first    *Request
	horizons []Horizon // of first, by partition, as they were at its reply
	listed   map[*model.Record]bool
}

// AskDeleted makes the request for the first page of a listing.
func (w *World) AskDeleted(position, prefix string, count int) *Request {
	l := &Listing{position: position, listed: make(map[*model.Record]bool)}
	l.first = l.askPage(w, position, event.Selection{Kind: event.ListStreams, Prefix: prefix, Limit: count})
	return l.first
}

func (l *Listing) askPage(w *World, from string, s event.Selection) *Request {
	return &Request{
		Workload: w.WorkloadOf("ESTREAMS"), Selection: s, Listing: l,
		Args: Argv("ESTREAMS", "PREFIX", s.Prefix, "DELETED", from, "COUNT", strconv.Itoa(s.Limit)),
	}
}

// CheckListing checks a page, and lets its client ask for the next one.
func (ck *PositionChecker) CheckListing(req *Request) *model.Violation {
	l, streams, more := req.Listing, FieldList(&req.Reply, "streams"), FieldBool(&req.Reply, "has_more")
	next := FieldText(&req.Reply, "next")
	if more != (next != "") || next == string(req.Args[4]) || len(streams) > req.Selection.Limit {
		return model.Violated("replies", "%s is answered %s", req, Shorten(req.Reply.String()))
	}
	if ck.Model.SkipsAfterLoss() {
		return nil
	}
	for p := len(l.horizons); p < ck.Knobs.Partitions; p++ {
		l.horizons = append(l.horizons, req.HorizonOf(event.PartitionID(p)))
	}
	for i := range streams {
		r := ck.listedIn(&streams[i])
		if r == nil || !r.IsDeleted() || !strings.HasPrefix(r.Stream, req.Selection.Prefix) {
			return model.Violated("D11 listed", "%s lists %s, which is no deleted event with that prefix", req, &streams[i])
		}
		l.listed[r] = true
	}
	if !more {
		return ck.checkNoneUnlisted(req)
	}
	if c := ck.w.Clients[req.Client]; c.QueueOnly || !ck.w.Healed {
		c.Queue = append(c.Queue, l.askPage(ck.w, next, req.Selection))
		c.Wake(0)
	}
	return nil
}

// listedIn returns the event that an entry of a page names, or nil if there is none.
func (ck *PositionChecker) listedIn(entry *resp3.Value) *model.Record {
	name := event.StreamKey{ID: FieldText(entry, "stream_id"), Key: KeyIn(FieldText(entry, "partition_key"))}
	s := ck.Model.Streams[name]
	if version := Field64(entry, "stream_version"); s != nil && version < uint64(len(s.Records)) {
		return s.Records[version]
	}
	return nil
}

// checkNoneUnlisted checks a listing at its last page. A trimmed event may be listed by a later one of its stream.
func (ck *PositionChecker) checkNoneUnlisted(last *Request) *model.Violation {
	l := last.Listing
	isListedTrim := func(r *model.Record) bool { return l.listed[r] && r.Trimmed.Happened() }
	for b, log := range ck.Model.Buckets {
		reached := ck.reachedBy(l.position, b)
		for r := range log.Events {
			if r.Append == nil || !r.IsDeleted() || !strings.HasPrefix(r.Stream, last.Selection.Prefix) {
				continue
			}
			ck.Checked("D11 listed")
			counts := func(d model.Deleter) bool {
				return d.Holds() && !reached.perhaps(log.Entries[d.Entry-1].Records[0]) &&
					l.horizons[r.Partition].Sees(d) && last.HorizonOf(r.Partition).Sees(d)
			}
			fromHere := ck.Model.Streams[r.StreamKey()].Records[r.Version:]
			isMissing := !l.listed[r] && counts(r.Erased) || !slices.ContainsFunc(fromHere, isListedTrim) && counts(r.Trimmed)
			if isMissing && !ck.ExcusesPlaces(b) {
				return model.Violated("D11 listed", "the pages from %s to %s lack %s, which was deleted behind the position",
					l.first, last.Name(), r)
			}
		}
	}
	return nil
}
