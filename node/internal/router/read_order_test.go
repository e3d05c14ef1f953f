package router

import (
	"fmt"
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/commands/session"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/load"
	"sierradb/node/feed"
	"sierradb/node/replica"
)

// A pipeline is a real session on a real router, since the order of reads is a contract between the two. The test plays
// the only bucket.
type pipeline struct {
	session *session.Session
	env     actor.Env
	asked   []any // the lookups and fetches that the bucket has not answered, oldest first
	output  string
}

// nodeStore completes a router to the store that a node gives its sessions.
type nodeStore struct{ *Router }

func (nodeStore) Usage() []commands.InfoSection { return nil }

func newPipeline(reads ...string) *pipeline {
	r := New(&Options{Buckets: 1, Partitions: 1, Info: commands.Info{Buckets: 1, Partitions: 1}})
	r.SetMeter(load.NewLedger(nil).Open(0, ""))
	p := &pipeline{
		session: session.New(commands.Builtin(), nodeStore{r}, commands.Options{}),
		env:     actor.Env{Self: actor.ID{Role: actor.Session, N: 1}, Rand: actor.NewRand(1), Hooks: actor.NoHooks{}},
	}
	var input []byte
	for _, read := range reads {
		words := strings.Fields(read)
		input = fmt.Appendf(input, "*%d\r\n", len(words))
		for _, word := range words {
			input = fmt.Appendf(input, "$%d\r\n%s\r\n", len(word), word)
		}
	}
	p.step(actor.Event{Kind: actor.Start})
	p.step(actor.Event{Kind: actor.Input, Body: input})
	return p
}

func (p *pipeline) step(ev actor.Event) {
	p.session.Step(&p.env, &ev)
	p.session.Flush(&p.env)
	p.output += string(p.env.Out.Output)
	for _, tell := range p.env.Out.Tells {
		if tell.Ev.Kind == replica.LookupRequest || tell.Ev.Kind == feed.FetchRequest {
			p.asked = append(p.asked, tell.Ev.Body)
		}
	}
	p.env.Out.Reset()
}

// answer answers an open request from a log that is applied up to an entry, and has no event for a scan. With goesOn,
// the search has ended early, so that a scan has to ask again.
func (p *pipeline) answer(i int, applied uint64, goesOn bool) {
	request := p.asked[i]
	p.asked = append(p.asked[:i], p.asked[i+1:]...)
	switch r := request.(type) {
	case *replica.Lookup:
		r.Applied = applied
		r.Found, r.Last = goesOn, 9
		if r.Fetch != nil {
			r.Fetch.Broken = goesOn
		}
		p.step(actor.Event{Kind: replica.LookupReply, Body: r})
	case *feed.Fetch:
		r.Broken = goesOn
		p.step(actor.Event{Kind: feed.FetchReply, Body: r})
	}
}

// A scan that goes on after its first answer may show a longer log than that answer has named. The next read was
// answered from the log of the first answer, so the session must repeat it. After a scan with one answer, it must not.
func TestReadOrder_ReadBehindAScanWithFurtherAnswersIsRepeated(t *testing.T) {
	scans := []string{
		"ESCAN order - +", "ESCAN order + -", "EPSCAN 0 - +", "EPSCAN 0 + -",
		"EPSCAN 0 + - EVENTS Paid", "EPREAD 0 FROM 0 EVENTS Paid", "EPREAD 0 FROM 0 PREFIX order",
		"EPREAD 0 FROM 0", "EREAD order FROM 0",
	}
	for _, scan := range scans {
		for _, next := range []string{"EPSEQ 0", "ESVER order"} {
			for _, goesOn := range []bool{false, true} {
				name := fmt.Sprintf("%q, then %q, with further answers: %t", scan, next, goesOn)
				p := newPipeline(scan, next)
				if len(p.asked) != 2 {
					t.Fatalf("%s: %d requests are sent side by side, and the output is %q", name, len(p.asked), p.output)
				}
				p.answer(0, 5, goesOn)
				if goesOn {
					p.finishScan()
				}
				p.answer(0, 5, false)
				if isRepeated := len(p.asked) > 0; isRepeated != goesOn {
					t.Errorf("%s: the second read is repeated: %t; the output is %q", name, isRepeated, p.output)
				}
			}
		}
	}
}

// finishScan gives the last answer to the first read, from a longer log.
func (p *pipeline) finishScan() {
	if l, isLookup := p.asked[1].(*replica.Lookup); isLookup {
		l.First = 10 // the rest of its range has been trimmed since
	}
	p.answer(1, 6, false)
}

// WRONGKEY says that a stream is empty under its default key, so it must not come from a log that is too short.
func TestReadOrder_WrongKeyFromAShorterLogIsRepeated(t *testing.T) {
	for _, read := range []string{"ESVER order", "ESCAN order - +", "ESCAN order + -", "EREAD order FROM 0"} {
		for _, applied := range []uint64{4, 5} {
			p := newPipeline("EPSEQ 0", read)
			p.answer(0, 5, false)
			l := p.asked[0].(*replica.Lookup)
			p.asked = nil
			l.Applied = applied
			l.Err = &event.ElsewhereError{Stream: "order"}
			p.step(actor.Event{Kind: replica.LookupReply, Body: l})
			isStale := applied < 5
			if isRepeated := len(p.asked) > 0; isRepeated != isStale || strings.Contains(p.output, "WRONGKEY") == isStale {
				t.Errorf("%s at entry %d: it is repeated: %t; the output is %q", read, applied, isRepeated, p.output)
			}
		}
	}
}
