package archive

import (
	"errors"
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/core/varint"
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
	State        event.ArchiveState

	// Doubt gets a new value, other than 0, whenever a point has vanished or a bucket has found a flaw. All shippers
	// then list their pieces.
	Doubt uint64
	Flaw  string // see Verdict
	Ships bool   // new events arrive, whatever State.Err says
	// Lost has the ends of a later point that the writer does not find; nil if none is known. Any deletion up to them may
	// have been proved, so no new piece may have its content.
	Lost []End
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
	Proof   event.ArchiveProof

	// A node of protocol version 7 says none of the following.
	Verdict
	Doubt    uint64 // of the last ask before the listing on which the verdict rests
	Entries  uint64 // of the log
	Warnings map[event.ArchiveWarning]string
}

// FitTo reports a flaw as the error if an ask has no condition. Its point writer may be of protocol version 7, which
// ignores verdicts.
func (p *Progress) FitTo(a *Ask) {
	if a.State.Condition == "" && p.Err == "" {
		p.Err = p.Flaw
	}
}

// A Report goes from a node to the point writer.
type Report struct {
	Wanted int64 // if not 0, the node is about to stop, and waits for a point with this tick
	// WantsListing says that a client waits for other directories to be deleted.
	WantsListing bool
	// Format is that of the node's store once it has taken the cuts. A node of protocol version 7 says none.
	Format  segment.StoreFormat
	Buckets []Progress
}

// The first byte of a message. A later version may add fields at the end of a message.
const (
	kindAsk = iota + 1
	kindReport
)

