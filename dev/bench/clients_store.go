package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"sierradb/client"
	"sierradb/internal/base/shell"
	"sierradb/internal/testkit/servertest"
)

const (
	orderCents   = 9
	storedPrefix = "order-" // of the streams that a store has before the first measurement, and of its tags

	// lineage is the metadata of an event that was appended with once.
	lineage = `{"$causationId":"6f1c2a52-0c4e-4a4b-9d0b-3b1f6c1d2e3f",` +
		`"$correlationId":"6f1c2a52-0c4e-4a4b-9d0b-3b1f6c1d2e3f"}`
)

// orderOf returns the JSON of an order with a size of at least 20 bytes. A small order has only two fields.
func orderOf(size int) string {
	const (
		small = `{"cents":%d,"pad":"%s"}`
		full  = `{"customer":"customer-123","cents":%d,"currency":"EUR","pad":"%s",` +
			`"items":[{"sku":"A-1","quantity":2},{"sku":"B-2","quantity":1}]}`
	)
	format := full
	if size < len(fmt.Sprintf(full, orderCents, "")) {
		format = small
	}
	return fmt.Sprintf(format, orderCents, strings.Repeat("x", size-len(fmt.Sprintf(format, orderCents, ""))))
}

// A featureStore is SierraDB or Redis with the data of one feature.
type featureStore struct {
	*cluster
	conn   *servertest.Conn
	order  string
	unread int // replies to the commands of add
	err    error
}

// startFeatureStore starts a server, or returns nil if binary is "".
func (b *bench) startFeatureStore(ctx context.Context, binary string, k kind, f feature) (_ *featureStore, err error) {
	if binary == "" {
		return nil, nil
	}
	if binary, err = b.withSlowSyncs(binary); err != nil {
		return nil, err
	}
	s := &featureStore{cluster: b.newCluster(binary), order: orderOf(b.eventBytes)}
	if k == redis {
		err = s.startRedis(ctx, false)
	} else {
		err = s.startSingle(ctx)
	}
	if err != nil {
		return nil, err
	}
	if s.conn, err = s.nodes[0].connect(ctx); err != nil {
		return nil, err
	}
	return s, s.fillFor(f)
}

// withSlowSyncs returns a program that runs a server with the delay of --sync-delay.
func (b *bench) withSlowSyncs(binary string) (string, error) {
	if b.syncDelay == 0 {
		return binary, nil
	}
	if _, err := exec.LookPath("strace"); err != nil {
		return "", fmt.Errorf("--sync-delay needs strace: %w", err)
	}
	script := fmt.Sprintf("#!/bin/sh\nexec strace -D -f --seccomp-bpf -qq -o /dev/null -e trace=fdatasync "+
		"-e inject=fdatasync:delay_exit=%d %s \"$@\"\n", b.syncDelay.Microseconds(), shell.Word(binary))
	path := filepath.Join(b.dir, fmt.Sprint("slow-", b.newRun()))
	return path, os.WriteFile(path, []byte(script), 0o700)
}

func (s *featureStore) isRedis() bool { return s.nodes[0].kind == redis }

// add sends a command in a pipeline. The next flush returns its error.
func (s *featureStore) add(words ...string) {
	const depth = 500
	s.conn.Add(words...)
	s.unread++
	if s.unread == depth {
		s.flush()
	}
}

func (s *featureStore) flush() error {
	if s.err == nil {
		s.err = s.conn.Flush()
	}
	for ; s.unread > 0 && s.err == nil; s.unread-- {
		_, s.err = s.conn.Result()
	}
	return s.err
}

func (s *featureStore) fillFor(f feature) error {
	switch {
	case f.workload == "worker" && s.isRedis():
		s.add("CONFIG", "SET", "appendfsync", "everysec") // SierraDB does not sync for each acknowledgement either
	case f.workload == "tags" && !s.isRedis():
		for n := range f.stored.events() {
			tag := storedPrefix + strconv.Itoa(n%f.stored.streams)
			s.add("EAPPEND", fmt.Sprint("{school}", n%7), "Ordered", "PAYLOAD", s.order, "TAG", tag)
		}
		return s.flush()
	}
	if err := s.fill(storedPrefix, f.stored); err != nil {
		return err
	}
	const tail = 50 // events after a snapshot, which are too few for another one
	if f.workload == "load-snapshots" && f.stored.length > tail {
		return s.addSnapshot(storedPrefix+"0", f.stored.length-tail)
	}
	return nil
}

