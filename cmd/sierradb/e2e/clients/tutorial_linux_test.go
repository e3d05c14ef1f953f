package clients

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// TestTutorial follows docs/tutorial.md in each language, from an empty folder. Only the ports differ. The commands
// that build the server and install packages run only with the long tests. Otherwise links to the server and the
// libraries of the other tests stand in for them.
func TestTutorial(t *testing.T) {
	for _, language := range tutorialLanguages {
		t.Run(language, func(t *testing.T) {
			e2e.NeedClients(t)
			e2e.NeedPrograms(t, "bash", "curl")
			t.Parallel()
			r := newTutorialReader(t)
			page := r.ports.Replace(e2e.ReadPage(t, r.root+"/docs/tutorial.md"))
			for _, block := range tutorialBlocks(t, page, language) {
				r.follow(t, block)
			}
			r.wantBadRequestsRefused(t)
			r.wantEachEventOnce(t)
		})
	}
}

var (
	tutorialLanguages = []string{"TypeScript", "Python", "Go"}
	tutorialTabs      = regexp.MustCompile(`(?s)<!-- tabs -->(.*?)<!-- end -->`)
	tutorialTab       = regexp.MustCompile("(?s)\n\\*\\*(\\w+)\\*\\*\n\n(```.*?\n```\n)")
	// tutorialBlock matches a block with the output that may follow it.
	tutorialBlock = regexp.MustCompile("(?s)```(\\w+)\n(.*?)```(?:\n\n```text\n(.*?)```)?")
	listingName   = regexp.MustCompile(`^(?://|#) (\w+\.(?:ts|py|go))\n`)
)

// tutorialBlocks returns the matches of tutorialBlock that the reader of one language sees.
func tutorialBlocks(t *testing.T, page, language string) [][]string {
	page = tutorialTabs.ReplaceAllStringFunc(page, func(section string) string {
		var titles []string
		code := make(map[string]string)
		for _, tab := range tutorialTab.FindAllStringSubmatch(section, -1) {
			titles = append(titles, tab[1])
			code[tab[1]] = tab[2]
		}
		if !slices.Equal(titles, tutorialLanguages) {
			t.Fatalf("a section has the tabs %v, want %v", titles, tutorialLanguages)
		}
		return code[language]
	})
	return tutorialBlock.FindAllStringSubmatch(page, -1)
}

// A tutorialReader has a terminal in a folder beside a clone.
type tutorialReader struct {
	sh        *e2e.Shell
	root, dir string
	server    string // its address
	ports     *strings.Replacer
	installs  bool // whether it runs the commands that build the server and install packages
}

func newTutorialReader(t *testing.T) tutorialReader {
	root, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	home := t.TempDir()
	r := tutorialReader{root: root, dir: home + "/courses", installs: slowtest.LongSize(true, false)}
	var ports []string
	for _, shown := range []string{"8080", "8081", "9090"} {
		_, port, _ := net.SplitHostPort(e2e.FreeAddr(t))
		ports = append(ports, shown, port)
	}
	r.ports = strings.NewReplacer(ports...)
	r.server = r.ports.Replace("127.0.0.1:9090")

	t.Cleanup(func() {
		if t.Failed() {
			terminal, _ := os.ReadFile(home + "/errors") // a missing file shows as empty
			server, _ := os.ReadFile(r.dir + "/server.log")
			t.Logf("standard error:\n%s\nthe server's log:\n%s", terminal, server)
		}
	})
	r.sh = e2e.StartShell(t)
	r.sh.Run(t, fmt.Sprintf("exec 2> '%s/errors' && mkdir '%s' && cd '%[2]s'\n", home, r.dir))
	r.sh.Run(t, fmt.Sprintf("export no_proxy=127.0.0.1 PATH='%s':$PATH\n", filepath.Dir(e2e.ClientTool(t, "NODE"))))
	if r.installs {
		// npm writes into the clone, so it is a copy.
		const copyFiles = `mkdir "$1" && cd "$0" && git ls-files -z | xargs -0 cp --parents -t "$1"`
		e2e.Compile(t, "sh", "-c", copyFiles, root, home+"/sierradb")
		r.sh.Run(t, "unset NODE_PATH PYTHONPATH\n")
	} else {
		e2e.Compile(t, "ln", "-s", root, home+"/sierradb")
	}
	return r
}

