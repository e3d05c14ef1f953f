package sim

import (
	"strconv"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/plan"
)

var egetWork = &Workload{
	Name: "EGET", Weight: 8,
	Gen: func(g *Gen) *Request { return g.eget(g.knownID()) },
	Bad: func(g *Gen) [][]byte {
		return choose(g.Rand, argv("EGET"), argv("EGET", "no-uuid"),
			argv("EGET", g.knownID().String(), "more"), argv("EGET", ""))
	},
	Read: func(req *Request, _ *plan.Knobs) error {
		if err := needWords(req, 2); err != nil {
			return err
		}
		req.Selection = event.Selection{Kind: event.GetEvent, ID: idIn(string(req.Args[1]))}
		return nil
	},
	Check: (*World).checkGet,
}

func (g *Gen) eget(id uuid.UUID) *Request {
	return g.read("EGET", event.Selection{Kind: event.GetEvent, ID: id}, argv("EGET", g.uuidText(id))...)
}

var escanWork = &Workload{
	Name: "ESCAN", Weight: 14,
	Gen: func(g *Gen) *Request {
		name, keyed := g.streamToRead()
		bounds := g.bounds(g.streamLength(name))
		limit, count := g.limit()
		return g.escan(name, keyed, bounds, limit, count)
	},
	Bad: func(g *Gen) [][]byte {
		s := g.stream()
		return choose(g.Rand, argv("ESCAN"), argv("ESCAN", s), argv("ESCAN", s, "-"), argv("ESCAN", s, "+", "+"),
			argv("ESCAN", s, "-", "-"),
			argv("ESCAN", s, "a", "+"), argv("ESCAN", s, "0", "-1"), argv("ESCAN", s, "-", "+", "COUNT"),
			argv("ESCAN", s, "-", "+", "COUNT", "x"),
			argv("ESCAN", s, "-", "+", "COUNT", "1", "COUNT", "1"), argv("ESCAN", s, "-", "+", "PARTITION_KEY", "5"),
			argv("ESCAN", "", "-", "+"),
			argv("ESCAN", s, "-", "+", "more"))
	},
	Read: func(req *Request, k *plan.Knobs) error {
		if err := readStream(req, k, event.ScanStream, 2); err != nil {
			return err
		}
		readRange(&req.Selection, req.Args[2], req.Args[3])
		return nil
	},
	Check: (*World).checkScan,
}

// streamToRead draws a stream, often one that has events. keyed: its partition key must
// be given.
func (g *Gen) streamToRead() (name event.StreamKey, keyed bool) {
	name.ID = g.stream()
	name.Key = homeOf(name.ID)
	if g.Chance(1, 2) {
		name.Key, keyed = g.explicitKey(), true
	}
	if m := g.w.model; len(m.appends) > 0 && g.Chance(1, 2) {
		ap := m.appends[g.Intn(len(m.appends))]
		name = event.StreamKey{Key: ap.Key, ID: ap.Events[0].Stream}
		keyed = ap.Key != homeOf(name.ID)
	}
	return name, keyed
}

// streamLength is how many events a stream has.
func (g *Gen) streamLength(name event.StreamKey) int {
	if s := g.w.model.streams[name]; s != nil {
		return len(s.records)
	}
	return 0
}

func (g *Gen) escan(name event.StreamKey, keyed bool, r scanRange, limit int, count [][]byte) *Request {
	args := append(argv(g.mixCase("ESCAN"), name.ID), r.words[:]...)
	if g.givesKey(name, keyed) {
		args = append(args, []byte("PARTITION_KEY"), []byte(g.keyText(name.Key, name.ID)))
	}
	selection := event.Selection{
		Kind: event.ScanStream, Partition: route.PartitionOf(name.Key, g.knobs.Partitions), Stream: name, From: r.from,
		To: r.to, Reverse: r.reverse, Limit: limit,
	}
	return g.read("ESCAN", selection, append(args, count...)...)
}

