package console

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/core/access"
	"sierradb/core/route"
)

// clientName is the name of all connections of the console, by which an operator knows them in lists of clients.
const clientName = "sierradb-pages"

// A visit is the connection of one request, with what its user may read and how much it has read in this turn.
type visit struct {
	options  client.Options
	users    func() *access.Users
	db       *client.Client // nil while it is not connected
	login    access.Login   // zero until user has asked
	readable access.Streams // of that login

	began        time.Time
	events, size int

	allEvents uint64       // that it has read in all turns; the node also counts each listed stream as one
	requests  atomic.Int64 // that it has sent
}

// counting returns a Dial whose connections count the requests of the visit.
func (v *visit) counting(dial Dial) Dial {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return countingConn{conn, &v.requests}, nil
	}
}

type countingConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countingConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

// count notes an event that was read.
func (v *visit) count(e *client.Event) {
	v.events++
	v.allEvents++
	v.size += len(e.Payload) + len(e.Metadata)
}

// A page that has reached one of these, or turnTime, shows what it has, with a way to go on.
const (
	turnEvents = 50_000
	turnSize   = 64 << 20
)

// keptMax is how many bytes of events a connection may read in a turn, and still be kept for the next.
const keptMax = 256 << 10

// turn loads a page, or a part of it. The buffers of large replies, and a reply that is still on its way, go with their
// connection.
func (v *visit) turn(ctx context.Context, load func(context.Context) error) (err error) {
	if v.db == nil {
		if v.db, err = client.New(v.options); err != nil {
			return err
		}
		v.db = v.db.WithStrict(false) // a store may have any stream id or tag
	}
	v.began = time.Now()
	v.events = 0
	v.size = 0
	if err = load(ctx); err != nil || v.size > keptMax {
		v.disconnect()
	}
	return err
}

func (v *visit) disconnect() {
	if v.db != nil {
		v.db.Close()
		v.db = nil
	}
}

func (v *visit) spent() bool {
	return v.events >= turnEvents || v.size >= turnSize || time.Since(v.began) >= turnTime
}

var keyText = regexp.MustCompile(`stream "(?:[^"\\]|\\.)*" lives under partition key ([-0-9a-f]{36})`)

// user returns who is visiting. It fails once that user has lost a right, so that a live page ends, and does not just
// show less.
func (v *visit) user() (*access.User, error) {
	if v.login.User == nil {
		v.login = v.users().Login(cmp.Or(v.options.User, access.DefaultName), v.options.Password)
		if v.login.User == nil {
			return nil, errNoLogin
		}
		v.readable = v.login.User.Read
	}
	if _, holds := v.users().Renew(v.login); !holds {
		return nil, &client.Error{Code: "NOPERM", Text: "this user has lost a right or the password: load the page again"}
	}
	return v.login.User, nil
}

// rights returns the streams that the user may read. They only tell the console what to ask for: the node checks each
// request.
func (v *visit) rights() (access.Streams, error) {
	u, err := v.user()
	switch {
	case err != nil:
		return nil, err
	case len(u.Read) == 0:
		return nil, &client.Error{Code: "NOPERM", Text: "this user may read no stream, but may look at the cluster"}
	}
	return u.Read, nil
}

// limits returns the rights that were asked for, unless they are for everything.
func (v *visit) limits() access.Streams {
	if v.readable.Cover(access.AllStreams) {
		return nil
	}
	return v.readable
}

// readableWith returns the streams that begin with prefix and that the user may read.
func (v *visit) readableWith(prefix string) (access.Streams, error) {
	patterns, err := v.rights()
	if err != nil {
		return nil, err
	}
	wanted := access.Streams{{Text: prefix, Prefix: true}}
	if patterns.Cover(wanted[0]) {
		return wanted, nil
	}
	return slices.DeleteFunc(slices.Clone(patterns), func(p access.Pattern) bool { return !wanted.Cover(p) }), nil
}

// splitPatterns returns the prefixes among some patterns, and the single streams that none of those covers.
func splitPatterns(patterns access.Streams) (prefixes []string, exact access.Streams) {
	for _, p := range patterns {
		if p.Prefix {
			prefixes = append(prefixes, p.Text)
		}
	}
	for _, p := range patterns {
		if !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(p.Text, prefix) }) {
			exact = append(exact, p)
		}
	}
	return prefixes, exact
}

// A source is a stream, or a partition if Stream is zero.
type source struct {
	Stream    stream
	Partition uint64
	Length    uint64
}

func compareStreams(a, b stream) int {
	return cmp.Or(strings.Compare(a.ID, b.ID), bytes.Compare(a.PartitionKey[:], b.PartitionKey[:]))
}

// find returns a stream with its length. If it has events only under a key that was not given, it takes that key.
func (v *visit) find(ctx context.Context, s stream) (source, error) {
	last, found, err := v.db.KeyedStreamVersion(ctx, s.ID, s.PartitionKey)
	if errors.Is(err, client.ErrWrongKey) {
		if m := keyText.FindStringSubmatch(err.Error()); m != nil && uuid.Validate(m[1]) == nil {
			s.PartitionKey = uuid.MustParse(m[1])
			last, found, err = v.db.KeyedStreamVersion(ctx, s.ID, s.PartitionKey)
		}
	}
	s.PartitionKey = cmp.Or(s.PartitionKey, route.HomeOf(s.ID))
	if !found {
		return source{Stream: s}, err
	}
	return source{Stream: s, Length: last + 1}, nil
}

