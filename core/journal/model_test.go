package journal

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"sierradb/core/actor"
	"sierradb/vfs"
)

// model has the content that each file must have after any power cut. Each of its steps ends with a barrier.
type model struct {
	*rig
	content [2][]byte
	isNew   [2]bool // the file was opened or has changed its length since its last barrier
	pending int     // the encoded bytes of the writes since the last barrier
	written byte    // each write has another value than the one before
}

const (
	modelLength = 2000
	// largestShared is the largest write that a journal of SizeMin takes.
	largestShared = (SizeMin-start)/8 - writeHead - len("a.seg")
)

func oneOf[T any](t *rapid.T, values ...T) T { return rapid.SampledFrom(values).Draw(t, "") }

// TestJournal_Model draws writes at the boundaries of a file and of the journal's limits, and cuts the power after each
// step. No drain comes between a step and its check, because a drain would heal what the step has left out.
func TestJournal_Model(outer *testing.T) {
	rapid.Check(outer, func(t *rapid.T) {
		m := &model{rig: newRig(outer)}
		for i := range names {
			m.content[i] = must(m.disk.ReadFile(names[i]))
			m.resize(t, i, modelLength)
			m.barrier(t, i)
		}
		onFile := func(step func(*rapid.T, int)) func(*rapid.T) {
			return func(t *rapid.T) {
				i := oneOf(t, 0, 1)
				step(t, i)
				m.barrier(t, i)
			}
		}
		resize := func(t *rapid.T, i int) { m.resize(t, i, oneOf(t, int(m.ends[i]), modelLength/2, 2*modelLength)) }
		t.Repeat(map[string]func(*rapid.T){
			"write": onFile(m.writeSome), "write again": onFile(m.writeSome), "write more": onFile(m.writeSome),
			"resize": onFile(resize),
			"resize and write": onFile(func(t *rapid.T, i int) {
				resize(t, i)
				m.writeSome(t, i)
			}),
			"exchange": onFile(m.exchange),
			"drain":    func(*rapid.T) { check(m.j.Drain()) },
			"":         m.cutPower,
		})
	})
}

func (m *model) writeSome(t *rapid.T, i int) {
	size, length := oneOf(t, 1, 2, 7, largestShared/2, largestShared, largestShared+1), len(m.content[i])
	end := int(m.ends[i])
	at := max(0, oneOf(t, end, end, end, end+1, end-1, 0, length-size, length-size+1))
	m.writeAt(t, i, at, size)
	if oneOf(t, false, true) {
		m.writeAt(t, i, at+size+oneOf(t, 0, 3), 5)
	}
}

// writeAt writes bytes of which the first may be zero. Where the file has zeros, all may be.
func (m *model) writeAt(t *rapid.T, i, at, size int) {
	m.written = m.written%255 + 1
	data := bytes.Repeat([]byte{m.written}, size)
	if grows := at + size - len(m.content[i]); grows > 0 {
		m.content[i] = append(m.content[i], make([]byte, grows)...)
		m.isNew[i] = true
	}
	hasZeros := bytes.Count(m.content[i][at:at+size], []byte{0}) == size
	if zeros := oneOf(t, 0, 0, 1, size); zeros < size || hasZeros {
		clear(data[:zeros])
	}
	if data[size-1] != 0 {
		m.pending += writeHead + len(names[i]) + size
	}
	must(m.files[i].WriteAt(data, int64(at)))
	m.ends[i] = int64(at + copy(m.content[i][at:], data))
}

func (m *model) resize(t *rapid.T, i, length int) {
	if length > len(m.content[i]) && oneOf(t, false, true) {
		check(m.files[i].Preallocate(int64(length)))
	} else {
		check(m.files[i].Truncate(int64(length)))
	}
	m.content[i] = append(m.content[i], make([]byte, length)...)[:length]
	m.ends[i] = min(m.ends[i], int64(length))
	m.isNew[i] = true
}

