package virtual

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"sierradb/client"
)

// A fault strikes a machine or its cluster, and returns when it is over.
type fault struct {
	name   string
	strike func(c *cluster, m *machine, lasts time.Duration)
}

var faults = []fault{
	{"kill", restartAfter((*machine).kill)},
	{"stop", restartAfter((*machine).stop)},
	{"power cut", restartAfter((*machine).cutPower)},
	{"power cut of all", func(c *cluster, _ *machine, lasts time.Duration) {
		for _, m := range c.machines {
			m.cutPower()
		}
		time.Sleep(lasts)
		c.boot(c.machines...)
	}},
	{"cut link", func(_ *cluster, m *machine, lasts time.Duration) {
		m.host.cut(lasts)
		time.Sleep(lasts)
	}},
	{"reset connections", breakConnections((*conn).reset)},
	{"silent connections", breakConnections((*conn).silence)},
	{"copy", func(c *cluster, m *machine, age time.Duration) { c.startCopies(age, m) }},
	{"copy of all", func(c *cluster, _ *machine, age time.Duration) { c.startCopies(age, c.machines...) }},
}

func restartAfter(end func(*machine)) func(*cluster, *machine, time.Duration) {
	return func(c *cluster, m *machine, lasts time.Duration) {
		end(m)
		time.Sleep(lasts)
		c.boot(m)
	}
}

// breakConnections breaks about half of all connections, of clients and between nodes.
func breakConnections(how func(*conn)) func(*cluster, *machine, time.Duration) {
	return func(c *cluster, _ *machine, lasts time.Duration) {
		c.net.eachConn(func(end *conn) {
			if rand.N(4) == 0 {
				how(end)
			}
		})
		time.Sleep(lasts)
	}
}

func (c *cluster) strike(f fault) {
	m := pick(c.run, c.machines...)
	lasts := pick(c.run, 50*time.Millisecond, time.Second, 5*time.Second)
	c.record("FAULT: %s, %s, %v", f.name, m.name, lasts)
	f.strike(c, m, lasts)
}

func TestApplication(t *testing.T) {
	eachSeed(t, func(r *run) {
		c := newCluster(r, pick(r, 1, 1, 3, 3, 4)).start()
		a := startApplication(c)
		for range 5 {
			r.waitUpTo(3 * time.Second)
			c.strike(pick(r, faults...))
		}
		a.finish()
	})
}

// A client with default settings hides one fault from its caller, even if the fault does not end.
func TestLastingFault(t *testing.T) {
	eachSeed(t, func(r *run) {
		c := newCluster(r, pick(r, 1, 3, 3, 4)).start()
		var clients []*client.Client
		for i := range 12 { // so that each node has some
			clients = append(clients, c.client(fmt.Sprint("client", i)))
		}
		atOnce(clients, c.checkAppend)
		time.Sleep(3 * time.Second)
		r.record("FAULT: the connections of all clients are silent")
		c.net.eachConn(func(end *conn) {
			if !end.host.isNode {
				end.silence()
			}
		})
		atOnce(clients, c.checkAppend)
		if m := pick(r, c.machines...); len(c.machines) > 1 {
			r.record("FAULT: %s is cut off", m.name)
			m.host.cut(runMax)
			atOnce(clients, c.checkAppend)
		}
	})
}

func (c *cluster) checkAppend(db *client.Client) {
	if _, err := db.Append(c.Context(), client.NewEvent{Stream: "probe", Name: "Probed"}); err != nil {
		c.Errorf("append: %v", err)
	}
}
