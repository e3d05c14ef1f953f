package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core"
	"sierradb/dev/bench/internal/bulk"
	"sierradb/internal/testkit/servertest"
	"sierradb/vfs"
)

func (s *subject) scanKept() question { return s.scan(s.kept()) }

// page asks for the streams behind any stream.
func (s *subject) page() question {
	stream := s.kept()
	return question{
		resp3.AppendCommand(nil, "ESTREAMS", "AFTER", s.contents.Stream(stream)),
		s.checkStreams(stream+1, s.contents.Streams()),
	}
}

// expiredPage asks for the first stream, which stands behind all that have expired.
func (s *subject) expiredPage() question {
	_, expired := s.contents.Prefixed(expiredPrefix)
	return question{resp3.AppendCommand(nil, "ESTREAMS", "COUNT", "1"), func(v resp3.Value) error {
		want := s.contents.Stream(expired)
		if streams := field(v, "streams").Elems; len(streams) != 1 || field(streams[0], "stream_id").Text() != want {
			return fmt.Errorf("a list of %d streams, expected only %s", len(streams), want)
		}
		return nil
	}}
}

func (s *subject) getUnknown() question {
	return question{resp3.AppendCommand(nil, "EGET", s.newID()), func(v resp3.Value) error {
		if v.Kind != resp3.KindNull {
			return errors.New("an event with a new id is found")
		}
		return nil
	}}
}

func (s *subject) appendNew() question {
	return question{appendCommand(s.unknown(), "empty", "EVENT_ID", s.newID()), checkVersion(0)}
}

// appendUnless claims a tag that no event has. A failed condition is an error reply.
func (s *subject) appendUnless() question {
	stream, tag := s.unknown(), "customer:"+s.newID()
	command := resp3.AppendCommand(nil, "ETAPPEND", "UNLESS", "UNCHECKED", "TAG", tag, "{"+stream+"}",
		stream, bulk.EventName, "TAG", tag, "PAYLOAD", payload)
	return question{command, func(resp3.Value) error { return nil }}
}

// trim takes more events from a stream. The streams take turns, since the young store has few.
func (s *subject) trim() question {
	s.trims++
	_, expired := s.contents.Prefixed(expiredPrefix)
	streams := s.contents.Streams() - expired
	stream, version := expired+s.trims*trimStride%streams, min(ageLength/2+1+s.trims/streams, ageLength)
	command := resp3.AppendCommand(nil, "ETRIM", s.contents.Stream(stream), "MINVERSION", strconv.Itoa(version))
	return question{command, func(resp3.Value) error { return nil }}
}

// trimStride is a prime, so that steps of this size reach all streams.
const trimStride = 1_000_003

// work lets a worker of a group take one event and acknowledge it.
func (s *subject) work(group string) error {
	v, err := s.asker.Do("EGREAD", group, "worker", "COUNT", "1", "BLOCK", "10000")
	events := field(v, "events").Elems
	if err != nil || len(events) != 1 {
		return errors.Join(err, fmt.Errorf("%s has delivered %d events, expected 1", group, len(events)))
	}
	_, err = s.asker.Do("EGACK", group, field(events[0], "receipt").Text())
	return err
}

// entries stops the server, and returns how many entries the log of the only bucket has.
func (s *subject) entries() (_ uint64, err error) {
	files, err := vfs.OpenOS(s.data())
	if err = errors.Join(err, s.stop()); err != nil {
		return 0, err
	}
	store, err := core.Open(files, core.Options{ReadOnly: true})
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	b, err := store.Bucket(0)
	if err != nil {
		return 0, err
	}
	return b.LastIndex(), nil
}

// heap returns the megabytes of the server's heap after a start with a small cache, appends and a garbage collection.
func (a *age) heap(ctx context.Context, s *subject) (float64, error) {
	err := s.stop()
	if err == nil {
		_, err = s.start(ctx, a.withSmallCache, a.settings)
	}
	for i := 0; i < a.rounds && err == nil; i++ {
		_, err = a.each(ageDepth, (*subject).appendNew)(ctx, s)
	}
	if err != nil {
		return 0, err
	}
	s.server.awaitIdle(ctx)
	var text []byte
	for i := 0; i < 2 && err == nil; i++ { // the second collection empties the pools of buffers
		text, err = servertest.Request(ctx, http.MethodGet, "http://"+s.server.profiles+"/debug/pprof/heap?gc=1&debug=1", "")
	}
	const ballast = 32 << 20 // that a node allocates and never touches
	return (numberAfter(strings.ReplaceAll(string(text), "# HeapAlloc =", "heap"), "heap") - ballast) / 1e6, err
}

// tool runs a tool of the server's program.
func (b *bench) tool(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, b.binary, args...)
	cmd.Env = servertest.Environ()
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("sierradb %s: %w: %s", args[0], err, out)
	}
	return nil
}