// exchange replaces or removes a file, as a compaction does. The journal must keep none of the erased bytes.
func (m *model) exchange(t *rapid.T, i int) {
	check(m.files[i].Close())
	m.content[i] = make([]byte, modelLength)
	if oneOf(t, false, true) {
		check(m.j.Remove(names[i]))
		if slices.Contains(m.disk.Names(), names[i]) {
			t.Fatalf("%s is not removed", names[i])
		}
	} else {
		check(vfs.WriteFile(m.j, names[i], nil))
	}
	if bytes.Contains(must(m.disk.Durable(Name)), []byte(names[i])) {
		t.Fatalf("the journal still has a write to %s", names[i])
	}
	check(vfs.WriteFile(m.disk, names[i], m.content[i]))
	m.files[i] = must(m.j.Open(names[i], vfs.Write))
	m.ends[i] = 0
	m.isNew[i] = true
}

// barrier makes a file durable as a busy bucket does.
func (m *model) barrier(t *rapid.T, i int) {
	m.j.crowded = crowdedFor
	ticket := m.share(i)
	isSmall := m.pending > 0 && m.pending <= largestShared+writeHead+len(names[i])
	if want := isSmall && !m.isNew[i]; (ticket > 0) != want {
		t.Fatalf("a barrier of %d bytes gets the ticket %d, want one: %t", m.pending, ticket, want)
	}
	m.pending, m.isNew[i] = 0, false
	defer m.j.Ended(m.files[i:i+1], nil)
	if ticket == 0 {
		check(m.files[i].Sync())
		return
	}
	check(m.step(actor.Event{Kind: Await, Body: ticket}).Barriers[0].Files[0].Sync())
	tells := m.step(actor.Event{Kind: actor.BarrierDone}).Tells
	if slices.ContainsFunc(tells, func(t actor.Tell) bool { return t.To == DrainerID }) {
		for m.drainStep() {
		}
	}
}

func (m *model) cutPower(t *rapid.T) {
	disk := m.afterPowerCut()
	c := must(Read(disk, testSeed, oneOf[uint32](t, testID, 0)))
	if size := len(must(disk.ReadFile(Name))); c.Torn || c.Corruption != nil || size != SizeMin {
		t.Fatalf("the journal has %d bytes, is torn: %t, and has the corruption %v", size, c.Torn, c.Corruption)
	}
	isInPlace := m.isIn(disk)
	if got := must(c.IsInPlace(disk)); got != isInPlace || c.Empty() && !isInPlace {
		t.Fatalf("the writes are in place: %t, but IsInPlace returns %t, and Empty %t", isInPlace, got, c.Empty())
	}
	for i, want := range m.content {
		from := min(max(0, int(m.ends[i])-oneOf(t, 0, 1, 6, 2*modelLength)), len(want))
		got := make([]byte, oneOf(t, 1, 4, 4*modelLength))
		n, err := must(c.Over(disk).Open(names[i], vfs.Read)).ReadAt(got, int64(from))
		if !bytes.Equal(got[:n], want[from:min(from+len(got), len(want))]) || err != nil && !errors.Is(err, io.EOF) {
			t.Fatalf("a tool reads wrong bytes of %s from %d on: %v", names[i], from, err)
		}
	}
	check(c.Redo(disk))
	disk.PowerCut(nil, vfs.CutLosesAll)
	if !m.isIn(disk) {
		t.Fatal("an acknowledged write is lost, or an older one is redone over it")
	}
}

func (m *model) isIn(disk *vfs.Mem) bool {
	return bytes.Equal(must(disk.ReadFile(names[0])), m.content[0]) &&
		bytes.Equal(must(disk.ReadFile(names[1])), m.content[1])
}

