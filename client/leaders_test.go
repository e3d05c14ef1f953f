package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/commands/resp3"
	"sierradb/core/route"
)

// A pair is a cluster of two nodes whose clocks never hear of each other. Node i leads bucket i, and the client's
// current node is 0. An event with the name Cause gets a tick far above both clocks.
type pair struct {
	t  *testing.T
	db *client.Client

	isSilent atomic.Bool // node 1 answers nothing

	mu          sync.Mutex // guards the fields below
	nodes       [2]pairNode
	cause       int64 // the tick of the last cause
	effect      int64 // the same of the last other event
	subscriber  *fakeConn
	refusesDial bool // node 0 takes no further connection
	onlyReads   bool // the client routes no appends
	isMirrored  bool // node 0 has a replica of both buckets
	isMoving    bool // the cluster is not settled
	options     func(*client.Options)
	dialFault   error // of node 1
	dials       int   // of node 1
}

type pairNode struct {
	id       string
	version  string
	address  string // that it reports
	refusal  string // of a cause
	clock    int64
	named    int64 // by the last command with AFTER_TICK
	commands map[string]int
	first    []string   // command
	conns    []net.Conn // that are open
}

func newPair(t *testing.T, change func(*pair)) *pair {
	p := &pair{t: t, options: func(*client.Options) {}}
	for i := range p.nodes {
		p.nodes[i] = pairNode{
			id: pairNodeID(i), version: "0.12.0", address: fmt.Sprint("node:", i), commands: map[string]int{},
		}
	}
	change(p)
	p.db = open(t, "node:0", func(o *client.Options) {
		o.AppendToLeaders = !p.onlyReads
		o.Dial = p.dial
		p.options(o)
	})
	return p
}

// routedPair returns a pair whose client has a connection to node 1.
func routedPair(t *testing.T) *pair {
	p := newPair(t, func(*pair) {})
	eventually(t, func() bool {
		p.mustAppend(1, "First")
		return p.count(1, "EAPPEND") > 0
	})
	return p
}

