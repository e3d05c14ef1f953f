package clients

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/uuid"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
)

var exampleLanguages = []string{"go", "typescript", "python", "java"}

// An exampleProgram is the web service of one language in the folder examples.
type exampleProgram struct {
	language, dir    string
	start, unitTests []string
}

func buildExample(t *testing.T, language string) exampleProgram {
	dir := exampleSource(t, language)
	if language == "typescript" {
		saveDecisionOfREADME(t, dir)
	}
	return buildExampleIn(t, language, dir)
}

// exampleSource returns the folder of a service. That of TypeScript is a copy, which has the libraries.
func exampleSource(t *testing.T, language string) string {
	if language == "typescript" {
		return e2e.ClientTool(t, "TYPESCRIPT_EXAMPLE")
	}
	return "../../../../examples/" + language
}

func buildExampleIn(t *testing.T, language, dir string) exampleProgram {
	p := exampleProgram{language: language, dir: dir}
	python := e2e.ClientTool(t, "PYTHON")
	switch language {
	case "go":
		p.start, p.unitTests = []string{filepath.Join(t.TempDir(), "courses")}, []string{"go", "test", "."}
		e2e.Compile(t, "go", "-C", p.dir, "build", "-o", p.start[0])
	case "typescript":
		p.start, p.unitTests = []string{"node", "--import", "tsx", "src/main.ts"}, []string{"npm", "test"}
	case "python":
		p.start = []string{python, "-B", "-m", "courses"}
		p.unitTests = []string{python, "-B", "-m", "pytest", "-q", "-p", "no:cacheprovider"}
	case "java":
		p.start = buildJavaExample(t, p.dir) // .ci/java runs its unit tests, with Maven
	}
	return p
}

// buildJavaExample compiles the service together with the sources of the client.
func buildJavaExample(t *testing.T, dir string) []string {
	out, jdk := t.TempDir(), e2e.ClientTool(t, "JDK")
	libraries := filepath.Join(e2e.ClientTool(t, "JAVA_EXAMPLE"), "*")
	sources, _ := filepath.Glob(dir + "/src/main/java/courses/*.java") // it fails only for an invalid pattern
	javac := []string{
		jdk + "/bin/javac", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-proc:none", "-parameters",
		"-cp", libraries, "-sourcepath", javaSources + "main/java", "-d", out,
	}
	e2e.Compile(t, append(javac, sources...)...)
	classpath := out + ":src/main/resources:" + libraries
	return []string{
		jdk + "/bin/java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classpath, "courses.Application",
	}
}

// decisionOfREADME is a file in the copy of the example in TypeScript, whose unit tests check its types.
const decisionOfREADME = "test/readme.ts"

func saveDecisionOfREADME(t *testing.T, dir string) {
	program := `import { Aggregate, eventType, evolver, on, SierraDB } from 'sierradb';
		import { z } from 'zod';
		const [db, requestId] = [new SierraDB(process.argv[2]), process.argv[3]!];
		` + e2e.Fenced(t, e2e.ReadPage(t, e2e.Readme), "ts") + "db.close();"
	if err := os.WriteFile(filepath.Join(dir, decisionOfREADME), []byte(program), 0o600); err != nil {
		t.Fatal(err)
	}
}

func (p exampleProgram) command(t *testing.T, line []string, settings ...string) *exec.Cmd {
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Dir = p.dir
	path := "PATH=" + filepath.Dir(e2e.Binary(t)) + ":" + os.Getenv("PATH")
	cmd.Env = slices.Concat(servertest.Environ(), []string{path, "SIERRADB=", "DATABASE_URL=", "SECRET="}, settings)
	return cmd
}

// An exampleService is a running instance.
type exampleService struct {
	*e2e.SagaWorker
	url string
}

var listening = regexp.MustCompile(`listening on (http://127\.0\.0\.1:\d+)\n`)

func (p exampleProgram) serve(t *testing.T, settings ...string) exampleService {
	t.Helper()
	cmd := p.command(t, p.start, append([]string{"PORT=0", "DATA=" + t.TempDir()}, settings...)...)
	servertest.LeadGroup(cmd)
	s := exampleService{SagaWorker: e2e.StartWorker(t, p.language, cmd)}
	t.Cleanup(func() {
		if !s.Ended(0) {
			servertest.KillGroup(cmd) // the service may have started a server
		}
	})
	awaitModels(t, "the service listens", func() bool { return s.Ended(0) || listening.MatchString(s.Stdout.String()) })
	found := listening.FindStringSubmatch(s.Stdout.String())
	if found == nil {
		t.Fatal("the service has ended at its start")
	}
	s.url = found[1]
	return s
}

func (s exampleService) stop(t *testing.T) {
	t.Helper()
	s.Signal(syscall.SIGTERM)
	want := 0
	if s.Language == "java" {
		want = 128 + int(syscall.SIGTERM) // as any JVM after its shutdown hooks
	}
	if !s.Ended(e2e.Patience) || s.Cmd.ProcessState.ExitCode() != want {
		t.Fatalf("after SIGTERM, the service does not end with exit code %d: %v", want, s.Cmd.ProcessState)
	}
}

// An exampleRequest is a method and a path, as in "GET /courses", with a body and two optional headers.
type exampleRequest struct{ line, body, key, ifMatch string }

// post returns a request with a new Idempotency-Key.
func post(path, format string, args ...any) exampleRequest {
	return exampleRequest{line: "POST " + path, body: fmt.Sprintf(format, args...), key: uuid.NewString()}
}

type exampleReply struct {
	status     int
	body, etag string
}

var exampleClient = &http.Client{Timeout: 2 * e2e.Patience, Transport: &http.Transport{DisableKeepAlives: true}}

func (s exampleService) send(r exampleRequest) (exampleReply, error) {
	method, path, _ := strings.Cut(r.line, " ")
	request, err := http.NewRequest(method, s.url+path, strings.NewReader(r.body))
	if err != nil {
		return exampleReply{}, err
	}
	for name, value := range map[string]string{"Idempotency-Key": r.key, "If-Match": r.ifMatch} {
		if value != "" {
			request.Header.Set(name, value)
		}
	}
	if r.body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	response, err := exampleClient.Do(request)
	if err != nil {
		return exampleReply{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return exampleReply{response.StatusCode, string(body), response.Header.Get("ETag")}, err
}

// want sends a request, and checks the status, and that an error has its text.
func (s exampleService) want(t *testing.T, status int, r exampleRequest) exampleReply {
	t.Helper()
	reply, err := s.send(r)
	if err != nil {
		t.Fatalf("%s: %v", r.line, err)
	}
	var failure struct{ Error string }
	isExplained := json.Unmarshal([]byte(reply.body), &failure) == nil && failure.Error != ""
	if reply.status != status || status >= http.StatusBadRequest && !isExplained {
		t.Errorf("%s %.80s is answered %d %s, want %d", r.line, r.body, reply.status, reply.body, status)
	}
	return reply
}

// wantJSON gets a path, and compares the answer without regard to spaces and the order of keys.
func (s exampleService) wantJSON(t *testing.T, path, format string, args ...any) exampleReply {
	t.Helper()
	reply := s.want(t, http.StatusOK, exampleRequest{line: "GET " + path})
	if want := fmt.Sprintf(format, args...); canonicalJSON(reply.body) != canonicalJSON(want) {
		t.Errorf("%s is %s, want %s", path, reply.body, want)
	}
	return reply
}

func canonicalJSON(text string) string {
	var value any
	if json.Unmarshal([]byte(text), &value) != nil {
		return text
	}
	again, _ := json.Marshal(value)
	return string(again)
}
