package archive

import (
	"errors"
	"math"
	"slices"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/internal/base/codec"
)

// An Ask goes from the point writer to all nodes: at the start of a round, while it waits, and at its end. Nobody
// changes it once a node follows it.
type Ask struct {
	// Term is that of bucket 0, and Serial counts the asks in it. A node follows the highest that it has heard.
	Term, Serial uint64
	History      uint64
	Ready        bool  // the store has been listed, and pieces may be written
	Tick         int64 // of the cut that is wanted, 0 if none is
	Saved        []End // by bucket: of the last point; nil if there is none
	SavedTick    int64 // the archive has everything up to this tick
	State        status.ArchiveState

	// Doubt gets a new value, other than 0, whenever a point has vanished or a bucket has found a flaw. All shippers
	// then list their pieces.
	Doubt uint64
	Flaw  string // see Verdict
	Ships bool   // new events arrive, whatever State.Err says
	// Lost has the ends of a later point that the writer does not find; nil if none is known. Any deletion up to them may
	// have been proved, so no new piece may have its content.
	Lost []End

	Holder   Holder // none until the cluster has held a lease
	IsPaused bool   // see [Fence.IsPaused]
}

// IsFailing says whether an error keeps new events from the archive.
func (a *Ask) IsFailing() bool { return a.State.Err != "" && !a.Ships }

// NoteLost remembers the furthest point of an earlier ask, if this ask knows none that reaches as far.
func (a *Ask) NoteLost(earlier *Ask) {
	for _, ends := range [][]End{earlier.Saved, earlier.Lost} {
		if a.History == earlier.History && entriesOf(ends) > max(entriesOf(a.Saved), entriesOf(a.Lost)) {
			a.Lost = ends
		}
	}
}

func entriesOf(ends []End) (sum uint64) {
	for _, end := range ends {
		sum += end.Index
	}
	return sum
}

// Progress is what the leader of a bucket knows of the bucket's pieces.
type Progress struct {
	Bucket  event.BucketID
	Term    uint64
	History uint64

	// Tick is that of the ask which Cut answers, or 0. TooLate says that the leader can't cut its log at that tick any
	// more, or began to lead after it.
	Tick    int64
	Cut     End
	TooLate bool

	Shipped uint64 // the pieces have all entries up to this one
	// Least is the lowest entry at which a point may end. A log that ends earlier may have tombstones without the
	// records that explain them, because the leader had compacted the frames before it shipped them.
	Least   uint64
	Foreign bool   // the directory has objects of another history
	Err     string // why new events are not shipped
	Proof   status.ArchiveProof

	// A node of protocol version 7 says none of the following.
	Verdict
	Doubt    uint64 // of the last ask before the listing on which the verdict rests
	Entries  uint64 // of the log
	Warnings map[status.ArchiveWarning]string
}

// A Report goes from a node to the point writer.
type Report struct {
	Wanted int64 // if not 0, the node is about to stop, and waits for a point with this tick
	// WantsListing says that a client waits for other directories to be deleted.
	WantsListing bool
	// Format is that of the node's store once it has taken the cuts. A node of protocol version 7 says none.
	Format  segment.StoreFormat
	Buckets []Progress
	Holder  Holder // of the cluster, if an ask has lacked it
	// SentAt is the tick of the node when it sent the report. A node of protocol version 12 says none.
	SentAt int64
}

// The first byte of a message. A later version may add fields at the end of a message.
const (
	kindAsk = iota + 1
	kindReport
)

// Encode returns the message with the ask.
func (a *Ask) Encode() []byte {
	c := codec.Writer([]byte{kindAsk})
	a.layout(c, 0)
	return c.Out
}

// Encode returns the message with the report.
func (r *Report) Encode() []byte {
	c := codec.Writer([]byte{kindReport})
	r.layout(c, 0)
	return c.Out
}

var errMalformed = errors.New("the message is malformed")

// Decode returns the *Ask or the *Report of a message, in a store with so many buckets.
func Decode(message []byte, buckets int) (decoded any, err error) {
	var m interface{ layout(*codec.Coder, int) }
	c := codec.Reader(message)
	switch c.Uint() {
	case kindAsk:
		m = new(Ask)
	case kindReport:
		m = new(Report)
	default:
		return nil, errMalformed
	}
	m.layout(c, buckets)
	if c.Bad {
		return nil, errMalformed
	}
	return m, nil
}

