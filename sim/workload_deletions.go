package sim

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/plan"
)

// Deletion is what ETRIM, EERASE, EKEEP, EDELETED or ECLUSTER asks for.
type Deletion struct {
	stream event.StreamKey // of ETRIM
	maxLen bool            // number is how many events stay, and not the first of them
	number uint64
	id     *uuid.UUID  // of EERASE
	rule   *event.Rule // of an EKEEP that sets one
	tried  *event.Rule // of an EKEEP with DRYRUN
	strict bool        // EKEEP has STRICT, or STREAM
	lists  bool        // it is EKEEP LIST
	upTo   []uint64    // of EDELETED, by bucket: an entry that its position has reached

	writes   bool // it may append to the log
	setsTime bool // it is ECLUSTER ACCEPT-CLOCK or REWIND
}

// firstOf returns the version at which ETRIM lets a stream with so many events begin.
func (d *Deletion) firstOf(length uint64) uint64 {
	if d.maxLen {
		return length - min(length, d.number)
	}
	return min(length, d.number)
}

// proof is a position that a deletion was answered with.
type proof struct {
	position string
	upTo     []uint64 // by bucket: an entry that it has reached
}

// noteDeletion tells the model what a request that goes out may delete.
func noteDeletion(cn *conn, req *Request) {
	if !req.Bad && req.Deletion != nil {
		cn.w.model.deletions = append(cn.w.model.deletions, req)
	}
}

// understood makes a request of words that its workload can read.
func (g *Gen) understood(name string, words ...string) *Request {
	req := &Request{Workload: g.workloadOf(name), Args: append(argv(g.mixCase(name)), argv(words...)...)}
	if err := req.Workload.Read(req, g.knobs); err != nil {
		panic("sim: " + req.String() + ": " + err.Error())
	}
	return req
}

var etrimWork = &Workload{
	Name: "ETRIM", Weight: 3, Optional: true, Deletes: true,
	Gen: func(g *Gen) *Request {
		name, keyed := g.streamToRead()
		if twin := g.twin(); twin != nil && g.Chance(1, 2) {
			return g.understood("ETRIM", twin.Stream, "MINVERSION", strconv.Itoa(int(twin.Version)+1),
				"PARTITION_KEY", twin.Key.String())
		}
		n := uint64(g.streamLength(name))
		number := choose(g.Rand, 0, 1, g.Uint64n(n+1), g.Uint64n(n+1), g.Uint64n(n+1), n, n+2, event.NoVersion)
		words := []string{name.ID, g.mixCase(choose(g.Rand, "MAXLEN", "MINVERSION")), strconv.FormatUint(number, 10)}
		if g.givesKey(name, keyed) {
			words = slices.Insert(words, choose(g.Rand, 1, 3), "PARTITION_KEY", g.keyText(name.Key, name.ID))
		}
		return g.understood("ETRIM", words...)
	},
	Bad: func(g *Gen) [][]byte {
		s := g.stream()
		return append(argv("ETRIM"), choose(g.Rand, nil, argv(s), argv(s, "0"), argv("", "MAXLEN", "0"), argv(s, "MAXLEN"),
			argv(s, "MAXLEN", "-1"), argv(s, "MAXLEN", ""), argv(s, "MINVERSION", "+"), argv(s, "MAXLEN", "~", "0"),
			argv(s, "MAXLEN", "18446744073709551616"), argv(s, "MAXLEN", "0", "MINVERSION", "1"),
			argv(s, "MAXLEN", "0", "MAXLEN", "0"), argv(s, "MAXLEN", "0", "PARTITION_KEY", "7"), argvNull(s, "MAXLEN"),
			argv(s, "PARTITION_KEY", g.explicitKey().String()))...)
	},
	Read: func(req *Request, k *plan.Knobs) error {
		if err := readStream(req, k, 0, 0); err != nil {
			return err
		}
		for i := 2; i+1 < len(req.Args); i += 2 {
			if maxLen := isOption(req.Args[i], "MAXLEN"); maxLen || isOption(req.Args[i], "MINVERSION") {
				n, err := strconv.ParseUint(string(req.Args[i+1]), 10, 64)
				req.Deletion = &Deletion{stream: req.Selection.Stream, maxLen: maxLen, number: n, writes: true}
				return err
			}
		}
		return fmt.Errorf("ETRIM needs MAXLEN or MINVERSION")
	},
	Check: (*World).checkTrim,
}

