package archive_test

import (
	"bytes"
	"path"
	"slices"
	"strings"
	"testing"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/archive"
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
		var got []uint64
		for _, p := range r.pieces() {
			got = append(got, p.Last)
		}
		if !slices.Equal(got, c.want) {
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
	r.want(event.ArchiveOK, "")
}

// faultyLog can't read some of its entries, or says that they stand elsewhere.
type faultyLog struct {
	archive.Log
	extentErr, placeErr error
	shift               int64 // of the extents behind the first segment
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
		if p.Shipped != c.shipped || p.Foreign || !strings.Contains(p.Err, c.failure) || c.failure == "" && p.Err != "" {
			t.Errorf("expected %d entries and the error %q, got %+v", c.shipped, c.failure, p)
		}
		r.adjust = nil
		r.pass(rigCheckEvery)
		r.want(event.ArchiveOK, "")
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
		r.want(event.ArchiveOK, "", event.ArchiveLost)
		_, err := archive.FetchPiece(r.store, dir, p, segment.Seed(r.o.Salt, 0, p.Segment))
		must(t, err)
	}
}
