package e2e

import (
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"sierradb/internal/testkit/slowtest"
)

func TestRunningPage(t *testing.T) {
	slowtest.Skip(t)
	followPage(t, operatingFolder+"running.md")
	settings := fenced(t, readPage(t, operatingFolder+"running.md"), "toml")
	startShell(t).run(t, "cat > sierradb.toml <<'END'\n"+settings+"END\nsierradb config --check --config sierradb.toml\n")
}

// The page looks at a cluster whose node 2 has stopped.
func TestMonitoringPage(t *testing.T) {
	slowtest.Skip(t)
	needPrograms(t, "bash", "curl")
	g := newGrowing(t)
	g.begin()
	g.join()
	last := g.join()
	g.settle(3)
	last.stop(t)
	host, _, _ := net.SplitHostPort(last.addr)
	page := strings.NewReplacer("db3:9090", last.addr, "db3", host, "localhost:9090", g.first.addr).
		Replace(readPage(t, "../../../docs/operating/monitoring.md"))
	sh := startShell(t)
	for _, step := range readSteps(t, page) {
		// A line of dots stands for any lines, such as one about a busy client.
		gaps := strings.NewReplacer("\n\\.\\.\\.\n", "\n(?:.*\n)*", `\.\.\.`, ".+")
		shown := regexp.MustCompile(`\A` + gaps.Replace(regexp.QuoteMeta(step.shown)) + `\z`)
		got := ""
		for end := time.Now().Add(patience); !shown.MatchString(got); got = sh.run(t, step.script) {
			if time.Now().After(end) {
				t.Fatalf("%s\nprints\n%s\nbut the page shows\n%s", step.script, got, step.shown)
			}
		}
	}
}
