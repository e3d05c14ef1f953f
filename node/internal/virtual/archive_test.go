package virtual

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/archive/archivetest"
	"sierradb/node"
)

// targetLink is the way of one site to the target of the archive. The target refuses deletions.
type targetLink struct {
	*archivetest.Memory
	isCut    atomic.Bool
	isLocked atomic.Bool // the target also refuses to replace an object
	changes  atomic.Int64
}

func (l *targetLink) Within(actor.Instant) archive.Store { return l }

func (l *targetLink) Put(name string, data []byte) error {
	if l.isCut.Load() {
		return errors.New("the target is unreachable")
	}
	if _, err := l.Get(name); err == nil && l.isLocked.Load() {
		return archive.ErrRefused
	}
	if !strings.HasPrefix(name, archive.ClaimName("")) {
		l.changes.Add(1)
	}
	return l.Memory.Put(name, data)
}

func (l *targetLink) Delete(string) error {
	l.changes.Add(1)
	return archive.ErrRefused
}

// awaitArchive waits until the state of the archive has a text.
func (r *run) awaitArchive(db *client.Client, field, text string) {
	r.Helper()
	r.eventually(func() error {
		state, err := db.Do(r.Context(), "ECLUSTER", "STATE")
		backup, _ := state.Get("backup")
		if got, _ := backup.Get(field); err == nil && !strings.Contains(got.Text(), text) {
			return fmt.Errorf("the %s of the archive lacks %q: %s", field, text, &backup)
		}
		return err
	})
}

// holderIn returns the holder of the only lease in a target.
func (r *run) holderIn(target *archivetest.Memory) archive.Holder {
	r.Helper()
	names := target.Names()
	dir, _, _ := strings.Cut(names[len(names)-1], "/")
	lease, err := archive.FetchLease(target, dir)
	r.must(err)
	return lease.Holder()
}

// archivedFrames returns the frames of all pieces in a directory, and of those that its last point covers.
func archivedFrames(target archive.Store, dir string) (all, restorable string, err error) {
	fs, err := archivefs.Open(target, dir, archivefs.Options{})
	if err != nil {
		return "", "", err
	}
	for i, end := range fs.Point.Ends {
		b := event.BucketID(i)
		logDir := archive.LogDirectory(dir, b)
		pieces, _, err := archive.ListPieces(target, logDir)
		if err != nil {
			return "", "", err
		}
		for _, p := range pieces {
			content, err := archive.FetchPiece(target, logDir, p, segment.Seed(fs.Identity.Salt, b, p.Segment))
			if err != nil {
				return "", "", err
			}
			all += string(content.Frames)
			if p.Last <= end.Index {
				restorable += string(content.Frames)
			}
		}
	}
	return all, restorable, nil
}

// ship appends to a new stream, and waits until the archive that the store names can restore it. It returns all frames
// of that archive.
func (r *run) ship(db *client.Client, target archive.Store, stream string) (frames string) {
	r.Helper()
	_, err := db.Append(r.Context(), client.NewEvent{Stream: stream, Name: "Tried"})
	r.must(err)
	r.eventually(func() error {
		state, err := db.Do(r.Context(), "ECLUSTER", "STATE")
		if err != nil {
			return err
		}
		backup, _ := state.Get("backup")
		dir, _ := backup.Get("directory")
		all, restorable, err := archivedFrames(target, dir.Text()+"/")
		if err == nil && !strings.Contains(restorable, stream) {
			return fmt.Errorf("the archive lacks %s: %s", stream, &backup)
		}
		frames = all
		return err
	})
	return frames
}

// warmCompressor has the compressor make its channel, which must not belong to the virtual time of one run.
func warmCompressor(t *testing.T) {
	db, err := node.OpenMemory(node.Options{Archive: new(archivetest.Memory), SegmentSize: node.SegmentSizeMin})
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
}

