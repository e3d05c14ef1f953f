package clients

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/health"
	"sierradb/internal/testkit/proxytest"
	"sierradb/internal/testkit/servertest"
)

// A modelCase is one of clients/cases/read-models.json.
type modelCase struct {
	Name    string
	Drivers string
	Archive bool
	Steps   []modelStep
}

type modelStep struct {
	modelRequest
	Send        []string
	Name        string
	Text        string
	Count       int
	Gives       string
	Fails       string
	Least, Most float64
	SameClient  bool `json:"same_client"`
}

func runModelCases(t *testing.T, programs modelPrograms, pg *postgresServer) {
	text, err := os.ReadFile("../../../../clients/cases/read-models.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []modelCase
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&cases); err != nil {
		t.Fatal(err)
	}
	var drivers sync.WaitGroup // they wait most of their time, so -parallel should not limit them
	defer drivers.Wait()
	for driver := range programs {
		drivers.Go(func() {
			t.Run(driver, func(t *testing.T) { runDriverCases(t, programs, driver, pg, cases) })
		})
	}
}

func runDriverCases(t *testing.T, programs modelPrograms, driver string, pg *postgresServer, cases []modelCase) {
	r := modelCaseRun{program: programs.start(t, driver), database: pg.url("postgres"), concat: "string_agg"}
	isSQLite, runsAll := strings.Contains(driver, "sqlite"), slices.Contains(clientDrivers, driver)
	if isSQLite {
		r.database = filepath.Join(t.TempDir(), "models.db")
		r.concat = "group_concat"
	} else { // a schema of its own, since a case drops the table of checkpoints
		create := fmt.Sprintf("CREATE USER %s SUPERUSER", driver)
		r.program.must(t, modelRequest{Do: "execute", Database: r.database, SQL: create})
		r.program.must(t, modelRequest{Do: "execute", Database: r.database, SQL: "CREATE SCHEMA " + driver})
		r.database = pg.url(driver)
	}
	if runsAll {
		r.waiter = programs.start(t, driver)
		r.archived = e2e.Launch(t, filepath.Join(t.TempDir(), "data"), "--set", "bucket.count=1",
			"--set", "backup.to="+t.TempDir(), "--set", "backup.interval_ms=200")
	}
	for i, c := range cases {
		if runsAll || c.Drivers == "all" || c.Drivers == "postgres" && !isSQLite {
			r.prefix = fmt.Sprint(driver, "_", i)
			t.Run(c.Name, func(t *testing.T) { r.run(t, c) })
		}
	}
}

type modelCaseRun struct {
	program, waiter *modelProgram
	database        string
	concat          string      // the function of SQL that joins texts
	prefix          string      // of the names of the case's models
	archived        *e2e.Server // starts early, because an archive proves nothing in its first 20 seconds
	server          *e2e.Server
	db              *client.Client
	address         string                  // to which the program is connected
	models          map[string]modelRequest // that the program's client has, by name
	defined         modelRequest            // last
	failure         string                  // the error of the last step that had one
}

func (r *modelCaseRun) run(t *testing.T, c modelCase) {
	if c.Archive {
		r.archived.AwaitPing(t)
		r.connect(t, r.archived)
	} else {
		r.connect(t, e2e.Start(t, "", "--set", "segment.size_bytes=1048576"))
	}
	defer r.program.must(t, modelRequest{Do: "close"})
	r.program.must(t, modelRequest{Do: "execute", Database: r.database, SQL: createCheckpoints})
	for i, s := range c.Steps {
		s.Database = r.database
		s.Model = r.prefix + s.Model
		s.SQL = strings.ReplaceAll(s.SQL, "MODEL", s.Model)
		s.ID = strings.ReplaceAll(s.ID, "MARKED", markedEvent)
		reply := r.take(t, s)
		r.failure = cmp.Or(reply.Error, r.failure)
		if !regexp.MustCompile(cmp.Or(s.Fails, "^$")).MatchString(reply.Error) {
			t.Fatalf("step %d, %s: got the error %q, want %q", i, s.Do, reply.Error, s.Fails)
		}
		if strings.Contains(reply.Error, "secret") {
			t.Fatalf("step %d, %s: the error quotes data: %s", i, s.Do, reply.Error)
		}
		if got, _ := reply.Gives.(string); got != s.Gives {
			t.Fatalf("step %d, %s: got %q, want %q", i, s.Do, got, s.Gives)
		}
		if lag, _ := reply.Gives.(float64); lag < s.Least || lag > s.Most {
			t.Fatalf("step %d: the lag is %v s, want %v to %v", i, lag, s.Least, s.Most)
		}
	}
}

func (r *modelCaseRun) connect(t *testing.T, s *e2e.Server) {
	r.server = s
	r.db = newModelWriter(t, s.Addr)
	r.connectProgram(t, s.Addr)
}

func (r *modelCaseRun) connectProgram(t *testing.T, address string) {
	r.address = address
	r.models = map[string]modelRequest{}
	r.program.must(t, modelRequest{Do: "connect", Address: address})
}

