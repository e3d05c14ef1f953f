package segment

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/vfs"
)

// tableJudge erases every fifth event and trims every seventh. It has to read a table for that.
type tableJudge struct {
	table *pagedFile
	isOn  bool
}

func (j *tableJudge) Any() bool { return j.isOn }

func (j *tableJudge) Fate(ev *event.Event, at event.Place) (event.Fate, error) {
	return j.TryFate(nil, ev, at)
}

func (j *tableJudge) TryFate(a *vfs.Attempt, ev *event.Event, _ event.Place) (event.Fate, error) {
	if _, err := a.ReadAt(j.table, make([]byte, 1), 0); err != nil {
		return event.Kept, err
	}
	return fateOf(ev), nil
}

func fateOf(ev *event.Event) event.Fate {
	switch {
	case ev.Sequence%7 == 6:
		return event.Trimmed
	case ev.Sequence%5 == 4:
		return event.Erased
	}
	return event.Kept
}

// cursorModel compares one cursor, through all its plans and failures, with a decoder that keeps nothing.
type cursorModel struct {
	*testing.T
	rand      *actor.Rand
	disk      *pagedDisk
	judge     *tableJudge
	readers   [3]*Reader // the last one has excerpts of its file
	files     [3]*pagedFile
	logs      [3][]byte // any file may have any of them
	positions []Position
	c         *Cursor
	last      Position    // that was read
	ev        event.Event // is reused, as a session does
}

func TestCursor_Model(t *testing.T) {
	shapes := []shape{{1, 128}, {1, 128}, {1, 128}, {3, 600}, {1, 1000}, {1, 5000}, {9, 900}, {1, 200}, {30, 6000}}
	m := &cursorModel{T: t}
	for i := range m.logs {
		m.logs[i], m.positions = shapedLog('a'+byte(i), append(shapes, shapes...))
	}
	for seed := range uint64(300) {
		r := actor.NewRand(seed)
		m.rand = r
		m.disk = &pagedDisk{isCold: r.Chance(1, 2), isMapped: r.Chance(1, 2), isPacked: r.Chance(1, 4)}
		m.judge = &tableJudge{isOn: r.Chance(1, 2)}
		_, m.judge.table = m.disk.open(9, []byte{0})
		for i := range m.readers {
			m.readers[i], m.files[i] = m.disk.open(uint64(i)+1, m.logs[i])
			m.readers[i].Judge = m.judge
			m.readers[i].Outlines = []*Outlines{nil, NewOutlines(64 << 10)}[r.Intn(2)]
		}
		var excerpts []Excerpt
		for _, pos := range m.positions {
			excerpts = append(excerpts, Excerpt{pos.Offset, m.logs[2][pos.Offset:]})
		}
		m.readers[2] = NewExcerpts(excerpts, "3", 3, logSeed)
		m.readers[2].Judge = m.judge
		m.c = m.disk.cursor()
		m.last = Position{Segment: m.readers[0]}
		for range 6 {
			m.scan()
		}
		if t.Failed() {
			t.Fatalf("with seed %d", seed)
		}
	}
}

// near returns a position that is often in the same frame as another one, or at the same offset of another segment.
func (m *cursorModel) near(n *int) Position {
	*n = (*n + []int{1, 1, 1, -1, -1, 0, 5, m.rand.Intn(99)}[m.rand.Intn(8)] + len(m.positions)) % len(m.positions)
	pos := m.positions[*n]
	pos.Segment = m.readers[max(m.rand.Intn(9)-6, 0)]
	return pos
}

func (m *cursorModel) scan() {
	r := m.rand
	m.files[r.Intn(2)].content = m.logs[r.Intn(3)] // a leader has replaced the entries
	clear(m.files[0].cached)
	clear(m.judge.table.cached)
	if r.Chance(1, 4) {
		buf := make([]byte, r.Intn(9000)+1)
		m.c.UseBuffer(buf)
		if got := m.c.Buffer(); cap(got) != len(buf) || &got[:1][0] != &buf[0] {
			m.Error("the cursor keeps its own buffer")
		}
		m.read(m.last)
	}
	n := r.Intn(len(m.positions))
	start, plan := n, make([]Position, r.Intn(20))
	for i := range plan {
		plan[i] = m.near(&n)
	}
	m.c.Plan(plan)
	for _, pos := range plan {
		for r.Chance(1, 8) {
			m.read(m.near(&start))
		}
		for !m.read(pos) {
		}
	}
}

