package peer

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/placement"
	"sierradb/vfs"
)

// A node notes on disk which life of which other node it has met last. An old copy of a directory looks like the node
// itself, and lacks what that has acknowledged since. Whoever has met the newer one refuses it, also after a restart;
// see remote.refuse.

// notesName is that file in the data directory, as JSON.
const notesName = "peers.json"

// notesMax bounds its size in bytes.
const notesMax = 1 << 20

type notes struct {
	Met map[uuid.UUID]life `json:"met"` // by the id of a node
	// Addresses are where nodes were reached last, by index. Those that the settings name may be gone one day.
	Addresses map[uint32]string `json:"addresses,omitempty"`
	// Outdated is why others refuse this directory. Each start begins a later life, so they would take the next one for
	// new.
	Outdated string `json:"outdated,omitempty"`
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
	if t.notes.Outdated != "" {
		return fmt.Errorf("the other nodes refuse this directory: %s; if it is the right one all the same, delete %s in it",
			t.notes.Outdated, notesName)
	}
	return nil
}

// met notes that this node has met another member of its cluster, before it takes a word from it. address
// is where this node has dialed it, "" if it has not.
func (t *Transport) met(n Node, address string) {
	t.changeNotes(func(own uuid.UUID, next *notes) bool {
		l := life{n.Life, n.process}
		moved := address != "" && next.Addresses[n.Index] != address
		if n.Cluster != own || next.Met[n.ID] == l && !moved {
			return false
		}
		if moved {
			next.Addresses = maps.Clone(next.Addresses)
			if next.Addresses == nil {
				next.Addresses = make(map[uint32]string)
			}
			next.Addresses[n.Index] = address
		}
		next.Met = maps.Clone(next.Met)
		if next.Met == nil {
			next.Met = make(map[uuid.UUID]life)
		}
		next.Met[n.ID] = l
		return true
	})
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

// heed notes that another node has refused this one for its old directory, if that is what err says.
func (t *Transport) heed(err error) {
	if refused := refusal(""); !errors.As(err, &refused) || !strings.HasPrefix(string(refused), hasRun(t.o.Self.Index)) {
		return
	}
	t.changeNotes(func(_ uuid.UUID, next *notes) bool {
		changed := next.Outdated != err.Error()
		next.Outdated = err.Error()
		return changed
	})
}

// hasRun begins a refusal of an old copy of the directory of a node.
func hasRun(index uint32) string { return fmt.Sprintf("node %d has run ", index) }

// changeNotes writes notes that change returns true for. A node that belongs to no cluster yet has no directory for
// them.
func (t *Transport) changeNotes(change func(own uuid.UUID, next *notes) bool) {
	if t.o.Files == nil {
		return
	}
	t.noting.Lock()
	defer t.noting.Unlock()
	t.mu.Lock()
	own, changed := t.self.Cluster, t.notes
	t.mu.Unlock()
	if own == uuid.Nil || !change(own, &changed) {
		return
	}
	data, err := json.Marshal(changed)
	if err == nil {
		err = t.writeNotes(data)
	}
	if err != nil {
		t.log.warn("who the other nodes are can't be noted", err.Error(), "file", notesName)
		return // the next connection tries again
	}
	t.mu.Lock()
	t.notes = changed
	t.mu.Unlock()
}

func (t *Transport) writeNotes(data []byte) error {
	if t.o.WriteFile != nil {
		return t.o.WriteFile(notesName, data)
	}
	return vfs.WriteFile(t.o.Files, notesName, data)
}
