package e2e

import (
	"os"
	"os/exec"
	"slices"
	"strconv"
	"testing"

	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/testenv"
)

// SagaPrograms has the command of each language's saga. clients/typescript/examples/saga-main.ts has their contract.
type SagaPrograms map[string][]string

// NeedClients ends a test unless the libraries and tools of the other languages are installed.
func NeedClients(t *testing.T) {
	t.Helper()
	if os.Getenv("SIERRADB_E2E_CLIENTS") != "1" {
		testenv.Missing(t, "SIERRADB_E2E_CLIENTS is not 1: .ci/clients installs the libraries of the other languages")
	}
}

// ClientTool returns a path that .ci/clients has printed.
func ClientTool(t *testing.T, name string) string {
	NeedClients(t)
	path := os.Getenv("SIERRADB_E2E_" + name)
	if path == "" {
		t.Fatalf("SIERRADB_E2E_%s is not set: .ci/clients prints the settings", name)
	}
	return path
}

func Compile(t *testing.T, line ...string) {
	if said, err := exec.CommandContext(t.Context(), line[0], line[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", line, err, said)
	}
}

func (p SagaPrograms) Command(t *testing.T, language string, settings []string, args ...string) *exec.Cmd {
	line := slices.Concat(p[language], args)
	cmd := exec.CommandContext(t.Context(), line[0], line[1:]...)
	cmd.Env = slices.Concat(servertest.Environ(), []string{"no_proxy=127.0.0.1"}, settings)
	return cmd
}

// Pay requests a payment, and returns what the program has printed.
func (p SagaPrograms) Pay(t *testing.T, language string, settings []string, request string, cents int) string {
	t.Helper()
	var log LogBuffer
	cmd := p.Command(t, language, settings, "pay", request, strconv.Itoa(cents))
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("pay %s in %s: %v\n%s", request, language, err, log.String())
	}
	return string(out)
}

// A SagaWorker is a program that works on groups of the saga.
type SagaWorker struct {
	*servertest.Process
	Language    string
	Stdout, Log LogBuffer
}

func (p SagaPrograms) Work(
	t *testing.T, language string, settings []string, b *SagaBank, groups ...string,
) *SagaWorker {
	t.Helper()
	cmd := p.Command(t, language, settings, append([]string{"work"}, groups...)...)
	cmd.Env = append(cmd.Env, "BANK="+b.URL+"/"+language)
	return StartWorker(t, language, cmd)
}

func StartWorker(t *testing.T, language string, cmd *exec.Cmd) *SagaWorker {
	t.Helper()
	w := &SagaWorker{Language: language}
	cmd.Stdout, cmd.Stderr = &w.Stdout, &w.Log
	var err error
	if w.Process, err = servertest.Start(cmd, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		w.Kill()
		if t.Failed() {
			t.Logf("log of a worker in %s:\n%s%s", language, w.Stdout.String(), w.Log.String())
		}
	})
	return w
}
