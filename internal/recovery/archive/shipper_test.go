package archive_test

import (
	"bytes"
	"path"
	"slices"
	"strings"
	"testing"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
)

// longRig returns a rig whose log has nine entries of equal size in three segments, of which none is shipped.
func longRig(t *testing.T) (r *rig, frameBytes int64) {
	logs, id := growingLog(t, 9)
	first, err := logs[8].PlaceOf(1)
	must(t, err)
	second, err := logs[8].PlaceOf(2)
	must(t, err)
	return newRigOf(t, logs[8:], id), second.Offset - first.Offset
}

// A piece has as many frames as fit its limit and the memory, and at least one.
func TestShipper_SizeOfPieces(t *testing.T) {
	for _, c := range []struct {
		limit, room int64 // in halves of a frame
		want        []uint64
	}{
		{limit: 100, want: []uint64{3, 6, 9}},
		{limit: 4, want: []uint64{2, 3, 5, 6, 8, 9}},
		{limit: 100, room: 3 * 4, want: []uint64{2, 3, 5, 6, 8, 9}},
		{limit: 1, want: []uint64{1, 2, 3, 4, 5, 6, 7, 8, 9}},
	} {
		r, frameBytes := longRig(t)
		r.o.PieceBytes = c.limit * frameBytes / 2
		r.changeLeader()
		r.adjust = func(v *archive.Visit) { v.Room, v.IsBehind = c.room*frameBytes/2, true }
		r.pass(rigCheckEvery)
		if got := r.pieceEnds(); !slices.Equal(got, c.want) {
			t.Errorf("%+v: the pieces end with the entries %v", c, got)
		}
	}
}

// The link may be too slow to carry a large piece before the deadline.
func TestShipper_PiecesShrinkWhilePutsFail(t *testing.T) {
	r, frameBytes := longRig(t)
	r.o.PieceBytes = 4 * frameBytes
	r.changeLeader()
	r.adjust = func(v *archive.Visit) { v.IsBehind = true }
	var tried []uint64 // frames
	r.store.onRequest = func(method, name string) error {
		if p, isPiece := archive.ParsePiece(path.Base(name)); isPiece && method == "put" {
			tried = append(tried, p.Last-p.First+1)
			if len(tried) <= 2 {
				return errOutage
			}
		}
		return nil
	}
	r.pass(rigCheckEvery)
	if want := []uint64{3, 2, 1, 2, 3, 3}; !slices.Equal(tried, want) {
		t.Errorf("the Puts have %v frames, expected %v", tried, want)
	}
	r.want(status.ArchiveOK, "")
}

// faultyLog can't read some of its entries, or says that they stand elsewhere.
type faultyLog struct {
	archive.Log
	extentErr, placeErr error
	shift               int64 // of the extents behind the first segment
	places              *int  // counts the calls of PlaceOf, if it is not nil
}

func (l faultyLog) Extent(first uint64) (segment.Extent, error) {
	e, err := l.Log.Extent(first)
	if first > 3 {
		e.Offset += l.shift
		return e, l.extentErr
	}
	return e, err
}

func (l faultyLog) PlaceOf(index uint64) (event.Place, error) {
	if l.places != nil {
		*l.places++
	}
	if l.placeErr != nil {
		return event.Place{}, l.placeErr
	}
	return l.Log.PlaceOf(index)
}

// The archive ends before the first entry that can't be read. The error says so, and goes with its cause.
func TestShipper_StopsAtAFaultOfTheLog(t *testing.T) {
	_, frameBytes := longRig(t)
	for _, c := range []struct {
		log     faultyLog
		shipped uint64
		failure string
	}{
		{faultyLog{extentErr: errOutage}, 3, errOutage.Error()},
		{faultyLog{extentErr: event.ErrCorrupt}, 3, "the archive takes no log with a gap"},
		{faultyLog{shift: 8}, 3, "the archive takes no log with a gap"},
		{faultyLog{shift: frameBytes}, 3, "is not that of entry 4"},
		{faultyLog{placeErr: errOutage}, 0, errOutage.Error()},
		{faultyLog{placeErr: event.ErrCorrupt}, 9, ""}, // the archive may be what repairs the frame
	} {
		r, _ := longRig(t)
		c.log.Log = r.logs[0]
		r.adjust = func(v *archive.Visit) { v.Log = c.log }
		r.pass(rigCheckEvery)
		p := r.progress
		if p.Shipped != c.shipped || p.Foreign || !strings.Contains(p.Err, c.failure) || c.failure == "" && p.Err != "" ||
			p.Condition == "" { // as of a node that judges nothing
			t.Errorf("expected %d entries and the error %q, got %+v", c.shipped, c.failure, p)
		}
		r.adjust = nil
		r.pass(rigCheckEvery)
		r.want(status.ArchiveOK, "")
		if p := r.progress; p.Shipped != 9 || p.Proof.Clean == 0 {
			t.Errorf("after the error %q, the progress is %+v", c.failure, p)
		}
	}
}