// Recovery finds a segment that somebody has cut or removed only if the journal does not extend or create it.
func TestRedo_KeepsTheLengthOfAFile(t *testing.T) {
	const frame, removed = "a frame", -1
	for length, want := range map[int]string{removed: "", len(frame) - 1: "", len(frame): frame, len(frame) + 1: frame} {
		r := newRig(t)
		r.commit(0, frame)
		disk := r.afterPowerCut()
		if length == removed {
			check(disk.Remove(names[0]))
		} else {
			check(must(disk.Open(names[0], vfs.Write)).Truncate(int64(length)))
		}
		c := must(Read(disk, testSeed, testID))
		isInPlace := must(c.IsInPlace(disk))
		check(c.Redo(disk))
		got, _ := disk.ReadFile(names[0])
		if len(got) != max(length, 0) || string(bytes.TrimRight(got, "\x00")) != want || isInPlace != (want == "") {
			t.Errorf("a file of %d bytes has %q after Redo, want %q; IsInPlace has returned %t", length, got, want, isInPlace)
		}
	}
}

// misreading is a disk that gets one bit wrong in each of its next reads. A negative offset stands for a right read.
type misreading struct {
	vfs.FS
	vfs.File
	offsets []int64
}

func (m *misreading) Open(name string, flag vfs.Flag) (_ vfs.File, err error) {
	m.File, err = m.FS.Open(name, flag)
	return m, err
}

func (m *misreading) ReadAt(p []byte, off int64) (int, error) {
	n, err := m.File.ReadAt(p, off)
	if at := m.offsets[0]; at >= 0 {
		p[at] ^= 1
	}
	m.offsets = m.offsets[1:]
	return n, err
}

func TestRead_TakesTheBestOfItsReadings(t *testing.T) {
	r := newRig(t)
	var batches []int64
	for _, text := range []string{"one", "two", "three"} {
		batches = append(batches, r.j.at)
		r.commit(0, text)
	}
	const corrupt, torn, right = 0, 1, 2
	offsets := [...]int64{corrupt: batches[0], torn: batches[2], right: -1}
	for n := range 27 {
		a, b, c := n%3, n/3%3, n/9
		got := must(Read(&misreading{FS: r.disk, offsets: []int64{offsets[a], offsets[b], offsets[c]}}, testSeed, testID))
		best := max(a, b, c)
		if (got.Corruption != nil) != (best == corrupt) || got.Torn != (best == torn) || got.Empty() {
			t.Errorf("readings %d, %d and %d: torn %t, corruption %v", a, b, c, got.Torn, got.Corruption)
		}
	}
}

// A disk may lose the writes of a generation's slots, or of its first batch. The other one then names the generation.
func TestRead_FindsTheGeneration(t *testing.T) {
	for _, lost := range [][2]int{{0, slotSize}, {slotSize, start}, {0, start}, {start, SizeMin}} {
		r := newRig(t)
		r.commit(0, "old")
		before := must(r.disk.Durable(Name))
		check(r.j.drain(false))
		r.commit(1, "new")
		disk := r.afterPowerCut()
		check(disk.Corrupt(Name, int64(lost[0]), before[lost[0]:lost[1]]))
		c := must(Read(disk, testSeed, testID))
		hasBatch := lost[0] < start
		if c.Corruption != nil || c.Torn == hasBatch || c.Empty() == hasBatch || hasBatch && text(c.Over(disk), 1) != "new" {
			t.Errorf("without the new bytes %v: %+v", lost, c)
		}
	}
}

func TestSharesSync_OnlyWhatTheJournalWouldTake(t *testing.T) {
	r := newRigBefore(t, nil)
	f := func(when string, crowded, size int, want bool) {
		t.Helper()
		r.j.crowded = crowded
		if got := r.files[0].(*segmentFile).SharesSync(size); got != want {
			t.Errorf("%s, SharesSync returns %t", when, got)
		}
	}
	f("before the journal has begun", 1, 1, false)
	check(r.j.Begin())
	f("for the largest write", 1, r.j.shareMax(), true)
	f("for a larger write", 1, r.j.shareMax()+1, false)
	f("while one bucket is busy", 0, 1, false)
	_ = r.j.fail(vfs.ErrIO)
	f("after a failure", 1, 1, false)
	if begun, failed := r.j.State(); !begun || !failed {
		t.Errorf("the journal has begun: %t, and has failed: %t", begun, failed)
	}
}

