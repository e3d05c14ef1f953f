package server

import (
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

func TestTour(t *testing.T) { followPage(t, "../../../../docs/tour.md") }

func TestTenantsGuide(t *testing.T) { followPage(t, "../../../../docs/guides/tenants.md") }

// followPage runs the sh blocks of a page in one shell, as a reader does. Each block must succeed, and print what the
// text block after it shows, or nothing if there is none. Only the ports differ from the page.
func followPage(t *testing.T, path string) {
	e2e.NeedPrograms(t, "bash", "jq")
	steps := e2e.ReadSteps(t, make(e2e.PagePorts).Replace(t, e2e.ReadPage(t, path)))
	sh := e2e.StartShell(t)
	for _, step := range steps {
		sh.Follow(t, step)
	}
}
