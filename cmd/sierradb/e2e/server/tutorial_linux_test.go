package server

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/slowtest"
)

// tutorialStep matches a call that the reader adds to main, or a block with the output that may follow it.
var tutorialStep = regexp.MustCompile("(?s)`(\\w+\\(store\\.Client\\))`|```(\\w+)\n(.*?)```(?:\n\n```text\n(.*?)```)?")

// TestTutorial follows the page in a module outside of the repository. Only the ports and the path of the clone differ,
// and the libraries have the versions of the example, so that a new release of one of them changes nothing here.
func TestTutorial(t *testing.T) {
	slowtest.Long(t) // it compiles SQLite, and the store once more as a dependency
	e2e.SkipUnderRace(t)
	e2e.NeedPrograms(t, "bash", "curl")
	t.Parallel()
	root, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	address := e2e.FreeAddr(t)
	_, port, _ := net.SplitHostPort(address)
	page := strings.NewReplacer(
		":8080", ":"+port, "127.0.0.1:9090", "127.0.0.1:0", "=../sierradb", `="$clone"`,
	).Replace(e2e.ReadPage(t, root+"/docs/tutorial.md"))

	dir := t.TempDir()
	save := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	sh := e2e.StartShell(t)
	sh.Run(t, "clone='"+root+"' && cd '"+dir+"' && export no_proxy=localhost\n")
	stop := func() {}
	for _, found := range tutorialStep.FindAllStringSubmatch(page, -1) {
		call, language, step := found[1], found[2], e2e.PageStep{Script: found[3], Shown: found[4]}
		switch {
		case call != "":
			const mark = "// Each further step"
			save("main.go", strings.Replace(e2e.ReadPage(t, dir+"/main.go"), mark, call+"\n"+mark, 1))
		case language == "go":
			name, _, _ := strings.Cut(strings.TrimPrefix(step.Script, "// "), "\n")
			save(name, step.Script)
		case language != "sh":
			t.Fatalf("this block is neither a file nor commands:\n%s", step.Script)
		case strings.Contains(step.Script, "go mod init"):
			sh.Run(t, step.Script)
		case strings.Contains(step.Script, "go run"):
			stop()
			pinLibraries(t, root, dir)
			stop = runInTerminal(t, dir, step.Script, address)
		case strings.Contains(step.Script, "go test"):
			pinLibraries(t, root, dir)
			if got := sh.Run(t, "{ "+step.Script+"} 2>&1 | grep -v '^go: '\n"); !step.Shows(got) {
				t.Fatalf("%s\nprints\n%s\nbut the page shows\n%s", step.Script, got, step.Shown)
			}
		default:
			sh.Follow(t, step)
		}
	}
	const inLatin1 = `post /courses "$(key 8)" $'{"title": "Caf\xe9", "seats": 1}'`
	if got := sh.Run(t, inLatin1+"\n"); !strings.Contains(got, "UTF-8") {
		t.Errorf("a body in Latin-1 gets the answer %q", got)
	}
	stop()
	if _, err := os.Stat(dir + "/catalog.db"); err != nil {
		t.Errorf("the test has not come to the read model: %v", err)
	}
}

// pinLibraries gives the module in dir the requirements of the example. The next "go mod tidy" drops the unused ones.
func pinLibraries(t *testing.T, root, dir string) {
	line := []string{"go", "-C", dir, "mod", "edit"}
	example := e2e.ReadPage(t, root+"/examples/go/go.mod")
	for _, library := range regexp.MustCompile(`(?m)^\t(\S+\.\S+) (v\S+)`).FindAllStringSubmatch(example, -1) {
		line = append(line, "-require="+library[1]+"@"+library[2])
	}
	e2e.Compile(t, line...)
	e2e.Compile(t, "cp", root+"/examples/go/go.sum", dir)
}

// runInTerminal starts a script, and waits until it listens. The result presses Ctrl-C.
func runInTerminal(t *testing.T, dir, script, address string) (interrupt func()) {
	cmd := exec.Command("bash", "-c", script)
	cmd.Dir = dir
	cmd.Env = servertest.Environ()
	servertest.LeadGroup(cmd)
	terminal := e2e.StartWorker(t, "the tutorial", cmd)
	t.Cleanup(func() {
		if !terminal.Ended(0) {
			servertest.KillGroup(cmd)
		}
	})
	for !terminal.Ended(50 * time.Millisecond) { // a first build may take minutes
		if conn, err := net.Dial("tcp", address); err == nil {
			conn.Close()
			return func() {
				syscall.Kill(-cmd.Process.Pid, syscall.SIGINT)
				<-terminal.Exited
			}
		}
	}
	t.Fatalf("%s has ended", script)
	return nil
}