func (p *pair) locked(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

func (p *pair) count(node int, command string) (n int) {
	p.locked(func() { n = p.nodes[node].commands[command] })
	return n
}

func (p *pair) dial(_ context.Context, _, addr string) (net.Conn, error) {
	index, _ := strconv.Atoi(strings.TrimPrefix(addr, "node:"))
	p.mu.Lock()
	defer p.mu.Unlock()
	if index == 0 && p.refusesDial {
		return nil, errors.New("no room for another connection")
	}
	if index == 1 {
		p.dials++
		if p.dialFault != nil {
			return nil, p.dialFault
		}
	}
	near, far := net.Pipe()
	node := &p.nodes[index]
	node.conns = append(node.conns, far)
	go func() {
		c := &fakeConn{t: p.t, nc: far}
		for cmd, ok := c.next(); ok; cmd, ok = c.next() {
			if index == 0 || !p.isSilent.Load() {
				c.write(p.answer(index, c, cmd))
			}
		}
		p.locked(func() { node.conns = slices.DeleteFunc(node.conns, func(nc net.Conn) bool { return nc == far }) })
	}()
	return near, nil
}

// fields encodes a map. A value is nil, a number, a text, or a list of encoded values.
func fields(pairs ...any) string {
	text := fmt.Sprintf("%%%d\r\n", len(pairs)/2)
	for _, v := range pairs {
		switch v := v.(type) {
		case nil:
			text += "_\r\n"
		case string:
			text += string(resp3.AppendBulkString(nil, v))
		case []string:
			text += fmt.Sprintf("*%d\r\n%s", len(v), strings.Join(v, ""))
		default:
			text += fmt.Sprintf(":%d\r\n", v)
		}
	}
	return text
}

func pairNodeID(index int) string { return uuid.UUID{byte(index + 1)}.String() }

func (p *pair) state() string {
	var nodes, buckets []string
	replicaAt := func(node int) string { return fields("node", node, "state", "ok", "entries_behind", 0, "behind_ms", 0) }
	for i := range 2 {
		replicas := []string{replicaAt(i)}
		if p.isMirrored {
			replicas = append(replicas, replicaAt(1-i))
		}
		nodes = append(nodes, fields("node", i, "state", "up", "node_id", pairNodeID(i), "address", p.nodes[i].address,
			"version", "0.11.0", "up_ms", 1, "heard_ms", 1, "leads", 1, "reason", "", "role", "active", "copies", 1,
			"zone", "", "demoted", 0, "bytes", 0, "free_bytes", 0))
		buckets = append(buckets, fields("bucket", i, "state", "ok", "leader", i, "leader_ms", 1, "term", 1, "reason", "",
			"replicas", replicas, "zone_at_risk", "", "move", nil))
	}
	settled := 1
	if p.isMoving {
		settled = 0
	}
	return fields("node", 0, "nodes", nodes, "buckets", buckets, "factor", 1, "settled", settled, "waiting", []string{})
}

func (p *pair) answer(index int, c *fakeConn, cmd []string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	node := &p.nodes[index]
	node.commands[cmd[0]]++
	if node.first == nil {
		node.first = cmd
	}
	at := slices.Index(cmd, "AFTER_TICK")
	switch {
	case at >= 0 && (at != 1 && cmd[0] != "EAPPEND" || at < 3 && cmd[0] == "EAPPEND"):
		p.t.Errorf("node %d can't parse %q", index, cmd)
	case at >= 0:
		node.named, _ = strconv.ParseInt(cmd[at+1], 10, 64)
		node.clock = max(node.clock, min(node.named, p.cause))
	}
	node.clock++
	switch cmd[0] {
	case "HELLO":
		return description(node.version, node.id, 2)
	case "CLIENT":
		if cmd[1] == "ROUTED" {
			return string(resp3.AppendBulkString(nil, node.id))
		}
	case "ECLUSTER":
		return p.state()
	case "ETICK":
		return fields("tick", node.clock)
	case "ESVER":
		p.showCause(node)
		p.nodes[0].clock = p.cause // or node 1 would refuse
		return ":0\r\n"
	case "EREAD":
		p.showCause(node)
		if node.refusal != "" {
			return "-" + node.refusal + "\r\n"
		}
		p.nodes[0].clock = p.cause
		return "%2\r\n+has_more\r\n#f\r\n+events\r\n*1\r\n" + of(0)
	case "ESUB":
		p.subscriber = c
		return "+" + subscription + "\r\n>3\r\n+subscribe\r\n+" + subscription + "\r\n:1\r\n"
	case "EAPPEND", "EMAPPEND", "ETAPPEND":
		return p.store(node, cmd)
	}
	return "+OK\r\n"
}

func (p *pair) showCause(node *pairNode) {
	p.cause = max(p.nodes[0].clock, p.nodes[1].clock) + 1_000_000
	node.clock = p.cause
}

func (p *pair) store(node *pairNode, cmd []string) string {
	if slices.Contains(cmd, "Cause") {
		p.showCause(node)
		if node.refusal != "" {
			return "-" + node.refusal + "\r\n"
		}
	} else {
		p.effect = node.clock
	}
	event := []any{"event_id", uuid.Nil.String(), "stream_version", 0, "timestamp", 1}
	reply := append([]any{"partition_key", uuid.Nil.String(), "partition_id", 0, "partition_sequence", 0,
		"first_partition_sequence", 0, "events", []string{fields(event...)}}, event...)
	if slices.Contains(cmd, "AFTER_TICK") {
		reply = append(reply, "tick", node.clock)
	}
	return fields(reply...)
}

func eventIn(bucket int, name string) client.NewEvent {
	for i := 0; ; i++ {
		if stream := fmt.Sprintf("{%d}", i); int(route.PartitionOf(route.HomeOf(stream), 2)) == bucket {
			return client.NewEvent{Stream: stream, Name: name}
		}
	}
}

func (p *pair) append(bucket int, name string) error {
	_, err := p.db.Append(within(p.t), eventIn(bucket, name))
	return err
}

func (p *pair) mustAppend(bucket int, name string) {
	p.t.Helper()
	if err := p.append(bucket, name); err != nil {
		p.t.Fatal(err)
	}
}

// scan reads a stream of the bucket that node 1 leads.
func (p *pair) scan() error {
	page, err := p.db.StreamPage(within(p.t), eventIn(1, "").Stream, client.ScanOptions{})
	if err == nil && len(page.Events) != 1 {
		return fmt.Errorf("the page has %d events, want 1", len(page.Events))
	}
	return err
}

var pairCauses = map[string]func(p *pair) error{
	"append at the current node": func(p *pair) error { return p.append(0, "Cause") },
	"append at the leader":       func(p *pair) error { return p.append(1, "Cause") },
	"append after a timeout": func(p *pair) error {
		p.locked(func() { p.nodes[1].refusal = "DBOPFAILED the outcome is unknown" })
		return p.append(1, "Cause")
	},
	"refusal": func(p *pair) error {
		p.locked(func() { p.nodes[0].refusal, p.nodes[1].refusal = "IDCONFLICT taken", "IDCONFLICT taken" })
		if err := p.append(1, "Cause"); !errors.Is(err, client.ErrIDConflict) {
			return fmt.Errorf("the error is %v, want the refusal", err)
		}
		return nil
	},
	"pipeline": func(p *pair) error {
		return p.db.PipelineAppends(within(p.t), []client.NewEvent{eventIn(0, "Cause")})[0].Err
	},
	"read": func(p *pair) error {
		_, _, err := p.db.StreamVersion(within(p.t), eventIn(0, "").Stream)
		return err
	},
	"version at the leader": func(p *pair) error {
		_, _, err := p.db.StreamVersion(within(p.t), eventIn(1, "").Stream)
		return err
	},
	"scan at the leader": (*pair).scan,
	"push": func(p *pair) error {
		go func() {
			var c *fakeConn
			eventually(p.t, func() bool {
				p.locked(func() { c = p.subscriber })
				return c != nil
			})
			if err := p.append(1, "Between"); err != nil { // its tick is one for the reply to ESUB
				p.t.Error(err)
			}
			p.locked(func() { p.showCause(&p.nodes[0]) })
			c.message(0, of(3))
		}()
		collect(p.t, p.db, client.Streams("s"), behind(2), 1)
		return nil
	},
}

var pairEffects = map[string]func(p *pair) error{
	"append at the current node": func(p *pair) error { return p.append(0, "Effect") },
	"append at the leader":       func(p *pair) error { return p.append(1, "Effect") },
	"transaction": func(p *pair) error {
		_, _, err := p.db.Commit(within(p.t), eventIn(1, "Effect"))
		return err
	},
	"condition": func(p *pair) error {
		e := eventIn(1, "Effect")
		query := client.Query{Prefixes: []string{e.Stream}}
		_, _, err := p.db.AppendUnless(within(p.t), e.Stream, query, 0, e)
		return err
	},
	"pipeline": func(p *pair) error {
		return p.db.PipelineAppends(within(p.t), []client.NewEvent{eventIn(0, "Effect")})[0].Err
	},
	"Do": func(p *pair) error {
		_, err := p.db.Do(within(p.t), "EAPPEND", "s", "Effect")
		return err
	},
}

func TestAppendToLeaders_CauseBeforeEffect(t *testing.T) {
	for causeName, cause := range pairCauses {
		for effectName, effect := range pairEffects {
			t.Run(causeName+", then "+effectName, func(t *testing.T) {
				p := routedPair(t)
				if err := errors.Join(cause(p), effect(p)); err != nil {
					t.Fatal(err)
				}
				p.locked(func() {
					if p.effect <= p.cause {
						t.Errorf("the effect has the tick %d, and its cause %d", p.effect, p.cause)
					}
				})
			})
		}
	}
}

func TestAppendToLeaders_AppendsAloneAskForNoTick(t *testing.T) {
	p := routedPair(t)
	const appends = 100
	for i := range appends {
		p.mustAppend(i%2, "Plain")
	}
	// Each connection and each refresh of the leaders asks once.
	if asked := p.count(0, "ETICK") + p.count(1, "ETICK"); asked > appends/4 {
		t.Errorf("%d appends have taken %d requests for a tick", appends, asked)
	}
}

// appendsBeforeRefresh is four for each partition of a pair.
const appendsBeforeRefresh = 8

func TestAppendToLeaders_FewAppendsAskForNoLeaders(t *testing.T) {
	p := newPair(t, func(*pair) {})
	for range appendsBeforeRefresh - 1 {
		p.mustAppend(1, "Plain")
	}
	eventually(t, func() bool { return !strings.Contains(stacks(), "refreshLeaders") })
	if n := p.count(0, "ECLUSTER"); n > 0 {
		t.Errorf("the client has asked for the leaders %d times", n)
	}
	p.mustAppend(1, "Plain")
	eventually(t, func() bool { return p.count(0, "ECLUSTER") == 1 })
}

func TestAppendToLeaders_DropsATickThatNoClockReaches(t *testing.T) {
	p := routedPair(t)
	const lost = 1 << 60
	p.locked(func() { p.nodes[0].clock = lost })
	p.mustAppend(0, "BeforeRestore")
	p.locked(func() { p.nodes[0].clock = 0 })
	eventually(t, func() (dropped bool) {
		p.mustAppend(0, "AfterRestore")
		p.locked(func() { dropped = p.nodes[0].named < lost })
		return dropped
	})
}

// The connections to the leaders may be why a node has no room for one that the client needs more.
func TestAppendToLeaders_FailedDialGivesUpTheConnections(t *testing.T) {
	p := routedPair(t)
	p.locked(func() {
		p.refusesDial = true
		p.nodes[0].conns[0].Close()
	})
	ctx, cancel := context.WithCancel(within(t))
	var pinging sync.WaitGroup
	pinging.Go(func() { p.db.Ping(ctx) }) // unlike an append, it does not have the leaders refreshed
	defer pinging.Wait()
	defer cancel()
	eventually(t, func() (closed bool) {
		p.locked(func() { closed = len(p.nodes[1].conns) == 0 })
		return closed
	})
}
