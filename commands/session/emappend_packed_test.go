package session

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/uuid"
	"pgregory.net/rapid"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/commands/resp3"
	"sierradb/core/access"
	"sierradb/core/event"
)

// A sentEvent has the texts of an event, which may be invalid. An empty option is left out.
type sentEvent struct {
	stream, name                           string
	id                                     uuid.UUID
	expected, timestamp, payload, metadata string
	tags                                   []string
}

func plainWords(events ...sentEvent) (words []string) {
	for _, e := range events {
		words = append(words, e.stream, e.name, "EVENT_ID", e.id.String())
		for _, option := range [][]string{
			{"EXPECTED_VERSION", e.expected}, {"TIMESTAMP", e.timestamp}, {"PAYLOAD", e.payload}, {"METADATA", e.metadata},
		} {
			if option[1] != "" {
				words = append(words, option...)
			}
		}
		for _, tag := range e.tags {
			words = append(words, "TAG", tag)
		}
	}
	return words
}

func packedWord(events ...sentEvent) string {
	var b []byte
	texts := func(texts ...string) {
		for _, text := range texts {
			b = append(binary.AppendUvarint(b, uint64(len(text))), text...)
		}
	}
	for _, e := range events {
		texts(e.stream, e.name)
		b = append(b, e.id[:]...)
		texts(e.expected, e.timestamp, e.payload, e.metadata)
		b = binary.AppendUvarint(b, uint64(len(e.tags)))
		texts(e.tags...)
	}
	return string(b)
}

// An appendOutcome is all that a session makes of an append.
type appendOutcome struct {
	transaction event.Transaction // that the store got, from which rights, rates and the slow log follow
	eventBytes  int
	work        uint64
	reply       string // with the events in the packed form
}

func appendOutcomeOf(t testing.TB, o commands.Options, words ...string) (out appendOutcome) {
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), o)
	h.s.conn.Proto = resp3.RESP3
	h.Input(sessiontest.OnWire(words...))
	if len(h.Store.Pending) > 0 {
		if a, is := h.Store.Pending[0].Body.(*event.Append); is {
			out.transaction = a.Transaction
			out.transaction.Events = slices.Clone(a.Transaction.Events)
		}
	}
	out.eventBytes = h.s.eventBytes
	h.Settle()
	out.work = h.s.meter.Pending.Work
	text := h.Take()
	reply, size, err := resp3.Parse([]byte(text))
	if err != nil || size != len(text) {
		t.Fatalf("%q is answered %q", words, text)
	}
	for i, v := range reply.Elems {
		if v.Kind != resp3.KindArray {
			continue
		}
		var rows []byte
		for _, result := range v.Elems {
			for _, name := range []string{"stream_version", "timestamp"} {
				number, _ := result.Get(name)
				rows = binary.LittleEndian.AppendUint64(rows, uint64(number.Int))
			}
		}
		reply.Elems[i] = resp3.Value{Kind: resp3.KindBulk, Str: rows}
	}
	out.reply = fmt.Sprintf("%c %q", reply.Kind, reply.Str)
	for _, v := range reply.Elems {
		out.reply += fmt.Sprintf(" %c %q %d", v.Kind, v.Str, v.Int)
	}
	return out
}

