package console

import (
	"strings"
	"testing"

	"sierradb/client"
)

func TestClusterShowsBusiest(t *testing.T) {
	s := newSite(t, "")
	for range 5 { // work is forgotten within seconds, for which a test may stall
		s.append(client.NewEvent{Stream: "photo-1", Name: "Made", Payload: make([]byte, 200<<10)})
		if page := s.get("/cluster", 200, "Busiest clients"); strings.Contains(page, " to node 0</td>") {
			return
		}
	}
	t.Error("the page names no busy client")
}
