package commands

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// waitsLong is after which time clients that are not served are worth a word. An election is over by then.
const waitsLong = 5 * actor.Second

// adviceLines say what to do about what the other lines show, the most urgent first.
func adviceLines(c *event.Cluster) (lines []string) {
	say := func(format string, args ...any) { lines = append(lines, "advice: "+fmt.Sprintf(format, args...)) }
	if len(c.Nodes) > 1 && 2*nodesUp(c) <= len(c.Nodes) {
		say("too few nodes are up to serve: start the others again. If their disks are lost for good, `sierradb backup` "+
			"and `sierradb restore` make a new cluster of what node %d has: see Most nodes are lost in docs/operations.md",
			c.Node)
	} else if ledBy(c, -1) > 0 &&
		slices.ContainsFunc(c.Leaders, func(l event.Leadership) bool { return l.Leader < 0 && l.For >= waitsLong }) {
		say("some buckets have no leader: the nodes may not reach each other, or were replaced at the same time. " +
			"The lines above say why. If that is the reason, see Most nodes are lost in docs/operations.md")
	}
	for i := range c.Nodes {
		if slices.ContainsFunc(c.Nodes[i].Buckets,
			func(b event.BucketState) bool { return errors.Is(b.Err, event.ErrDiskFull) }) {
			say("make room on the disk of node %d", i)
		}
	}
	if c.UsersDiffer() {
		say("the nodes have different users, and each goes by its own: give all the same file as auth.users")
	}
	if len(c.Nodes) == 1 && c.Nodes[0].Holes > 0 {
		say("stored data is damaged: the log names it. Stop the server and run `sierradb repair`")
	}
	for i := range c.Nodes {
		if ahead := c.Ahead(i); max(ahead, -ahead) > event.ClockOffMax {
			say("the clocks of nodes %d and %d differ by %s: events get wrong time stamps. Set them by NTP",
				c.Node, i, shortTime(max(ahead, -ahead)))
		}
	}
	return lines
}
