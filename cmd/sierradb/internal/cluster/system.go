package cluster

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"sierradb/cmd/sierradb/internal/setup"
	"sierradb/internal/base/bounded"
	"sierradb/internal/base/shell"
)

// System is the real [World]: the directory on this machine, ssh, the client port and the terminal.
type System struct {
	Directory setup.Request // has only the fields that all runs of setup share
	Settings  map[string]string
	Yes       bool // the answer to all questions

	Stdin          *os.File
	Stdout, Stderr io.Writer

	warned []string
}

var _ World = (*System)(nil)

//go:embed operations.sh
var operations []byte

// loginVariable has a shell command that replaces ssh. It gets the host and one command line.
const loginVariable = "SIERRA_SSH"

// asRoot begins each command line. It suits any login shell, and finds the programs also if sudo resets the path.
var asRoot = []string{
	"sh", "-c", `[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@"`, "sh",
	"sh", "-c", `PATH=$PATH:/usr/local/bin; exec "$@"`, "sh",
}

// Command returns the command that runs some words as root on a machine.
func Command(host string, words ...string) *exec.Cmd {
	return command(context.Background(), nil, host, lineAsRoot(words))
}

func lineAsRoot(words []string) string {
	var quoted []string
	for _, word := range slices.Concat(asRoot, words) {
		quoted = append(quoted, shell.Quote(word))
	}
	return strings.Join(quoted, " ")
}

// command returns the command that logs in to a machine, and runs a command line there.
func command(ctx context.Context, sshFlags []string, host, line string) *exec.Cmd {
	if login := os.Getenv(loginVariable); login != "" {
		return exec.CommandContext(ctx, "sh", "-c", login+` "$@"`, "sh", host, line)
	}
	sshFlags = append(sshFlags, "-o", "ConnectTimeout=20", "-o", "ServerAliveInterval=15", "-o", "RequestTTY=no")
	return exec.CommandContext(ctx, "ssh", append(sshFlags, host, line)...)
}

// peekMax limits the operation peek, so that a dead machine does not hold up the status.
const peekMax = 10 * time.Second

// readScript runs the first line of its input. The script is no argument, because sudo logs those.
const readScript = `read -r script && eval "$(echo "$script" | base64 -d)"`

// loginMark is printed before sudo runs, so that a failure of sudo is not taken for one of ssh.
const loginMark = "sierradb-has-logged-in"

// Run implements [World]. Only the closing line of the script tells the outcome, since an exit code may be that of ssh.
func (s *System) Run(host, operation, token string, args []string, input []byte) (string, error) {
	words := append([]string{"sh", "-c", readScript, "sh", operation, token}, args...)
	line := "echo " + loginMark + "; " + lineAsRoot(words)
	cmd := command(context.Background(), nil, host, line)
	cmd.Stderr = s.Stderr
	if operation == "peek" { // it asks for no password, and prints no errors
		ctx, cancel := context.WithTimeout(context.Background(), peekMax)
		defer cancel()
		cmd = command(ctx, []string{"-o", "BatchMode=yes"}, host, line)
		cmd.WaitDelay = time.Second
	}
	script := base64.StdEncoding.EncodeToString(operations) + "\n"
	cmd.Stdin = io.MultiReader(strings.NewReader(script), bytes.NewReader(input))
	printed, err := outputOf(cmd)
	_, output, hasBegun := strings.Cut(string(printed), "begin of the operation\n") // a login may print something
	const closing = "\nend of the operation: "
	end := strings.LastIndex(output, closing)
	switch {
	case !strings.Contains(string(printed), loginMark):
		return "", fmt.Errorf("could not begin, because ssh has failed (%v)", err)
	case !hasBegun:
		return "", fmt.Errorf("could not begin, because 'sudo -n' has failed after the login (%v): log in as root, or "+
			"allow that user sudo without a password", err)
	case end < 0 || err != nil:
		return "", fmt.Errorf("has lost its connection (%v)", err)
	case !strings.HasPrefix(output[end:], closing+"0\n"):
		return output[:end], errRefused
	}
	return output[:end], nil
}

// outputOf is [exec.Cmd.Output] with a limit, which has room for the operation download.
func outputOf(cmd *exec.Cmd) ([]byte, error) {
	r, w := io.Pipe()
	cmd.Stdout = w
	ended := make(chan error, 1)
	go func() {
		ended <- cmd.Run()
		w.Close()
	}()
	printed, err := bounded.ReadAll(r, "the output", setup.FileMax)
	r.Close() // so that a command which goes on writing fails
	return printed, cmp.Or(err, <-ended)
}

// Setup implements [World].
func (s *System) Setup(r setup.Request) (setup.Report, error) {
	r.Dir = s.Directory.Dir
	r.ReadSettings = s.Directory.ReadSettings
	r.Now = time.Now()
	report, err := setup.Run(r)
	for _, warning := range report.Warnings {
		if !slices.Contains(s.warned, warning) {
			s.warned = append(s.warned, warning)
			fmt.Fprintln(s.Stderr, "sierradb cluster: warning:", warning)
		}
	}
	return report, err
}

// ReadCopy implements [World].
func (s *System) ReadCopy() (setup.Copy, error) { return setup.ReadCopy(s.Directory) }

// ReadFile implements [World].
func (s *System) ReadFile(name string) ([]byte, error) {
	return bounded.ReadFile(s.path(name), setup.FileMax)
}

func (s *System) path(name string) string { return filepath.Join(s.Directory.Dir, name) }

// OwnProgram implements [World].
func (s *System) OwnProgram() ([]byte, error) {
	name, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return bounded.ReadFile(name, setup.FileMax)
}

// Confirm implements [World]. It reads only from a terminal, because other input may be the rest of a script.
func (s *System) Confirm() error {
	if s.Yes {
		return nil
	}
	if info, err := s.Stdin.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
		fmt.Fprint(s.Stdout, "Type yes to go on: ")
		answer, err := bufio.NewReader(s.Stdin).ReadString('\n')
		if err != nil {
			fmt.Fprintln(s.Stdout)
		} else if strings.EqualFold(strings.TrimSpace(answer), "yes") {
			return nil
		}
	}
	return errors.New("this was not confirmed, so it is not done: answer yes, or in a script, add --yes")
}