// fill appends orders one by one.
func (s *featureStore) fill(prefix string, l layout) error {
	for n := range l.events() {
		stream := prefix + strconv.Itoa(n%l.streams)
		switch {
		case !s.isRedis():
			s.add("EAPPEND", stream, "Ordered", "PAYLOAD", s.order, "METADATA", lineage)
		case l.isFeed:
			s.add("XADD", prefix, "*", "stream", stream, "name", "Ordered", "data", s.order, "metadata", lineage)
		default:
			s.add("XADD", stream, fmt.Sprint(1+n/l.streams, "-0"), "name", "Ordered", "data", s.order, "metadata", lineage)
		}
	}
	return s.flush()
}

// addSnapshot stores the state after the first events of a stream, as all clients do.
func (s *featureStore) addSnapshot(stream string, events int) error {
	key, state, last := "snapshot-{"+stream+"}", strconv.Itoa(events*orderCents), strconv.Itoa(events-1)
	if s.isRedis() {
		s.add("SET", key, fmt.Sprintf(`{"state":%s,"version":%d}`, state, events))
		return s.flush()
	}
	page, err := s.conn.Do("ESCAN", stream, last, last)
	if err != nil {
		return err
	}
	id := field(field(page, "events").Elems[0], "event_id").Text()
	metadata := fmt.Sprintf(`{"stream":%q,"revision":"total-1","version":%s,"id":%q}`, stream, last, id)
	s.add("EAPPEND", key, "Snapshot", "PAYLOAD", state, "METADATA", metadata)
	return s.flush()
}

func (s *featureStore) createGroup(r *request) error {
	if s.isRedis() {
		s.add("XGROUP", "CREATE", r.Prefix, r.Name, "0", "MKSTREAM")
	} else {
		s.add("EGROUP", "CREATE", r.Name, "PREFIX", r.Prefix, "FROM", "LATEST")
	}
	return s.flush()
}

// awaitWorkers waits until all workers have asked for jobs.
func (s *featureStore) awaitWorkers(ctx context.Context, r request) error {
	ctx, cancel := context.WithTimeout(ctx, startMax)
	defer cancel()
	return s.nodes[0].Await(ctx, func() error {
		workers, err := s.conn.Do("EGROUP", "CONSUMERS", r.Name)
		if err == nil && len(workers.Elems) < r.Callers {
			err = fmt.Errorf("%d of %d workers have asked for jobs", len(workers.Elems), r.Callers)
		}
		return err
	})
}

// tidy drops what would burden the next measurement.
func (s *featureStore) tidy(f feature, r request) error {
	if s.isRedis() && f.stored.events() == 0 {
		s.add("FLUSHALL")
	} else if f.hasGroup() {
		s.add("EGROUP", "DROP", r.Name)
	}
	return s.flush()
}

// settle waits for the server's work in the background, such as that on the index.
func (s *featureStore) settle(ctx context.Context) {
	awaitIdle(ctx, s.nodes, 5*time.Millisecond, time.Second)
}

// featureTables returns the SQL for the tables of the read models, and for the events with tags.
func featureTables(order string, tags int) string {
	return client.CheckpointTableSQL + fmt.Sprintf(`;
CREATE TABLE orders (id text PRIMARY KEY, cents int NOT NULL);
CREATE TABLE events (position bigserial PRIMARY KEY, id uuid, stream text, version int, name text, time timestamptz,
	tag text, payload bytea);
CREATE INDEX ON events (tag, position);
INSERT INTO events (id, stream, version, name, time, tag, payload)
	SELECT gen_random_uuid(), 'school' || n %% 7, n / 7, 'Ordered', now(), '%s' || n %% %d, '%s'
	FROM generate_series(0, %d) n;
VACUUM ANALYZE events;
`, storedPrefix, tags, order, tags*taggedEvents-1)
}
