package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"sierradb/commands/resp3"
	"sierradb/dev/bench/internal/bulk"
	"sierradb/internal/testkit/servertest"
	"sierradb/vfs"
)

// ageRows is the name of the table that compares an old store with a young one, in --rows.
const ageRows = "age"

const (
	// Each of these prefixes has a sixteenth of the streams.
	expiredPrefix, limitedPrefix = "order-0", "order-f"

	ageLength  = 7    // events of each stream
	ageDepth   = 64   // of the pipelines of appends
	askedMax   = 5000 // questions of a round
	ageTagEach = 100  // one in so many events has a tag of its own
)

// agePatches give a store of millions of events as many index files as one of billions has, and let retention policies
// make a round each second. They also put off the scrub after a start: it has a fixed rate, so it would end at once in
// the young store, and count towards each request of the old one.
var agePatches = []servertest.Patch{
	{File: "core/store.go", Source: "package core",
		Edits: map[string]string{"tableEvents = 1 << 17": "tableEvents = 1024"}},
	{File: "node/options.go", Source: "package node",
		Edits: map[string]string{"= time.Hour\n\tDefault": "= time.Second\n\tDefault"}},
	{File: "node/internal/upkeep/scrub.go", Source: "package upkeep",
		Edits: map[string]string{"scrubDelay = 60 *": "scrubDelay = 86400 *"}},
}

// smallCache keeps the cache for index files at 1 MiB. A larger one would hide in the heap what grows with a store.
var smallCache = servertest.Patch{
	File: "node/memory.go", Source: "package node",
	Edits: map[string]string{"(store, least+left*2/3)": "(store, min(least, 1<<20))"},
}

// An age measures processor time and bytes, which other load on the machine affects less than it does the clock.
type age struct {
	*bench
	subjects       []*subject // the young store and the old one
	withSmallCache string     // the binary of such a server
}

// ageTable compares what the same work costs in a young store and in an old one.
func (b *bench) ageTable(ctx context.Context) (text string, err error) {
	own := *b
	own.settings = slices.Concat([]string{bucketCount(1), "limits.memory=256MiB", "scrub.days=0",
		"sweep.bytes_per_second=1GiB"}, b.settings)
	a := &age{bench: &own}
	if own.binary, err = buildPatched(ctx, filepath.Join(b.dir, "aged"), agePatches...); err != nil {
		return "", err
	}
	a.withSmallCache, err = buildPatched(ctx, filepath.Join(b.dir, "small-cache"), append(agePatches, smallCache)...)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, a.discard()) }()
	for i, events := range b.ageSizes {
		s, err := newSubject(bulk.Options{
			Events: events, Streams: events / ageLength, Even: true, Seed: 1, Buckets: 1, SegmentSize: 1 << 20,
			TagEach: ageTagEach, Trimmed: true,
		}, filepath.Join(b.dir, fmt.Sprintf("age-%d", i)))
		if err != nil {
			return "", err
		}
		a.subjects = append(a.subjects, s)
		if err := a.prepareOnce(ctx, s); err != nil {
			return "", fmt.Errorf("prepare the store of %s: %w", s, err)
		}
	}
	g := newGrid("events", thousands(float64(b.ageSizes[0])), thousands(float64(b.ageSizes[1])), "old over young")
	for _, r := range a.rows() {
		if err := a.addRow(ctx, g, r); err != nil {
			return "", err
		}
	}
	return g.String(), nil
}

// addRow measures the two stores in turns.
func (a *age) addRow(ctx context.Context, g *grid, r ageRow) error {
	var values [2][]float64
	for round := range r.rounds {
		for i, s := range a.subjects {
			v, err := r.measure(ctx, s)
			if err = errors.Join(err, ctx.Err()); err != nil {
				return fmt.Errorf("%s, %s: %w", r.name, s, err)
			}
			values[i] = append(values[i], v)
			fmt.Fprintf(a.stderr, "%s, %s, round %d: %s\n", r.name, s, round+1, figure(v))
		}
	}
	g.add(r.name, medians(values[0]), medians(values[1]), figure(median(values[1])/median(values[0])))
	return nil
}

