package world

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// Proof is a position that a deletion was answered with.
type Proof struct {
	Position string
	UpTo     []uint64 // by bucket: an entry that it has reached
}

// NoteDeletion tells the model what a request that goes out may delete.
func NoteDeletion(cn *Conn, req *Request) {
	if !req.Bad && req.Deletion != nil {
		cn.w.Model.Deletions = append(cn.w.Model.Deletions, req)
	}
}

// Understood makes a request of words that its workload can read.
func (g *Gen) Understood(name string, words ...string) *Request {
	req := &Request{Workload: g.WorkloadOf(name), Args: append(Argv(g.MixCase(name)), Argv(words...)...)}
	if err := req.Workload.Read(req, g.Knobs); err != nil {
		panic("sim: " + req.String() + ": " + err.Error())
	}
	return req
}

// AskProof makes an EDELETED.
func (w *World) AskProof(p Proof, now bool) *Request {
	req := &Request{
		Workload: w.WorkloadOf("EDELETED"), Args: Argv("EDELETED", p.Position),
		Deletion: &model.Deletion{UpTo: p.UpTo, Writes: now},
	}
	if now {
		req.Args = append(req.Args, []byte("NOW"))
	}
	return req
}

// AskPurge makes an EDELETED with BACKUP.
func (w *World) AskPurge(p Proof) *Request {
	req := w.AskProof(p, false)
	req.Args = append(req.Args, []byte("BACKUP"))
	req.Deletion.Writes, req.Deletion.Purges = true, true
	return req
}

// AskErased makes an EDELETED with ERASED.
func (w *World) AskErased(p Proof) *Request {
	req := w.AskProof(p, false)
	req.Args = append(req.Args, []byte("ERASED"))
	req.Deletion.Writes, req.Deletion.PurgesErased = true, true
	return req
}

// askLastProof makes a scripted EDELETED with some options. Before the first deletion there is nothing to ask.
func (w *World) askLastProof(options [][]byte) *Request {
	if len(w.Proofs) == 0 {
		return &Request{Workload: w.WorkloadOf("PING"), Args: Argv("PING")}
	}
	p := w.Proofs[len(w.Proofs)-1]
	if w.Archive != nil && len(options) > 0 && IsOption(options[0], "BACKUP") {
		return w.AskPurge(p)
	}
	if w.Archive != nil && len(options) > 0 && IsOption(options[0], "ERASED") {
		return w.AskErased(p)
	}
	return w.AskProof(p, len(options) > 0)
}

// Stir lets some client make a request next, while faults strike. A script has all its requests already.
func (w *World) Stir(r *actor.Rand, name string, words ...string) *Client {
	c := Choose(r, w.Clients[:w.Knobs.Clients]...)
	if !w.Healed && w.Plan.Script == nil {
		c.Queue = append(c.Queue, c.Gen.Understood(name, words...))
		c.Wake(0)
	}
	return c
}

// ageStreams sets two retention policies of which the narrower one has the shorter age, and appends to the streams of
// both and reads them while they expire. They have snapshots, and some are erased. These streams are few, so that the
// others keep their events.
func (w *World) ageStreams() {
	r := actor.NewRand(actor.Mix(w.Plan.Seed) + 0xa9e)
	if w.Plan.Script != nil || r.Chance(1, 3) {
		return
	}
	rules := [][]string{{"PREFIX", "aged", "MAXAGE", Choose(r, "1500", "2000")}, {"PREFIX", "aged-1", "MAXAGE", "1000"}}
	streams := []string{"aged-0", "aged-1", "aged-1"}
	if r.Chance(1, 3) {
		rules[1][0] = "STREAM"
		streams[0] = "aged-10"
	}
	const every = 250 * actor.Millisecond
	for i := range int(plan.CompactionPhase / every) {
		w.Sched.At(w.began+actor.Instant(i)*every, func() {
			stream := Choose(r, streams...)
			switch {
			case w.Healed:
			case i < 2*len(rules): // twice, since the first try may come before all nodes are heard
				w.Stir(r, "EKEEP", slices.Concat(rules[i%len(rules)], []string{"FORCE"})...)
			case i%4 == 3:
				w.Stir(r, "EKEEP", "PREFIX", "aged", "MAXAGE", "1000", "DRYRUN")
			case i%4 == 1 && r.Chance(1, 2):
				w.Stir(r, "ETRIM", stream, "MAXLEN", "1", "ERASE")
			case i >= 8:
				w.Stir(r, "ESCAN", "aged-1", "-", "+")
			}
			if c := Choose(r, w.Clients[:w.Knobs.Clients]...); !w.Healed && i < 10 {
				c.Queue = append(c.Queue, c.Gen.AppendSecretTo(stream))
				if r.Chance(1, 2) {
					c.Queue = append(c.Queue, c.Gen.AppendSecretTo(model.SnapshotsOf(event.StreamKey{ID: stream}).ID))
				}
				c.Wake(0)
			}
		})
	}
}
