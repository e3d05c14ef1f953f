package archive

import (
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
}

const modelSegments, modelEntries = 3, 3

func (m *piecesModel) sorted() []Piece { return slices.SortedFunc(maps.Keys(m.objects), Piece.compare) }

func (m *piecesModel) write(t *rapid.T) {
	number := rapid.Uint64Range(1, modelSegments).Draw(t, "segment")
	p := Piece{Segment: number, Bytes: 1, Clean: deletion.MarkOf(m.log.end)}
	p.First = rapid.Uint64Range((number-1)*modelEntries+1, number*modelEntries).Draw(t, "first")
	p.Last = rapid.Uint64Range(p.First, number*modelEntries).Draw(t, "last")
	m.objects[p] = noMarks
	if rapid.Bool().Draw(t, "by another leader") {
		m.list(t)
	} else {
		m.ps.add(p)
	}
}

func (m *piecesModel) remove(t *rapid.T) {
	if len(m.objects) == 0 {
		return
	}
	p := rapid.SampledFrom(m.sorted()).Draw(t, "piece")
	wasNeeded := m.ps.needs(p)
	delete(m.objects, p)
	m.ps.remove(p)
	if wasNeeded && (len(m.ps.obsolete) > 0 || m.ps.dropped != noMarks) {
		m.list(t)
	}
}

func (m *piecesModel) list(*rapid.T) { m.ps.replace(newPieces(m.sorted(), m.ps.limits), 0) }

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
	marks := m.ps.raiseMarks(&m.log)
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
	if last, gotNext := m.ps.whole(); last.Last != whole || gotNext != next {
		t.Fatalf("the pieces reach %d and go on at %d, expected %d and %d", last.Last, gotNext, whole, next)
	}
}

// pass gives each segment its turn, after which no debt may be unknown.
func (m *piecesModel) pass(t *rapid.T) {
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
		t.Repeat(map[string]func(*rapid.T){
			"write": m.write, "write more": m.write, "remove": m.remove, "list": m.list, "trim": m.trim, "pass": m.pass,
			"": m.check,
		})
	})
}

// shipperWith returns a shipper that has listed n full pieces, 32 for each segment, and a visit of its log.
func shipperWith(n uint64) (*Shipper, *Visit) {
	s := NewShipper(&Options{Interval: actor.Second, PieceBytes: PieceBytes}, 0, "", 0)
	for i := range n {
		s.pieces.add(Piece{Segment: 1 + i/32, First: i + 1, Last: i + 1, Bytes: PieceBytes})
	}
	s.pieces.whole()
	s.isListed, s.listAt = true, s.o.listEvery()
	return s, &Visit{Log: &indebtedLog{applied: n}, Hooks: actor.NoHooks{}}
}

func TestShipper_VisitLooksAtFewSegments(t *testing.T) {
	s, v := shipperWith(32 * 1000)
	s.Visit(v, new(Progress))
	if asked := v.Log.(*indebtedLog).asked; asked != 256 || s.pieces.joinFrom != 257 {
		t.Errorf("a visit has read %d debts, and has looked for joins up to segment %d", asked, s.pieces.joinFrom)
	}
}

func BenchmarkShipper_Visit(b *testing.B) {
	s, v := shipperWith(600_000)
	for b.Loop() {
		s.pieces.joinFrom = 0
		s.Visit(v, new(Progress))
	}
}
