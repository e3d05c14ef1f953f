package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"time"
)

// Options are the settings of a client. Addr is required; other fields that are zero have their
// default, which is the value in their comment.
type Options struct {
	// Addr names the node, or the nodes of a cluster with commas between them: see [ParseAddresses]. The port is 9090
	// if it is left out. A URL may also have what the next fields say, for all nodes: rediss://app:password@db1:9090.
	// Fields that are set win.
	//
	// The client tries the nodes in the listed order. With ?spread=true at the end, it uses a random order, which is the
	// same for all clients of the process. That includes the IP addresses of one name, unless Dial is set.
	Addr string
	Name string      // name of the connections in CLIENT LIST; "sierradb-go"
	TLS  *tls.Config // nil: no encryption, unless Addr has rediss://

	// User and Password log in. With a password alone, the user is "default".
	User, Password string

	// Connections is how many connections commands share, 8. Concurrent reads use up to half of them, and concurrent
	// appends the others, so that neither wait for each other. Raw commands use any that is idle. A new connection is
	// opened only when all others are busy, and all but one are closed when they are idle. Subscriptions and reads that
	// block use connections of their own.
	//
	// A connection counts as idle after 10 to 20 seconds without a command.
	Connections int
	// Inflight is how many commands may be without a reply on a connection, 1,024. That is also
	// the default limit of a node. Further commands wait.
	Inflight int

	// AppendToLeaders sends each append to the node that leads its bucket, which spares a cluster the forwarding. It
	// takes one more connection to each node that leads. If a leader can't be reached, its appends take the usual way,
	// as pipelines and all other commands do. An append still comes after all that this client has appended or read.
	//
	// For that, the append carries a tick: see the command ETICK. If the client has read at its usual node, it must first
	// ask that node for the tick.
	//
	// No tick travels with a message from another program, such as an HTTP request. So readers can get an append before
	// a cause of which the client has learned only that way.
	AppendToLeaders bool
	// DisableRoutedReads sends all reads to the client's usual node. By default, the reads of a stream go to the leader of
	// its bucket if the usual node has no replica of it, on the same connections as AppendToLeaders. That covers scans,
	// versions, aggregates and decisions of one stream, and keeps every guarantee of order.
	//
	// If that leader is unreachable, or silent for half a second, the read goes to the usual node. The client looks for
	// the leader at the addresses in Addr. It also tries the addresses that the nodes report, if TLS verifies them, or if
	// it has reached its usual node at the reported address, so that no tunnel or proxy is in between. A server gets the
	// password only after it has shown the id of the expected node. If no address works, the usual node serves all reads,
	// and the client logs no warning.
	DisableRoutedReads bool
	// RouteReads has no effect: reads are routed unless DisableRoutedReads is set.
	RouteReads bool

	// DialTimeout is the time limit for connecting, including HELLO, 5 s.
	DialTimeout time.Duration
	// ReplyTimeout is how long a node may be silent while it owes a reply, 30 s. After that the
	// connection counts as lost. A node that sends a reply or takes a long command is not silent,
	// however slowly it does so. The timeout should be longer than the node's append.timeout_ms,
	// which is 10 s by default. If Addr names several nodes, one that is out of reach is left after
	// some 4 s. Unless ReplyTimeout is set, the first attempt at a read or an append gets half of
	// Retry.For, if that is 4 s or more, so that there is time for one on a new connection.
	ReplyTimeout time.Duration
	// Retry says how long and how often a command is retried.
	Retry Retry

	// Logger, if not nil, is told when commands are retried, at most once a minute. It also gets the failures of a
	// [Worker] and of a [ReadModel], and the client's warnings, which go to slog.Default without it.
	Logger *slog.Logger
	// LogErrorTexts puts the texts of the program's own errors into logs and spans. By default, those get only the types
	// and the codes, because a text may quote personal data, which [Client.Forget] can't reach there.
	LogErrorTexts bool

	// Dial replaces net.Dialer for opening connections.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)

	// Strict has no effect: every client is strict, and [Client.WithStrict] makes an exception for one call.
	Strict bool

	// CorrelationTag gives the events of [Once] the tag $correlation:<id>, by which the console finds all effects of a
	// request. It leaves room for 31 other tags.
	//
	// That tag takes an entry in the index. Readers get it, too, so let them test for single tags, and not compare the
	// whole list.
	CorrelationTag bool
	// Tracing, if not nil, runs each handler in a span, and writes the current span into the events of [Once].
	// See also [CallTracing].
	Tracing Tracing
}

// mistake describes a setting that is valid but probably not meant, or returns "".
func (o *Options) mistake() string {
	if _, hasIgnored := optionsIn(o.Addr); hasIgnored {
		return "the client ignores what follows a ? in an address, except spread=true; leave it out, and give each " +
			"setting as an option"
	}
	return cmp.Or(missingUnit("Options.DialTimeout", o.DialTimeout), missingUnit("Options.ReplyTimeout", o.ReplyTimeout),
		missingUnit("Retry.For", o.Retry.For), missingUnit("Retry.Max", o.Retry.Max))
}

func (o Options) withDefaults() (Options, error) {
	if o.Connections < 0 || o.Inflight < 0 || o.DialTimeout < 0 || o.ReplyTimeout < 0 {
		return o, errors.New("client: a number of Options is negative")
	}
	if o.Name == "" {
		o.Name = "sierradb-go"
	}
	o.Connections = orDefault(o.Connections, 8)
	o.Inflight = orDefault(o.Inflight, 1024)
	o.DialTimeout = orDefault(o.DialTimeout, 5*time.Second)
	o.ReplyTimeout = orDefault(o.ReplyTimeout, 30*time.Second)
	o.Retry = o.Retry.withDefaults()
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Dial == nil {
		o.Dial = new(net.Dialer).DialContext
	}
	return o, nil
}

// quiet is quietMax, or less if the program is less patient.
func (o *Options) quiet() time.Duration { return min(quietMax, o.ReplyTimeout/4) }

// firstTimeout returns the ReplyTimeout of a first attempt. given is the ReplyTimeout that the program has set.
func (o *Options) firstTimeout(given time.Duration) time.Duration {
	if half := o.Retry.For / 2; given == 0 && half >= 2*quietMax {
		return min(half, o.ReplyTimeout)
	}
	return o.ReplyTimeout
}

func orDefault[T int | time.Duration](v, d T) T {
	if v == 0 {
		return d
	}
	return v
}
