package clients

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
)

// A shop is an application of testdata/clients/frameworks, with the code that a client's README prints. Its
// request /STREAM adds a row to the table requests, pays a cent, waits for the read model, and returns the total.
type shop struct {
	*testing.T
	dir, database string
	environment   []string
	admin         *modelProgram // has one connection, and so keeps its advisory lock
	db            *client.Client
}

const (
	shopStreams = 4
	// shopFaults makes the fifth write of a handler fail, and lets the test hold a handler inside its transaction.
	shopFaults = `CREATE SEQUENCE writes;
		CREATE FUNCTION fault() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			PERFORM pg_advisory_xact_lock_shared(1);
			IF nextval('writes') = 5 THEN RAISE 'a passing failure'; END IF;
			RETURN NEW;
		END $$;
		CREATE TRIGGER fault AFTER INSERT OR UPDATE ON totals FOR EACH ROW EXECUTE FUNCTION fault()`
)

func runModelFrameworks(t *testing.T, programs modelPrograms, pg *postgresServer) {
	python := e2e.ClientTool(t, "PYTHON")
	for _, framework := range []string{"SQLAlchemy", "Django"} {
		t.Run(framework, func(t *testing.T) {
			s := newShop(t, programs, pg, framework, "Where the runner runs")
			s.migrate(python)
			gunicorn := []string{python, "-m", "gunicorn", "--preload", "--workers=2", "--threads=2", "shop.web",
				"--bind"}
			address := s.failOver([]string{python, "run_sales.py"}, gunicorn)
			s.wantTotals(address, 3, 8)
			s.migrate(python, "NEXT_RELEASE=1")
			s.sql("execute", "SELECT note FROM requests")
			s.wantTotals(address, 8, 13)
		})
	}
	t.Run("Spring", func(t *testing.T) {
		s := newShop(t, programs, pg, "Spring")
		s.sql("execute", shopTables)
		java := compileJava(t, filepath.Join(s.dir, "Sales.java"), "Shop", os.Getenv("CLASSPATH"))
		s.wantTotals(s.failOver(java, java), 3, 13)
	})
	runModelORMs(t, programs, pg)
}

func newShop(t *testing.T, programs modelPrograms, pg *postgresServer, sections ...string) *shop {
	name, events := strings.ToLower(sections[0]), e2e.Start(t, "", "--set", "segment.size_bytes=1048576")
	s := &shop{T: t, dir: t.TempDir(), database: pg.url("postgres"), admin: programs.start(t, "go_sql")}
	s.db = newModelWriter(t, events.Addr)
	s.sql("execute", "CREATE DATABASE "+name)
	s.database = strings.Replace(s.database, "/postgres?", "/"+name+"?", 1)
	host, port, _ := net.SplitHostPort(pg.addr)
	s.environment = append(servertest.Environ(), "HOME="+s.dir, "EVENTS="+events.Addr,
		"PGHOST="+host, "PGPORT="+port, "PGUSER=postgres", "PGDATABASE="+name)
	folder := cmp.Or(map[string]string{"drizzle": "typescript", "kysely": "typescript"}[name], name)
	s.ok(os.CopyFS(s.dir, os.DirFS("../testdata/clients/frameworks/"+folder)))
	for _, heading := range sections {
		s.addCodeOf(heading)
	}
	return s
}

// addCodeOf appends each piece of code in a section of a client's README to the file that its first line names.
func (s *shop) addCodeOf(heading string) {
	var pages string
	for _, folder := range []string{"client", "clients/java", "clients/python", "clients/typescript"} {
		pages += e2e.ReadPage(s.T, "../../../../"+folder+"/README.md")
	}
	_, section, found := strings.Cut(pages, "\n### "+heading)
	if !found {
		s.Fatalf("no README has the section %q", heading)
	}
	section, _, _ = strings.Cut(section, "\n##")
	for _, code := range regexp.MustCompile("(?s)```\\w+\n(?:#|//) (\\S+)(.*?)```").FindAllStringSubmatch(section, -1) {
		file := filepath.Join(s.dir, code[1])
		before, _ := os.ReadFile(file) // most files are new
		s.ok(os.WriteFile(file, append(before, code[2]...), 0o600))
	}
}