// read returns false if it has made a read of the disk fail.
func (m *cursorModel) read(pos Position) bool {
	f, err := DecodeFrame(logSeed, m.files[pos.Segment.number-1].content[pos.Offset:])
	body, bodyErr := DecodeBody(f.Entry.Index, f.Entry.Data)
	if err != nil || bodyErr != nil {
		m.Fatal(err, bodyErr)
	}
	m.last = pos
	m.disk.failing, m.disk.stalls = m.rand.Intn(12), 0
	switch c := m.c; m.rand.Intn(8) {
	case 0:
		err = m.readFrame(pos, f)
	case 1:
		span := f.Size - int64(m.rand.Intn(2))
		want := Preview{pos.Place(0), body.Partition, body.First + event.Sequence(pos.Item), body.Rank()}
		c.Plan(c.plan[c.next:]) // the cursor would not look at the size of a frame that it has decoded
		m.disk.failing = 0
		if got := c.Preview(pos, span); (got != nil) != (span < f.Size) || got != nil && *got != want {
			m.Errorf("a frame of %d bytes has the preview %+v for a span of %d, want %+v", f.Size, got, span, want)
		}
	default:
		err = m.readEvent(pos, f, body)
	}
	if err != nil && (!errors.Is(err, vfs.ErrIO) || errors.Is(err, event.ErrCorrupt) || m.disk.failing > 0) {
		m.Fatalf("event %d at %d: %v", pos.Item, pos.Offset, err)
	}
	return err == nil
}

func (m *cursorModel) readEvent(pos Position, f Frame, body Body) error {
	c := m.c
	if err := c.Event(pos, &m.ev); err != nil {
		return err
	}
	var want event.Event
	for range pos.Item + 1 {
		body.Next(&want)
	}
	if m.judge.isOn {
		want.Meet(fateOf(&want))
	}
	got := []any{m.ev.Clone(), c.CRC(), c.Stored(), c.Size(), c.Rank(), m.disk.stalls}
	if want := []any{want.Clone(), f.CRC, body.Stored, len(f.Entry.Data), body.Rank(), 0}; !reflect.DeepEqual(got, want) {
		m.Errorf("event %d at %d is\n%.400v, want\n%.400v", pos.Item, pos.Offset, got, want)
	}
	return nil
}

// readFrame wants a frame for another node to have lost what is deleted.
func (m *cursorModel) readFrame(pos Position, f Frame) error {
	got, err := m.c.Frame(pos)
	if err != nil {
		return err
	}
	m.disk.failing = 0
	if m.judge.isOn {
		f.Entry, _, err = Compact(&f, event.Place{}, m.judge, nil)
	}
	if want, _ := AppendFrame(nil, logSeed, f.PrevCRC, f.Entry); !bytes.Equal(got, want) {
		m.Errorf("the frame at %d has other bytes: %v", pos.Offset, err)
	}
	return nil
}

// A cursor gives up its turn for a table of deletions only while that is cold.
func TestCursor_WaitsOnceForAColdTable(t *testing.T) {
	log, _ := shapedLog('a', []shape{{3, 300}})
	r, _ := new(pagedDisk).open(1, log)
	d, judge := &pagedDisk{isCold: true}, &tableJudge{isOn: true}
	_, judge.table = d.open(9, []byte{0})
	r.Judge = judge
	c := d.cursor()
	for item := range uint16(3) {
		if err := c.Event(Position{Segment: r, Item: item}, new(event.Event)); err != nil || d.waits.calls != 1 {
			t.Errorf("event %d comes after %d waits: %v", item, d.waits.calls, err)
		}
	}
}

// If a block is not as its outline says, the checksum of the whole frame decides.
func TestCursor_BadReadOfABlock(t *testing.T) {
	log, _ := shapedLog('a', []shape{{300, 200_000}})
	d := new(pagedDisk)
	r, _ := d.open(1, log)
	r.Outlines = NewOutlines(SizeMax)
	for _, garbling := range []int{0, 2} { // the first read is that of the head
		var ev event.Event
		d.garbling = garbling
		if err := new(Cursor).Event(Position{Segment: r, Item: 200}, &ev); err != nil || ev.Sequence != 200 {
			t.Errorf("read %d is bad, and the event is %d: %v", garbling, ev.Sequence, err)
		}
	}
}

