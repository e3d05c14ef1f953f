package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"sierradb/cmd/process"
)

// rebuildRows is the name of the rows that import, export and read a whole store.
const rebuildRows = "rebuild"

// A rebuild is one run of those rows.
type rebuild struct {
	*bench
	history
	text     strings.Builder
	cleanups []func() error
}

// rebuild measures the tools and the clients, and returns the tables.
func (b *bench) rebuild(ctx context.Context, where string) (_ string, err error) {
	r := &rebuild{bench: b}
	defer func() {
		for _, cleanup := range r.cleanups {
			err = errors.Join(err, cleanup())
		}
	}()
	dir, err := os.MkdirTemp(b.dir, rebuildRows)
	if err != nil {
		return "", err
	}
	r.cleanups = append(r.cleanups, func() error { return os.RemoveAll(dir) })
	if r.history, err = writeHistory(dir, b.rebuildEvents); err != nil {
		return "", err
	}
	fmt.Fprintf(&r.text, "`%s` on %s.\n\n", b.command, where)
	few, err := r.tools(ctx)
	if err != nil {
		return "", err
	}
	many, _, err := r.imported(ctx, b.binary, 32)
	if err == nil {
		err = r.readers(ctx, few, many)
	}
	return r.text.String(), err
}

// tools writes the table of imports and exports. It returns the server that has imported the history.
func (r *rebuild) tools(ctx context.Context) (*server, error) {
	type system struct {
		name    string
		in, out *sample
	}
	s, in, err := r.imported(ctx, r.binary, 4)
	if err != nil {
		return nil, err
	}
	out, err := r.export(ctx, r.binary, s)
	if err != nil {
		return nil, err
	}
	systems := []system{{"SierraDB", in, out}}
	if r.beforePath != "" {
		in, out, err := r.olderTools(ctx)
		if err != nil {
			return nil, fmt.Errorf("--before: %w", err)
		}
		systems = append(systems, system{olderName(r.beforePath), in, out})
	}
	if r.postgres != "" {
		in, out, err := r.copyThroughPostgres(ctx)
		if err != nil {
			return nil, err
		}
		systems = append(systems, system{"PostgreSQL, `COPY`", in, out})
	}
	fmt.Fprintf(&r.text, "Events a second, with %s events in 4 buckets:\n\n"+
		"| system | import | first row / this row | export | first row / this row |\n| --- | ---: | ---: | ---: | ---: |\n",
		thousands(float64(r.rebuildEvents)))
	for _, s := range systems {
		fmt.Fprintf(&r.text, "| %s | %s | %.2f | %s | %.2f |\n", s.name, thousands(s.in.rate(true)),
			in.rate(true)/s.in.rate(true), thousands(s.out.rate(true)), out.rate(true)/s.out.rate(true))
	}
	return s, nil
}

// olderName returns the name of an older server for a table, which may outlive the next release. "make bench" calls
// the binary sierradb-COMMIT.
func olderName(path string) string {
	if commit, ok := strings.CutPrefix(filepath.Base(path), "sierradb-"); ok {
		return "SierraDB " + commit
	}
	return "SierraDB, older release"
}

func (r *rebuild) olderTools(ctx context.Context) (in, out *sample, err error) {
	binary, err := findBinary("before", r.beforePath)
	if err != nil {
		return nil, nil, err
	}
	s, in, err := r.imported(ctx, binary, 4)
	if err == nil {
		out, err = r.export(ctx, binary, s)
	}
	if err != nil {
		return nil, nil, err
	}
	return in, out, s.discard()
}

// imported starts a server, and imports the history with the tool of the same binary.
func (r *rebuild) imported(ctx context.Context, binary string, buckets int) (*server, *sample, error) {
	r.runs++
	settings := append([]string{bucketCount(buckets)}, r.settings...)
	s, err := startSierra(ctx, binary, filepath.Join(r.dir, fmt.Sprint(rebuildRows, r.runs)), settings)
	if err != nil {
		return nil, nil, err
	}
	r.cleanups = append(r.cleanups, s.discard)
	got, err := r.timeTool(exec.CommandContext(ctx, binary, "import", "--address", s.addr, r.lines), s.pid())
	s.awaitIdle(ctx)
	return s, got, err
}

// export exports the history to a file, and checks that the file has the lines that were imported.
func (r *rebuild) export(ctx context.Context, binary string, s *server) (_ *sample, err error) {
	file, err := os.Create(r.lines + ".exported")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, file.Close(), os.Remove(file.Name())) }()
	cmd := exec.CommandContext(ctx, binary, "export", "--address", s.addr)
	cmd.Stdout = file
	got, err := r.timeTool(cmd, s.pid())
	if err != nil {
		return nil, err
	}
	return got, sameLines(file.Name(), r.lines)
}

// copyThroughPostgres loads the history into PostgreSQL and writes it to a file again.
func (r *rebuild) copyThroughPostgres(ctx context.Context) (in, out *sample, err error) {
	pg, err := startPostgres(ctx, r.postgres, filepath.Dir(r.dir))
	defer func() { err = errors.Join(err, pg.stop()) }()
	if err == nil {
		err = pg.create(ctx, "history", streamTable("json"))
	}
	if err != nil {
		return nil, nil, err
	}
	const columns = "id, stream, version, name, time, payload"
	exported := r.rows + ".exported"
	run := func(format, file string) (*sample, error) {
		statement := fmt.Sprintf(format, columns, strings.ReplaceAll(file, "'", "''"))
		return r.timeTool(pg.command(ctx, "psql", "--dbname=history", "--no-psqlrc", "--command", statement), 0)
	}
	if in, err = run(`\copy events (%s) FROM '%s'`, r.rows); err != nil {
		return nil, nil, err
	}
	_, err = pg.sql(ctx, "history", "VACUUM ANALYZE; CHECKPOINT; ALTER DATABASE history SET timezone = UTC")
	if err != nil {
		return nil, nil, err
	}
	if out, err = run(`\copy (SELECT %s FROM events ORDER BY position) TO '%s'`, exported); err != nil {
		return nil, nil, err
	}
	return in, out, errors.Join(sameLines(exported, r.rows), os.Remove(exported))
}

// timeTool runs a program that handles each event once. pid is that of its server, or 0.
func (r *rebuild) timeTool(cmd *exec.Cmd, pid int) (*sample, error) {
	var complaints strings.Builder
	cmd.Stderr = &complaints
	if cmd.Env == nil {
		cmd.Env = process.Environ()
	}
	name := filepath.Base(cmd.Path) + " " + cmd.Args[1]
	began, before := time.Now(), cpuTime(pid)
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("%s: %w: %s", name, err, &complaints)
	}
	s := &sample{
		items: uint64(r.rebuildEvents), elapsed: time.Since(began), serverCPU: cpuBetween(before, cpuTime(pid)),
		clientCPU: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(),
	}
	r.report(name, s)
	return s, nil
}

// report shows a sample while the rows are measured.
func (r *rebuild) report(name string, s *sample) {
	fmt.Fprintf(r.stderr, "%s, %s: %s/s; µs of the client %.1f", rebuildRows, name, thousands(s.rate(true)),
		perUnit(s.clientCPU, float64(s.items)))
	if cost := perUnit(s.serverCPU, float64(s.items)); cost >= 0 {
		fmt.Fprintf(r.stderr, ", of the server %.1f", cost)
	}
	fmt.Fprintln(r.stderr)
}