func number(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// Encode returns the message with the ask.
func (a *Ask) Encode() []byte {
	b := varint.Append([]byte{kindAsk}, a.Term, a.Serial, a.History, number(a.Ready), uint64(a.Tick),
		uint64(a.SavedTick))
	b = appendEnds(b, a.Saved)
	s := &a.State
	b = varint.AppendBytes(varint.AppendBytes(b, s.Directory), s.Err)
	b = varint.Append(b, uint64(s.Age), uint64(len(s.Others)))
	for _, other := range s.Others {
		b = varint.AppendBytes(b, other)
	}
	b = varint.Append(b, uint64(len(s.Proofs)))
	for _, proof := range s.Proofs {
		b = appendProof(b, proof)
	}
	b = varint.Append(b, a.Doubt, number(a.Ships), s.Shipped, s.Entries)
	for _, proof := range s.Proofs {
		b = appendErased(b, proof)
	}
	b = appendHealth(b, Verdict{Condition: s.Condition, Flaw: a.Flaw}, s.Warnings)
	return appendEnds(b, a.Lost)
}

func appendEnds(b []byte, ends []End) []byte {
	b = varint.Append(b, uint64(len(ends)))
	for _, end := range ends {
		b = varint.Append(b, end.Index, uint64(end.CRC))
	}
	return b
}

// Encode returns the message with the report.
func (r *Report) Encode() []byte {
	b := varint.Append([]byte{kindReport}, uint64(r.Wanted), number(r.WantsListing), uint64(len(r.Buckets)))
	for i := range r.Buckets {
		p := &r.Buckets[i]
		b = varint.Append(b, uint64(p.Bucket), p.Term, p.History, uint64(p.Tick), p.Cut.Index, uint64(p.Cut.CRC),
			number(p.TooLate), p.Shipped, p.Least, number(p.Foreign))
		b = appendProof(varint.AppendBytes(b, p.Err), p.Proof)
	}
	b = varint.Append(b, uint64(r.Format))
	for i := range r.Buckets {
		p := &r.Buckets[i]
		b = appendErased(b, p.Proof)
		b = appendHealth(varint.Append(b, p.Doubt, p.Entries), p.Verdict, p.Warnings)
	}
	return b
}

func appendHealth(b []byte, v Verdict, ws warnings) []byte {
	b = varint.AppendBytes(varint.AppendBytes(b, string(v.Condition)), v.Flaw)
	kinds := event.ArchiveWarnings()
	b = varint.Append(b, uint64(len(kinds)))
	for _, kind := range kinds {
		b = varint.AppendBytes(b, ws[kind])
	}
	return b
}

func appendProof(b []byte, p event.ArchiveProof) []byte {
	return varint.Append(b, p.Term, p.Clean, uint64(p.Why), p.Purged)
}

// appendErased appends the part of a proof that protocol version 7 lacks.
func appendErased(b []byte, p event.ArchiveProof) []byte {
	return varint.Append(b, p.Erased, uint64(p.ErasedWhy))
}

var errMalformed = errors.New("the message is malformed")

// Decode returns the *Ask or the *Report of a message, in a store with so many buckets.
func Decode(message []byte, buckets int) (decoded any, err error) {
	r := &reader{Reader: varint.Reader{Rest: message}, buckets: buckets}
	switch r.Uint() {
	case kindAsk:
		decoded = r.ask()
	case kindReport:
		decoded = r.report()
	default:
		r.Fail()
	}
	if r.Bad {
		return nil, errMalformed
	}
	return decoded, nil
}

type reader struct {
	varint.Reader
	buckets int
}

func (r *reader) tick() int64 { return int64(r.AtMost(math.MaxInt64)) }

func (r *reader) text() string { return string(r.Bytes()) }

func (r *reader) end() End { return End{Index: r.Uint(), CRC: uint32(r.AtMost(math.MaxUint32))} }

func (r *reader) proof() event.ArchiveProof {
	return event.ArchiveProof{Term: r.Uint(), Clean: r.Uint(), Why: event.ArchiveWait(r.AtMost(math.MaxUint8)),
		Purged: r.Uint()}
}

func (r *reader) erased(p *event.ArchiveProof) {
	p.Erased, p.ErasedWhy = r.Uint(), event.ArchiveWait(r.AtMost(math.MaxUint8))
}

// health passes over the conditions and the warnings of a later version.
func (r *reader) health() (v Verdict, ws warnings) {
	v = Verdict{Condition: event.ArchiveCondition(r.text()), Flaw: r.text()}
	if !slices.Contains(event.ArchiveConditions(), v.Condition) {
		v.Condition = ""
	}
	kinds := event.ArchiveWarnings()
	for i := range r.Count(1) {
		if cause := r.text(); i < len(kinds) {
			ws.add(kinds[i], cause)
		}
	}
	return v, ws
}

// perBucket reads the length of a list that is empty or has an item for each bucket.
func (r *reader) perBucket() int {
	n := r.Count(2)
	if n != 0 && n != r.buckets {
		r.Fail()
		return 0
	}
	return n
}

func (r *reader) ask() *Ask {
	a := &Ask{Term: r.Uint(), Serial: r.Uint(), History: r.Uint(), Ready: r.Uint() > 0, Tick: r.tick(),
		SavedTick: r.tick()}
	for range r.perBucket() {
		a.Saved = append(a.Saved, r.end())
	}
	a.State = event.ArchiveState{Directory: r.text(), Err: r.text(), Age: actor.Instant(r.AtMost(math.MaxInt64 / 2))}
	for range r.Count(1) {
		a.State.Others = append(a.State.Others, r.text())
	}
	for range r.perBucket() {
		a.State.Proofs = append(a.State.Proofs, r.proof())
	}
	if len(r.Rest) == 0 { // of protocol version 7
		return a
	}
	a.Doubt, a.Ships = r.Uint(), r.Uint() > 0
	a.State.Shipped, a.State.Entries = r.Uint(), r.Uint()
	for b := range a.State.Proofs {
		r.erased(&a.State.Proofs[b])
	}
	verdict, ws := r.health()
	a.State.Condition, a.Flaw = verdict.Condition, verdict.Flaw
	a.State.Warnings = ws
	for range r.perBucket() {
		a.Lost = append(a.Lost, r.end())
	}
	return a
}

func (r *reader) report() *Report {
	const progressMin = 15 // bytes
	report := &Report{Wanted: r.tick(), WantsListing: r.Uint() > 0}
	for range r.Count(progressMin) {
		report.Buckets = append(report.Buckets, Progress{
			Bucket: event.BucketID(r.AtMost(uint64(r.buckets - 1))), Term: r.Uint(), History: r.Uint(),
			Tick: r.tick(), Cut: r.end(), TooLate: r.Uint() > 0,
			Shipped: r.Uint(), Least: r.Uint(), Foreign: r.Uint() > 0, Err: r.text(), Proof: r.proof(),
		})
	}
	if len(r.Rest) == 0 { // of protocol version 7
		return report
	}
	report.Format = segment.StoreFormat(r.AtMost(uint64(segment.FormatNewest)))
	for i := range report.Buckets {
		p := &report.Buckets[i]
		r.erased(&p.Proof)
		p.Doubt, p.Entries = r.Uint(), r.Uint()
		p.Verdict, p.Warnings = r.health()
	}
	return report
}
