package node

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/repair"
	"sierradb/vfs"
)

// want sends a line and more words, and demands how the error begins, or no error for "".
func (c *talker) want(begin, line string, more ...string) resp3.Value {
	c.t.Helper()
	c.send(append(strings.Fields(line), more...)...)
	reply := c.next()
	if reply.IsError() != (begin != "") || begin != "" && !strings.HasPrefix(reply.Text(), begin) {
		c.t.Fatalf("%.100s is answered %.200s, expected %q", line, reply.String(), begin)
	}
	return reply
}

func TestCondition_Retries(t *testing.T) {
	c, id := openFiltered(t, 2), uuid.NewString()
	first := c.want("", "ETAPPEND UNLESS UNCHECKED TAG a {k} k Made TAG a TAG b EVENT_ID", id)
	for _, retry := range []string{
		"UNLESS UNCHECKED TAG a {k} k Made TAG b TAG a", "UNLESS UNCHECKED FROM 99 {k} k Made TAG a TAG b",
	} {
		if again := c.want("", "ETAPPEND "+retry+" EVENT_ID", id); again.String() != first.String() {
			t.Errorf("%s is answered %s, and the first attempt %s", retry, &again, &first)
		}
	}
	c.want("IDCONFLICT", "ETAPPEND UNLESS UNCHECKED TAG a {k} k Made TAG a EVENT_ID", id)
	c.want("MATCHED the event with sequence 0 ", "ETAPPEND UNLESS UNCHECKED TAG a {k} k Made TAG a TAG b")
	c.want("WRONGPOS", "ETAPPEND UNLESS UNCHECKED TAG a FROM 2 {k} k Made")
	c.want("WRONGVER", "ETAPPEND UNLESS UNCHECKED TAG a FROM 1 {k} k Made EXPECTED_VERSION empty")
	c.want("", "EERASE", id)
	c.want("", "ETAPPEND {k} k Made TAG other EVENT_ID", id) // nothing is left to compare
	if last := c.do("ESVER", "k"); last.Int != 0 {
		t.Errorf("the stream is at version %d", last.Int)
	}
}

func TestCondition_Deletions(t *testing.T) {
	c, id := openFiltered(t, 2), uuid.NewString()
	c.want("", "ETAPPEND {k} {k}a Made TAG a EVENT_ID "+id+" {k}b Made TAG b")
	c.want("", "EERASE", id)
	c.want("MATCHED the event with sequence 0 ", "ETAPPEND UNLESS UNCHECKED EVENTS $erased {k} k Other")
	c.want("MATCHED the event with sequence 0 ", "ETAPPEND UNLESS UNCHECKED PREFIX {k}a {k} k Other")
	c.want("MATCHED the event with sequence 1 ", "ETAPPEND UNLESS UNCHECKED TAG a OR EVENTS Made {k} k Other")
	c.want("", "ETRIM {k}b MAXLEN 0")
	c.want("", "ETAPPEND UNLESS UNCHECKED PREFIX {k}b {k} k Other")
	c.want("", "ETAPPEND UNLESS UNCHECKED TAG a OR TAG b OR EVENTS Made {k} k Other")
}

// The index does not know a prefix without a hyphen or a brace, so each event has to be read.
func TestCondition_LongSearch(t *testing.T) {
	small := slices.Repeat([]string{"k", "Made"}, 1100)
	large := slices.Repeat([]string{"k", "Made", "PAYLOAD", strings.Repeat("x", 1<<20)}, 10)
	for _, transactions := range [][][]string{{small}, {large, large}} {
		c := openFiltered(t, 1)
		for _, events := range transactions {
			c.want("", "EMAPPEND {k}", events...)
		}
		c.want("TOOLARGE", "ETAPPEND UNLESS UNCHECKED PREFIX other {k} k Made")
		c.want("", "ETAPPEND UNLESS UNCHECKED TAG other {k} k Made")
		var next int64
		for more := true; more; {
			page := c.do("EPREAD", "{k}", "FROM", strconv.FormatInt(next, 10), "PREFIX", "other")
			sequence, _ := page.Get("next_sequence")
			hasMore, _ := page.Get("has_more")
			more, _ = hasMore.Bool()
			next = sequence.Int
		}
		c.want("", "ETAPPEND UNLESS UNCHECKED PREFIX other FROM "+strconv.FormatInt(next, 10)+" {k} k Made")
	}
}

