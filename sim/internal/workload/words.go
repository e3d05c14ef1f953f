package workload

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

// What the Read functions of workloads have in common: they find out what the words of a
// scripted request ask for. The words are those that workloads write, or a person.

// needWords returns an error if a request has fewer words.
func needWords(req *world.Request, n int) error {
	if len(req.Args) < n {
		return fmt.Errorf("%s needs %d words", strings.ToUpper(string(req.Args[0])), n)
	}
	return nil
}

// readStream reads a stream id and the options after it, of which the first skips words are
// something else.
func readStream(req *world.Request, k *plan.Knobs, kind event.QueryKind, skip int) error {
	if err := needWords(req, 2+skip); err != nil {
		return err
	}
	id := string(req.Args[1])
	s := &req.Selection
	*s = event.Selection{Kind: kind, Stream: event.StreamKey{Key: model.HomeOf(id), ID: id}}
	if kind == event.ScanStream {
		s.To, s.Limit = event.NoVersion, k.ScanCount
	}
	readOptions(s, req.Args[2+skip:])
	s.Partition = route.PartitionOf(s.Stream.Key, k.Partitions)
	return nil
}

// readPartition reads a partition or a key, and the options after it as readStream does.
func readPartition(req *world.Request, k *plan.Knobs, kind event.QueryKind, skip int) error {
	if err := needWords(req, 2+skip); err != nil {
		return err
	}
	word := string(req.Args[1])
	if n, err := strconv.Atoi(word); err == nil && (n < 0 || n >= k.Partitions) {
		return fmt.Errorf("partition %d is out of range 0..%d", n, k.Partitions-1)
	} else if err != nil && world.KeyIn(word) == uuid.Nil {
		return fmt.Errorf("%q is neither a partition nor a key", word)
	}
	s := &req.Selection
	*s = event.Selection{Kind: kind, Partition: partitionCalled(word, k.Partitions)}
	if kind == event.ScanPartition {
		s.To, s.Limit = event.NoVersion, k.ScanCount
	}
	readOptions(s, req.Args[2+skip:])
	return nil
}

// readRange reads the bounds of ESCAN and EPSCAN.
func readRange(s *event.Selection, from, to []byte) {
	s.Reverse = string(from) == "+" || string(to) == "-"
	if s.Reverse {
		from, to = to, from
	}
	if string(from) != "-" {
		s.From, _ = strconv.ParseUint(string(from), 10, 64)
	}
	if string(to) != "+" {
		n, _ := strconv.ParseUint(string(to), 10, 64)
		s.To = min(n, event.NoVersion)
	}
}

func readOptions(s *event.Selection, words [][]byte) {
	for i := 0; i+1 < len(words); i += 2 {
		switch value := string(words[i+1]); strings.ToUpper(string(words[i])) {
		case "COUNT":
			s.Limit, _ = strconv.Atoi(value)
		case "PARTITION_KEY":
			s.Stream.Key = world.KeyIn(value)
		}
	}
}

// readPoll reads what only EREAD and EPREAD have: FROM and BLOCK.
func readPoll(req *world.Request) {
	args := inPairs(req.Args)
	for i := 2; i+1 < len(args); i += 2 {
		n, _ := strconv.ParseUint(string(args[i+1]), 10, 64)
		switch {
		case world.IsOption(args[i], "FROM"):
			req.Selection.From = n
		case world.IsOption(args[i], "BLOCK"):
			req.Blocks, req.BlockFor = true, actor.Instant(n)*actor.Millisecond
		}
	}
}

// intentsMax bounds the numbers in the names of scripted events.
const intentsMax = 100_000

// readAppend reads the events of an append. Their names tell its number, so that retries
// find the first attempt.
func readAppend(req *world.Request, ap *model.Append, words [][]byte) error {
	if len(words)%2 != 0 {
		return fmt.Errorf("%q has no value", words[len(words)-1])
	}
	for i := 0; i < len(words); i += 2 {
		key, value := strings.ToUpper(string(words[i])), words[i+1]
		var last *event.NewEvent
		if n := len(ap.Events); n > 0 {
			last = &ap.Events[n-1]
		}
		switch {
		case last != nil && key == "EVENT_ID":
			last.ID, last.GivenID = world.IDIn(string(value)), true
		case last != nil && key == "EXPECTED_VERSION":
			var ok bool
			if last.Expected, ok = expectedIn(string(value)); !ok {
				return fmt.Errorf("EXPECTED_VERSION %q is none", value)
			}
		case last != nil && key == "TIMESTAMP":
			last.GivenTime = true
			last.Timestamp, _ = strconv.ParseInt(string(value), 10, 64)
		case last != nil && key == "PAYLOAD":
			last.Payload = value
		case last != nil && key == "METADATA":
			last.Metadata = value
		case last != nil && key == "TAG" && !world.IsOption(req.Args[0], "EMAPPEND"):
			var err error
			if last.Tags, err = event.NewTags(append(last.Tags.List(), string(value))...); err != nil {
				return err
			}
		case last != nil && key == "PARTITION_KEY" && !ap.Multi:
			ap.Key = world.KeyIn(string(value))
		default:
			if n, at, ok := plan.ParseEventName(string(value)); !ok || n < 0 || n >= intentsMax || at < 0 {
				return fmt.Errorf("event names are e0.0, e0.1 for the events of the first append, e1.0 for the next: not %q", value)
			}
			ap.Events = append(ap.Events, event.NewEvent{Stream: string(words[i]), Name: string(value)})
		}
	}
	if len(ap.Events) == 0 {
		return errors.New("it has no event")
	}
	req.Append = ap
	return nil
}

// expectedIn parses the value of EXPECTED_VERSION.
func expectedIn(s string) (e event.Expected, ok bool) {
	switch strings.ToLower(s) {
	case "any":
		return event.Expected{}, true
	case "exists":
		return event.Expected{Kind: event.Exists}, true
	case "empty":
		return event.Expected{Kind: event.Empty}, true
	}
	n, err := strconv.ParseUint(s, 10, 64)
	return event.At(event.Version(n)), err == nil && n <= event.NoVersion
}
