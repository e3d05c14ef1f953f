package clients

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

// buildCaseServices returns the services of clients/cases/connections.json. The README there has their contract.
func buildCaseServices(t *testing.T) e2e.SagaPrograms {
	const dir = "../testdata/clients/service/"
	python, out := e2e.ClientTool(t, "PYTHON"), filepath.Join(t.TempDir(), "service")
	e2e.Compile(t, "go", "build", "-o", out, dir)
	return e2e.SagaPrograms{
		"go":         {out},
		"typescript": {"node", dir + "service.cjs", e2e.ClientTool(t, "TYPESCRIPT")},
		"python":     {python, "-B", dir + "service.py"},
		"asyncio":    {python, "-Bu", dir + "service_asyncio.py"},
		"java":       compileJava(t, dir+"Service.java", "Service"),
	}
}

// A caseService appends to one stream, follows it, and works on it in a group of the same name.
type caseService struct {
	*e2e.SagaWorker
	run    *e2e.SagaRun
	stream string
	stdin  io.Writer
}

func startCaseService(r *e2e.SagaRun, programs e2e.SagaPrograms, language, address string,
	group client.Group,
) *caseService {
	group.Prefix = group.Name
	group.From = client.Beginning
	if err := r.DB.CreateGroup(r.Context(), group); err != nil {
		r.Fatal(err)
	}
	cmd := programs.Command(r.T, language, nil, address, group.Name)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		r.Fatal(err)
	}
	s := &caseService{SagaWorker: e2e.StartWorker(r.T, language, cmd), run: r, stream: group.Name, stdin: stdin}
	r.Workers[group.Name] = s.SagaWorker
	return s
}

func (s *caseService) tell(line string) {
	if _, err := fmt.Fprintln(s.stdin, line); err != nil {
		s.run.Fatal(err)
	}
}

// said returns how often the service has printed a line.
func (s *caseService) said(line string) int { return strings.Count(s.Stdout.String(), line+"\n") }

func (s *caseService) await(lines ...string) {
	for _, line := range lines {
		s.run.Await(s.Language+" prints "+line, func() bool { return s.said(line) > 0 })
	}
}

// wantOutcome waits until the append of an event has ended.
func (s *caseService) wantOutcome(want, name string) {
	s.run.Await(s.Language+" has appended "+name, func() bool {
		return s.said("stored "+name)+s.said("refused "+name)+s.said("unknown "+name) > 0
	})
	if s.said(want+" "+name) == 0 {
		s.run.Fatalf("the outcome of %s is not %q", name, want)
	}
}

// finish lets the handler of the event Slow go on, and wants it to have run once.
func (s *caseService) finish() {
	s.tell("finish")
	s.run.AwaitDone(s.stream)
	s.await("done Slow")
	if runs := s.said("begun Slow"); runs != 1 {
		s.run.Errorf("%s has begun a healthy job %d times", s.Language, runs)
	}
}
