package peer

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/google/uuid"
)

func TestSites_AreBoundedAndNeverCurrent(t *testing.T) {
	var n notes
	for i := range 2 * sitesMax {
		n.move(1, fmt.Sprint("host-", i))
	}
	if len(n.Sites) != sitesMax || n.Sites[sitesMax-1] != fmt.Sprint("host-", 2*sitesMax-2) {
		t.Errorf("the former addresses are %v", n.Sites)
	}
	taken := n.Sites[0]
	n.move(2, taken)
	if slices.Contains(n.Sites, taken) {
		t.Errorf("the address of node 2 is among the former ones: %v", n.Sites)
	}
}

func TestSites_AnotherStoreIsNotAskedAgain(t *testing.T) {
	transport := &Transport{self: Node{Cluster: uuid.New()}}
	sites := []string{"copy", "off", "other-store", "other-secret", "known-copy"}
	transport.notes.Sites = sites
	transport.noteAnswers(sites, []error{
		stillRuns(0), errors.New("no route"), refusal(differentClusters + ", a and b"), errSecret, wasRefused(1),
	})
	if want := []string{"off", "known-copy", "copy"}; !slices.Equal(transport.notes.Sites, want) {
		t.Errorf("the former addresses are %v, want %v", transport.notes.Sites, want)
	}
}