// A frame with a right checksum may still hold no events, if an index is wrong.
func TestCursor_FrameWithoutEvents(t *testing.T) {
	for _, e := range []Entry{{Kind: ConfChange, Index: 10, Data: goldenTicked()}, {Kind: Transaction, Index: 10}} {
		frame, _ := AppendFrame(nil, logSeed, 0, e)
		r, _ := new(pagedDisk).open(1, frame)
		r.Judge = fates{event.Erased}
		_, frameErr := new(Cursor).Frame(Position{Segment: r})
		err := new(Cursor).Event(Position{Segment: r}, new(event.Event))
		if !errors.Is(err, event.ErrCorrupt) || errors.Is(frameErr, event.ErrCorrupt) != (e.Kind == Transaction) {
			t.Errorf("an entry of kind %d gives %v as an event, and %v as a frame", e.Kind, err, frameErr)
		}
	}
}

// No checksum vouches for a preview, so it needs two reads that agree.
func TestCursor_PreviewNeedsTwoEqualReads(t *testing.T) {
	log, positions := shapedLog('a', []shape{{1, 128}, {1, 5000}})
	other, _ := shapedLog('b', []shape{{1, 128}, {1, 5000}})
	for _, isStable := range []bool{true, false} {
		r, file := new(pagedDisk).open(1, log)
		small, large := Position{Segment: r}, Position{Segment: r, Offset: positions[1].Offset}
		var c Cursor
		if err := c.Event(small, new(event.Event)); err != nil {
			t.Fatal(err)
		}
		c.buf = c.buf[:large.Offset+FrameHead+2] // the first read has ended within the head of the large body
		if !isStable {
			file.content = other
		}
		b := c.buffered(large)
		if err := c.rankOnly(large, b); (err == ErrLarge) != isStable || isStable && c.Rank() != 1 {
			t.Errorf("the reads agree: %t, and give the rank %d: %v", isStable, c.Rank(), err)
		}
	}
}

// A length that corruption has made huge must cost no memory, neither of the sink nor of the cursor.
func TestCursor_HugeLengthCostsNothing(t *testing.T) {
	for length, isAsked := range map[int]bool{expectedMax: true, expectedMax + FrameAlign: false} {
		log, _ := shapedLog('a', []shape{{1, 128}})
		copy(log, []byte{byte(length), byte(length >> 8), byte(length >> 16), byte(length >> 24)})
		d := &pagedDisk{room: 1}
		r, _ := d.open(1, log)
		c := d.cursor()
		err := c.Event(Position{Segment: r}, new(event.Event))
		if (err == ErrNoRoom) != isAsked || err == nil || cap(c.Buffer()) > Lookahead {
			t.Errorf("a length of %d takes %d bytes: %v", length, cap(c.Buffer()), err)
		}
	}
}

func TestReader_With(t *testing.T) {
	log, _ := shapedLog('a', []shape{{1, 128}})
	r, _ := (&pagedDisk{isCold: true}).open(1, log)
	var attempt vfs.Attempt
	_, _, cold := r.With(&attempt).ReadFrame(0, nil)
	attempt.Load()
	e, _, err := r.With(&attempt).ReadFrame(0, nil)
	if !errors.Is(cold, vfs.ErrCold) || err != nil || e.Index != 1 || r.With(nil) != r {
		t.Errorf("the first read gives %v, and the second one entry %d: %v", cold, e.Index, err)
	}
}

// Whoever checks a position in a large transaction reads all of it, and leaves an outline for the next one.
func TestReader_CRCLeavesAnOutline(t *testing.T) {
	log, _ := shapedLog('a', []shape{{300, 200_000}})
	d := new(pagedDisk)
	r, _ := d.open(1, log)
	r.Outlines = NewOutlines(SizeMax)
	for _, most := range []int{len(log) + firstRead, firstRead} {
		d.costs = costs{}
		if crc, err := r.CRC(0); err != nil || crc != FrameCRC(log) || d.reads.sum > most {
			t.Errorf("the checksum %x takes %d bytes, want at most %d: %v", crc, d.reads.sum, most, err)
		}
	}
}
