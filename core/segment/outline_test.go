package segment

import (
	"bytes"
	"errors"
	"testing"

	"sierradb/core/event"
	"sierradb/vfs"
)

// meteredFile counts the bytes that are read.
type meteredFile struct {
	vfs.File
	read int
}

func (f *meteredFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	f.read += n
	return n, err
}

// outlined is a segment with one large transaction, which was read once.
type outlined struct {
	*Reader
	file      *meteredFile
	positions []Position
	payloads  [][]byte
}

func newOutlined(t *testing.T) outlined { return newOutlinedWith(t, 5000) }

func newOutlinedWith(t *testing.T, events int) outlined {
	r, positions, payloads := writeFile(t, vfs.NewMem(vfs.MemOptions{}), "s", []int{events}, []int{200})
	s := outlined{r, &meteredFile{File: *r.file.Load()}, positions, payloads}
	r.Replace(s.file)
	r.Outlines = NewOutlines(SizeMax)
	if _, err := s.get(1); err != nil {
		t.Fatal(err)
	}
	s.file.read = 0
	return s
}

// get reads an event as another connection would.
func (s outlined) get(item int) (ev event.Event, err error) {
	var c Cursor
	err = c.Event(s.positions[item], &ev)
	return ev, err
}

func TestEventOfLargeTransactionCostsOneBlock(t *testing.T) {
	s := newOutlined(t)
	for item := len(s.positions) - 1; item >= 0; item -= 37 {
		s.file.read = 0
		ev, err := s.get(item)
		if err != nil || !bytes.Equal(ev.Payload, s.payloads[item]) || int(ev.Sequence) != item {
			t.Fatalf("event %d is read as %d: %v", item, ev.Sequence, err)
		}
		if s.file.read > blockBytes+2*firstRead {
			t.Fatalf("event %d costs %d bytes", item, s.file.read)
		}
	}
	s.file.read = 0
	if _, err := s.CRC(0); err != nil || s.file.read > firstRead {
		t.Fatalf("checking a position costs %d bytes: %v", s.file.read, err)
	}
}

// A node repairs only what it finds, and the heads belong to no event.
func TestFirstBlockCoversTheHeads(t *testing.T) {
	s := newOutlined(t)
	for _, o := range s.Outlines.large.byFrame {
		for off := range int64(FrameHead + o.blocks[0].start) {
			flip := func() {
				var b [1]byte
				_, err := s.file.ReadAt(b[:], off)
				b[0] ^= 1
				if _, writeErr := s.file.WriteAt(b[:], off); err != nil || writeErr != nil {
					t.Fatal(err, writeErr)
				}
			}
			flip()
			if _, err := s.get(0); !errors.Is(err, event.ErrCorrupt) {
				t.Errorf("a flipped bit in byte %d gives %v", off, err)
			}
			flip()
			if _, err := s.get(0); err != nil { // which makes the outline again
				t.Fatal(err)
			}
		}
		return
	}
	t.Fatal("the frame has no outline")
}

func TestBlocksReadLikeTheWholeFrame(t *testing.T) {
	s := newOutlined(t)
	whole := NewReader(s.file, "s", 1, s.seed)
	var a, b Cursor
	var got, want event.Event
	for i := range 2 * len(s.positions) {
		pos := s.positions[min(i, 2*len(s.positions)-1-i)] // forwards, then backwards
		if err := errors.Join(a.Event(pos, &got), b.Event(Position{whole, 0, pos.Item}, &want)); err != nil {
			t.Fatal(err)
		}
		if got.ID != want.ID || got.Key != want.Key || got.Transaction != want.Transaction || got.Sequence != want.Sequence ||
			!bytes.Equal(got.Payload, want.Payload) || a.CRC() != b.CRC() || a.Size() != b.Size() {
			t.Fatalf("event %d is %+v, want %+v", pos.Item, got, want)
		}
	}
	if err := a.Event(Position{s.Reader, 0, 5000}, &got); !errors.Is(err, event.ErrCorrupt) {
		t.Fatalf("an event behind the last one: %v", err)
	}
}

func TestCorruptionInBlockIsFound(t *testing.T) {
	s := newOutlined(t)
	_, frame, _ := s.ReadFrame(0, nil)
	at := bytes.Index(frame, s.payloads[3000])
	if _, err := s.file.WriteAt([]byte{^frame[at]}, int64(at)); err != nil {
		t.Fatal(err)
	}
	for _, item := range []int{3000, 0} { // once it is found, all of the transaction counts as corrupt
		if _, err := s.get(item); !errors.Is(err, event.ErrCorrupt) {
			t.Fatalf("event %d: %v", item, err)
		}
	}
}

func TestOutlineBringsNothingErasedBack(t *testing.T) {
	s := newOutlined(t)
	_, frame, _ := s.ReadFrame(0, nil)
	f, _ := DecodeFrame(s.seed, frame)
	judge := make(fates, len(s.positions))
	judge[3000] = event.Erased
	isErased := func(when string) {
		t.Helper()
		for range 2 {
			if ev, err := s.get(3000); err != nil || ev.Fate != event.Erased || len(ev.Payload) > 0 {
				t.Fatalf("%s: %+v, %v", when, ev, err)
			}
		}
		if crc, err := s.CRC(0); err != nil || crc != f.CRC {
			t.Fatalf("%s: the crc is %x, want %x: %v", when, crc, f.CRC, err)
		}
	}
	s.Judge = judge
	isErased("before the sweep")
	compacted, _, _ := Compact(&f, event.Place{}, judge, nil)
	frame, _ = AppendFrame(nil, s.seed, 0, compacted)
	if _, err := s.file.WriteAt(frame, 0); err != nil {
		t.Fatal(err)
	}
	s.Judge = nil
	isErased("after the sweep")
}