// discard ends the servers and removes their stores.
func (a *age) discard() (err error) {
	for _, s := range a.subjects {
		s.unpin()
		err = errors.Join(err, s.stop(), os.RemoveAll(s.dir))
	}
	return err
}

// buildPatched builds the server with some patches and profileSource, and returns its path.
func buildPatched(ctx context.Context, path string, patches ...servertest.Patch) (string, error) {
	dir := filepath.Dir(path)
	file, err := overlay(ctx, dir)
	for _, p := range patches {
		if err == nil {
			file, err = p.Overlay(ctx, dir, file)
		}
	}
	if err != nil {
		return "", err
	}
	return path, servertest.Build(ctx, path, servertest.Server, "-overlay", file)
}

// prepareOnce takes a copy of the store that an earlier run has prepared, if --age-stores names a directory for that.
func (a *age) prepareOnce(ctx context.Context, s *subject) error {
	if a.ageStores == "" {
		return a.prepare(ctx, s)
	}
	kept := filepath.Join(a.ageStores, strconv.Itoa(s.contents.Events()))
	_, err := os.Stat(kept)
	if err == nil {
		return os.CopyFS(s.data(), os.DirFS(kept))
	}
	if err = errors.Join(a.prepare(ctx, s), s.stop()); err != nil {
		return err
	}
	temp := kept + vfs.TempSuffix
	if err = errors.Join(os.RemoveAll(temp), os.CopyFS(temp, os.DirFS(s.data()))); err != nil {
		return err
	}
	return os.Rename(temp, kept)
}

// prepare loads a store, trims streams, lets others expire, and waits for compaction and the index.
func (a *age) prepare(ctx context.Context, s *subject) error {
	began := time.Now()
	if err := loadStore(ctx, s.contents, s.data(), a.stderr); err != nil {
		return err
	}
	if _, err := a.restart(ctx, s); err != nil { // this start makes the index
		return err
	}
	files, err := vfs.OpenOS(s.data())
	if err = errors.Join(err, s.awaitMerges(ctx), s.stop()); err != nil {
		return err
	}
	fmt.Fprintf(a.stderr, "age, %s: indexed after %.0f s\n", s, time.Since(began).Seconds())
	if err := s.contents.Trim(files, time.Now().UnixMilli()); err != nil {
		return err
	}
	if _, err := a.restart(ctx, s); err != nil {
		return err
	}
	fmt.Fprintf(a.stderr, "age, %s: trimmed after %.0f s\n", s, time.Since(began).Seconds())
	wait(ctx, time.Second) // until the events are old enough
	if _, err := s.asker.Do("EKEEP", "PREFIX", expiredPrefix, "MAXAGE", "1000"); err != nil {
		return err
	}
	if err := s.awaitCompaction(ctx); err != nil {
		return err
	}
	_, err = s.asker.Do("EKEEP", "PREFIX", expiredPrefix)
	err = errors.Join(err, s.awaitMerges(ctx))
	fmt.Fprintf(a.stderr, "age, %s: compacted after %.0f s\n", s, time.Since(began).Seconds())
	return err
}

// An ageRow says how a row is measured.
type ageRow struct {
	name    string
	rounds  int
	measure ageMeasure
}

type ageMeasure func(context.Context, *subject) (float64, error)

