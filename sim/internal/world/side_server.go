package world

import (
	"sierradb/commands/resp3"
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/node"
	"sierradb/sim/internal/model"
	"sierradb/sim/sched"
	"sierradb/vfs"
)

// faultless is the [sched.Environment] of a server outside the cluster, which has no faults.
type faultless struct {
	w    *World
	name string
}

// newSched returns a scheduler for such a server.
func (f faultless) newSched(seed uint64, o sched.Options) *sched.Sched {
	o.Knobs.TellMax, o.Knobs.TurnMax = 100*actor.Microsecond, 100*actor.Microsecond
	o.Entropy, o.Stack = f.w.options.Entropy, f.w.options.Stack
	return sched.New(seed, o)
}

func (faultless) Barrier(*sched.Process, actor.ID, *actor.Barrier) sched.Sync {
	return sched.Sync{After: actor.Millisecond, Done: func() error { return nil }}
}

func (f faultless) Halt(p *sched.Process, id actor.ID, reason string) { f.w.Halt(p, id, reason) }

func (f faultless) Panicked(p *sched.Process, id actor.ID, what string, stack []byte) {
	f.w.Panicked(p, id, what+" at "+f.name, stack)
}

func (faultless) Output(*sched.Process, actor.ID, *actor.Effects) {}
func (faultless) BarrierDone(*sched.Process, actor.ID, error)     {}
func (faultless) Crashed(*sched.Process, *sched.Crash)            {}
func (faultless) Observe(*sched.Process, any)                     {}
func (faultless) Mark(string)                                     {}

func (faultless) Send(*sched.Process, actor.ID, *actor.Send) (*sched.Process, []actor.Instant) {
	return nil, nil
}

// A sideServer serves a restored store to a check. It has one connection, and a time of its own.
type sideServer struct {
	faultless
	sched   *sched.Sched
	process *sched.Process
	session actor.ID
	output  []byte
}

// retentionMode says whether a side server applies its retention policies.
type retentionMode bool

const paused, enforcing retentionMode = false, true

func (w *World) startSideServer(name string, disk *vfs.Mem, seed uint64, wall int64, mode retentionMode) *sideServer {
	return w.startSideServerWith(name, disk, seed, wall, node.Options{KeepPaused: mode == paused})
}

// startSideServerWith adds the options that follow from the disk to some others.
func (w *World) startSideServerWith(name string, disk *vfs.Mem, seed uint64, wall int64, o node.Options) *sideServer {
	s := &sideServer{faultless: faultless{w, name}}
	// Two delayed jobs fill a small window, and two servers on the same data would then hand out different jobs.
	knobs := sched.Knobs{SitesOff: []string{"dealer/small-window"}}
	s.sched = s.newSched(seed, sched.Options{Knobs: knobs, Environment: s})
	s.process = s.sched.NewProcess(wall)
	s.process.Start()
	s.process.Guard(func() {
		id, _, _ := core.ReadIdentity(disk) // the node reports the error
		o.Buckets = id.Buckets
		o.Partitions = id.Partitions
		o.SegmentSize = id.SegmentSize
		o.JournalSize = -1
		startup := node.Startup{Rand: s.process.Rand().Fork(1), LockOwner: name, Version: "sim"}
		n, err := node.New(s.process, disk, o, startup)
		if err != nil {
			w.Violate(model.Violated("D8 recovery", "%s refuses to start: %v", name, err))
			return
		}
		s.session = n.Connect()
	})
	s.do("HELLO", "3")
	return s
}

// Output implements [sched.Environment].
func (s *sideServer) Output(p *sched.Process, id actor.ID, out *actor.Effects) {
	if len(out.Output) > 0 {
		s.output = append(s.output, out.Output...)
		p.Post(id, actor.Event{Kind: actor.Sent, Token: uint64(len(out.Output))})
	}
}

// do returns the reply to a command.
func (s *sideServer) do(words ...string) *resp3.Value {
	s.output = nil
	s.process.Post(s.session, actor.Event{Kind: actor.Input, Body: encodeRequest(Argv(words...))})
	s.sched.Run(s.sched.Now()+60*actor.Second, func() bool { return len(s.output) > 0 || s.w.Over() })
	reply, n, _ := resp3.Parse(s.output)
	if (n == 0 || ErrorCode(reply) == "SYNTAX") && !s.w.Over() {
		s.w.Violate(model.Violated("replies", "%s answers %q with %.100q", s.name, words, s.output))
	}
	return &reply
}

func (s *sideServer) pass(d actor.Instant) { s.sched.Run(s.sched.Now()+d, s.w.Over) }