// twin returns an event that hides one with the same id in a later partition of its bucket, nil if there is none.
func (g *Gen) twin() *Record {
	m := g.w.model
	for r := range choose(g.Rand, m.buckets...).events {
		if !r.trimmed.happened() && slices.ContainsFunc(m.byID[r.ID], func(o *Record) bool {
			return o.Partition > r.Partition && m.bucketOf(o.Partition) == m.bucketOf(r.Partition)
		}) {
			return r
		}
	}
	return nil
}

var eeraseWork = &Workload{
	Name: "EERASE", Weight: 3, Optional: true, Deletes: true,
	Gen: func(g *Gen) *Request {
		id := g.knownID()
		if records := choose(g.Rand, g.w.model.partitions...).records; len(records) > 0 && g.Chance(1, 2) {
			id = records[len(records)-1-g.Intn(min(len(records), 4))].ID // subscribers may not have got it yet
		}
		return g.understood("EERASE", g.uuidText(id))
	},
	Bad: func(g *Gen) [][]byte {
		return choose(g.Rand, argv("EERASE"), argv("EERASE", ""), argv("EERASE", g.stream()), argvNull("EERASE"),
			argv("EERASE", g.knownID().String(), g.knownID().String()))
	},
	Read: func(req *Request, _ *plan.Knobs) error {
		if err := needWords(req, 2); err != nil {
			return err
		}
		id := idIn(string(req.Args[1]))
		req.Deletion = &Deletion{id: &id, writes: true}
		return nil
	},
	Check: (*World).checkErase,
}

// lastProof stands in a script for the position of the last deletion, which differs from run to run.
const lastProof = "last"

var edeletedWork = &Workload{
	Name: "EDELETED", Weight: 2, Optional: true, Deletes: true,
	Gen: func(g *Gen) *Request {
		n := len(g.w.proofs)
		if n == 0 {
			return nil
		}
		p := g.w.proofs[n-1-g.Intn(min(n, choose(g.Rand, 1, 3, n)))]
		return g.w.askProof(p, g.Chance(1, 2))
	},
	Bad: func(g *Gen) [][]byte {
		position := "ARD5vRYAAAHKATBF"
		if n := len(g.w.proofs); n > 0 {
			position = g.w.proofs[n-1].position
		}
		return append(argv("EDELETED"), choose(g.Rand, nil, argv(""), argv("NOW"), argv(g.knownID().String()),
			argv(position[:len(position)-2]), argv(position, "SOON"), argv(position, "NOW", "NOW"), argvNull())...)
	},
	Read: func(req *Request, _ *plan.Knobs) error {
		if len(req.Args) < 2 || string(req.Args[1]) != lastProof {
			return fmt.Errorf("the position of EDELETED is written %q", lastProof)
		}
		return nil
	},
	Check: (*World).checkDone,
}

// askProof makes an EDELETED.
func (w *World) askProof(p proof, now bool) *Request {
	req := &Request{
		Workload: w.workloadOf("EDELETED"), Args: argv("EDELETED", p.position), Deletion: &Deletion{upTo: p.upTo, writes: now},
	}
	if now {
		req.Args = append(req.Args, []byte("NOW"))
	}
	return req
}

// askLastProof makes a scripted EDELETED. Before the first deletion there is nothing to ask.
func (w *World) askLastProof(now bool) *Request {
	if len(w.proofs) == 0 {
		return &Request{Workload: w.workloadOf("PING"), Args: argv("PING")}
	}
	return w.askProof(w.proofs[len(w.proofs)-1], now)
}

// concernsDeletion says whether a request with a Deletion touches a bucket.
func (req *Request) concernsDeletion(m *Model, bucket int) bool {
	name := req.Deletion.stream
	return name.ID == "" || m.bucketOf(route.PartitionOf(name.Key, m.partitionCount)) == bucket
}

// stir lets some client make a request next, while faults strike. A script has all its requests already.
func (w *World) stir(r *actor.Rand, name string, words ...string) *Client {
	c := choose(r, w.clients[:w.knobs.Clients]...)
	if !w.healed && w.plan.Script == nil {
		c.queue = append(c.queue, c.gen.understood(name, words...))
		c.wake(0)
	}
	return c
}
