package console

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/commands/resp3"
	"sierradb/core/access"
)

// No field of an event says where it stands among those of other buckets, and timestamps are the clients' choice. So
// the console learns the order of its rows from a subscription to the streams that begins at the rows' versions. It
// needs no right beyond reading these streams.

const (
	// orderWindow is how many events one subscription delivers. The next one begins at the rows that are left, and so
	// skips the events between them.
	orderWindow = 64
	// orderBytes is how many bytes a page reads to find out the order. The rows that are left then come by stream.
	orderBytes = 64 << 20
	// orderQuiet is after how long without an event the rows are suspected of having been trimmed.
	orderQuiet = 200 * time.Millisecond
)

// A placed row stands for the event with a version in a stream.
type placed interface{ place() (stream, uint64) }

// An ordering moves rows from pending to done as the node delivers their events.
type ordering[R placed] struct {
	pending map[stream][]R // by ascending version; none is empty
	done    []R
}

// inOrder returns rows in the order in which readers get their events, each once. It may leave out trimmed ones.
func inOrder[R placed](ctx context.Context, v *visit, rows []R) ([]R, error) {
	o := &ordering[R]{pending: make(map[stream][]R)}
	for _, r := range rows {
		s, _ := r.place()
		o.pending[s] = append(o.pending[s], r)
	}
	for s, list := range o.pending {
		slices.SortStableFunc(list, func(a, b R) int { return cmp.Compare(versionOf(a), versionOf(b)) })
		o.pending[s] = slices.CompactFunc(list, func(a, b R) bool { return versionOf(a) == versionOf(b) })
	}
	if len(o.pending) > 1 {
		if err := o.ask(ctx, v); err != nil {
			return nil, cmp.Or(ctx.Err(), err)
		}
	}
	for _, s := range slices.SortedFunc(maps.Keys(o.pending), compareStreams) {
		o.done = append(o.done, o.pending[s]...)
	}
	return o.done, nil
}

func versionOf(r placed) uint64 {
	_, version := r.place()
	return version
}

// ask subscribes until the rows that are left belong to one stream, or orderBytes are read.
func (o *ordering[R]) ask(ctx context.Context, v *visit) error {
	conn, err := v.options.Dial(ctx, "tcp", v.options.Addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	c := &pushConn{conn: conn, buffer: make([]byte, 32<<10)}
	hello := []string{"HELLO", "3"}
	if login := &v.options; login.User+login.Password != "" {
		hello = append(hello, "AUTH", cmp.Or(login.User, access.DefaultName), login.Password)
	}
	hello = append(hello, "SETNAME", clientName)
	if _, err := c.do(hello...); err != nil {
		return err
	}
	for len(o.pending) > 1 && c.read < orderBytes {
		words, window := o.subscription()
		v.allEvents += uint64(window)
		id, err := c.do(words...)
		if err == nil {
			err = o.receive(ctx, v, c, window)
		}
		if err == nil && len(o.pending) > 1 && c.read < orderBytes {
			_, err = c.do("EUNSUB", id.Text())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// subscription returns the ESUB for the pending rows, and how many events it will deliver.
func (o *ordering[R]) subscription() (words []string, window int) {
	var first, streams, from []string
	for _, s := range slices.SortedFunc(maps.Keys(o.pending), compareStreams) {
		named := []string{s.ID, "PARTITION_KEY", s.PartitionKey.String()}
		switch {
		case !slices.Contains([]string{"FROM", "WINDOW", "PARTITION_KEY"}, strings.ToUpper(s.ID)):
			streams = append(streams, named...)
		case first == nil: // a keyword can only be the first stream
			first = named
		default:
			continue
		}
		from = append(from, s.ID+"="+strconv.FormatUint(versionOf(o.pending[s][0]), 10))
		window = min(window+len(o.pending[s]), orderWindow)
	}
	return slices.Concat([]string{"ESUB"}, first, streams, []string{"WINDOW", strconv.Itoa(window), "FROM", "MAP"}, from),
		window
}

// receive takes the events of one subscription.
func (o *ordering[R]) receive(ctx context.Context, v *visit, c *pushConn, window int) error {
	for window > 0 && len(o.pending) > 1 && c.read < orderBytes {
		push, err := c.next(time.Now().Add(orderQuiet))
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			if dropped, err := o.dropTrimmed(ctx, v); dropped || err != nil {
				return err
			}
		case err != nil:
			return err
		case len(push.Elems) > 3 && push.Elems[0].Text() == "closed":
			return errorOf(push.Elems[3].Text())
		case len(push.Elems) > 3 && push.Elems[0].Text() == "message":
			e := push.Elems[3]
			key, err := uuid.Parse(field(e, "partition_key").Text())
			if err != nil {
				return err
			}
			s, version := stream{field(e, "stream_id").Text(), key}, uint64(field(e, "stream_version").Int)
			o.dropBefore(s, version)
			if len(o.pending[s]) > 0 && versionOf(o.pending[s][0]) == version {
				o.done = append(o.done, o.pending[s][0])
				o.dropBefore(s, version+1)
			}
			window--
		}
	}
	return nil
}

// dropTrimmed gives up the rows whose events will not come, and reports whether there were any.
func (o *ordering[R]) dropTrimmed(ctx context.Context, v *visit) (dropped bool, _ error) {
	for s, list := range o.pending {
		first, err := v.firstVersion(ctx, source{Stream: s, Length: versionOf(list[len(list)-1]) + 1})
		if err != nil {
			return false, err
		}
		o.dropBefore(s, first)
		dropped = dropped || first > versionOf(list[0])
	}
	return dropped, nil
}

func (o *ordering[R]) dropBefore(s stream, version uint64) {
	if i := slices.IndexFunc(o.pending[s], func(r R) bool { return versionOf(r) >= version }); i >= 0 {
		o.pending[s] = o.pending[s][i:]
	} else {
		delete(o.pending, s)
	}
}

// A pushConn is a connection for ESUB with FROM MAP, which [client.Client.Follow] does not offer.
type pushConn struct {
	conn    net.Conn
	decoder resp3.Decoder
	buffer  []byte
	read    int // bytes so far
}

// do sends a command and returns its reply. Pushes before that are discarded.
func (c *pushConn) do(words ...string) (reply client.Value, err error) {
	if _, err = c.conn.Write(resp3.AppendCommand(nil, words...)); err != nil {
		return reply, err
	}
	for {
		if reply, err = c.next(time.Time{}); err != nil || reply.Kind != resp3.KindPush {
			return reply, err
		}
	}
}

// next returns the next reply or push, which is valid until the next call.
func (c *pushConn) next(deadline time.Time) (client.Value, error) {
	for {
		v, ok, err := c.decoder.Next()
		if ok && v.IsError() {
			err = errorOf(v.Text())
		}
		if ok || err != nil {
			return v, err
		}
		if err := c.conn.SetReadDeadline(deadline); err != nil {
			return v, err
		}
		n, err := c.conn.Read(c.buffer)
		c.read += n
		c.decoder.Feed(c.buffer[:n])
		if err != nil {
			return v, err
		}
	}
}

func errorOf(line string) error {
	code, text, _ := strings.Cut(line, " ")
	return &client.Error{Code: code, Text: text}
}
