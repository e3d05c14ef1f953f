package clients

import (
	"cmp"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/slowtest"
)

// modelsPatience only ends a test that is stuck.
const modelsPatience = 4 * e2e.Patience

// createCheckpoints stands for the migration of an application, since no runner creates its table.
const createCheckpoints = "CREATE TABLE IF NOT EXISTS sierradb_checkpoints " +
	"(name VARCHAR(64) PRIMARY KEY, position TEXT NOT NULL)"

// TestReadModels runs the read models of all clients on real databases.
func TestReadModels(t *testing.T) {
	slowtest.Long(t)
	e2e.ClientTool(t, "POSTGRES")
	t.Parallel()
	programs := buildModelPrograms(t)
	run := func(name string, test func(*testing.T, modelPrograms, *postgresServer)) {
		t.Run(name, func(t *testing.T) { test(t, programs, startPostgres(t)) })
	}
	var parts sync.WaitGroup
	parts.Go(func() { run("cases", runModelCases) })
	parts.Go(func() { run("faults", runModelFaults) })
	parts.Go(func() {
		run("changes", runModelChanges)
		run("recipe", runModelRecipe)
	})
	parts.Wait()
	run("frameworks", runModelFrameworks)
	run("split", runSplitDrill)
}

// clientDrivers has one driver for each client.
var clientDrivers = []string{"go_pgx", "python_psycopg", "python_asyncpg", "typescript_pg", "java_jdbc"}

// modelPrograms has the command for each database driver. clients/cases/README.md has their contract.
type modelPrograms map[string][]string

func buildModelPrograms(t *testing.T) modelPrograms {
	const dir = "../testdata/clients/readmodel/"
	python, out := e2e.ClientTool(t, "PYTHON"), filepath.Join(t.TempDir(), "models")
	e2e.Compile(t, "go", "-C", dir, "build", "-o", out, ".")
	java := compileJava(t, dir+"Models.java", "Models", os.Getenv("CLASSPATH"))
	programs := modelPrograms{
		"go_sql":    {out, "sql"},
		"go_pgx":    {out, "pgx"},
		"java_jdbc": slices.Insert(java, 1, "-Xmx128m"),
	}
	for _, driver := range []string{"psycopg", "psycopg_autocommit", "psycopg_async", "asyncpg", "sqlite3", "aiosqlite"} {
		programs["python_"+driver] = []string{python, "-B", dir + "models.py", driver}
	}
	for _, driver := range []string{"pg", "sqlite"} {
		programs["typescript_"+driver] = []string{"node", dir + "models.cjs", driver, e2e.ClientTool(t, "TYPESCRIPT")}
	}
	return programs
}

type modelRequest struct {
	Do       string   `json:"do"`
	Address  string   `json:"address,omitempty"`
	Database string   `json:"database,omitempty"`
	Model    string   `json:"model,omitempty"`
	Prefix   string   `json:"prefix,omitempty"`
	Names    []string `json:"names,omitempty"`
	Tags     []string `json:"tags,omitempty"`
	Handler  string   `json:"handler,omitempty"`
	Erased   bool     `json:"erased,omitempty"`
	Notices  bool     `json:"notices,omitempty"`
	Stream   string   `json:"stream,omitempty"`
	Streams  []string `json:"streams,omitempty"`
	Stray    bool     `json:"stray,omitempty"`
	Key      string   `json:"key,omitempty"`
	ID       string   `json:"id,omitempty"`
	SQL      string   `json:"sql,omitempty"`
	Millis   int64    `json:"millis"`

	Cases        []string `json:"cases,omitempty"`
	Ignored      []string `json:"ignored,omitempty"`
	IgnoreOthers bool     `json:"ignore_others,omitempty"`

	AllowDeleted       bool `json:"allow_deleted,omitempty"`
	WithoutOnForgotten bool `json:"without_on_forgotten,omitempty"`
}

type modelReply struct {
	Gives any
	Error string
}

// A modelProgram is a running program, which serves one request after the other.
type modelProgram struct {
	*servertest.Process
	driver   string
	log      *e2e.LogBuffer
	requests *json.Encoder
	replies  *json.Decoder
}

func (programs modelPrograms) start(t *testing.T, driver string) *modelProgram {
	cmd := exec.Command(programs[driver][0], programs[driver][1:]...)
	var log e2e.LogBuffer
	cmd.Stderr = &log
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	started, err := servertest.Start(cmd, "")
	if err := cmp.Or(inErr, outErr, err); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		started.Kill()
		if said := log.String(); t.Failed() {
			t.Logf("the end of the log of %s:\n%s", driver, said[max(0, len(said)-1500):])
		}
	})
	return &modelProgram{started, driver, &log, json.NewEncoder(in), json.NewDecoder(out)}
}

func (p *modelProgram) send(r modelRequest) {
	r.Millis = cmp.Or(r.Millis, modelsPatience.Milliseconds())
	p.requests.Encode(r) // receive reports a program that has ended
}

func (p *modelProgram) receive() (reply modelReply) {
	defer time.AfterFunc(modelsPatience+e2e.Patience, p.Kill).Stop()
	if err := p.replies.Decode(&reply); err != nil {
		reply.Error = "no reply: " + err.Error()
	}
	return reply
}

func (p *modelProgram) ask(r modelRequest) modelReply {
	p.send(r)
	return p.receive()
}

// must returns the result of a request, if that is a text.
func (p *modelProgram) must(t *testing.T, r modelRequest) string {
	t.Helper()
	reply := p.ask(r)
	if reply.Error != "" {
		t.Fatalf("%s: %s %s%s: %s", p.driver, r.Do, r.Model, r.SQL, reply.Error)
	}
	text, _ := reply.Gives.(string)
	return text
}

// awaitModels is eventually for conditions that are costly to ask for.
func awaitModels(t *testing.T, what string, isTrue func() bool) {
	t.Helper()
	limit, tick := time.After(modelsPatience), time.Tick(50*time.Millisecond)
	for !isTrue() {
		select {
		case <-limit:
			t.Fatalf("waited in vain until %s", what)
		case <-tick:
		}
	}
}

func newModelWriter(t *testing.T, addresses string) *client.Client {
	db, err := client.New(client.Options{Addr: addresses, Retry: client.Retry{For: modelsPatience}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}
