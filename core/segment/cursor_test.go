package segment

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/vfs"

	"github.com/google/uuid"
)

// writeFile fills a file with frames: sizes[i] is the payload size of the
// events of the i-th, counts[i] how many there are. It returns the positions
// and payloads of all events.
func writeFile(t testing.TB, fs vfs.FS, name string, counts, sizes []int) (*Reader, []Position, [][]byte) {
	t.Helper()
	seed := Seed(1, 1, 1)
	f, err := fs.Open(name, vfs.Write|vfs.Create)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	r := NewReader(f, name, 1, seed)
	rnd := actor.NewRand(3)
	var b []byte
	var pos []Position
	var payloads [][]byte
	var prev uint32
	for i, n := range counts {
		stream := fmt.Sprintf("stream-%d", i%50)
		txn := event.Transaction{ID: uuid.UUID{1, byte(i)}, Key: route.KeyOf(stream)}
		var placed []event.Assigned
		for item := range n {
			p := make([]byte, sizes[i])
			rnd.Read(p)
			txn.Events = append(txn.Events, event.NewEvent{Stream: stream, Name: "E", Payload: p})
			placed = append(placed, event.Assigned{ID: uuid.UUID{2, byte(i), byte(item)}})
			pos = append(pos, Position{Segment: r, Offset: int64(len(b)), Item: uint16(item)})
			payloads = append(payloads, p)
		}
		e := Entry{
			Kind: Transaction, Term: 1, Index: uint64(i + 1), Data: AppendBody(nil, &txn, 0, placed, uint64(i+1), uint64(i)),
		}
		b, prev = AppendFrame(b, seed, prev, e)
	}
	if _, err := f.WriteAt(b, 0); err != nil {
		t.Fatal(err)
	}
	return r, pos, payloads
}

// cachedFile has all its pages in memory, and counts the reads that ask the system.
type cachedFile struct {
	vfs.File
	asked int
}

func (f *cachedFile) ReadAt(p []byte, off int64) (int, error) {
	f.asked++
	return f.File.ReadAt(p, off)
}

func (f *cachedFile) ReadCached(p []byte, off int64) bool {
	n, _ := f.File.ReadAt(p, off)
	return n == len(p)
}

func TestCursor_CachedFramesOfAnySize(t *testing.T) {
	fs, sizes := vfs.NewMem(vfs.MemOptions{}), []int{10, 900, 0, 3000, 300, 320, 400, 5, 2000}
	_, pos, payloads := writeFile(t, fs, "x", slices.Repeat([]int{1}, len(sizes)), sizes)
	file, err := fs.Open("x", vfs.Read)
	if err != nil {
		t.Fatal(err)
	}
	f := &cachedFile{File: file}
	r := NewReader(f, "x", 1, Seed(1, 1, 1))
	var c Cursor
	for i, p := range pos {
		var ev event.Event
		p.Segment = r
		c.Plan([]Position{p})
		if err := c.Event(p, &ev); err != nil || !slices.Equal(ev.Payload, payloads[i]) || f.asked > 0 {
			t.Fatalf("event %d has %d bytes after %d system calls: %v", i, len(ev.Payload), f.asked, err)
		}
	}
}

