package commands

import (
	"sierradb/commands/resp3"
	"sierradb/core/access"
	"sierradb/core/actor"
)

// Options are the settings of a session. A field that is zero has its default, the last value
// in its comment.
type Options struct {
	Strict   bool // append.strict_versioning: every append needs EXPECTED_VERSION, a number or empty
	Inflight int  // session.inflight: most commands without a reply; 1024
	// session.inflight_bytes: most bytes of these commands, except that one may exceed it; 8 MiB.
	InflightBytes int
	OutputMax     int // session.output_max: with more unsent bytes of replies, no commands are accepted; 1 MiB
	// reply.max_bytes: most bytes of the reply to a scan, except that one event may exceed it; 8 MiB.
	ReplyMax      int
	OutputTimeout actor.Instant // session.output_timeout: a client that reads nothing for this long is disconnected; 60 s
	Subscriptions int           // session.subscriptions: most subscriptions of a connection; 16384
	Count         int           // scan.count: events of a scan without COUNT; 100
	Proto         int           // network.default_protocol: 2 or 3; 0: auto
	Slow          actor.Instant // log.slow_ms: a command that takes this long goes into the slow log; 100 ms
	Limits        resp3.Limits  // of a single command

	Budget    bool // what a client needs beyond FreeBytes is borrowed from lending.MemoryBudget
	FreeBytes int  // what each session may hold anyway, for commands and for replies; 32 KiB

	// The node sets these.
	Policy  *access.Current // who may do what; nil: everybody may do everything
	Address string          // of the client
	Spare   bool            // the connection exceeds the node's limit, and serves only an admin who looks into that
}

func (o Options) withDefaults() Options {
	o.Inflight = orDefault(o.Inflight, 1024)
	o.InflightBytes = orDefault(o.InflightBytes, 8<<20)
	o.OutputMax = orDefault(o.OutputMax, 1<<20)
	o.ReplyMax = orDefault(o.ReplyMax, 8<<20)
	o.OutputTimeout = orDefault(o.OutputTimeout, 60*actor.Second)
	o.Subscriptions = orDefault(o.Subscriptions, 16384)
	o.Slow = orDefault(o.Slow, 100*actor.Millisecond)
	o.Count = orDefault(o.Count, 100)
	o.FreeBytes = orDefault(o.FreeBytes, 32<<10)
	return o
}

func orDefault[T int | actor.Instant](v, d T) T {
	if v <= 0 {
		return d
	}
	return v
}

// proto is the protocol of a connection before HELLO.
func (o *Options) proto() resp3.Proto {
	if o.Proto == 3 {
		return resp3.RESP3
	}
	return resp3.RESP2
}

// Conn is the state of a connection that commands read and change.
type Conn struct {
	ID         uint32 // number of the connection, from 0
	Proto      resp3.Proto
	Name       string // CLIENT SETNAME
	LibName    string // CLIENT SETINFO
	LibVersion string
	SaidHello  bool // HELLO was received
	Multi      bool // MULTI was received: commands without the flag InMulti are refused
	RedisCLI   bool // the client is redis-cli, which understands pushes in RESP2 too
	ReadOnly   bool // READONLY was received: reads from a lagging replica are allowed

	CommitTimes bool // CLIENT COMMIT-TIMES ON: the map of an event has its commit time
	// UsualNode is the index of the node that CLIENT ROUTED has named, or nil.
	UsualNode *uint32

	keepsSubscriptions bool // CLIENT KEEP-SUBSCRIPTIONS
}

// reset restores the state of a new connection.
func (c *Conn) reset(o *Options) { *c = Conn{ID: c.ID, RedisCLI: c.RedisCLI, Proto: o.proto()} }
