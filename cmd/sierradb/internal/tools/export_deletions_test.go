package tools

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core"
	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/internal/testkit/slowtest"
	"sierradb/node"
)

// A migration moves a store that a seed changes.
type migration struct {
	*testing.T
	random         *rand.Rand
	from, to       string
	source, target *client.Client
	flags          []string // of each export
	ids            []uuid.UUID
	withGaps       map[string]bool // the streams that any export has listed as such
}

// TestExportAfter_EqualsAFullExport deletes in all ways, between the passes and during all but the last.
func TestExportAfter_EqualsAFullExport(t *testing.T) {
	t.Chdir(t.TempDir())
	for seed := range slowtest.LongSize(200, 6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m := newMigration(t, uint64(seed))
			m.change(30)
			piece := m.export(func() { m.change(2) })
			importLines(t, m.to, piece, cmdline.ExitOK, "appended", "--accept-gaps")
			for passesLeft := 1 + seed%3; passesLeft > 0; passesLeft-- {
				m.change(m.random.IntN(20))
				if seed == 0 && slowtest.Size(true, false) { // an event expires after a second at the earliest
					m.applyPolicy("a-", "MAXAGE", 1000, 0)
				} else if m.random.IntN(2) == 0 {
					m.applyPolicy("b-", "MAXLEN", 2, 2)
				}
				saveLines(t, "earlier.jsonl", piece)
				piece = m.export(func() { m.change(min(2, passesLeft-1)) }, "--after", "earlier.jsonl")
				if passesLeft > 1 {
					m.repeatDeletions(piece)
				} else if m.hasDeletedEvents() {
					importLines(t, m.to, piece, cmdline.ExitError, "the source has deleted event", "--accept-gaps")
					m.repeatDeletions(piece)
				}
				importLines(t, m.to, piece, cmdline.ExitOK, "appended", "--accept-gaps")
			}
			m.compare()
		})
	}
}

func newMigration(t *testing.T, seed uint64) *migration {
	founding := core.NewFounding(actor.NewRand(seed), 1)
	founding.Format = []segment.StoreFormat{segment.Format7, segment.Format8}[seed%2]
	m := &migration{T: t, random: rand.New(rand.NewPCG(seed, 0)), withGaps: make(map[string]bool)}
	m.from, m.to = serving(t, node.Options{Buckets: 4, Founding: founding}), serving(t, node.Options{Buckets: 2})
	m.source, m.target = clientAt(t, m.from), clientAt(t, m.to)
	if seed%4 == 3 {
		m.flags = []string{"--prefix", "b-", "--prefix", "b-1", "--prefix", "a-1"}
	}
	return m
}

func (m *migration) change(steps int) {
	for range steps {
		stream := fmt.Sprintf("%c-%d", 'a'+m.random.IntN(2), m.random.IntN(4))
		id := uuid.UUID{7, byte(len(m.ids) >> 8), byte(len(m.ids))}
		var command []any
		switch n := m.random.IntN(12); {
		case n == 0 && m.ids != nil:
			command = []any{"EERASE", m.ids[m.random.IntN(len(m.ids))]}
		case n == 1:
			command = []any{"ETRIM", stream, "MAXLEN", m.random.IntN(4)}
		case n == 2: // as forget does
			command = []any{"ETRIM", stream, "MAXLEN", 1, "ERASE"}
		default:
			command = []any{"EAPPEND", stream, "Moved", "EVENT_ID", id}
			m.ids = append(m.ids, id)
		}
		if _, err := m.source.Do(m.Context(), command...); !errors.Is(err, client.ErrNotFound) {
			must(m.T, err)
		}
	}
}

// applyPolicy has a retention policy for as long as it takes to leave so many events in each stream.
func (m *migration) applyPolicy(prefix, limit string, value, kept int) {
	do(m.T, m.from, "EKEEP", "PREFIX", prefix, limit, value, "FORCE")
	for isDone := false; !isDone; {
		isDone = true
		for stream, events := range m.streamsOf(m.source) {
			isDone = isDone && (!strings.HasPrefix(stream, prefix) || len(events) <= kept)
		}
	}
	do(m.T, m.from, "EKEEP", "PREFIX", prefix)
}

// export calls meanwhile before each write of the export.
func (m *migration) export(meanwhile func(), flags ...string) []string {
	out := &appendingWriter{appendMore: meanwhile}
	if code := Run(slices.Concat([]string{"export", "-a", m.from}, m.flags, flags), out, m.Output()); code != 0 {
		m.Fatalf("the export exits with %d", code)
	}
	lines := slices.Collect(strings.Lines(out.text.String()))
	header, _ := parseFrameLine([]byte(lines[0]), io.EOF)
	end, _ := parseFrameLine([]byte(lines[len(lines)-1]), io.EOF)
	for _, gap := range slices.Concat(header.Export.Gaps.Streams, end.End.Gaps.Streams) {
		m.withGaps[gap.Stream] = true
	}
	return lines
}

