package peer

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"sierradb/core/placement"
	"sierradb/vfs"
)

// A node notes on disk which life of which other node it has met last. An old copy of a directory looks like the node
// itself, and lacks what that has acknowledged since. Whoever has met the newer one refuses it, also after a restart;
// see remote.refuseOutdated.

// notesName is that file in the data directory, as JSON.
const notesName = "peers.json"

// notesMax bounds its size in bytes.
const notesMax = 1 << 20

// notesRetry is the pause after the file could not be written.
const notesRetry = time.Second

type notes struct {
	Met map[uuid.UUID]life `json:"met"` // by the id of a node
	// Addresses are where nodes were reached last, by index. Those that the settings name may be gone one day.
	Addresses map[uint32]string `json:"addresses,omitempty"`
	// Outdated is why others refuse this directory. Each start begins a later life, so they would take the next one for
	// new.
	Outdated string `json:"outdated,omitempty"`

	// Accused is the mark of the last process on this directory that was called a copy, and went on.
	Accused mark `json:"accused,omitempty"`
	// Copies are the processes that this node has refused as copies, the latest last.
	Copies []refusedCopy `json:"copies,omitempty"`
	// Sites are addresses that other nodes have left, the latest last.
	Sites []string `json:"sites,omitempty"`
}

type life struct {
	Number  uint64 `json:"number"`
	Process uint64 `json:"process"`
}

// readNotes reads them. If they can't be read, this node has met nobody.
func (t *Transport) readNotes() error {
	data, err := vfs.ReadFile(t.o.Files, notesName, notesMax)
	if err == nil {
		err = json.Unmarshal(data, &t.notes)
	}
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		t.notes = notes{}
		t.o.Logger.Warn("who the other nodes were is not known", "file", notesName, "error", err)
	}
	if t.notes.Accused != 0 {
		t.self.process = t.notes.Accused.passOn(t.self.process)
	}
	return t.notes.err()
}

// err returns an [ErrCopy] if other nodes have refused the directory.
func (n *notes) err() error {
	if n.Outdated == "" {
		return nil
	}
	return copyError(n.Outdated)
}

// met notes that this node has met another member of its cluster. address is where this node has dialed it, "" if it
// has not. A handshake must not wait for a sync, so keepNotes writes the file.
func (t *Transport) met(n Node, address string) {
	changed := t.changeNotes(func(own uuid.UUID, next *notes) bool {
		l := life{n.Life, n.process}
		moved := address != "" && next.Addresses[n.Index] != address
		if n.Cluster != own || next.Met[n.ID] == l && !moved {
			return false
		}
		if moved {
			next.move(n.Index, address)
		}
		next.Met = maps.Clone(next.Met)
		if next.Met == nil {
			next.Met = make(map[uuid.UUID]life)
		}
		next.Met[n.ID] = l
		return true
	})
	if changed {
		t.wantNotesSaved()
	}
}

// move notes the new address of a node.
func (n *notes) move(node uint32, address string) {
	former := n.Addresses[node]
	n.Addresses = maps.Clone(n.Addresses)
	if n.Addresses == nil {
		n.Addresses = make(map[uint32]string)
	}
	n.Addresses[node] = address
	n.dropSite(address)
	if former != "" && !slices.Contains(slices.Collect(maps.Values(n.Addresses)), former) {
		n.noteSite(former)
	}
}

// Addresses returns where the nodes of the cluster were reached last, also in earlier lives of this one.
func (t *Transport) Addresses() (addresses []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, node := range slices.Sorted(maps.Keys(t.notes.Addresses)) {
		if t.o.Maps.Get().State(int(node)) != placement.Removed {
			addresses = append(addresses, t.notes.Addresses[node])
		}
	}
	return addresses
}

// formerNodesAt returns the nodes that were reached last at an address which another node has now.
func (t *Transport) formerNodesAt(address string, node uint32) (former []uint32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for other, last := range t.notes.Addresses {
		if other != node && last == address {
			former = append(former, other)
		}
	}
	return former
}

// changeNotesNow is changeNotes for a change that the next start must find. It waits for the sync, also if another
// goroutine has made the same change and has not written it yet: the caller may end the process.
func (t *Transport) changeNotesNow(change func(next *notes) bool) {
	t.changeNotes(func(_ uuid.UUID, next *notes) bool { return change(next) })
	if !t.saveNotes() {
		t.wantNotesSaved()
	}
}

// changeNotes changes the notes in memory, and reports whether the file has to be written. change must replace the maps
// and slices that it changes. A node that belongs to no cluster yet has no directory for notes.
func (t *Transport) changeNotes(change func(own uuid.UUID, next *notes) bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.self.Cluster == uuid.Nil || !change(t.self.Cluster, &t.notes) {
		return false
	}
	t.notesChanged = t.o.Files != nil
	return t.notesChanged
}

func (t *Transport) wantNotesSaved() {
	select {
	case t.notesDue <- struct{}{}:
	default: // keepNotes knows already
	}
}

// keepNotes writes the notes whenever they have changed, until the transport is closed.
func (t *Transport) keepNotes() {
	var retry <-chan time.Time
	for {
		select {
		case <-t.ctx.Done():
			return // Close writes what is left
		case <-t.notesDue:
		case <-retry:
		}
		retry = nil
		if !t.saveNotes() {
			retry = time.After(notesRetry)
		}
	}
}

// saveNotes writes the notes if they have changed, and reports whether the file has them.
func (t *Transport) saveNotes() bool {
	t.noting.Lock()
	defer t.noting.Unlock()
	t.mu.Lock()
	newest, changed := t.notes, t.notesChanged
	t.notesChanged = false
	t.mu.Unlock()
	if !changed {
		return true
	}
	data, err := json.Marshal(newest)
	if err == nil {
		err = t.writeNotes(data)
	}
	if err != nil {
		t.log.warn("who the other nodes are can't be noted", err.Error(), "file", notesName)
		t.mu.Lock()
		t.notesChanged = true
		t.mu.Unlock()
	}
	return err == nil
}

func (t *Transport) writeNotes(data []byte) error {
	if t.o.WriteFile != nil {
		return t.o.WriteFile(notesName, data)
	}
	return vfs.WriteFile(t.o.Files, notesName, data)
}
