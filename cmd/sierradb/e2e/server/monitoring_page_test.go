package server

import (
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

func TestRunningPage(t *testing.T) {
	slowtest.Skip(t)
	followPage(t, e2e.OperatingFolder+"running.md")
	settings := e2e.Fenced(t, e2e.ReadPage(t, e2e.OperatingFolder+"running.md"), "toml")
	e2e.StartShell(t).Run(t,
		"cat > sierradb.toml <<'END'\n"+settings+"END\nsierradb config --check --config sierradb.toml\n")
}

// The page looks at a cluster whose node 2 has stopped.
func TestMonitoringPage(t *testing.T) {
	slowtest.Skip(t)
	e2e.NeedPrograms(t, "bash", "curl")
	g := newGrowing(t)
	g.begin()
	g.join()
	last := g.join()
	g.settle(3)
	last.Stop(t)
	host, _, _ := net.SplitHostPort(last.Addr)
	page := strings.NewReplacer("db3:9090", last.Addr, "db3", host, "localhost:9090", g.first.Addr).
		Replace(e2e.ReadPage(t, "../../../../docs/operating/monitoring.md"))
	sh := e2e.StartShell(t)
	for _, step := range e2e.ReadSteps(t, page) {
		// A line of dots stands for any lines, such as one about a busy client.
		gaps := strings.NewReplacer("\n\\.\\.\\.\n", "\n(?:.*\n)*", `\.\.\.`, ".+")
		shown := regexp.MustCompile(`\A` + gaps.Replace(regexp.QuoteMeta(step.Shown)) + `\z`)
		got := ""
		for end := time.Now().Add(e2e.Patience); !shown.MatchString(got); got = sh.Run(t, step.Script) {
			if time.Now().After(end) {
				t.Fatalf("%s\nprints\n%s\nbut the page shows\n%s", step.Script, got, step.Shown)
			}
		}
	}
}