// An object is refused under the name of any other piece, and with the seed of another segment.
func TestDecodePiece_ChecksEachPartOfTheName(t *testing.T) {
	r := newRig(t, 2)
	r.grow()
	for _, p := range r.pieces() {
		object, err := r.store.Get(archive.LogDirectory(r.dir(), 0) + p.Name())
		must(t, err)
		seed := segment.Seed(r.o.Salt, 0, p.Segment)
		if c, err := archive.DecodePiece(p, seed, object); err != nil || (len(c.Header) > 0) != (p.First == 1) {
			t.Fatalf("%s has a header of %d bytes: %v", p.Name(), len(c.Header), err)
		}
		for part, change := range map[string]func(*archive.Piece){
			"first": func(p *archive.Piece) { p.First++ },
			"last":  func(p *archive.Piece) { p.Last++ },
			"bytes": func(p *archive.Piece) { p.Bytes += 8 },
			"prev":  func(p *archive.Piece) { p.Prev++ },
			"crc":   func(p *archive.Piece) { p.CRC++ },
		} {
			other := p
			change(&other)
			if _, err := archive.DecodePiece(other, seed, object); err == nil {
				t.Errorf("%s is accepted with another %s", p.Name(), part)
			}
		}
		_, seedErr := archive.DecodePiece(p, seed+1, object)
		_, cutErr := archive.DecodePiece(p, seed, bytes.Clone(object[:len(object)-1]))
		if seedErr == nil || cutErr == nil {
			t.Errorf("%s with another seed: %v; cut short: %v", p.Name(), seedErr, cutErr)
		}
	}
}

// divergedLog has once differed from another log in its first entry.
type divergedLog struct{ archive.Log }

func (divergedLog) Divergence() segment.Divergence { return segment.Divergence{Fork: 1} }

// If the piece with the fork is corrupt or gone, the log replaces it without waiting for the periodic listing.
func TestShipper_ReplacesThePieceOfAFork(t *testing.T) {
	for _, isGone := range []bool{false, true} {
		r := newRig(t, 1)
		r.pass(2 * rigCheckEvery)
		p, dir := r.pieces()[0], archive.LogDirectory(r.dir(), 0)
		must(t, r.store.Put(dir+p.Name(), []byte("corrupt")))
		if isGone {
			must(t, r.store.Delete(dir+p.Name()))
		}
		r.adjust = func(v *archive.Visit) { v.Log = divergedLog{v.Log} }
		r.pass(rigCheckEvery)
		r.want(status.ArchiveOK, "", status.ArchiveLost)
		_, err := archive.FetchPiece(r.store, dir, p, segment.Seed(r.o.Salt, 0, p.Segment))
		must(t, err)
	}
}

// The fork is read again after pauses, and a warning says why.
func TestShipper_PacesTheReadsOfAFork(t *testing.T) {
	r := newRig(t, 1)
	r.pass(2 * rigCheckEvery)
	reads := 0
	r.store.fail("get", "/log/", errOutage)
	r.adjust = func(v *archive.Visit) { v.Log = divergedLog{v.Log} }
	r.onJob = func(job *archive.Job) {
		if job.Err() != nil {
			reads++
		}
	}
	r.pass(4 * r.o.PutLimit())
	r.want(status.ArchiveOK, "", status.ArchiveUpkeep)
	if reads < 4 || reads > 9 {
		t.Errorf("the piece was read %d times", reads)
	}
	r.adjust, r.store.onRequest = nil, nil
	r.pass(2 * rigCheckEvery)
	r.want(status.ArchiveOK, "")
}

// A piece may vanish while listings may still lack it. Only its own entries are shipped again.
func TestShipper_FillsAGap(t *testing.T) {
	r := newRig(t, 3)
	for ; len(r.logs) > 1; r.logs = r.logs[1:] {
		r.pass(r.o.Interval)
	}
	r.pass(r.o.PutLimit())
	must(t, r.store.Delete(archive.LogDirectory(r.dir(), 0)+r.pieces()[1].Name()))
	r.store.refused = []string{"put log"}
	r.writer.Suspect()
	r.pass(r.o.Interval)
	r.want(status.ArchiveBroken, "the object with entry 2 is missing")
	if err := r.ask.State.Err; !strings.HasSuffix(err, archive.ErrRefused.Error()) || r.progress.Shipped != 1 {
		t.Errorf("the error is %q, and the progress %+v", err, r.progress)
	}
	r.store.refused = nil
	r.pass(rigCheckEvery)
	r.want(status.ArchiveOK, "", status.ArchiveLost)
	if got := r.pieceEnds(); !slices.Equal(got, []uint64{1, 2, 3}) || r.lost != 1 {
		t.Errorf("the pieces end with the entries %v, and %d count as lost", got, r.lost)
	}
}