// Copies of all nodes reach the target, but not production. They may start while production can't write the target.
func TestArchive_FencesCopiesOfAllNodes(t *testing.T) {
	warmCompressor(t)
	eachSeed(t, func(r *run) {
		isOutage := r.seed%2 == 0
		target := new(archivetest.Memory)
		own, copied := &targetLink{Memory: target}, &targetLink{Memory: target}
		production, staging := newCluster(r, 3), newCluster(r, 3)
		production.options.Archive, production.options.ArchiveInterval = own, time.Second
		staging.options, staging.syncTime = production.options, production.syncTime
		staging.options.Archive = copied
		original := production.start().client("production")
		r.awaitArchive(original, "state", "ok")
		holder := r.holderIn(target)
		for i, m := range production.machines {
			m.stop()
			production.boot(m)
			r.awaitArchive(production.clientOf("operator", m), "state", "ok")
			staging.machines = append(staging.machines, staging.newMachine(fmt.Sprint("copy", i), i, nil))
		}
		r.waitUpTo(3 * time.Second)
		if r.holderIn(target) != holder {
			r.Errorf("after a rolling restart, the lease has another holder")
		}

		for i, m := range staging.machines {
			m.disk = production.machines[i].disk.Clone()
		}
		own.isCut.Store(isOutage)
		introduce(staging.machines)
		r.Cleanup(func() { atOnce(staging.machines, (*machine).stop) })
		staging.boot(staging.machines...)
		tester := staging.client("staging")
		if isOutage {
			r.ship(tester, target, "staging-first")
			own.isCut.Store(false)
			// Production takes the lease back, unless it finds the entries of the copies first, and leaves the directory
			// to them. Either way, the manual allows three minutes until they report a rival.
			time.Sleep(2 * time.Minute)
			r.awaitArchive(tester, "state", "rival")
		} else {
			r.awaitArchive(tester, "error", "this store ships nothing")
		}
		for i := range 8 {
			_, err := tester.Append(r.Context(), client.NewEvent{Stream: fmt.Sprint("staging-", i), Name: "Tried"})
			r.must(err)
			r.waitUpTo(time.Second)
		}
		if strings.Contains(r.ship(original, target, "production-last"), "staging-") {
			r.Errorf("the archive of production has entries of the copies")
		}
		if !isOutage {
			if n := copied.changes.Load(); n > 0 {
				r.Errorf("the copies have sent %d changes", n)
			}
			r.awaitArchive(original, "state", "ok")
		}
	})
}

// shippingServer starts a single server, and waits until the listings that follow a start are over.
func (r *run) shippingServer(link *targetLink) (*cluster, *client.Client) {
	production := newCluster(r, 1)
	production.options.Archive, production.options.ArchiveInterval = link, time.Second
	db := production.start().client("production")
	r.ship(db, link.Memory, "production-first")
	time.Sleep(30 * time.Second)
	return production, db
}

// startCopy starts a server on a snapshot of a single server.
func (r *run) startCopy(production *cluster, link *targetLink) *client.Client {
	staging := newCluster(r, 1)
	staging.options, staging.syncTime = production.options, production.syncTime
	staging.options.Archive = link
	m := staging.newMachine("copy", 0, nil)
	m.disk = production.machines[0].disk.Clone()
	staging.machines = append(staging.machines, m)
	r.Cleanup(m.stop)
	staging.boot(m)
	return staging.client("staging")
}

// The refused deletions tell the holder of the lease that it has to look for numbered claims.
func TestArchive_LockBeginsWhileAServerRuns(t *testing.T) {
	warmCompressor(t)
	eachSeed(t, func(r *run) {
		target := new(archivetest.Memory)
		own, copied := &targetLink{Memory: target}, &targetLink{Memory: target}
		production, original := r.shippingServer(own)
		own.isLocked.Store(true)
		copied.isLocked.Store(true)
		for i := range 4 { // so that there are points to delete
			r.ship(original, target, fmt.Sprint("production-", i))
		}
		r.awaitArchive(r.startCopy(production, copied), "error", "this store ships nothing")
		if n := copied.changes.Load(); n > 0 {
			r.Errorf("the copy has sent %d changes", n)
		}
	})
}

// Production is cut off for less than its checks take to notice, and a copy takes the lease and ships meanwhile.
func TestArchive_NotOKAfterAForeignLease(t *testing.T) {
	warmCompressor(t)
	eachSeed(t, func(r *run) {
		target := new(archivetest.Memory)
		own := &targetLink{Memory: target}
		production, original := r.shippingServer(own)
		own.isCut.Store(true)
		r.ship(r.startCopy(production, &targetLink{Memory: target}), target, "staging-first")
		own.isCut.Store(false)
		time.Sleep(3 * time.Second) // production has read the lease
		r.eventually(func() error {
			state, err := original.Do(r.Context(), "ECLUSTER", "STATE")
			r.must(err)
			backup, _ := state.Get("backup")
			if condition, _ := backup.Get("state"); condition.Text() != "ok" && condition.Text() != "rival" {
				return fmt.Errorf("production has not decided: %s", &backup)
			}
			dir, _ := backup.Get("directory")
			if all, _, _ := archivedFrames(target, dir.Text()+"/"); strings.Contains(all, "staging-") {
				r.Fatalf("the archive has entries of the copy, and production says %s", &backup)
			}
			return nil
		})
	})
}
