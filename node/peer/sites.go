package peer

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
)

// A node keeps asking the addresses that other nodes have left, because the machines that a cluster was copied from or
// to may run there. These handshakes serve only the alarm: no gossip follows them, so they can't bring a node of that
// site into this cluster.

const (
	// watchEvery is how often a node asks.
	watchEvery = 10 * time.Second
	// sitesMax is how many former addresses a node keeps.
	sitesMax = 32
)

// noteSite makes an address the latest of the former addresses.
func (n *notes) noteSite(address string) {
	n.dropSite(address)
	n.Sites = append(n.Sites[max(0, len(n.Sites)+1-sitesMax):], address)
}

func (n *notes) dropSite(address string) {
	n.Sites = slices.DeleteFunc(slices.Clone(n.Sites), func(site string) bool { return site == address })
}

// watchSites asks the former addresses until the transport is closed.
func (t *Transport) watchSites() {
	for {
		select {
		case <-time.After(watchEvery):
		case <-t.ctx.Done():
			return
		}
		if !t.isServing() {
			continue // it would believe a stranger
		}
		t.mu.Lock()
		sites := t.notes.Sites
		t.mu.Unlock()
		answers := make([]error, len(sites))
		var asking sync.WaitGroup
		for i, address := range sites {
			asking.Go(func() { answers[i] = t.ask(address, nil) })
		}
		asking.Wait()
		t.noteAnswers(sites, answers)
	}
}

// noteAnswers keeps the addresses of another site the longest. It forgets those that now belong to another store, whose
// operator would otherwise be warned of this node for ever.
func (t *Transport) noteAnswers(sites []string, answers []error) {
	changed := t.changeNotes(func(_ uuid.UUID, next *notes) bool {
		before := next.Sites
		for i, address := range sites {
			var refused refusal
			switch {
			case !errors.As(answers[i], &refused):
			case isAccusation(refused, t.o.Self.Index):
				next.noteSite(address)
			case refused == errSecret, strings.HasPrefix(string(refused), differentClusters):
				next.dropSite(address)
			}
		}
		return !slices.Equal(before, next.Sites)
	})
	if changed {
		t.wantNotesSaved()
	}
}