// define takes a second definition of a model for a new release, because one client refuses two handlers for a name.
func (r *modelCaseRun) define(t *testing.T, s modelStep) modelReply {
	if s.Fails != "" {
		return r.program.ask(s.modelRequest)
	}
	if _, isDefined := r.models[s.Model]; isDefined && !s.SameClient {
		others := r.models
		delete(others, s.Model)
		r.program.must(t, modelRequest{Do: "close"})
		r.connectProgram(t, r.address)
		for name, other := range others {
			r.program.must(t, other)
			r.models[name] = other
		}
	}
	const form = "CREATE TABLE IF NOT EXISTS %s (stream TEXT, version INT, name TEXT CHECK (name <> 'Poison'))"
	r.program.must(t, modelRequest{Do: "execute", Database: r.database, SQL: fmt.Sprintf(form, s.Model)})
	r.defined = s.modelRequest
	r.models[s.Model] = s.modelRequest
	return r.program.ask(s.modelRequest)
}

func (r *modelCaseRun) take(t *testing.T, s modelStep) modelReply {
	switch s.Do {
	case "":
		r.send(t, s.Send)
	case "fill":
		events := slices.Repeat([]client.NewEvent{{Stream: s.Stream, Name: "Filled"}}, s.Count)
		events[s.Count-1].Name = cmp.Or(s.Name, "Filled")
		if _, err := r.db.AppendAll(t.Context(), events...); err != nil {
			t.Fatal(err)
		}
	case "define":
		return r.define(t, s)
	case "rows":
		query := fmt.Sprintf("SELECT %s(stream || ':' || name, ' ') FROM %s", r.concat, s.Model)
		rows := r.program.must(t, modelRequest{Do: "query", Database: r.database, SQL: query})
		return modelReply{Gives: summarizeRows(strings.Fields(rows))}
	case "paste":
		statement := skipStatement.FindString(r.failure)
		if statement == "" {
			return modelReply{Error: "no statement in: " + r.failure}
		}
		for part := range strings.SplitSeq(statement, "; ") {
			r.program.must(t, modelRequest{Do: "execute", Database: r.database, SQL: part})
		}
	case "stored":
		return modelReply{Gives: r.stored(t)}
	case "named":
		awaitModels(t, "a connection has the model's name", func() bool {
			list, _ := r.db.Do(t.Context(), "CLIENT", "LIST")
			return strings.Contains(list.Text(), " name="+s.Model+" ")
		})
	case "reported":
		wanted := regexp.MustCompile(strings.ReplaceAll(s.Text, "MARKED", markedEvent))
		awaitModels(t, "the server has the report "+s.Text, func() bool { return wanted.MatchString(r.reported(t, s.Model)) })
	case "logged":
		wanted := regexp.MustCompile(strings.ReplaceAll(s.Text, "MODEL", s.Model))
		awaitModels(t, "the log has "+s.Text, func() bool { return wanted.MatchString(r.program.log.String()) })
	case "not_logged":
		if text := strings.ReplaceAll(s.Text, "MODEL", s.Model); strings.Contains(r.program.log.String(), text) {
			t.Fatalf("the log has %q", text)
		}
	case "freeze":
		r.server.Signal(servertest.Suspend)
		awaitModels(t, "the server is suspended", func() bool { return isSuspended(r.server.Cmd.Process.Pid) })
	case "thaw":
		r.server.Signal(servertest.Resume)
	case "restore":
		r.server.Stop(t)
		to := filepath.Join(t.TempDir(), "restored")
		e2e.WantTool(t, 0, "", "restore", "--before", markedEvent, r.server.Dir, to)
		r.program.must(t, modelRequest{Do: "close"})
		r.connect(t, e2e.Start(t, to, r.server.Args...))
	case "split":
		r.server = e2e.SplitInPlace(t, r.server)
	case "refuse_all_buckets":
		r.program.must(t, modelRequest{Do: "close"})
		r.connectProgram(t, proxytest.Start(t, r.server.Addr, refuseAllBuckets))
	case "wait_again":
		before := r.commands(t)
		reply := r.program.ask(modelRequest{Do: "wait", Model: s.Model})
		if sent := r.commands(t) - before - 1; sent > s.Count {
			t.Errorf("the wait has sent %d commands, want at most %d", sent, s.Count)
		}
		return reply
	case "begin_wait":
		r.beginWait(t)
	case "end_wait":
		defer r.waiter.must(t, modelRequest{Do: "close"})
		return r.waiter.receive()
	case "wait":
		return waitInProgram(r.program, s)
	case "wait_elsewhere":
		r.connectWaiter(t)
		defer r.waiter.must(t, modelRequest{Do: "close"})
		s.Do = "wait"
		return waitInProgram(r.waiter, s)
	default:
		return r.program.ask(s.modelRequest)
	}
	return modelReply{}
}

