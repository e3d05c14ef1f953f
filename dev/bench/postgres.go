package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"sierradb/internal/testkit/servertest"
)

// postgresSettings keep commits synced, and give the server the memory and the log that an operator would.
var postgresSettings = []string{
	"listen_addresses=127.0.0.1", "unix_socket_directories=", "fsync=on", "synchronous_commit=on",
	"max_connections=300", "shared_buffers=1GB", "maintenance_work_mem=1GB", "max_wal_size=8GB", "jit=off",
	"wal_level=minimal", "max_wal_senders=0",
}

// A postgres is a PostgreSQL server that the bench has started on loopback, with a new database cluster. It is loaded
// by pgbench, its own client.
type postgres struct {
	*servertest.Process
	bin string   // directory of its programs
	dir string   // of the cluster, and of scripts and logs
	env []string // with which its clients connect
	url string   // the same for drivers
}

// findPostgres returns the directory of PostgreSQL's programs, or "" if there is none.
func findPostgres(asked string, stderr io.Writer) (string, error) {
	switch asked {
	case "none":
		return "", nil
	case "auto":
		found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // Debian keeps them out of the PATH
		if path, err := exec.LookPath("initdb"); err == nil {
			found = append(found, path)
		}
		if len(found) == 0 {
			fmt.Fprintln(stderr, "bench: no initdb in PATH or /usr/lib/postgresql: PostgreSQL's columns stay empty")
			return "", nil
		}
		asked = filepath.Dir(found[len(found)-1])
	}
	path, err := findBinary("postgres", filepath.Join(asked, "initdb"))
	if err == nil {
		path, err = filepath.EvalSymlinks(path) // the other programs may have no links
	}
	return filepath.Dir(path), err
}

// postgresVersion returns the name and version of the server in a directory.
func postgresVersion(bin string) string {
	out, _ := exec.Command(filepath.Join(bin, "postgres"), "--version").Output()
	if words := strings.Fields(string(out)); len(words) > 2 {
		return "PostgreSQL " + words[2]
	}
	return "PostgreSQL of an unknown version"
}

// startPostgres starts a server, which ends with the table at the latest. It returns nil if there is no PostgreSQL.
func (b *bench) startPostgres(ctx context.Context) (*postgres, error) {
	// The server may run as another user, who can't enter the directory of the run.
	return b.startPostgresIn(ctx, filepath.Dir(b.dir))
}

func (b *bench) startPostgresIn(ctx context.Context, parent string) (p *postgres, err error) {
	if b.postgres == "" {
		return nil, nil
	}
	b.beside = append(b.beside, postgresVersion(b.postgres))
	p = &postgres{bin: b.postgres}
	b.stops = append(b.stops, p.stop)
	if p.dir, err = os.MkdirTemp(parent, "sierradb-bench-postgres-"); err != nil {
		return p, fmt.Errorf("make a directory for PostgreSQL: %w", err)
	}
	free, err := servertest.FreeAddresses(1)
	if err != nil {
		return p, err
	}
	host, port, err := net.SplitHostPort(free[0])
	if err != nil {
		return p, err
	}
	password := rand.Text()
	passwordFile := filepath.Join(p.dir, "password")
	data := filepath.Join(p.dir, "data")
	p.env = []string{"PGHOST=" + host, "PGPORT=" + port, "PGUSER=bench", "PGPASSWORD=" + password, "LC_ALL=C"}
	p.url = fmt.Sprintf("postgres://bench:%s@%s/postgres?sslmode=disable", password, free[0])
	if err := os.WriteFile(passwordFile, []byte(password), 0o600); err != nil {
		return p, err
	}
	// With SCRAM, logging in would take most of the time of a round.
	initdb := p.command(ctx, "initdb", "--pgdata", data, "--username", "bench", "--pwfile", passwordFile,
		"--auth", "md5", "--no-sync", "--locale", "C", "--encoding", "UTF8")
	server := p.command(context.WithoutCancel(ctx), "postgres", "-D", data, "-p", port)
	for _, setting := range postgresSettings {
		server.Args = append(server.Args, "-c", setting)
	}
	if err := dropRoot([]string{p.dir, passwordFile}, initdb, server); err != nil {
		return p, fmt.Errorf("PostgreSQL does not run as root: %w", err)
	}
	if _, err := outputOf(initdb); err != nil {
		return p, err
	}
	return p, p.start(ctx, server)
}

func (p *postgres) start(ctx context.Context, server *exec.Cmd) (err error) {
	if p.Process, err = servertest.Start(server, filepath.Join(p.dir, "output")); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startMax)
	defer cancel()
	return p.Await(ctx, func() error {
		_, err := p.sql(ctx, "postgres", "SELECT 1")
		return err
	})
}