// follow saves a listing, or runs commands and compares their output with the page.
func (r tutorialReader) follow(t *testing.T, block []string) {
	language, step := block[1], e2e.PageStep{Script: block[2], Shown: block[3]}
	if language != "sh" {
		name := listingName.FindStringSubmatch(step.Script)
		if name == nil {
			t.Fatalf("this block is neither a file nor commands:\n%s", step.Script)
		}
		if err := os.WriteFile(filepath.Join(r.dir, name[1]), []byte(step.Script), 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	if step.Shown != "" {
		r.sh.Follow(t, step)
		return
	}
	for line := range strings.Lines(step.Script) { // one at a time, so that each has to succeed
		if strings.HasPrefix(line, "go mod tidy") {
			r.prepareGoLibraries(t)
		}
		if !r.installs {
			line = withInstalledTools(t, line)
		}
		if !strings.HasPrefix(line, "#") {
			r.sh.Run(t, line)
		}
	}
}

// withInstalledTools replaces a command that builds the server or installs packages, and returns any other unchanged.
func withInstalledTools(t *testing.T, line string) string {
	switch {
	case strings.HasSuffix(line, " ./cmd/sierradb\n"):
		return fmt.Sprintf("ln -s '%s' server\n", e2e.Binary(t))
	case strings.HasPrefix(line, "python3 -m venv"):
		return fmt.Sprintf("PATH='%s':$PATH\n", filepath.Dir(e2e.ClientTool(t, "PYTHON")))
	case strings.HasPrefix(line, "pip install"), strings.HasPrefix(line, "npm install --prefix"):
		return "true\n"
	case strings.HasPrefix(line, "npm install"):
		const link = "mkdir node_modules && ln -s '%s' node_modules/sierradb && ln -s '%[1]s/node_modules/zod' node_modules\n"
		return fmt.Sprintf(link, e2e.ClientTool(t, "TYPESCRIPT"))
	}
	return line
}

// prepareGoLibraries gives the module the requirements of the example, so that a new release of a library changes
// nothing here. It also compiles SQLite, which may take longer than the shell waits for a command.
func (r tutorialReader) prepareGoLibraries(t *testing.T) {
	line := []string{"go", "-C", r.dir, "mod", "edit"}
	example := e2e.ReadPage(t, r.root+"/examples/go/go.mod")
	for _, library := range regexp.MustCompile(`(?m)^\t(\S+\.\S+) (v\S+)`).FindAllStringSubmatch(example, -1) {
		line = append(line, "-require="+library[1]+"@"+library[2])
	}
	e2e.Compile(t, line...)
	e2e.Compile(t, "cp", r.root+"/examples/go/go.sum", r.dir)
	e2e.Compile(t, "go", "-C", r.dir, "build", "modernc.org/sqlite")
}

// wantBadRequestsRefused uses the page's shell functions. No request may store an event that stops the read model.
func (r tutorialReader) wantBadRequestsRefused(t *testing.T) {
	for _, request := range []string{
		"post 8081 'sailing/open?seats=0' 20",
		"post 8081 'sailing/open?seats=1.5' 21",
		"post 8081 'sailing/open?seats=99999999999999999999' 22",
		"post 8081 sailing/open 23",
		"post 8081 'a%00b/open?seats=1' 24",
		"post 8081 'knots/open?seats=9' 25",
		"post 8081 'knots/open?seats=9' 1",
		"post 8081 sailing/reserve 26",
		"post 8081 'knots/pay?reservation=none' 27",
		"call -X POST 127.0.0.1:8081/courses/knots/reserve -H 'Idempotency-Key: none'",
		"call -X POST 127.0.0.1:8081/courses/knots/reserve",
	} {
		if got := r.sh.Run(t, r.ports.Replace(request)+"\n"); !regexp.MustCompile(` 4\d\d\n$`).MatchString(got) {
			t.Errorf("%s is answered with %q, want a status from 400 to 499", request, got)
		}
	}
	list := e2e.PageStep{Script: r.ports.Replace("call 127.0.0.1:8081/courses\n"), Shown: `{"course-knots":1} 200` + "\n"}
	r.sh.Follow(t, list)
}

// wantEachEventOnce waits until the workers have done all jobs, because the page waits only for the first release.
func (r tutorialReader) wantEachEventOnce(t *testing.T) {
	db := newModelWriter(t, r.server)
	e2e.Eventually(t, "the workers have done all jobs", func() bool {
		state, err := db.GroupState(t.Context(), "release")
		return err == nil && state.Lag == 0 && state.Parked == 0 && state.Due == 0
	})
	var names []string
	for e, err := range db.ScanStream(t.Context(), "course-knots", client.ScanOptions{}) {
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, e.Name)
	}
	if want := "CourseOpened SeatReserved SeatPaid SeatReserved SeatReleased"; strings.Join(names, " ") != want {
		t.Errorf("the stream has the events %v, want %s", names, want)
	}
}