func TestDB_Condition(t *testing.T) {
	dir := t.TempDir()
	db, err := Open(dir, Options{Buckets: 1, Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	try := func(key uuid.UUID, tags event.Tags, unless event.Filter) error {
		_, err := db.Append(t.Context(), event.Transaction{
			Key: key, Events: []event.NewEvent{{Stream: "s", Name: "Made", Tags: tags}},
			Unless: &event.AppendCondition{Filter: unless, Unchecked: true},
		})
		return err
	}
	a, _ := event.NewTags("a")
	b, _ := event.NewTags("b")
	hasA, hasB := event.Filter{Tags: []string{"a"}}, event.Filter{Tags: []string{"b"}}
	if err := errors.Join(try(uuid.Max, a, hasA), try(uuid.Max, b, hasB)); err != nil {
		t.Fatal(err)
	}
	if m, ok := errors.AsType[*event.MatchedError](try(uuid.Max, b, hasB)); !ok || m.Sequence != 1 {
		t.Errorf("the second claim gets %v", m)
	}
	_, err = db.Append(t.Context(), event.Transaction{
		Events: []event.NewEvent{{Stream: "s", Name: "Made"}}, Unless: &event.AppendCondition{Filter: hasA},
	})
	if !errors.Is(err, event.ErrInvalid) {
		t.Errorf("a condition that no new event matches gets %v", err)
	}
	names := []string{"Z", "Y", "Made"}
	if err := try(uuid.Max, a, event.Filter{Names: names}); !errors.Is(err, event.ErrMatched) || names[0] != "Z" {
		t.Errorf("names out of order get %v, and are now %q", err, names)
	}
	for what, err := range map[string]error{
		"no key":            try(uuid.Nil, a, hasA),
		"tags made by hand": try(uuid.Max, "course:1", hasA),
		"an empty list":     try(uuid.Max, a, event.Filter{Names: []string{}}),
		"an empty name":     try(uuid.Max, a, event.Filter{Names: []string{""}}),
		"a wildcard":        try(uuid.Max, a, event.Filter{Prefix: "s*"}),
	} {
		if !errors.Is(err, event.ErrInvalid) {
			t.Errorf("%s: %v", what, err)
		}
	}

	// Each frame still has a right checksum, and the candidate for a tag is now an event without it.
	swapLastFrames(t, filepath.Join(dir, "buckets/00000/0000000001.seg"), segment.Seed(db.node.Store().Salt(), 0, 1))
	if err := try(uuid.Max, a, hasA); !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("a condition on a misplaced frame: %v", err)
	}
}

// With index files, recovery does not read the corrupt frames. Without them, it steps over these.
func TestCondition_Corruption(t *testing.T) {
	for _, indexed := range []bool{true, false} {
		dir := t.TempDir()
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		session := func(do func(c *talker)) {
			db, err := Open(dir, Options{Buckets: 1, Partitions: 1})
			check(err)
			defer db.Close()
			do(connect(t, db))
		}
		corrupt := func(tags ...string) {
			file := filepath.Join(dir, "buckets/00000/0000000001.seg")
			data, err := os.ReadFile(file)
			for _, tag := range tags {
				data = bytes.Replace(data, []byte(tag), []byte("XXXX"), 1)
			}
			check(errors.Join(err, os.WriteFile(file, data, 0o600)))
		}
		session(func(c *talker) {
			for i := range 12 {
				c.want("", "ETAPPEND {k} k Made TAG", "tag"+strconv.Itoa(i))
			}
		})
		corrupt("tag1", "tag2", "tag4")
		refusal := "READERR"
		if files, _ := filepath.Glob(filepath.Join(dir, "buckets/00000/*.idx")); !indexed {
			refusal = "READONLY"
			check(os.Remove(files[0]))
		}
		session(func(c *talker) { c.want(refusal, "ETAPPEND UNLESS UNCHECKED TAG tag2 {k} k Made") })

		disk, err := vfs.OpenOS(dir)
		check(err)
		plan, err := repair.New(disk, repair.Options{AcceptLoss: true})
		check(err)
		check(plan.Apply())
		session(func(c *talker) {
			c.want("", "ETAPPEND UNLESS UNCHECKED TAG tag1 OR TAG tag2 OR TAG tag4 {k} k Made")
			c.want("", "ETAPPEND UNLESS UNCHECKED PREFIX other {k} k Made")
			c.want("MATCHED the event with sequence 3 ", "ETAPPEND UNLESS UNCHECKED FROM 1 {k} k Made")
		})

		corrupt("tag5", "tag7") // nobody has given these up
		session(func(c *talker) {
			c.want(refusal, "ETAPPEND UNLESS UNCHECKED TAG tag5 {k} k Made")
			c.want(refusal, "ETAPPEND UNLESS UNCHECKED TAG tag7 {k} k Made")
		})
	}
}