func TestOutlinesAreBounded(t *testing.T) {
	s := newOutlined(t)
	e, frame, _ := s.ReadFrame(0, nil)
	body, _ := DecodeBody(e.Index, e.Data)
	c := NewOutlines(SizeMin) // with a block for each event
	for off := range int64(50) {
		c.add(s.frameID(off, frame), 0, frame, &body)
		sum := 0
		for _, o := range c.large.byFrame {
			sum += o.bytes()
		}
		if sum != c.large.bytes || sum == 0 || sum > OutlinesBytes {
			t.Fatalf("%d bytes are kept, and %d counted", sum, c.large.bytes)
		}
	}
}

// fullSink has no room, and notes for what it was asked.
type fullSink struct{ asked int }

func (s *fullSink) Expects(bytes int) bool {
	s.asked = bytes
	return false
}

func TestLargeEventIsNotReadWithoutRoom(t *testing.T) {
	const size = 2 * Lookahead
	r, positions, _ := writeFile(t, vfs.NewMem(vfs.MemOptions{}), "s", []int{1, 2}, []int{size, size})
	s := outlined{Reader: r, file: &meteredFile{File: *r.file.Load()}, positions: positions}
	r.Replace(s.file)
	r.Outlines = NewOutlines(SizeMax)
	if _, err := s.get(1); err != nil {
		t.Fatal(err)
	}
	for i, pos := range positions {
		sink := new(fullSink)
		c := Cursor{Sink: sink}
		s.file.read = 0
		if err := c.Event(pos, new(event.Event)); err != ErrNoRoom || sink.asked < size || s.file.read > firstRead {
			t.Errorf("event %d: room for %d bytes is asked for, and %d are read: %v", i, sink.asked, s.file.read, err)
		}
	}
}

func TestMediumTransactionIsReadInBlocksOnlyForFewEvents(t *testing.T) {
	s := newOutlinedWith(t, 100)
	f := func(events int, wantsAll bool) {
		t.Helper()
		var c Cursor
		var ev event.Event
		c.Plan(s.positions[50 : 50+events])
		if err := c.Event(s.positions[50], &ev); err != nil || !bytes.Equal(ev.Payload, s.payloads[50]) {
			t.Fatalf("event 50 is read as %d: %v", ev.Sequence, err)
		}
		if (c.Loaded() > firstRead) != wantsAll {
			t.Errorf("a reader of %d events loads %d of %d bytes", events, c.Loaded(), c.Size())
		}
	}
	f(1, false)
	f(fewEvents, false)
	f(fewEvents+1, true)
	s.Outlines.Resize(0)
	f(1, true)
	f(1, true)
}

func TestFullCacheKeepsMediumOutlinesForAWhile(t *testing.T) {
	s := newOutlinedWith(t, 100)
	e, frame, _ := s.ReadFrame(0, nil)
	body, _ := DecodeBody(e.Index, e.Data)
	c, old, other := s.Outlines, s.frameID(0, frame), s.frameID(8, frame)
	c.Resize(c.medium.bytes)
	tries := 0
	for ; c.find(other) == nil && tries < 100; tries++ {
		c.add(other, 0, frame, &body)
	}
	if tries != refusedEach+2 || c.find(old) != nil {
		t.Errorf("the second outline is kept after %d tries, and the cache has %d", tries, len(c.medium.byFrame))
	}
}

func TestResizeDropsOnlyTheOutlinesThatDoNotFit(t *testing.T) {
	s := newOutlinedWith(t, 100)
	e, frame, _ := s.ReadFrame(0, nil)
	body, _ := DecodeBody(e.Index, e.Data)
	c, other := s.Outlines, s.frameID(8, frame)
	c.add(other, 0, frame, &body)
	for i, limit := range []int{c.medium.bytes - 1, OutlinesBytes} {
		c.Resize(limit)
		c.add(other, 0, frame, &body)
		if got := len(c.medium.byFrame); got != i+1 || c.find(s.frameID(0, frame)) == nil {
			t.Errorf("%d bytes hold %d outlines, want %d with the oldest one", limit, got, i+1)
		}
	}
}

// An outline keeps nothing of its frame alive, and its blocks count.
func TestOutlinesGiveAllMemoryBack(t *testing.T) {
	s := newOutlinedWith(t, 100)
	e, frame, _ := s.ReadFrame(0, nil)
	body, _ := DecodeBody(e.Index, e.Data)
	coarse, fine := newOutline(frame, &body, 0, len(frame)), newOutline(frame, &body, 0, 1)
	if fine.head.data != nil || cap(fine.blocks) != body.Count+2 || fine.bytes() < coarse.bytes()+12*(body.Count-1) {
		t.Errorf("an outline with room for %d blocks takes %d bytes", cap(fine.blocks), fine.bytes())
	}
	c := s.Outlines
	c.add(s.frameID(8, frame), 0, frame, &body)
	c.Resize(0)
	if set := c.medium; set.bytes != 0 || len(set.order)+len(set.byFrame) > 0 {
		t.Errorf("the empty cache is %+v", set)
	}
}

// A frame of two blocks is cheap enough to read as a whole, and so is one of a quarter block even for one event.
func TestOutlinesBeginAboveTheirSizes(t *testing.T) {
	for size, want := range map[int64][2]bool{
		blockBytes / 4: {}, blockBytes/4 + FrameAlign: {true, false},
		2 * blockBytes: {true, false}, 2*blockBytes + FrameAlign: {false, true},
	} {
		if c := NewOutlines(SizeMax); [2]bool{c.isMedium(size), c.isLarge(size)} != want {
			t.Errorf("a frame of %d bytes is medium: %t, and large: %t", size, c.isMedium(size), c.isLarge(size))
		}
	}
}
