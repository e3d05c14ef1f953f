package cluster

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/internal/health"
)

// The invariants of what the verbs tell the operator.

func text(s string) resp3.Value { return resp3.Value{Kind: resp3.KindSimple, Str: []byte(s)} }

func mapOf(fields map[string]resp3.Value) resp3.Value {
	v := resp3.Value{Kind: resp3.KindMap}
	for name, value := range fields {
		v.Elems = append(v.Elems, text(name), value)
	}
	return v
}

// replyOf returns what a node of a store replies to ECLUSTER STATE. Blocked moves leave a cluster settled.
func (w *fakeSite) replyOf(s *fakeStore) resp3.Value {
	nodes, replicas := resp3.Value{Kind: resp3.KindArray}, resp3.Value{Kind: resp3.KindArray}
	for i, n := range s.members {
		node := map[string]resp3.Value{"state": text("lost"), "role": text("active")}
		if w.isUp(s, i) {
			node["state"] = text("up")
		}
		if n.isDrained {
			node["role"] = text("drained")
		}
		if !n.isRemoved {
			nodes.Elems = append(nodes.Elems, mapOf(node))
		}
		if !n.isDrained && (!n.isEmpty || w.has("status counts no replicas")) {
			replicas.Elems = append(replicas.Elems, mapOf(map[string]resp3.Value{"state": text("ok")}))
		}
	}
	bucket := mapOf(map[string]resp3.Value{"state": text("ok"), "clock": text("ok"), "replicas": replicas})
	return mapOf(map[string]resp3.Value{
		"nodes": nodes, "buckets": {Kind: resp3.KindArray, Elems: []resp3.Value{bucket}},
		"factor": {Kind: resp3.KindInt, Int: int64(s.factor)}, "settled": {Kind: resp3.KindInt, Int: 1},
	})
}

// status is a plain "sierradb cluster status", which returns nil for the exit code 0. It checks what that code means.
func status(o *Operator) error {
	d := o.World.(*fakeCopy)
	intercept, calls := d.intercept, d.calls
	d.intercept = nil
	defer func() { d.intercept, d.calls = intercept, calls }()

	i := slices.IndexFunc(o.Cluster.Nodes, func(host string) bool { return d.machine(host).serves() != nil })
	if i < 0 {
		return errSilent
	}
	asked := d.machine(o.Cluster.Nodes[i])
	s := asked.serves()
	reply := d.replyOf(s)
	nodes := len(health.ListIn(reply, "nodes"))
	faults, notes := o.Status(nodes, s.factor)
	o.printf("%s", strings.Join(notes, "\n"))
	if len(faults) > 0 || !health.IsWhole(reply) || health.IsAtRisk(reply) {
		return errors.New(health.Judge(reply, faults).String())
	}

	// A machine counts once it is both in this copy and in the files that the nodes have got.
	pushed := strings.Split(asked.files.Settings["cluster.join"], ",")
	machines := 0
	for _, host := range o.Cluster.Nodes {
		if slices.Contains(pushed, host) {
			machines++
		}
	}
	for _, m := range d.machines {
		wasDead := m.isDead
		m.isDead = true
		d.check(machines < 3 || s.factor < 3 || d.hasQuorum(s), "status exits with 0, but %s must not fail", m.host)
		m.isDead = wasDead
	}
	return nil
}

var (
	adviceToRemove = regexp.MustCompile(`(?i)move .* away|empty its disk|delete (its|the other)`)
	hostOrDir      = regexp.MustCompile(`db\d|/var/lib/sierradb/\d`)
)

// checkAdvice wants that no line advises to remove files from a machine, if it names a directory in which that machine
// has a replica of the current store. A line that names no directory means the whole disk.
func (w *fakeSite) checkAdvice(printed string) {
	for line := range strings.Lines(printed) {
		if !strings.Contains(line, "away") && !strings.Contains(line, "disk") && !strings.Contains(line, "delete") ||
			!adviceToRemove.MatchString(line) { // the words alone are much faster
			continue
		}
		named := hostOrDir.FindAllString(line, -1)
		for _, m := range w.machines {
			for path, d := range m.dirs {
				isLive := d.store != nil && d.store == w.current && !d.store.members[d.index].isDrained
				isMeant := slices.Contains(named, path) || strings.Contains(line, "its disk")
				w.check(!isLive || !isMeant || !slices.Contains(named, m.host), "the advice removes a live directory: %s", line)
			}
		}
	}
}