func TestPackedAppend_IsThePlainOne(t *testing.T) {
	restricted := new(access.Current)
	restricted.Set(sessiontest.UsersOf(t, "default read={k}a* write={k}a*"))
	stored := 0
	rapid.Check(t, func(rt *rapid.T) {
		oddOneIn := rapid.SampledFrom([]int{1000, 40, 10}).Draw(rt, "odd one in")
		choose := func(what string, usual []string, odd ...string) string {
			if rapid.Uint32().Draw(rt, "chance")*2654435761>>8%uint32(oddOneIn) == 1 {
				usual = odd
			}
			return rapid.SampledFrom(usual).Draw(rt, what)
		}
		head := strings.Fields(choose("head", []string{
			"EMAPPEND", "EMAPPEND WITHPOSITION AFTER_TICK 0", "ETAPPEND", "ETAPPEND UNLESS UNCHECKED TAG x FROM 0 WITHPOSITION",
			"ETAPPEND WITHPOSITION UNLESS STRICT PREFIX {k}a TAG a",
		}, "EMAPPEND AFTER_TICK x", "ETAPPEND UNLESS PREFIX a*"))
		key := choose("key", []string{"{k}", uuid.UUID{7}.String()}, "{other}", "k", "0123456789abcdef")
		long := strings.Repeat("x", 256)
		events := make([]sentEvent, rapid.IntRange(0, 5).Draw(rt, "events"))
		for i := range events {
			e := &events[i]
			e.stream = choose("stream", []string{"{k}a", "{k}aü", "{k}b"},
				"", long, "\xff", "other", "PAYLOAD", "timestamp", "EVENT_ID", "PARTITION_KEY", "TAG", "TAGS", "UNLESS")
			e.name = choose("name", []string{"N", "PAYLOAD", long[1:]}, "", long, "a\x00")
			e.id[3] = choose("id", []string{string(rune(i + 1))}, "\x00", "\x01")[0]
			e.expected = choose("expected", []string{"", "", "any", "EMPTY"}, "0", "exists", "-1", "9223372036854775808")
			e.timestamp = choose("timestamp", []string{"", "0", "281474976710655"}, "-1", "1760745600000000")
			e.payload = choose("payload", []string{"", "\x00\r\n", long}, "TAG")
			e.metadata = choose("metadata", []string{"", "{}"}, long)
			if head[0] == "EMAPPEND" {
				continue
			}
			count, _ := strconv.Atoi(choose("tags", []string{"0", "1", "3"}, "32", "33", "255"))
			for j := range count {
				e.tags = append(e.tags, choose("tag", []string{"a", strconv.Itoa(j), strconv.Itoa(j)}, "", long, "TAG"))
			}
		}
		var o commands.Options
		switch choose("node", []string{"", "", "", "", "", "strict", "restricted"}, "") {
		case "strict":
			o.Strict = true
		case "restricted":
			o.Policy = restricted
		}
		plain := appendOutcomeOf(t, o, slices.Concat(head, []string{key}, plainWords(events...))...)
		packed := appendOutcomeOf(t, o, append(head, "packed", key, packedWord(events...))...)
		if len(events) == 0 { // the plain form also lacks the argument
			plain.reply, packed.reply = plain.reply[:12], packed.reply[:12]
		}
		if !reflect.DeepEqual(plain, packed) {
			rt.Fatalf("plain:  %+v\npacked: %+v", plain, packed)
		}
		if strings.HasPrefix(plain.reply, "%") {
			stored++
		}
	})
	if stored == 0 {
		t.Error("no transaction was stored")
	}
}

func TestPackedAppend_HasTheLimitsOfThePlainOne(t *testing.T) {
	f := func(count, arguments int, want string) {
		t.Helper()
		events := make([]sentEvent, count)
		for i := range events {
			events[i] = sentEvent{stream: "k", name: "N", id: uuid.UUID{1, byte(i >> 16), byte(i >> 8), byte(i)}}
		}
		o := commands.Options{Limits: resp3.Limits{Args: arguments}}
		plain := appendOutcomeOf(t, o, append([]string{"EMAPPEND", "{k}"}, plainWords(events...)...)...)
		packed := appendOutcomeOf(t, o, "EMAPPEND", "PACKED", "{k}", packedWord(events...))
		if plain.reply != packed.reply || !strings.Contains(packed.reply, want) {
			t.Errorf("%d events: plain %.200s, packed %.200s, want %q", count, plain.reply, packed.reply, want)
		}
	}
	f(4, 18, "partition_key")
	f(4, 17, "limits.arguments")
	f(event.EventsMax+1, 0, "TOOLARGE")
}