func TestCursor(t *testing.T) {
	counts := []int{1, 3, 1, 40, 1, 1, 2, 1, 1, 1}
	sizes := []int{10, 100, 5000, 30, 0, 300_000, 9000, 1, 70_000, 2}
	_, pos, payloads := writeFile(t, vfs.NewMem(vfs.MemOptions{}), "x", counts, sizes)
	var c Cursor
	read := func(what string, order []int, plan bool) {
		t.Helper()
		var list []Position
		for _, i := range order {
			list = append(list, pos[i])
		}
		if plan {
			c.Plan(list)
		} else {
			c.Plan(nil)
		}
		for _, i := range order {
			var ev event.Event
			if err := c.Event(pos[i], &ev); err != nil || string(ev.Payload) != string(payloads[i]) {
				t.Fatalf("%s: event %d: %d bytes, %v; want %d bytes", what, i, len(ev.Payload), err, len(payloads[i]))
			}
		}
	}
	var up []int
	for i := range pos {
		up = append(up, i)
	}
	down := slices.Clone(up)
	slices.Reverse(down)
	r := actor.NewRand(1)
	var wild []int
	for range 300 {
		wild = append(wild, r.Intn(len(pos)))
	}
	for _, plan := range []bool{true, false} {
		read("ascending", up, plan)
		read("descending", down, plan)
		read("anyhow", wild, plan)
	}
	c.Plan([]Position{pos[0], pos[1]}) // a plan that is not followed is only a hint
	var ev event.Event
	if err := c.Event(pos[20], &ev); err != nil || string(ev.Payload) != string(payloads[20]) {
		t.Fatalf("off the plan: %v", err)
	}
}

// TestCursor_Corruption flips each bit of a file: the frame it belongs to is
// reported, the other one is read.
func TestCursor_Corruption(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	r, pos, payloads := writeFile(t, fs, "x", []int{1, 2}, []int{30, 10})
	b, _ := fs.ReadFile("x")
	for i := range len(b) * 8 {
		if err := fs.FlipBit("x", int64(i/8), uint8(i%8)); err != nil {
			t.Fatal(err)
		}
		for n, p := range pos {
			var c Cursor
			c.Plan(pos)
			var ev event.Event
			err := c.Event(p, &ev)
			_, _, frameErr := r.ReadFrame(p.Offset, nil)
			hit := int64(i/8) >= pos[1].Offset == (n > 0)
			var corruption *event.CorruptionError
			switch {
			case !hit && (err != nil || frameErr != nil || string(ev.Payload) != string(payloads[n])):
				t.Fatalf("bit %d: event %d: %v", i, n, err)
			case hit && (!errors.As(err, &corruption) || corruption.File != "x" || corruption.Offset != p.Offset ||
				!errors.Is(frameErr, event.ErrCorrupt)):
				t.Fatalf("bit %d: event %d: %v and %v", i, n, err, frameErr)
			}
		}
		if err := fs.FlipBit("x", int64(i/8), uint8(i%8)); err != nil {
			t.Fatal(err)
		}
	}
	var ev event.Event
	var c Cursor
	if err := c.Event(Position{Segment: r, Offset: pos[1].Offset, Item: 2}, &ev); !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("an event that the transaction lacks: %v", err)
	}
	if err := c.Event(Position{Segment: r, Offset: 1 << 30}, &ev); !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("a position after the file: %v", err)
	}
	if err := c.Event(pos[0], &ev); err != nil {
		t.Errorf("after errors: %v", err)
	}
}

// TestCursor_Excerpts: frames that one node has read for another give the same events there, and are checked again.
func TestCursor_Excerpts(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	_, pos, payloads := writeFile(t, fs, "x", []int{1, 3, 1, 1}, []int{10, 100, 300_000, 2})
	var c Cursor
	var frames []Excerpt
	c.Plan(pos)
	for _, p := range slices.Backward(pos) {
		frame, err := c.Frame(p)
		if err != nil {
			t.Fatal(err)
		}
		if p.Item == 0 {
			frames = append(frames, Excerpt{Offset: p.Offset, Frame: slices.Clone(frame)})
		}
	}
	var ev event.Event
	read := func(seed uint32, p Position) error {
		p.Segment = NewExcerpts(frames, "there", 1, seed)
		return c.Event(p, &ev)
	}
	for i, p := range pos {
		if err := read(Seed(1, 1, 1), p); err != nil || string(ev.Payload) != string(payloads[i]) {
			t.Errorf("event %d: %d bytes, %v", i, len(ev.Payload), err)
		}
	}
	if err := fs.FlipBit("x", 30, 0); err != nil {
		t.Fatal(err)
	}
	c.Plan(nil)
	_, corrupt := c.Frame(pos[0])
	frames[0].Frame = frames[0].Frame[:20]
	for what, err := range map[string]error{
		"damaged on the disk": corrupt, "cut on the way": read(Seed(1, 1, 1), pos[0]),
		"of another bucket": read(Seed(1, 2, 1), pos[1]), "not sent": read(Seed(1, 1, 1), Position{Offset: 8}),
	} {
		if !errors.Is(err, event.ErrCorrupt) {
			t.Errorf("a frame that is %s: %v", what, err)
		}
	}
}