// The last pieces of the previous leader may be listed late, so a new one neither reports nor replaces them at once.
func TestShipper_AwaitsThePiecesOfItsPredecessor(t *testing.T) {
	r := newRig(t, 1)
	r.grow()
	must(t, r.store.Delete(r.objects("log/")[0]))
	r.shipper = archive.NewShipper(r.o, 0, r.dir(), r.now)
	listings := r.store.fail("list", "/log/", nil)
	for end := r.now + r.o.PutLimit(); r.now < end; {
		r.pass(1)
		if r.progress.Condition != status.ArchiveUnknown || len(r.objects("log/")) > 0 {
			t.Fatalf("at %d, the progress is %+v, beside the pieces %q", r.now, r.progress, r.objects("log/"))
		}
	}
	if want := int(r.o.PutLimit() / r.o.Interval); *listings != want {
		t.Errorf("the shipper has listed %d times in %d intervals", *listings, want)
	}
	r.pass(rigCheckEvery)
	r.want(status.ArchiveOK, "", status.ArchiveLost)
}

// Pauses keep the work of an interval from holding up appends, but a shipper that is behind has to catch up.
func TestShipper_PausesUnlessItIsBehind(t *testing.T) {
	behind, _ := longRig(t)
	for r, want := range map[*rig][]uint64{behind: {9}, newRig(t, 4): {1, 2, 3, 4, 3}} {
		var paused int
		var got []uint64 // the last entries of the pieces that were made with pauses
		r.o.NewPause = func() func(int) { return func(bytes int) { paused += bytes } }
		r.store.onRequest = func(method, name string) error {
			if p, isPiece := archive.ParsePiece(path.Base(name)); isPiece && method == "put" && paused > 0 {
				got, paused = append(got, p.Last), 0
			}
			return nil
		}
		r.grow()
		if !slices.Equal(got, want) {
			t.Errorf("the pieces up to the entries %v are made with pauses, expected %v", got, want)
		}
	}
}

// Without rounds, as when another bucket has no quorum, the log is shipped all the same, but not entry by entry.
func TestShipper_ShipsWithoutRounds(t *testing.T) {
	r := newRig(t, 3)
	r.restartAt(rigListEvery)
	r.adjust = func(v *archive.Visit) { v.Cut = 1 }
	for ; len(r.logs) > 1; r.logs = r.logs[1:] {
		r.pass(r.o.Interval * 3 / 4)
	}
	r.pass(r.o.Interval)
	if got := r.pieceEnds(); !slices.Equal(got, []uint64{1, 3}) {
		t.Errorf("the pieces end with the entries %v", got)
	}
}

// A read of the log holds up appends, so the shipper compares each end once.
func TestShipper_ReadsNothingOfAnIdleLog(t *testing.T) {
	r := newRig(t, 2)
	r.grow()
	places := 0
	r.adjust = func(v *archive.Visit) { v.Log = faultyLog{Log: v.Log, places: &places} }
	r.pass(rigCheckEvery)
	if places > 0 {
		t.Errorf("the log was read %d times", places)
	}
}

// An earlier leader may have shipped tombstones. Pieces without any must not make the writer give up its rounds.
func TestShipper_LeastIsWhereItsTermBegan(t *testing.T) {
	r := newRig(t, 4)
	r.logs = r.logs[1:]
	r.pass(rigCheckEvery)
	r.changeLeader()
	r.grow()
	if r.progress.Least != 2 {
		t.Errorf("a point may end with entry %d", r.progress.Least)
	}
}

func TestShipper_NoticesAnotherHistory(t *testing.T) {
	branch, _ := branchingLog(t, 3, "other")
	for name, change := range map[string]func(*rig){
		"a piece behind a gap": func(r *rig) {
			p := archive.Piece{Segment: 9, First: 20, Last: 20}
			must(t, r.store.Put(archive.LogDirectory(r.dir(), 0)+p.Name(), nil))
			r.writer.Suspect()
		},
		"a log that does not continue the pieces": func(r *rig) { r.logs = branch[2:] },
	} {
		r := newRig(t, 2)
		r.grow()
		change(r)
		puts := r.store.fail("put", "", nil)
		r.pass(2 * r.o.Interval)
		if !r.writer.IsForeign() || *puts > 0 {
			t.Errorf("%s: after %d Puts, the progress is %+v", name, *puts, r.progress)
		}
	}
}
