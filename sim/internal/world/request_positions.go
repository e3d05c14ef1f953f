package world

import (
	"cmp"
	"slices"

	"sierradb/core/event"
	"sierradb/sim/internal/model"
)

// Pulled is what a request for the next events behind a position asks for: EREAD or EPREAD with one or with LATEST, and
// EPREAD with * or with a list.
type Pulled struct {
	Stream     *event.StreamKey    // nil: partitions
	Partitions []event.PartitionID // ascending; nil: all
	From       *PullPosition       // nil: from the beginning, or the end
	Text       string              // that it was written as
	GoOn       string              // position that an error has named, "" for none
	Got        []*model.Record     // the events of its reply
	Filter     *model.Filter
	Since      int64 // of FROM TIME, else 0
	Numbered   bool  // with a filter, of one partition from a sequence on: there are no positions
	Latest     bool
	Foreign    bool // the position is one of another store
	Forked     bool // the position is one of another history of the store: of what came after an older backup was restored
	Unknown    bool // nobody knows what the position means: it is that of another run of the script
}

// PullPosition is what the model knows of a position that the store has handed out.
type PullPosition struct {
	Partitions []event.PartitionID
	Streams    bool          // only some streams of them were read: nothing else can go on from there
	Filter     *model.Filter // only a reader with the same one can go on from there
	Places     []PlaceRange  // by bucket; with a filter, other events than it wants may have been passed, too
}

// At returns the position of a reader at some places.
func (p *Pulled) At(places []PlaceRange) *PullPosition {
	return &PullPosition{Partitions: p.Partitions, Streams: p.Stream != nil, Filter: p.Filter, Places: places}
}

func (p *PullPosition) clone() *PullPosition {
	at := *p
	at.Places = slices.Clone(p.Places)
	return &at
}

// IsExact says whether the place of the position is known in each bucket.
func (p *PullPosition) IsExact() bool {
	return !slices.ContainsFunc(p.Places, func(p PlaceRange) bool { return p.Lo != p.Hi })
}

// Covers says whether the position is one for a partition.
func (p *PullPosition) Covers(id event.PartitionID) bool {
	return p.Partitions == nil || slices.Contains(p.Partitions, id)
}

// PlaceRange says up to which event of a bucket a position goes: one from lo to hi, since LATEST was somewhere in
// between.
type PlaceRange struct{ Lo, Hi LogPlace }

// LogPlace is an event of a bucket, or the beginning.
type LogPlace struct {
	Entry uint64
	next  event.Sequence // that comes after the event, in the partition of the entry
}

// IsBefore says whether an event comes behind the place.
func (p LogPlace) IsBefore(r *model.Record) bool {
	return p.Entry < r.Index || p.Entry == r.Index && p.next <= r.Sequence
}

// Rest returns those of some records of a bucket, in the order of its log, that come behind the place.
func (p LogPlace) Rest(records []*model.Record) []*model.Record {
	if i := slices.IndexFunc(records, p.IsBefore); i >= 0 {
		return records[i:]
	}
	return nil
}

// MustFail says whether a position has to be refused. Nobody can tell histories apart by a log that is corrupt there,
// or is misread there again and again.
func (p *Pulled) MustFail(req *Request) bool {
	if p == nil || !p.Forked {
		return p != nil && p.Foreign
	}
	m := req.Conn.Machine
	return req.Code() != "" || !m.Checkers.causes.failuresExplainRead(req) &&
		!(m.wasCorrupt() && m.World.Excuse("position in a damaged log"))
}

// HandedOut are the positions that the store has returned.
type HandedOut struct {
	Texts []string
	Known map[string]*PullPosition // as the last one who got it knows it
	exact map[string]*PullPosition // as the last one who knew all of its places
}

// Note remembers a position. The same text can come twice, and then means the same.
func (h *HandedOut) Note(text string, at *PullPosition) {
	if h.Known == nil {
		h.Known, h.exact = make(map[string]*PullPosition), make(map[string]*PullPosition)
	}
	if h.Known[text] == nil {
		h.Texts = append(h.Texts, text)
	}
	h.Known[text] = at
	if at.IsExact() {
		h.exact[text] = at
	}
}

// Best returns the most that is known of a position. A reader from LATEST may get one whose places others know better.
func (h *HandedOut) Best(text string) *PullPosition { return cmp.Or(h.exact[text], h.Known[text]) }

// haveMoved says whether the words of a request have a position that means something else now, because corruption has
// taken events from the model.
func (h *HandedOut) haveMoved(m *model.Model, args [][]byte) bool {
	return slices.ContainsFunc(args, func(word []byte) bool { return h.Known[string(word)] != nil }) && m.SkipsAfterLoss()
}