// rows are measured in this order: reads are compared with what was loaded, so they come before all changes.
func (a *age) rows() []ageRow {
	n := a.rounds
	return []ageRow{
		{"start, ms", n, a.restart},
		{"`ESCAN` of a stream right after the start, µs", 1, a.each(1, (*subject).scanKept)},
		{"`EGET`, µs", n, a.warm(a.each(1, (*subject).get))},
		{"`ESCAN` of a stream, µs", n, a.warm(a.each(1, (*subject).scanKept))},
		{"a page of `ESTREAMS`, µs", n, a.each(1, (*subject).page)},
		{"`ESTREAMS` over expired streams, µs", n, a.each(1, (*subject).expiredPage)},
		{"erase an event with a tag of its own, MB read and written", 1, a.erase},
		{"a later round of `MAXLEN`, ms", 1, a.laterRound},
		{"`EGET` of an unknown id, µs", n, a.warm(a.atMost(ageDepth*askedMax, ageDepth, (*subject).getUnknown))},
		{"append with a random id to a new stream, µs", n, a.each(ageDepth, (*subject).appendNew)},
		{"append with a condition on a new tag, µs", n, a.each(ageDepth, (*subject).appendUnless)},
		{"append by one waiting client, µs", n, a.each(1, func(s *subject) question { return s.append(s.kept()) })},
		{"`ETRIM`, µs", n, a.each(1, (*subject).trim)},
		{"heap after a start and some load, with a cache of 1 MiB, MB", 1, a.heap},
		{"append with a random id to a new stream, with that cache, µs", n, a.each(ageDepth, (*subject).appendNew)},
		{"second backup, MB read and written", 1, a.secondBackup},
		{"the same without the heads of the segments, MB", 1, a.backupWithoutHeads},
		{"first start of that backup, restored, ms", 1, a.startRestored},
		{"entries a second, with 2 and with 200 busy groups", 1, a.busyGroups},
	}
}

// cpu returns the processor time that the server has used.
func (s *subject) cpu() time.Duration { return cpuTime(s.server.pid()) }

// restart returns the processor time of a start after a clean stop, in milliseconds.
func (a *age) restart(ctx context.Context, s *subject) (float64, error) {
	if err := s.stop(); err != nil {
		return 0, err
	}
	if _, err := s.start(ctx, a.binary, a.settings); err != nil {
		return 0, err
	}
	used := s.cpu()
	s.server.awaitIdle(ctx)
	return micros(used) / 1000, nil
}

// each returns what measures the server's processor time for one question, in microseconds. So many are sent at once.
func (a *age) each(depth int, next func(*subject) question) ageMeasure {
	return a.atMost(askedMax, depth, next)
}

// atMost is each with a limit for the questions of a round.
func (a *age) atMost(most, depth int, next func(*subject) question) ageMeasure {
	return func(ctx context.Context, s *subject) (float64, error) {
		before, asked := s.cpu(), 0
		for end := time.Now().Add(a.window()); asked == 0 || asked < most && time.Now().Before(end); asked += depth {
			var questions []question
			var commands []byte
			for i := range depth {
				questions = append(questions, next(s))
				commands = append(commands, questions[i].command...)
			}
			if err := errors.Join(s.asker.Send(commands), ctx.Err()); err != nil {
				return 0, err
			}
			for _, q := range questions {
				v, err := s.asker.Result()
				if err == nil {
					err = q.check(v)
				}
				if err != nil {
					return 0, err
				}
			}
		}
		return micros(s.cpu()-before) / float64(asked), nil
	}
}

// warm fills the caches before the first round, as the first minutes of a server's work do. The young store's are full
// after a moment, so a row would otherwise compare the disk with memory.
func (a *age) warm(measure ageMeasure) ageMeasure {
	isWarm := make(map[*subject]bool)
	return func(ctx context.Context, s *subject) (float64, error) {
		if !isWarm[s] {
			isWarm[s] = true
			if err := a.fillCaches(ctx, s); err != nil {
				return 0, err
			}
		}
		return measure(ctx, s)
	}
}

// fillCaches reads the files, and asks for random streams and ids, so that the server has its segments and filters.
// It also pins the files: some hosts reclaim pages that were idle for seconds, which are only those of the old store.
func (a *age) fillCaches(ctx context.Context, s *subject) error {
	scanAny := func(s *subject) question {
		return question{s.scanKept().command, func(resp3.Value) error { return nil }} // earlier rows may have changed it
	}
	err := errors.Join(s.read(ctx), s.pin())
	for _, next := range []func(*subject) question{scanAny, (*subject).getUnknown} {
		for i := 0; i < a.rounds && err == nil; i++ {
			_, err = a.atMost(s.contents.Streams(), ageDepth, next)(ctx, s)
		}
	}
	return err
}