var esverWork = &Workload{
	Name: "ESVER", Weight: 8,
	Gen: func(g *Gen) *Request {
		name, keyed := g.streamToRead()
		return g.esver(name, keyed)
	},
	Bad: func(g *Gen) [][]byte {
		s := g.stream()
		return choose(g.Rand, argv("ESVER"), argv("ESVER", ""), argv("ESVER", s, "x"),
			argv("ESVER", s, "PARTITION_KEY"), argv("ESVER", s, "PARTITION_KEY", "x"), argv("ESVER", "a\x00"))
	},
	Read:  func(req *Request, k *plan.Knobs) error { return readStream(req, k, event.LastVersion, 0) },
	Check: (*World).checkLast,
}

func (g *Gen) esver(name event.StreamKey, keyed bool) *Request {
	args := argv(g.mixCase("ESVER"), name.ID)
	if g.givesKey(name, keyed) {
		args = append(args, []byte("PARTITION_KEY"), []byte(g.keyText(name.Key, name.ID)))
	}
	return g.read("ESVER", event.Selection{Kind: event.LastVersion,
		Partition: route.PartitionOf(name.Key, g.knobs.Partitions), Stream: name}, args...)
}

var epscanWork = &Workload{
	Name: "EPSCAN", Weight: 10,
	Gen: func(g *Gen) *Request {
		p, selector := g.partition()
		bounds := g.bounds(len(g.w.model.partitions[p].records))
		limit, count := g.limit()
		return g.epscan(p, selector, bounds, limit, count)
	},
	Bad: func(g *Gen) [][]byte {
		return choose(g.Rand, argv("EPSCAN"), argv("EPSCAN", "0"), argv("EPSCAN", "0", "-"),
			argv("EPSCAN", "0", "+", "+"), argv("EPSCAN", "0", "-", "-"),
			argv("EPSCAN", strconv.Itoa(g.knobs.Partitions), "-", "+"), argv("EPSCAN", "65536", "-", "+"),
			argv("EPSCAN", "x", "-", "+"),
			argv("EPSCAN", "0", "-", "+", "COUNT", "-1"),
			argv("EPSCAN", "0", "-", "+", "PARTITION_KEY", g.explicitKey().String()))
	},
	Read: func(req *Request, k *plan.Knobs) error {
		if err := readPartition(req, k, event.ScanPartition, 2); err != nil {
			return err
		}
		readRange(&req.Selection, req.Args[2], req.Args[3])
		return nil
	},
	Check: (*World).checkScan,
}

// partition draws a partition, by its number or by a key.
func (g *Gen) partition() (event.PartitionID, string) {
	if g.Chance(1, 3) {
		key := g.explicitKey()
		return route.PartitionOf(key, g.knobs.Partitions), g.keyText(key, "")
	}
	p := event.PartitionID(g.Intn(g.knobs.Partitions))
	return p, strconv.Itoa(int(p))
}

func (g *Gen) epscan(p event.PartitionID, selector string, r scanRange, limit int, count [][]byte) *Request {
	args := append(argv(g.mixCase("EPSCAN"), selector), r.words[:]...)
	selection := event.Selection{
		Kind: event.ScanPartition, Partition: p, From: r.from, To: r.to, Reverse: r.reverse, Limit: limit,
	}
	return g.read("EPSCAN", selection, append(args, count...)...)
}

var epseqWork = &Workload{
	Name: "EPSEQ", Weight: 6,
	Gen: func(g *Gen) *Request {
		p, selector := g.partition()
		return g.epseq(p, selector)
	},
	Bad: func(g *Gen) [][]byte {
		return choose(g.Rand, argv("EPSEQ"), argv("EPSEQ", "x"), argv("EPSEQ", "0", "0"),
			argv("EPSEQ", strconv.Itoa(g.knobs.Partitions+7)), argv("EPSEQ", "99999999999999999999"))
	},
	Read:  func(req *Request, k *plan.Knobs) error { return readPartition(req, k, event.LastSequence, 0) },
	Check: (*World).checkLast,
}

func (g *Gen) epseq(p event.PartitionID, selector string) *Request {
	return g.read("EPSEQ", event.Selection{Kind: event.LastSequence, Partition: p}, argv(g.mixCase("EPSEQ"), selector)...)
}