func TestPackedAppend_RefusesAMalformedArgument(t *testing.T) {
	f := func(want string, words ...string) {
		t.Helper()
		got := appendOutcomeOf(t, commands.Options{}, words...)
		if !strings.Contains(got.reply, want) || got.transaction.Events != nil {
			t.Errorf("%q gives %+v, want %q", words, got, want)
		}
	}
	first := packedWord(sentEvent{stream: "k", name: "N", id: uuid.UUID{1}})
	tagged := sentEvent{"k", "N", uuid.UUID{2}, "any", "5", "payload", "metadata", []string{"a", "b"}}
	second := packedWord(tagged)
	for size := 1; size < len(second); size++ {
		f("INVALIDARG packed event 1 is incomplete", "ETAPPEND", "PACKED", "{k}", first+second[:size])
	}
	f("INVALIDARG packed event 1 has tags, which need ETAPPEND", "EMAPPEND", "PACKED", "{k}", first+second)
	tagged.tags = slices.Repeat([]string{"a"}, 256)
	f("more than 255 tags", "ETAPPEND", "PACKED", "{k}", packedWord(tagged))
	f("SYNTAX missing events", "EMAPPEND", "PACKED", "{k}")
	f("SYNTAX unexpected", "EMAPPEND", "PACKED", "{k}", first, first)
	f("must be a UUID", "EMAPPEND", "{k}", "k", "N", "EVENT_ID", "0123456789abcdef")
}

// The session reuses a command, and its cursor over the arguments.
func TestPackedAppend_LeavesNothingBehind(t *testing.T) {
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{})
	h.Do("EMAPPEND", "PACKED", "{k}", packedWord(sentEvent{stream: "k", name: "N", id: uuid.UUID{1}}))
	if reply := h.Do("EMAPPEND", "{k}", "k", "N"); !strings.Contains(reply, "stream_version\r\n:1\r\n") {
		t.Errorf("a plain append is then answered %q", reply)
	}
	h.WantBegin("EAPPEND k N EVENT_ID 0123456789abcdef", "-INVALIDARG")
}

// FuzzPackedAppend sends any bytes as packed events. They are refused, or the plain form of what the store got has the
// same outcome.
func FuzzPackedAppend(f *testing.F) {
	bare := sentEvent{stream: "k", name: "N", id: uuid.UUID{1}}
	full := sentEvent{"a{k}", "Größe", uuid.UUID{2}, "empty", "5", strings.Repeat("p", 130), "{}", []string{"a", "b", "a"}}
	for _, seed := range []string{
		"", packedWord(bare), packedWord(bare, full), packedWord(full, full), packedWord(full)[:40],
		"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", "\x81\x00k" + packedWord(bare)[2:],
	} {
		f.Add(seed, true)
		f.Add(seed, false)
	}
	f.Fuzz(func(t *testing.T, rows string, isTagged bool) {
		name, key := map[bool]string{false: "EMAPPEND", true: "ETAPPEND"}[isTagged], uuid.UUID{7}.String()
		packed := appendOutcomeOf(t, commands.Options{}, name, "PACKED", key, rows)
		if packed.transaction.Events == nil {
			if packed.reply[0] != resp3.KindError {
				t.Fatalf("nothing is appended, and the reply is %s", packed.reply)
			}
			return
		}
		words := []string{name, key}
		for _, e := range packed.transaction.Events {
			sent := sentEvent{
				e.Stream, e.Name, e.ID, e.Expected.String(), "", string(e.Payload), string(e.Metadata), e.Tags.List(),
			}
			if e.GivenTime {
				sent.timestamp = strconv.FormatInt(e.Timestamp, 10)
			}
			words = append(words, plainWords(sent)...)
		}
		if plain := appendOutcomeOf(t, commands.Options{}, words...); !reflect.DeepEqual(plain, packed) {
			t.Fatalf("plain:  %+v\npacked: %+v", plain, packed)
		}
	})
}