func (s *shop) ok(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *shop) sql(do, statement string) string {
	s.Helper()
	return s.admin.must(s.T, modelRequest{Do: do, Database: s.database, SQL: statement})
}

func (s *shop) command(line ...string) *exec.Cmd {
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Dir = s.dir
	cmd.Env = s.environment
	return cmd
}

// migrate generates a migration, and applies it.
func (s *shop) migrate(python string, settings ...string) {
	cmd := s.command(python, "migrate.py")
	cmd.Env = append(settings, cmd.Env...)
	if said, err := cmd.CombinedOutput(); err != nil {
		s.Fatalf("migrate: %v\n%s", err, said)
	}
}

func (s *shop) launch(line ...string) *servertest.Process {
	var log e2e.LogBuffer
	cmd := s.command(line...)
	cmd.Stderr = &log
	p, err := servertest.Start(cmd, "")
	s.ok(err)
	s.Cleanup(func() {
		p.Signal(syscall.SIGTERM) // a kill would leave the workers of gunicorn
		<-p.Exited
		if strings.Contains(log.String(), "have written nothing") {
			s.Error("the runner has not seen the writes of the recipe")
		}
		if s.Failed() {
			s.Log(log.String())
		}
	})
	return p
}

// failOver pays three cents into each stream, while a runner meets a failure, loses its connections, and is killed
// inside a transaction. It returns the address of the server that has the other instances.
func (s *shop) failOver(runner, server []string) (address string) {
	s.sql("execute", shopFaults)
	s.payEach()
	s.payEach()
	first := s.launch(runner...)
	await := func(query string) {
		awaitModels(s.T, query, func() bool { return first.Ended(0) || s.sql("query", query) == "true" })
		if first.Ended(0) {
			s.Fatal("the runner has ended")
		}
	}
	await(fmt.Sprintf("SELECT (sum(cents) >= %d)::text FROM totals", 2*shopStreams))
	s.sql("execute", `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
		WHERE datname = current_database() AND pid <> pg_backend_pid()`)
	s.sql("execute", "SELECT pg_advisory_lock(1)")
	s.payEach()
	address = e2e.FreeAddr(s.T)
	await("SELECT (count(*) > 0)::text FROM pg_locks WHERE locktype = 'advisory' AND NOT granted")
	s.launch(append(server, address)...)
	await("SELECT (count(*) > 1)::text FROM pg_locks WHERE NOT granted") // a rival waits for the checkpoint
	first.Kill()
	s.sql("execute", "SELECT pg_advisory_unlock(1)")
	awaitModels(s.T, "the server listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return address
}

func (s *shop) payEach() {
	for i := range shopStreams {
		paid := client.NewEvent{Stream: fmt.Sprint("order-", i), Name: "Paid", Payload: []byte(`{"cents": 1}`)}
		_, err := s.db.Append(s.Context(), paid)
		s.ok(err)
	}
}

// wantTotals raises the total of each stream by concurrent requests. Each must see its own payment, and keep its row.
func (s *shop) wantTotals(address string, from, to int) {
	s.sql("execute", "DELETE FROM requests")
	web := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: modelsPatience}
	var customers sync.WaitGroup
	for i := range shopStreams {
		customers.Go(func() {
			for want := from + 1; want <= to; want++ {
				reply, err := web.Post(fmt.Sprintf("http://%s/order-%d", address, i), "", nil)
				if err != nil {
					s.Error(err)
					return
				}
				total, _ := io.ReadAll(reply.Body)
				reply.Body.Close()
				if string(total) != fmt.Sprint(want) {
					s.Errorf("order-%d has the total %.200q, want %d", i, total, want)
					return
				}
			}
		})
	}
	customers.Wait()
	got := s.sql("query", "SELECT (SELECT sum(cents) FROM totals) || ' ' || count(*) FROM requests")
	if want := fmt.Sprint(shopStreams*to, shopStreams*(to-from)); got != want {
		s.Fatalf("the cents and the requests are %s, want %s", got, want)
	}
}