func TestCursor_NoAllocation(t *testing.T) {
	counts, sizes := make([]int, 200), make([]int, 200)
	for i := range counts {
		counts[i], sizes[i] = 1, 200
	}
	_, pos, _ := writeFile(t, vfs.NewMem(vfs.MemOptions{}), "x", counts, sizes)
	var c Cursor
	var ev event.Event
	scan := func() {
		c.Plan(pos)
		for _, p := range pos {
			if err := c.Event(p, &ev); err != nil {
				t.Fatal(err)
			}
		}
	}
	for range 2 * missesMax {
		scan() // the memory for keys finds its size
	}
	if n := testing.AllocsPerRun(10, scan); n != 0 {
		t.Errorf("%v allocations for a scan", n)
	}
}

func BenchmarkCursor(b *testing.B) {
	for _, payload := range []int{100, 1000} {
		b.Run(fmt.Sprintf("scan=100/payload=%d", payload), func(b *testing.B) {
			counts, sizes := make([]int, 20_000), make([]int, 20_000)
			for i := range counts {
				counts[i], sizes[i] = 1, payload
			}
			fs, err := vfs.OpenOS(b.TempDir())
			if err != nil {
				b.Fatal(err)
			}
			_, pos, _ := writeFile(b, fs, "x", counts, sizes)
			pos[0].Segment.Terms = new(Terms)
			pos[0].Segment.Terms.Set([]TermRun{{First: 1, Term: 1}, {First: 1 << 30, Term: 2}}, 0)
			var c Cursor
			var ev event.Event
			at := 0
			b.ReportAllocs()
			for b.Loop() {
				page := pos[at:][:100]
				c.Plan(page)
				for _, p := range page {
					if err := c.Event(p, &ev); err != nil {
						b.Fatal(err)
					}
				}
				at = (at + 100) % (len(pos) - 100)
			}
			b.ReportMetric(float64(b.N)*100/b.Elapsed().Seconds(), "events/s")
		})
	}
}

// An idle connection keeps its cursor, and so would keep the last frame that another node has sent for it.
func TestCursor_PlanDropsTheLastFrame(t *testing.T) {
	_, pos, _ := writeFile(t, vfs.NewMem(vfs.MemOptions{}), "x", []int{1}, []int{100})
	var c Cursor
	if err := c.Event(pos[0], new(event.Event)); err != nil {
		t.Fatal(err)
	}
	c.Plan(nil)
	if c.body.data != nil {
		t.Error("the cursor still refers to the frame")
	}
}

func TestCursor_PreviewsOnlyLargeFrames(t *testing.T) {
	_, pos, _ := writeFile(t, vfs.NewMem(vfs.MemOptions{}), "x", []int{1, 2}, []int{100, 5000})
	var c, whole Cursor
	if p := c.Preview(pos[0], 512); p != nil {
		t.Errorf("a small frame has the preview %+v", p)
	}
	var ev event.Event
	if err := whole.Event(pos[2], &ev); err != nil {
		t.Fatal(err)
	}
	want := Preview{pos[2].Place(0), ev.Partition, ev.Sequence, whole.Rank()}
	if p := c.Preview(pos[2], 512); p == nil || *p != want || c.Span != 0 {
		t.Errorf("the preview is %+v, want %+v", p, want)
	}
}
