package client

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/route"
)

// A Selection says which events [Client.Follow] returns.
type Selection struct {
	partitions []Partition // nil: all, unless there are streams
	streams    []StreamID
	prefix     string
	events     string   // as EVENTS takes them; "": any
	query      []string // the words of its filter; in place of prefix and events
	onPassed   func(position string) error
	onLost     func(from map[PartitionID]uint64) error
	untilEnd   bool
	err        error  // what is wrong with it
	mistake    string // what is valid, but probably not meant
	missing    string // the warning for a missing value
}

// check returns the error that a client has for the selection.
func (s *Selection) check(c *Client) error {
	if s.err != nil {
		return s.err
	}
	c.warn(s.missing)
	return c.suspect(s.mistake)
}

// Mistake describes what looks like a mistake in the selection, or returns "". A tool that must take any stream id, and
// so uses WithStrict(false), can show that as a warning.
func (s Selection) Mistake() string { return cmp.Or(s.mistake, s.missing) }

// All selects the events of all streams.
func All() Selection { return Selection{} }

// Partitions selects the events of some partitions.
func Partitions(partitions ...Partition) Selection {
	if len(partitions) == 0 {
		return Selection{err: &Error{Code: "INVALIDARG", Text: "no partition to follow"}}
	}
	return Selection{partitions: slices.Clone(partitions)}
}

// Streams selects the events of some streams.
func Streams(ids ...string) Selection {
	var streams []StreamID
	for _, id := range ids {
		streams = append(streams, StreamID{ID: id})
	}
	return KeyedStreams(streams...)
}

// KeyedStreams is [Streams] for those that may have been appended with partition keys of their own.
func KeyedStreams(streams ...StreamID) Selection {
	s := Selection{streams: slices.Clone(streams)}
	if len(streams) == 0 || slices.ContainsFunc(streams, func(id StreamID) bool { return id.ID == "" }) {
		s.err = &Error{Code: "INVALIDARG", Text: "no stream to follow, or one without an id"}
		return s
	}
	for _, stream := range streams {
		s.mistake = cmp.Or(s.mistake, mistakeInStream(stream.ID))
		s.missing = cmp.Or(s.missing, missingValueIn(stream.ID))
	}
	// A stream whose id is a keyword of ESUB can only come first.
	isKeyword := func(id StreamID) bool {
		return slices.Contains([]string{"FROM", "WINDOW", "PARTITION_KEY"}, strings.ToUpper(id.ID))
	}
	if i := slices.IndexFunc(s.streams, isKeyword); i > 0 {
		s.streams[0], s.streams[i] = s.streams[i], s.streams[0]
	}
	if i := slices.IndexFunc(s.streams[1:], isKeyword); i >= 0 {
		s.err = &Error{
			Code: "INVALIDARG", Text: fmt.Sprintf("streams %q and %q can't be followed together",
				s.streams[0].ID, s.streams[1+i].ID),
		}
	}
	return s
}

// selector names the partitions of the selection as EPSUB and EPREAD want it, if the node has n.
func (s *Selection) selector(n int) string {
	ids := make([]string, 0, len(s.partitions)+len(s.streams)+1)
	add := func(p Partition) {
		if id := strconv.Itoa(int(p.id(n))); !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	for _, p := range s.partitions {
		add(p)
	}
	for _, stream := range s.streams {
		if stream.PartitionKey == uuid.Nil {
			stream.PartitionKey = route.HomeOf(stream.ID)
		}
		add(PartitionKey(stream.PartitionKey))
	}
	switch len(ids) {
	case 0:
		return "*"
	case 1:
		return ids[0] + "," + ids[0] // of a list EPREAD returns positions
	}
	return strings.Join(ids, ",")
}

// edge returns the command that asks which position Start, Latest or one of Since stands for.
func (s *Selection) edge(n int, position string) *command {
	cmd := newCommand("EPREAD", s.selector(n), "FROM")
	if millis, ok := strings.CutPrefix(position, sinceBegins); ok {
		cmd.word("TIME").word(millis)
	} else {
		cmd.word(cmp.Or(position, "0"))
	}
	return cmd.word("COUNT").number(0)
}

// subscribe returns the command that subscribes to the events behind a position.
func (s *Selection) subscribe(n int, position string) *command {
	if len(s.streams) == 0 {
		return s.filter(newCommand("EPSUB", s.selector(n), "FROM", position, "WINDOW", strconv.Itoa(window)))
	}
	cmd := newCommand("ESUB")
	for _, stream := range s.streams {
		cmd.word(stream.ID).key(stream.PartitionKey)
	}
	return cmd.word("FROM").word(position).word("WINDOW").number(window)
}