// restart shuts the server down cleanly, and starts it again.
func (p *postgres) restart(ctx context.Context) error {
	p.Signal(syscall.SIGINT)
	if !p.Ended(stopMax) {
		return fmt.Errorf("PostgreSQL did not end within %s", stopMax)
	}
	server := p.command(context.WithoutCancel(ctx), "postgres", p.Cmd.Args[1:]...)
	server.SysProcAttr = p.Cmd.SysProcAttr
	return p.start(ctx, server)
}

// processes returns the ids of the server's processes, without those that are about to end.
func (p *postgres) processes(ctx context.Context) ([]int, error) {
	out, err := p.sql(ctx, "postgres",
		"SELECT pid FROM pg_stat_activity WHERE application_name <> 'psql' AND backend_type NOT LIKE '% worker'")
	ids := []int{p.Cmd.Process.Pid}
	for word := range strings.FieldsSeq(out) {
		id, err := strconv.Atoi(word)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, err
}

// stop ends the server and deletes its data.
func (p *postgres) stop() error {
	if p.Process != nil {
		p.Signal(syscall.SIGQUIT)
		if !p.Ended(stopMax) { // without the checkpoint that nobody needs
			p.Kill()
		}
	}
	return os.RemoveAll(p.dir)
}

func (p *postgres) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(p.bin, program), args...)
	cmd.Dir, cmd.Env = p.dir, p.env
	return cmd
}

func outputOf(cmd *exec.Cmd) (string, error) {
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", filepath.Base(cmd.Path), err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

// sql runs statements in a database and returns their rows, one on each line.
func (p *postgres) sql(ctx context.Context, database, statements string) (string, error) {
	cmd := p.command(ctx, "psql", "--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--set", "ON_ERROR_STOP=1",
		database)
	cmd.Stdin = strings.NewReader(statements)
	return outputOf(cmd)
}

// create makes a database and runs statements in it.
func (p *postgres) create(ctx context.Context, database, statements string) error {
	_, err := p.sql(ctx, "postgres", fmt.Sprintf("CREATE DATABASE %s;\n\\connect %[1]s\n%s", database, statements))
	return err
}

// A sample of PostgreSQL has its own times: each connection has a new process, which first has to fill its caches, and
// pgbench runs for whole seconds.
const (
	postgresWarm   = 400 * time.Millisecond
	postgresWindow = 800 * time.Millisecond
)

// load runs a script of pgbench in a closed loop on each connection, with prepared statements. The variable turn begins
// at 0.
func (p *postgres) load(ctx context.Context, database, script string, conns int) (s *sample, err error) {
	// The time of pgbench includes logging in, which takes long on a busy machine.
	for seconds := 2; seconds <= 128; seconds *= 2 {
		if s, err = p.loadFor(ctx, seconds, database, script, conns); !errors.Is(err, errShortLog) {
			break
		}
	}
	return s, err
}

var errShortLog = errors.New("pgbench has ended before the measurement")

func (p *postgres) loadFor(ctx context.Context, seconds int, database, script string, conns int) (*sample, error) {
	dir, err := os.MkdirTemp(p.dir, "load-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir) // what is left goes with the cluster
	cmd := p.command(ctx, "pgbench", "--no-vacuum", "--protocol", "prepared", "--file", "-",
		"--client", strconv.Itoa(conns), "--time", strconv.Itoa(seconds), "--random-seed", "rand",
		"--define", "turn=0",
		"--log", "--log-prefix", filepath.Join(dir, "log"), database)
	cmd.Stdin = strings.NewReader(script)
	if _, err := outputOf(cmd); err != nil {
		return nil, err
	}
	log, err := os.ReadFile(filepath.Join(dir, fmt.Sprint("log.", cmd.Process.Pid)))
	if err != nil {
		return nil, err
	}
	return sampleOfLog(string(log), postgresWarm, postgresWindow)
}

// sampleOfLog returns the sample of the transactions in a log of pgbench that have ended within a window.
func sampleOfLog(log string, warm, window time.Duration) (*sample, error) {
	s := &sample{elapsed: window, cpu: -1}
	var from, end time.Time
	for line := range strings.Lines(log) {
		var client, number, micros, script, second, micro int64
		if _, err := fmt.Sscan(line, &client, &number, &micros, &script, &second, &micro); err != nil {
			return nil, fmt.Errorf("pgbench has logged %q: %w", line, err)
		}
		end = time.Unix(second, 1000*micro)
		if from.IsZero() {
			from = end.Add(warm)
		}
		if !end.Before(from) && end.Before(from.Add(window)) {
			s.count++
			s.latency.record(time.Duration(micros) * time.Microsecond)
		}
	}
	if end.Before(from.Add(window)) {
		return nil, errShortLog
	}
	return s, nil
}
