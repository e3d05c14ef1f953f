package main

import (
	"context"
	"fmt"
	"iter"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
)

// A dataset is streams of equal length that can be stored in each kind of server. The streams take turns, so the events
// of one stream lie far apart.
type dataset struct {
	streams, length int
	payload         payloadMaker
}

// streamsOf returns the dataset of --events events in streams of a length.
func (o *options) streamsOf(length int, payload payloadMaker) dataset {
	return dataset{streams: o.events / length, length: length, payload: payload}
}

// stream names the stream with a number, which wraps around.
func (d dataset) stream(n int) string { return packStream(n % d.streams) }

// events returns the number and the payload of each event. They are the same at each call.
func (d dataset) events() iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		chance := actor.NewRand(1)
		for n := range d.streams * d.length {
			if !yield(n, d.payload(chance)) {
				return
			}
		}
	}
}

// store appends the events to SierraDB or Redis, and returns for each the command that gets it.
func (d dataset) store(ctx context.Context, s *server) (gets [][]byte, _ error) {
	const depth = 1000
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	for n, payload := range d.events() {
		if s.kind == redis {
			c.Add("XADD", d.stream(n), "*", "payload", payload)
		} else {
			c.Add("EAPPEND", d.stream(n), "Recorded", "PAYLOAD", payload)
		}
		added := n + 1
		if added%depth != 0 && added < d.streams*d.length {
			continue
		}
		if err := c.Flush(); err != nil {
			return nil, err
		}
		for len(gets) < added {
			v, err := c.Result()
			if err != nil {
				return nil, fmt.Errorf("fill the store: %w", err)
			}
			if s.kind == redis {
				gets = append(gets, resp3.AppendCommand(nil, "XRANGE", d.stream(len(gets)), v.Text(), v.Text()))
			} else {
				gets = append(gets, resp3.AppendCommand(nil, "EGET", field(v, "event_id").Text()))
			}
		}
	}
	return gets, nil
}

// scans returns for each stream the command that reads it.
func (d dataset) scans(k kind) (commands [][]byte) {
	scan := "ESCAN"
	if k == redis {
		scan = "XRANGE"
	}
	for n := range d.streams {
		commands = append(commands, resp3.AppendCommand(nil, scan, d.stream(n), "-", "+", "COUNT", strconv.Itoa(d.length)))
	}
	return commands
}

// packedReads returns for each stream the command with which the clients load it.
func (d dataset) packedReads(k kind) (commands [][]byte) {
	if k == redis {
		return d.scans(k)
	}
	count := strconv.Itoa(d.length)
	for n := range d.streams {
		commands = append(commands, resp3.AppendCommand(nil, "EREAD", d.stream(n), "FROM", "0", "COUNT", count, "PACKED"))
	}
	return commands
}

// sql returns the statements that store the events in a new [streamTable]. The payloads must be JSON.
func (d dataset) sql(payloadType string) string {
	var script strings.Builder
	script.WriteString(streamTable(payloadType) + "COPY events (stream, version, name, payload) FROM STDIN;\n")
	for n, payload := range d.events() {
		fmt.Fprintf(&script, "%s\t%d\tRecorded\t%s\n", d.stream(n), n/d.streams, payload)
	}
	script.WriteString("\\.\nVACUUM ANALYZE events;\nCHECKPOINT;\n")
	return script.String()
}