// poll calls done until it returns true or an error.
func poll(ctx context.Context, done func() (bool, error)) error {
	for ctx.Err() == nil {
		if ok, err := done(); ok || err != nil {
			return err
		}
		wait(ctx, 100*time.Millisecond)
	}
	return ctx.Err()
}

// awaitCompaction asks for a compaction, and waits until all deletions so far have left the files.
func (s *subject) awaitCompaction(ctx context.Context) error {
	end, err := s.asker.Do("EPREAD", "*", "FROM", "LATEST", "COUNT", "0")
	if err != nil {
		return err
	}
	position := field(end, "position").Text()
	return poll(ctx, func() (bool, error) {
		v, err := s.asker.Do("EDELETED", position, "NOW")
		done, _ := field(v, "done").Bool()
		return done, err
	})
}

// traffic returns how many megabytes a process, and its children that have ended, have read and written.
func traffic(pid int) float64 {
	io := readProc(fmt.Sprintf("/proc/%d/io", pid))
	return (numberAfter(io, "rchar:") + numberAfter(io, "wchar:")) / 1e6
}

// erase returns the megabytes that it takes to remove one of the oldest events from the files.
func (a *age) erase(ctx context.Context, s *subject) (float64, error) {
	var ev bulk.Event
	_, expired := s.contents.Prefixed(expiredPrefix)
	for i := 0; ev.Stream < expired || s.contents.First(ev.Stream) > 0; i += ageTagEach {
		s.contents.Event(i, &ev)
	}
	before := traffic(s.server.pid())
	if _, err := s.asker.Do("EERASE", ev.ID.String()); err != nil {
		return 0, err
	}
	err := s.awaitCompaction(ctx)
	return traffic(s.server.pid()) - before, err
}

// laterRound returns the processor time of a round of a policy that finds one stream too long, in milliseconds.
func (a *age) laterRound(ctx context.Context, s *subject) (float64, error) {
	const rounds, length = 3, ageLength + 1
	if _, err := s.asker.Do("EKEEP", "PREFIX", limitedPrefix, "MAXLEN", strconv.Itoa(length)); err != nil {
		return 0, err
	}
	stream := s.contents.Streams() - 1 // the last that a round visits
	var before time.Duration
	for round := range 1 + rounds {
		for range length + 1 {
			if _, err := s.pose(s.append(stream)); err != nil {
				return 0, err
			}
		}
		err := poll(ctx, func() (bool, error) {
			v, err := s.asker.Do("ESCAN", s.contents.Stream(stream), "-", "+")
			return len(field(v, "events").Elems) == length, err
		})
		if err != nil {
			return 0, err
		}
		if round == 0 {
			before = s.cpu()
		}
	}
	used := s.cpu() - before
	_, err := s.asker.Do("EKEEP", "PREFIX", limitedPrefix)
	return micros(used) / 1000 / rounds, err
}

// busyGroups returns how many entries a second the log gets while groups follow one event a second: 2 groups in the
// young store, and 200 in the old one.
func (a *age) busyGroups(ctx context.Context, s *subject) (float64, error) {
	const seconds = 5
	groups := 200
	if s == a.subjects[0] {
		groups = 2
	}
	for g := range groups {
		if _, err := s.asker.Do("EGROUP", "CREATE", "group-"+strconv.Itoa(g), "FROM", "LATEST"); err != nil {
			return 0, err
		}
	}
	before, err := s.entries()
	if err != nil {
		return 0, err
	}
	if _, err := s.start(ctx, a.binary, a.settings); err != nil {
		return 0, err
	}
	for range seconds {
		began := time.Now()
		if _, err := s.pose(s.appendNew()); err != nil {
			return 0, err
		}
		for g := range groups {
			if err := s.work("group-" + strconv.Itoa(g)); err != nil {
				return 0, err
			}
		}
		wait(ctx, max(time.Second-time.Since(began), time.Second/2))
	}
	after, err := s.entries()
	return float64(after-before) / seconds, err
}
