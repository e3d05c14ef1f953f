package archive

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
)

// indebtedLog has records that concern some segments, and counts how often it is asked for them.
type indebtedLog struct {
	logWithoutRecords
	end     event.Place
	applied uint64
	debts   map[uint64]marks
	asked   int
}

func (l *indebtedLog) End() event.Place { return l.end }
func (l *indebtedLog) Applied() uint64  { return l.applied }
func (*indebtedLog) IsWhole() bool      { return true }

func (l *indebtedLog) Debt(number uint64) (last, shown deletion.Mark, start int64) {
	l.asked++
	return l.debts[number][allDeletions], 0, 0
}

func (l *indebtedLog) LastErasure(number uint64) deletion.Mark { return l.debts[number][erasures] }

// piecesModel has all objects of a store, each with the last marks up to which it is really clean.
type piecesModel struct {
	ps      pieces
	log     indebtedLog
	objects map[Piece]marks

	now      actor.Instant
	listedBy map[Piece]actor.Instant // earlier listings lack the piece
}

const modelSegments, modelEntries = 3, 3

func (m *piecesModel) sorted() []Piece { return slices.SortedFunc(maps.Keys(m.objects), Piece.compare) }

func (m *piecesModel) write(t *rapid.T) {
	m.writeFrom(t, rapid.Uint64Range(1, modelSegments*modelEntries).Draw(t, "first"))
}

// ship writes the first entry that is missing.
func (m *piecesModel) ship(t *rapid.T) {
	if last, _ := m.ps.whole(); last.Last < modelSegments*modelEntries {
		m.writeFrom(t, last.Last+1)
	}
}

func (m *piecesModel) writeFrom(t *rapid.T, first uint64) {
	p := Piece{Segment: 1 + (first-1)/modelEntries, First: first, Bytes: 1, Clean: deletion.MarkOf(m.log.end)}
	p.Last = rapid.Uint64Range(first, p.Segment*modelEntries).Draw(t, "last")
	m.objects[p] = noMarks
	if rapid.Bool().Draw(t, "by another leader") {
		m.list(t)
	} else {
		m.listedBy[p] = m.now + 2
		m.ps.addWritten(p, m.listedBy[p])
	}
}

func (m *piecesModel) remove(t *rapid.T) {
	if len(m.objects) == 0 {
		return
	}
	p := rapid.SampledFrom(m.sorted()).Draw(t, "piece")
	wasNeeded := m.ps.needs(p)
	delete(m.objects, p)
	delete(m.listedBy, p)
	m.ps.remove(p)
	if wasNeeded && (len(m.ps.obsolete) > 0 || m.ps.dropped != noMarks) {
		m.list(t)
	}
}

// list lags as far as a store may. What was known of the needed pieces and of their segments stays.
func (m *piecesModel) list(t *rapid.T) {
	known, debts := make(map[Piece]marks), make(map[uint64]marks)
	for _, s := range m.ps.segments {
		debts[s.number] = s.debt
		for _, p := range s.list {
			known[p.Piece] = p.clean
		}
	}
	listed := slices.DeleteFunc(m.sorted(), func(p Piece) bool { return m.now < m.listedBy[p] })
	m.ps.replace(newPieces(listed, m.ps.limits), m.now)
	for _, s := range m.ps.segments {
		for _, p := range s.list {
			if clean, isKnown := known[p.Piece]; isKnown && (p.clean != clean || s.debt != debts[s.number]) {
				t.Fatalf("%+v with the debt %v had the marks %v, and the debt %v", p, s.debt, clean, debts[s.number])
			}
		}
	}
	if slices.ContainsFunc(m.ps.recent, func(w written) bool { return w.listedBy <= m.now }) {
		t.Fatalf("at %d, the pieces %v count as recent", m.now, m.ps.recent)
	}
}

// listTwice checks that a listing without news makes no visit repeat its work.
func (m *piecesModel) listTwice(t *rapid.T) {
	m.list(t)
	m.join(t)
	m.check(t)
	before := fmt.Sprint(m.ps)
	m.list(t)
	m.ps.whole()
	if after := fmt.Sprint(m.ps); after != before {
		t.Fatalf("the pieces were\n%s, and are\n%s", before, after)
	}
}

// join checks that some visit finds pieces to join if a full segment has several.
func (m *piecesModel) join(t *rapid.T) {
	var parts []stored
	for range modelSegments {
		parts = m.ps.toJoin(PieceBytes)
	}
	full := m.ps.segments[:max(len(m.ps.segments)-1, 0)]
	if slices.ContainsFunc(full, func(s segmentPieces) bool { return len(s.list) > 1 }) != (parts != nil) {
		t.Fatalf("of %+v, the pieces %v are to be joined", m.ps, parts)
	}
}