// waitInProgram repeats a short wait, which on a slow machine may end before it has learnt what the step expects.
func waitInProgram(p *modelProgram, s modelStep) modelReply {
	for s.Millis > 0 && s.Millis < e2e.Patience.Milliseconds() {
		reply := p.ask(s.modelRequest)
		if reply.Error == "" || regexp.MustCompile(s.Fails).MatchString(reply.Error) {
			return reply
		}
		s.Millis *= 2
	}
	return p.ask(s.modelRequest)
}

// reported returns the code, the event and the error with which the server lists a model, or "".
func (r *modelCaseRun) reported(t *testing.T, model string) string {
	reply, err := r.db.Do(t.Context(), "ECLUSTER", "READERS")
	if err != nil {
		t.Fatal(err)
	}
	for _, reader := range health.ReadersIn(reply) {
		switch f := reader.Failure; {
		case strings.Contains(f.Error, "secret"):
			t.Fatalf("the report quotes data: %s", f.Error)
		case reader.Name == model && f.HasStopped():
			return f.Code + " " + f.Error
		case reader.Name == model && f.Code != "":
			return f.Code + " " + reader.EventID + " " + f.Error
		}
	}
	return ""
}

func (r *modelCaseRun) connectWaiter(t *testing.T) {
	r.waiter.must(t, modelRequest{Do: "connect", Address: r.server.Addr})
	r.waiter.must(t, r.defined)
}

// skipStatement matches the SQL with which STUCK offers to skip a transaction.
var skipStatement = regexp.MustCompile(
	`UPDATE \S+ SET position = '[^']*' WHERE name = '[^']*' AND position = '[^']*'|` +
		`(DELETE FROM [^;]*; )?INSERT INTO [^']*'[^']*', '[^']*'\)`)

// refuseAllBuckets fails the reads that one unavailable bucket would hold up.
func refuseAllBuckets(conn *proxytest.Conn, data []byte, isRequest bool) []byte {
	if isRequest && bytes.Contains(data, []byte("EPREAD\r\n$1\r\n*\r\n")) {
		fmt.Fprint(conn.Client, "-ERR the read needs all buckets\r\n")
		return nil
	}
	return data
}

const markedEvent = "3f2b8c1e-5d0b-4a53-9f0e-2f1d6a7b9c44"

func (r *modelCaseRun) send(t *testing.T, commands []string) {
	values := strings.NewReplacer("MARKED", markedEvent, "HOUR_AGO", fmt.Sprint(time.Now().Add(-time.Hour).UnixMilli()))
	c := e2e.Dial(t, r.server.Addr)
	defer c.Close()
	for _, command := range commands {
		if v, err := c.Do(strings.Fields(values.Replace(command))...); err != nil || v.IsError() {
			t.Fatalf("%s: %s, %v", command, v.Text(), err)
		}
	}
}

func (r *modelCaseRun) stored(t *testing.T) string {
	var rows []string
	for e, err := range r.db.Follow(t.Context(), client.All().UntilEnd(), client.Start) {
		if err != nil {
			t.Fatal(err)
		}
		rows = append(rows, e.Stream+":"+e.Name)
	}
	end, err := r.db.End(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if proof, err := r.db.Deleted(t.Context(), end, false); err != nil || !proof.Done {
		t.Errorf("deleted events are still in the files: %+v, %v", proof, err)
	}
	return summarizeRows(rows)
}

// commands returns how many the server has run.
func (r *modelCaseRun) commands(t *testing.T) int {
	info, err := r.db.Info(t.Context(), "stats")
	if err != nil {
		t.Fatal(err)
	}
	total, _ := strconv.Atoi(regexp.MustCompile(`total_commands_processed:(\d+)`).FindStringSubmatch(info)[1])
	return total
}

// beginWait returns once another process has sent so many commands that its wait must have fixed its end.
func (r *modelCaseRun) beginWait(t *testing.T) {
	own := 0
	commandsOfOthers := func() int {
		own++
		return r.commands(t) - own
	}
	before := commandsOfOthers()
	r.connectWaiter(t)
	r.waiter.send(modelRequest{Do: "wait", Model: r.defined.Model})
	awaitModels(t, "the wait polls", func() bool { return commandsOfOthers() >= before+10 })
}

// summarizeRows sorts rows, and writes three equal ones as row*3.
func summarizeRows(rows []string) string {
	counts := map[string]int{}
	for _, row := range rows {
		counts[row]++
	}
	rows = slices.Sorted(maps.Keys(counts))
	for i, row := range rows {
		if counts[row] > 1 {
			rows[i] = fmt.Sprint(row, "*", counts[row])
		}
	}
	return strings.Join(rows, " ")
}

// isSuspended looks at each thread of a process, because on a busy machine they go on for a while after the signal.
func isSuspended(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	return !slices.ContainsFunc(threads, func(name string) bool {
		status, err := os.ReadFile(name)
		return err == nil && !bytes.Contains(status, []byte("\nState:\tT"))
	})
}
