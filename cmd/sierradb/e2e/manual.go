package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/testenv"
)

// PagePorts has a free port for each port of a page.
type PagePorts map[string]string

var pagePort = regexp.MustCompile(`\b(909|710)\d\b`)

func (ports PagePorts) Replace(t *testing.T, text string) string {
	return pagePort.ReplaceAllStringFunc(text, func(port string) string {
		if ports[port] == "" {
			_, ports[port], _ = net.SplitHostPort(FreeAddr(t))
		}
		return ports[port]
	})
}

// NeedPrograms skips a test, or fails it in CI, unless redis-cli and these programs are installed.
func NeedPrograms(t *testing.T, programs ...string) {
	t.Helper()
	RedisCLI(t)
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			testenv.Missing(t, "%v", err)
		}
	}
}

func ReadPage(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// A PageStep is a sh block of a page, and the output that the page shows for it.
type PageStep struct{ Script, Shown string }

func (s PageStep) Shows(output string) bool {
	return Matches(strings.ReplaceAll(s.Shown, "...", "<any>"), output)
}

// NeedsSetup says whether a step runs in the directory that "sierradb setup" makes.
func (s PageStep) NeedsSetup() bool {
	return strings.Contains(s.Script, "sierradb cluster ") || strings.Contains(s.Script, "./admin.sh")
}

// WantIn wants each line that the page shows for a step somewhere in its output.
func (s PageStep) WantIn(t *testing.T, output string) {
	t.Helper()
	inOneLine := "  " + strings.ReplaceAll(output, "\n", " ") + "  " // each omission stands for at least one character
	for line := range strings.Lines(s.Shown) {
		if !(PageStep{Shown: "..." + strings.TrimSpace(line) + "..."}).Shows(inOneLine) {
			t.Fatalf("%s\nprints\n%s\nbut the page shows\n%s", s.Script, output, s.Shown)
		}
	}
}

func ReadSteps(t *testing.T, page string) (steps []PageStep) {
	t.Helper()
	blocks := BlocksOf(page)
	if len(blocks) == 0 {
		t.Fatal("the page has no commands")
	}
	for len(blocks) > 0 {
		language, step := blocks[0][1], PageStep{Script: blocks[0][2]}
		if language == "" || language == "text" {
			t.Fatalf("this block is neither commands nor their output:\n%s", step.Script)
		}
		blocks = blocks[1:]
		if len(blocks) > 0 && blocks[0][1] == "text" {
			step.Shown, blocks = blocks[0][2], blocks[1:]
		}
		if language == "sh" { // other tests run the others
			steps = append(steps, step)
		}
	}
	return steps
}

func StepWith(t *testing.T, steps []PageStep, text string) PageStep {
	t.Helper()
	i := slices.IndexFunc(steps, func(s PageStep) bool { return strings.Contains(s.Script, text) })
	if i < 0 {
		t.Fatalf("no step has %q", text)
	}
	return steps[i]
}

// CodeBlock matches a fenced block, with its language and its content as groups.
var CodeBlock = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")

// blockInList matches a fenced block that is indented, because it belongs to an item of a list.
var blockInList = regexp.MustCompile("(?ms)^    ```\\w*\n.*?^    ```$")

// BlocksOf returns the matches of codeBlock in a page, including the blocks in its lists.
func BlocksOf(page string) [][]string {
	page = blockInList.ReplaceAllStringFunc(page, func(block string) string {
		return strings.ReplaceAll(strings.TrimLeft(block, " "), "\n    ", "\n")
	})
	return CodeBlock.FindAllStringSubmatch(page, -1)
}

// shellSetup ends the shell's servers with it.
const shellSetup = "trap 'kill -9 $(jobs -p) 2> /dev/null; wait' EXIT\n"

// A Shell is a bash that keeps its variables, functions and jobs from one script to the next.
type Shell struct {
	input  io.Writer
	output *os.File
	lines  *bufio.Reader
}

// StartShell starts a shell in an empty directory, where sierradb is the binary under test.
func StartShell(t *testing.T) *Shell {
	t.Helper()
	bin := t.TempDir()
	if err := os.Symlink(Binary(t), filepath.Join(bin, "sierradb")); err != nil {
		t.Fatal(err)
	}
	output, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	cmd := exec.Command("bash")
	cmd.Dir, cmd.Stdout, cmd.Stderr = t.TempDir(), w, w
	cmd.Env = append(servertest.Environ(), "XDG_RUNTIME_DIR="+RuntimeDir(t), "PATH="+bin+":"+os.Getenv("PATH"))
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM) // runs the trap, also in the middle of a script
		cmd.Wait()
		output.Close()
	})
	sh := &Shell{input: input, output: output, lines: bufio.NewReader(output)}
	sh.Run(t, shellSetup)
	return sh
}

// Follow runs a step, which must print what its page shows.
func (sh *Shell) Follow(t *testing.T, step PageStep) {
	t.Helper()
	if got := sh.Run(t, step.Script); !step.Shows(got) {
		t.Fatalf("%s\nprints\n%s\nbut the page shows\n%s", step.Script, got, step.Shown)
	}
}

// Run returns what a script writes to standard output and standard error. Its last command must succeed.
func (sh *Shell) Run(t *testing.T, script string) string {
	t.Helper()
	const end = "end of the script, status "
	fmt.Fprintf(sh.input, "{\n%s} < /dev/null\necho %s$?\n", script, end)
	sh.output.SetReadDeadline(time.Now().Add(6 * Patience)) // a script may wait for the moves of a cluster
	var printed strings.Builder
	for {
		line, err := sh.lines.ReadString('\n')
		rest, status, ended := strings.Cut(line, end)
		printed.WriteString(rest)
		switch {
		case err != nil:
			t.Fatalf("%s\ndoes not end (%v), and has printed\n%s", script, err, &printed)
		case ended && status != "0\n":
			t.Fatalf("%s\nends with status %sand has printed\n%s", script, status, &printed)
		case ended:
			return printed.String()
		}
	}
}

const OperatingFolder = "../../../../docs/operating/"

const Readme = "../../../../README.md"

// Fenced returns the first code block of a language.
func Fenced(t *testing.T, text, language string) string {
	t.Helper()
	_, rest, ok := strings.Cut(text, "\n```"+language+"\n")
	block, _, closed := strings.Cut(rest, "```")
	if !ok || !closed {
		t.Fatalf("the README has no block of %s", language)
	}
	return block
}