func (m *piecesModel) trim(t *rapid.T) {
	number := rapid.Uint64Range(1, modelSegments).Draw(t, "segment")
	before, debt := noMarks, m.log.debts[number]
	for in := range scope(rapid.IntRange(1, int(scopes)).Draw(t, "scopes")) { // an erasure counts in both
		before[in] = deletion.MarkOf(m.log.end)
		debt[in] = before[in] + 10
	}
	for p, clean := range m.objects {
		if p.Segment == number {
			clean.lower(before)
			m.objects[p] = clean
		}
	}
	m.log.end.Offset += 80
	m.log.debts[number] = debt
}

func (m *piecesModel) check(t *rapid.T) {
	for _, s := range m.ps.segments {
		digest := uint64(0)
		for _, p := range s.list {
			digest += p.digest()
		}
		if s.digest != digest || s.clean != s.list.lowestClean() {
			t.Fatalf("%+v has the summary of other pieces", s)
		}
	}
	marks := m.ps.raiseMarks(&m.log)
	for _, p := range m.ps.obsolete {
		if m.objects[p.Piece] == noMarks && p.clean[allDeletions] != deletion.MarkOf(m.log.end) {
			t.Fatalf("%+v owes nothing in a log up to %+v", p, m.log.end)
		}
	}
	var reached, whole, next uint64
	for _, p := range m.sorted() {
		if m.ps.needs(p) != (p.Last > reached) {
			t.Fatalf("%+v is needed: %t", p, m.ps.needs(p))
		}
		for in, clean := range m.objects[p] {
			if min(marks.needed[in], marks.obsolete[in]) > clean {
				t.Fatalf("the marks are %+v, and %+v is clean only up to %d", marks, p, m.objects[p])
			}
		}
		reached = max(reached, p.Last)
		if p.First <= whole+1 {
			whole = reached
		} else if next == 0 {
			next = p.First
		}
	}
	if len(m.ps.obsolete) > m.ps.limits.Obsolete {
		t.Fatalf("the names of %d obsolete pieces are kept", len(m.ps.obsolete))
	}
	if last, gotNext := m.ps.whole(); last.Last != whole || gotNext != next {
		t.Fatalf("the pieces reach %d and go on at %d, expected %d and %d", last.Last, gotNext, whole, next)
	}
}

// pass gives each segment its turn, after which no debt may be unknown.
func (m *piecesModel) pass(t *rapid.T) {
	m.now++
	for range modelSegments {
		m.ps.raiseMarks(&m.log)
	}
	marks := m.ps.raiseMarks(&m.log)
	for in := range scopes {
		owes := slices.ContainsFunc(m.sorted(), func(p Piece) bool {
			return m.ps.needs(p) && m.objects[p][in] != deletion.Never
		})
		_, isFound := m.ps.toPurge(in, marks.owing[in], deletion.Never)
		if isFound != owes || owes != (marks.needed[in] < deletion.MarkOf(m.log.end)) {
			t.Fatalf("a piece owes deletions: %t, one is found: %t, and the marks are %+v", owes, isFound, marks)
		}
	}
}

func TestPieces_SummariesAgreeWithAllPieces(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &piecesModel{ps: newPieces(nil, Limits{Segments: 1, Obsolete: 2}), objects: make(map[Piece]marks)}
		m.log = indebtedLog{end: event.Place{Segment: modelSegments}, debts: make(map[uint64]marks)}
		m.listedBy = make(map[Piece]actor.Instant)
		t.Repeat(map[string]func(*rapid.T){
			"write": m.write, "ship": m.ship, "remove": m.remove, "list": m.list, "list twice": m.listTwice,
			"join": m.join, "trim": m.trim, "pass": m.pass, "": m.check,
		})
	})
}

// shipperWith returns a shipper that has listed n full pieces, and a visit of its log.
func shipperWith(n, perSegment uint64) (*Shipper, *Visit) {
	s := NewShipper(&Options{Interval: actor.Second, PieceBytes: PieceBytes}, 0, "", 0)
	for i := range n {
		s.pieces.add(Piece{Segment: 1 + i/perSegment, First: i + 1, Last: i + 1, Bytes: PieceBytes})
	}
	s.pieces.whole()
	s.isListed, s.listAt = true, s.o.listEvery()
	return s, &Visit{Log: &indebtedLog{applied: n}, Hooks: actor.NoHooks{}}
}

func TestShipper_VisitLooksAtFewSegments(t *testing.T) {
	for perSegment, want := range map[uint64]int{2: 256, lookedMax / 4: 4} {
		s, v := shipperWith(3*lookedMax, perSegment)
		s.Visit(v, new(Progress))
		s.Visit(v, new(Progress))
		if asked := v.Log.(*indebtedLog).asked; asked != 2*want || s.pieces.joinFrom != uint64(2*want)+1 {
			t.Errorf("two visits have read %d debts, and have looked for joins up to segment %d", asked, s.pieces.joinFrom)
		}
	}
}

func BenchmarkShipper_Visit(b *testing.B) {
	s, v := shipperWith(600_000, 32)
	for b.Loop() {
		s.pieces.joinFrom = 0
		s.Visit(v, new(Progress))
	}
}
