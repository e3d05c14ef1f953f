package web

import (
	"context"
	"strings"
	"testing"

	"sierradb/core/status"
	"sierradb/internal/base/load"
)

// busyTenant is a node at which the user zenith has every series that names a user.
type busyTenant struct{ Node }

func (busyTenant) Consumers(context.Context) (connected, reconnecting []status.Client, err error) {
	return []status.Client{{User: "zenith", Name: "billing"}}, []status.Client{{User: "zenith", Name: "mail"}}, nil
}

func (busyTenant) Failures(context.Context) ([]status.Failure, error) {
	return []status.Failure{{User: "zenith", Name: "mail", Code: status.Stuck}}, nil
}

func (busyTenant) Usage() []load.Usage { return []load.Usage{{User: "zenith"}} }

func TestMetrics_WhoSeesOtherUsers(t *testing.T) {
	s := newSite(t, "zenith # read=z*\nacme # read=a* write=a*\nwriter # write=*\neraser # delete=*\n"+
		"monitor #\nanalyst # read=*\nroot # write=a admin=yes\n")
	s.Open(busyTenant{s.db})
	const all = 2 + 2*2 + 1 + 9 // of its consumers, its two readers, its failure, and its usage
	for viewer, want := range map[string]int{
		"zenith": all, "monitor": all, "analyst": all, "root": all, "acme": 0, "writer": 0, "eraser": 0,
	} {
		if got := strings.Count(s.get(200, "/metrics", as(viewer+":pw")), "zenith"); got != want {
			t.Errorf("%s sees %d series of zenith, want %d", viewer, got, want)
		}
	}
}