// layout states the bytes of an ask. Only a reader needs the number of buckets.
func (a *Ask) layout(c *codec.Coder, buckets int) {
	s := &a.State
	codec.Numbers(c, &a.Term, &a.Serial, &a.History)
	c.Bool(math.MaxUint64, &a.Ready)
	codec.Numbers(c, &a.Tick, &a.SavedTick)
	perBucket(c, buckets, &a.Saved, endLayout)
	codec.Texts(c, &s.Directory, &s.Err)
	codec.UpTo(c, math.MaxInt64/2, &s.Age)
	codec.List(c, &s.Others, 1, func(other *string) { codec.Texts(c, other) })
	perBucket(c, buckets, &s.Proofs, proofLayout)
	if c.More(true) { // since protocol version 8
		codec.Numbers(c, &a.Doubt)
		c.Bool(math.MaxUint64, &a.Ships)
		codec.Numbers(c, &s.Shipped, &s.Entries)
		codec.Each(s.Proofs, func(p *status.ArchiveProof) { erasedLayout(c, p) })
		healthLayout(c, &s.Condition, &a.Flaw, (*warnings)(&s.Warnings))
		perBucket(c, buckets, &a.Lost, endLayout)
	}
	if c.More(a.Holder.ID != 0 || a.IsPaused) { // since protocol version 10
		a.Holder.layout(c)
		c.Bool(math.MaxUint64, &a.IsPaused)
	}
}

func (r *Report) layout(c *codec.Coder, buckets int) {
	const progressMin = 15 // bytes
	codec.Numbers(c, &r.Wanted)
	c.Bool(math.MaxUint64, &r.WantsListing)
	codec.List(c, &r.Buckets, progressMin, func(p *Progress) {
		codec.UpTo(c, uint64(buckets-1), &p.Bucket)
		codec.Numbers(c, &p.Term, &p.History)
		codec.Numbers(c, &p.Tick)
		endLayout(c, &p.Cut)
		c.Bool(math.MaxUint64, &p.TooLate)
		codec.Numbers(c, &p.Shipped, &p.Least)
		c.Bool(math.MaxUint64, &p.Foreign)
		codec.Texts(c, &p.Err)
		proofLayout(c, &p.Proof)
	})
	if c.More(true) { // since protocol version 8
		codec.UpTo(c, uint64(segment.FormatNewest), &r.Format)
		codec.Each(r.Buckets, func(p *Progress) {
			erasedLayout(c, &p.Proof)
			codec.Numbers(c, &p.Doubt, &p.Entries)
			healthLayout(c, &p.Condition, &p.Flaw, (*warnings)(&p.Warnings))
		})
	}
	if c.More(r.Holder.ID != 0 || r.SentAt != 0) { // since protocol version 10
		r.Holder.layout(c)
	}
	if c.More(r.SentAt != 0) { // since protocol version 13
		codec.Numbers(c, &r.SentAt)
	}
}

// perBucket is a list that is empty or has an item for each bucket.
func perBucket[T any](c *codec.Coder, buckets int, items *[]T, layout func(*codec.Coder, *T)) {
	codec.ListUpTo(c, buckets, items, 2, func(item *T) { layout(c, item) })
	c.Require(len(*items) == 0 || len(*items) == buckets)
}

func endLayout(c *codec.Coder, e *End) {
	codec.Numbers(c, &e.Index)
	codec.Numbers(c, &e.CRC)
}

func proofLayout(c *codec.Coder, p *status.ArchiveProof) {
	codec.Numbers(c, &p.Term, &p.Clean)
	codec.Numbers(c, &p.Why)
	codec.Numbers(c, &p.Purged)
}

func erasedLayout(c *codec.Coder, p *status.ArchiveProof) {
	codec.Numbers(c, &p.Erased)
	codec.Numbers(c, &p.ErasedWhy)
}

// healthLayout passes over the conditions and the warnings of a later version.
func healthLayout(c *codec.Coder, condition *status.ArchiveCondition, flaw *string, ws *warnings) {
	codec.Texts(c, (*string)(condition), flaw)
	if !slices.Contains(status.ArchiveConditions(), *condition) {
		codec.Set(c, condition, "")
	}
	kinds := status.ArchiveWarnings()
	for i := range c.Length(len(kinds), 1) {
		var cause string
		if c.Writes {
			cause = (*ws)[kinds[i]]
		}
		codec.Texts(c, &cause)
		if !c.Writes && i < len(kinds) {
			ws.add(kinds[i], cause)
		}
	}
}