func TestCheckSize(t *testing.T) {
	sizes := map[int64]bool{0: true, SizeMin - 1: false, SizeMin: true, SizeMax: true, SizeMax + 1: false}
	for size, isValid := range sizes {
		if err := CheckSize(size); (err == nil) != isValid {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

// The journal's sync covers one file's content. It can't stand in for anything else that a barrier promises.
func TestShare_LeavesOtherSyncsToTheBucket(t *testing.T) {
	r := newRig(t)
	other := must(r.j.Open("raft.state", vfs.Write|vfs.Create))
	for what, b := range map[string]actor.Barrier{
		"two segments":               {Files: r.files[:]},
		"a segment and a directory":  {Files: r.files[:1], Dirs: []string{"."}},
		"another file and a segment": {Files: []vfs.File{other, r.files[0]}},
		"another file":               {Files: []vfs.File{other}},
	} {
		r.j.crowded = crowdedFor
		r.write(0, "a")
		r.write(1, "b")
		if r.j.Share(b) != 0 {
			t.Errorf("the journal takes the barrier of %s", what)
		}
	}
}

// A drain that fails ends the sharing, and leaves the writes in the journal. After a shortage it is tried once more.
func TestDrain_Fails(t *testing.T) {
	for cause, isRepeated := range map[error]bool{vfs.ErrNoSpace: true, vfs.ErrIO: false} {
		r := newRig(t)
		r.commit(0, "acknowledged")
		r.j.FS = vfs.Inject(r.disk, vfs.FailNth(vfs.OpWrite, names[0], 1, cause))
		err := r.j.Drain()
		disk := r.afterPowerCut()
		if _, failed := r.j.State(); !errors.Is(err, cause) || !failed || must(Read(disk, testSeed, testID)).Empty() {
			t.Errorf("after %v, the drain ends with %v, and the journal has failed: %t", cause, err, failed)
		}
		var redos []bool
		for _, err := range []error{vfs.ErrIO, nil, nil} {
			redo, _ := r.j.Ended(r.files[1:], err)
			redos = append(redos, redo)
		}
		if want := []bool{false, isRepeated, false}; !slices.Equal(redos, want) {
			t.Errorf("after %v, a failed barrier and two others ask for a drain: %v, want %v", cause, redos, want)
		}
	}
}

// Each generation has the whole file, and no more. After a drain, no change of a segment needs another one, unless it
// has to wipe the journal.
func TestDrain_GivesAllRoomBack(t *testing.T) {
	r := newRig(t)
	first := r.j.room
	for _, wipes := range []bool{false, true} {
		r.fill()
		check(r.j.drain(wipes))
		if r.j.room != first || start+first+batchHead != SizeMin {
			t.Errorf("the journal has room for %d bytes, and had %d", r.j.room, first)
		}
		if r.j.DrainFor(names[0], 0) != nil || (r.j.DrainFor(names[0], wholeFile) == nil) != wipes {
			t.Errorf("after a drain that wipes: %t, a change needs the wrong drain", wipes)
		}
	}
}

// A journal that somebody has cut at any byte is reported, and has the batches that end before the cut.
func TestRead_EndsAtEachByte(t *testing.T) {
	r := newRig(t)
	r.commit(0, "123456") // so that the batch has no padding
	file := must(r.disk.ReadFile(Name))
	for size := range r.j.at + batchHead + 1 {
		if size%slotSize > slotUsed && size < start {
			continue
		}
		c := decode(slices.Clip(file[:size]), testSeed, testID)
		hasSlot := size >= slotUsed
		if c.Corruption == nil || (c.generation == 1) != hasSlot || (len(c.writes) == 1) != (size >= r.j.at) ||
			c.Torn != (hasSlot && size < r.j.at+batchHead) {
			t.Fatalf("the batch ends at %d, and the file at %d: %+v", r.j.at, size, c)
		}
	}
}
