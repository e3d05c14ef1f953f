package console

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// stuckAfter is how long a consumer may take for its events until the page points that out.
const stuckAfter = 10 * time.Second

// A consumer has the worst figures of the connections with one user and name, such as the instances of a read model.
type consumer struct {
	Name, User, Address string
	Lag                 uint64
	Idle, Stalled       time.Duration
	Connections         int
	Reconnects          bool
}

func (c consumer) IsStuck() bool { return c.Reconnects || c.Stalled >= stuckAfter }

// consumersIn returns those of a reply to CLIENT CONSUMERS: the stuck ones first, and then by their lag.
func consumersIn(list string) (all []consumer) {
	rows := make(map[[2]string]int)
	for line := range strings.Lines(list) {
		c := parseConsumer(line)
		key := [2]string{c.User, c.Name}
		if i, found := rows[key]; found {
			all[i].add(c)
		} else {
			rows[key] = len(all)
			all = append(all, c)
		}
	}
	slices.SortStableFunc(all, func(a, b consumer) int {
		return cmp.Or(oneIf(b.IsStuck())-oneIf(a.IsStuck()), cmp.Compare(b.Lag, a.Lag))
	})
	return all
}

func parseConsumer(line string) consumer {
	fields := make(map[string]string)
	for word := range strings.FieldsSeq(line) {
		name, value, _ := strings.Cut(word, "=")
		fields[name] = strings.Clone(value[:min(len(value), nameMax)])
	}
	c := consumer{Name: cmp.Or(fields["name"], "connection "+fields["id"]), User: fields["user"], Address: fields["addr"]}
	c.Lag, _ = strconv.ParseUint(fields["lag"], 10, 64)
	c.Idle, _ = time.ParseDuration(fields["idle"] + "s")
	c.Stalled, _ = time.ParseDuration(fields["stalled"] + "s")
	c.Reconnects = fields["state"] == "reconnecting"
	c.Connections = oneIf(!c.Reconnects)
	return c
}

func (c *consumer) add(o consumer) {
	if o.Lag > c.Lag {
		c.Lag = o.Lag
		c.Address, c.Idle = o.Address, o.Idle
	}
	c.Stalled = max(c.Stalled, o.Stalled)
	c.Connections += o.Connections
	c.Reconnects = c.Reconnects || o.Reconnects
}
