package e2e

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/client"
)

// buildCaseServices returns the services of clients/cases/connections.json. The README there has their contract.
func buildCaseServices(t *testing.T) sagaPrograms {
	const dir = "./testdata/clients/service/"
	python, out := clientTool(t, "PYTHON"), filepath.Join(t.TempDir(), "service")
	compile(t, "go", "build", "-o", out, dir)
	return sagaPrograms{
		"go":         {out},
		"typescript": {"node", dir + "service.cjs", clientTool(t, "TYPESCRIPT")},
		"python":     {python, "-B", dir + "service.py"},
		"asyncio":    {python, "-Bu", dir + "service_asyncio.py"},
		"java":       compileJava(t, dir+"Service.java", "Service"),
	}
}

// A caseService appends to one stream, follows it, and works on it in a group of the same name.
type caseService struct {
	*sagaWorker
	run    *sagaRun
	stream string
	stdin  io.Writer
}

func startCaseService(r *sagaRun, programs sagaPrograms, language, address string, group client.Group) *caseService {
	group.Prefix = group.Name
	if err := r.db.CreateGroup(r.Context(), group); err != nil {
		r.Fatal(err)
	}
	cmd := programs.command(r.T, language, nil, address, group.Name)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		r.Fatal(err)
	}
	s := &caseService{sagaWorker: startWorker(r.T, language, cmd), run: r, stream: group.Name, stdin: stdin}
	r.workers[group.Name] = s.sagaWorker
	return s
}

func (s *caseService) tell(line string) {
	if _, err := fmt.Fprintln(s.stdin, line); err != nil {
		s.run.Fatal(err)
	}
}

// said returns how often the service has printed a line.
func (s *caseService) said(line string) int { return strings.Count(s.stdout.String(), line+"\n") }

func (s *caseService) await(lines ...string) {
	for _, line := range lines {
		s.run.await(s.language+" prints "+line, func() bool { return s.said(line) > 0 })
	}
}

// wantOutcome waits until the append of an event has ended.
func (s *caseService) wantOutcome(want, name string) {
	s.run.await(s.language+" has appended "+name, func() bool {
		return s.said("stored "+name)+s.said("refused "+name)+s.said("unknown "+name) > 0
	})
	if s.said(want+" "+name) == 0 {
		s.run.Fatalf("the outcome of %s is not %q", name, want)
	}
}

// finish lets the handler of the event Slow go on, and wants it to have run once.
func (s *caseService) finish() {
	s.tell("finish")
	s.run.awaitDone(s.stream)
	s.await("done Slow")
	if runs := s.said("begun Slow"); runs != 1 {
		s.run.Errorf("%s has begun a healthy job %d times", s.language, runs)
	}
}