// firstVersion returns that of a stream's first event that was not trimmed, or its length if all were.
func (v *visit) firstVersion(ctx context.Context, s source) (uint64, error) {
	// No event is there, however large the first one is.
	p, err := v.db.StreamPage(ctx, s.Stream.ID, client.ScanOptions{PartitionKey: s.Stream.PartitionKey, From: 1<<63 - 1})
	return min(p.FirstVersion, s.Length), err
}

// streams returns, in order, the first n streams behind after that begin with prefix and that the user may read.
func (v *visit) streams(ctx context.Context, prefix string, after stream, n int) ([]source, error) {
	patterns, err := v.readableWith(prefix)
	if err != nil {
		return nil, err
	}
	var all []source
	for _, p := range patterns {
		some, err := v.matches(ctx, p, after, n)
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
		slices.SortFunc(all, func(a, b source) int { return compareStreams(a.Stream, b.Stream) })
		all = slices.CompactFunc(all, func(a, b source) bool { return a.Stream == b.Stream })
		all = all[:min(n, len(all))]
	}
	return all, nil
}

func (v *visit) matches(ctx context.Context, p access.Pattern, after stream, n int) (list []source, _ error) {
	if !p.Prefix {
		s, err := v.find(ctx, stream{ID: p.Text})
		if s.Length == 0 || compareStreams(s.Stream, after) <= 0 {
			return nil, err
		}
		return []source{s}, nil
	}
	for more := true; more && len(list) < n; {
		words := []any{"ESTREAMS", "PREFIX", p.Text, "COUNT", n - len(list)}
		if after.ID != "" {
			words = append(words, "AFTER", after.ID, "PARTITION_KEY", after.PartitionKey)
		}
		reply, err := v.db.Do(ctx, words...)
		if err != nil {
			return nil, err
		}
		for _, s := range field(reply, "streams").Elems {
			v.allEvents++
			after.ID = field(s, "stream_id").Text()
			if after.PartitionKey, err = uuid.Parse(field(s, "partition_key").Text()); err != nil {
				return nil, err
			}
			list = append(list, source{Stream: after, Length: uint64(field(s, "stream_version").Int) + 1})
		}
		more, _ = field(reply, "has_more").Bool()
	}
	return list, nil
}

func field(v client.Value, name string) client.Value {
	f, _ := v.Get(name)
	return f
}

func textOf(v client.Value, name string) string {
	f := field(v, name)
	return f.Text()
}

// timeOf returns a field with milliseconds since 1970, or the zero time if there is none.
func timeOf(v client.Value, name string) time.Time {
	if millis := field(v, name).Int; millis != 0 {
		return time.UnixMilli(millis)
	}
	return time.Time{}
}

// sources returns what holds the events that the user may read of the streams with a prefix, beginning with from:
// partitions if those are all events, and otherwise streams.
func (v *visit) sources(ctx context.Context, prefix string, from source) iter.Seq2[source, error] {
	return func(yield func(source, error) bool) {
		if _, err := v.rights(); err != nil {
			yield(source{}, err)
			return
		}
		if prefix == "" && v.limits() == nil {
			v.partitions(ctx, from.Partition, yield)
			return
		}
		if from.Stream.ID != "" && !yield(v.find(ctx, from.Stream)) {
			return
		}
		for after := from.Stream; ; {
			const count = 256
			list, err := v.streams(ctx, prefix, after, count)
			if err != nil {
				yield(source{}, err)
			}
			for _, s := range list {
				after = s.Stream
				if !yield(s, nil) {
					return
				}
			}
			if len(list) < count {
				return
			}
		}
	}
}

func (v *visit) partitions(ctx context.Context, from uint64, yield func(source, error) bool) {
	node, err := v.db.Hello(ctx)
	if err != nil {
		yield(source{}, err)
		return
	}
	for p := from; p < uint64(node.Partitions); p++ {
		s := source{Partition: p}
		last, found, err := v.db.PartitionSequence(ctx, client.PartitionID(p))
		if found {
			s.Length = last + 1
		}
		if !yield(s, err) {
			return
		}
	}
}

// scan calls each with events of a source and their numbers in it, until that returns false or the turn is spent. It
// reads at least one event, so that whoever goes on gets further, and reports whether it came to the end.
func (v *visit) scan(
	ctx context.Context, s source, o client.ScanOptions, each func(e *client.Event, number uint64) bool,
) (whole bool, _ error) {
	o.PartitionKey = s.Stream.PartitionKey
	events := v.db.ScanStream(ctx, s.Stream.ID, o)
	if s.Stream.ID == "" {
		events = v.db.ScanPartition(ctx, client.PartitionID(s.Partition), o)
	}
	for e, err := range events {
		if err != nil {
			return false, err
		}
		v.count(&e)
		number := e.Version
		if s.Stream.ID == "" {
			number = e.Sequence
		}
		if !each(&e, number) || v.spent() {
			return false, nil
		}
	}
	return true, nil
}