// repeatDeletions does what the guide says.
func (m *migration) repeatDeletions(piece []string) {
	for _, d := range deletedIn(piece) {
		command := []any{"ETRIM", d.Stream, "MAXLEN", 0}
		if d.ID != nil {
			command = []any{"EERASE", *d.ID}
		} else if d.Before != nil {
			kept, found, err := m.target.Get(m.Context(), *d.Before)
			must(m.T, err)
			if found {
				command = []any{"ETRIM", d.Stream, "MINVERSION", kept.Version}
			}
		}
		if _, err := m.target.Do(m.Context(), command...); !errors.Is(err, client.ErrNotFound) {
			must(m.T, err)
		}
	}
}

// streamsOf returns the events that a store shows, without the erased ones.
func (m *migration) streamsOf(db *client.Client) map[string][]client.Event {
	streams := make(map[string][]client.Event)
	for e, err := range db.Follow(m.Context(), client.All().UntilEnd(), client.Start) {
		must(m.T, err)
		if !e.IsErased() {
			streams[e.Stream] = append(streams[e.Stream], e)
		}
	}
	return streams
}

// exportedIDs returns the ids in a full export, by stream.
func (m *migration) exportedIDs(addr string) map[string][]uuid.UUID {
	ids := make(map[string][]uuid.UUID)
	for _, line := range exported(m.T, addr, m.flags...) {
		var e eventRef
		must(m.T, json.Unmarshal([]byte(line), &e))
		ids[e.Stream] = append(ids[e.Stream], e.ID)
	}
	return ids
}

// hasDeletedEvents says whether the target shows an event that the source has deleted.
func (m *migration) hasDeletedEvents() bool {
	kept := m.exportedIDs(m.from)
	imported := slices.Concat(slices.Collect(maps.Values(m.exportedIDs(m.to)))...)
	all := slices.Concat(slices.Collect(maps.Values(kept))...)
	return slices.ContainsFunc(imported, func(id uuid.UUID) bool { return !slices.Contains(all, id) })
}

// compare demands the same events in both stores, and that the exports have named each stream that got other versions.
func (m *migration) compare() {
	if got, want := m.exportedIDs(m.to), m.exportedIDs(m.from); !reflect.DeepEqual(got, want) {
		m.Fatalf("the target has %v, want %v", got, want)
	}
	original := m.streamsOf(m.source)
	for stream, events := range m.streamsOf(m.target) {
		if last := len(events) - 1; events[last].Version != original[stream][last].Version && !m.withGaps[stream] {
			m.Errorf("stream %s is renumbered, and no export has listed its gap", stream)
		}
	}
}

// The first export can't name a stream without events, so the second one has to.
func TestExportAfter_ListsTheGapOfARevivedStream(t *testing.T) {
	t.Chdir(t.TempDir())
	source, target := servingCustomer(t), serving(t, node.Options{Buckets: 1})
	do(t, source, "ETRIM", "customer", "MAXLEN", 0)
	first := exportedWithFrame(t, source)
	do(t, source, "EAPPEND", "customer", "Back")
	importLines(t, target, exportedAfter(t, source, first), cmdline.ExitError, customerHasGaps)
}

func TestExportAfter_NamesOnlyStreamsThatItsUserMayRead(t *testing.T) {
	t.Chdir(t.TempDir())
	users, err := access.Parse("default read=own-* write=* delete=*\n")
	must(t, err)
	source := serving(t, node.Options{Buckets: 1, Users: users})
	first := exportedWithFrame(t, source, "--prefix", "own-")
	for _, stream := range []string{"own-1", "secret-1"} {
		do(t, source, "EAPPEND", stream, "Made")
		do(t, source, "ETRIM", stream, "MAXLEN", 0)
	}
	if got := deletedIn(exportedAfter(t, source, first, "--prefix", "own-")); len(got) != 1 || got[0].Stream != "own-1" {
		t.Errorf("the export lists %v", got)
	}
	end, _ := parseFrameLine([]byte(first[len(first)-1]), io.EOF)
	for _, prefix := range []string{"", "own", "secret-"} {
		_, err := clientAt(t, source).Do(t.Context(), "ESTREAMS", "PREFIX", prefix, "DELETED", end.End.Began)
		if !errors.Is(err, client.ErrNoPerm) {
			t.Errorf("a listing with the prefix %q: %v", prefix, err)
		}
	}
}
