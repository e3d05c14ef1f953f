package plan

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/vfs"
)

// FaultClass is a group of faults that a plan draws together and [Plan.Without] leaves out
// together.
type FaultClass struct {
	Name    string
	Meaning string // for tables
	draw    func(d faultGen) []Fault
}

// Classes lists the classes of faults. Their order is part of what a seed means.
func Classes() []FaultClass {
	return slices.Concat(classes, clusterClasses, plannedClasses, spreadClasses,
		[]FaultClass{compactionClass, clockClass, tickClass, storeClass, zoneClass, demotionClass}, aimedClasses)
}

// Without removes a class of faults or one of [Simplifications] from a plan. The rest of the
// plan stays the same. It returns false for an unknown name.
func (p *Plan) Without(name string) bool {
	for _, a := range simplifications {
		if a.Name == name {
			a.apply(p)
			return true
		}
	}
	i := slices.IndexFunc(Classes(), func(c FaultClass) bool { return c.Name == name })
	p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return f.Class == name })
	return i >= 0
}

// Simplification removes something other than a class of faults from a plan.
type Simplification struct {
	Name    string
	Meaning string
	apply   func(p *Plan)
}

// Simplifications lists what else can be removed: harsh power cuts, and some behaviour of
// clients.
func Simplifications() []Simplification { return simplifications }

var simplifications = []Simplification{
	{"tearing", "power cuts tear nothing: they keep all or lose all", func(p *Plan) {
		for i := range p.Faults {
			if c := p.Faults[i].Cut; c != "" && c != "keeps-all" {
				p.Faults[i].Cut = "loses-all"
			}
		}
		p.Knobs.LastCuts = "whole"
	}},
	{"losing", "power cuts lose nothing", func(p *Plan) {
		for i := range p.Faults {
			if p.Faults[i].Cut != "" {
				p.Faults[i].Cut = "keeps-all"
			}
		}
		p.Knobs.LastCuts = "nothing"
	}},
	{"crashes", "no death and no power cut but those of the last phase", func(p *Plan) {
		p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return faultKinds[f.Kind].killsProcess })
	}},
	{"drill", "no drills after the faults", func(p *Plan) { p.Knobs.Drills, p.Knobs.Drill = false, "" }},
	{"groups", "no consumer groups", func(p *Plan) { p.Knobs.Workers = 0 }},
	{"archive", "no archive", (*Plan).removeArchive},
	{"pipelines", "one request in flight on a connection", func(p *Plan) { p.Knobs.Depth = 1 }},
	{"retries", "appends with an unknown outcome are not tried again", func(p *Plan) { p.Knobs.Retries = 0 }},
	{"malformed", "no malformed requests", func(p *Plan) { p.Knobs.MalformedOneIn = 0 }},
	{"chunks", "requests arrive in one piece", func(p *Plan) { p.Knobs.ChunkMax = 0 }},
}

// faultGen draws faults.
type faultGen struct {
	*actor.Rand
	k *Knobs
}

func (d faultGen) when() actor.Instant {
	// Early more often than late: if nothing slows clients down, they finish early.
	t := d.Uint64n(uint64(WorkPhase))
	for range d.Intn(4) {
		t /= 4
	}
	return actor.Instant(t)
}

// afterStart draws how long after a start something happens: long enough that there is
// something to lose.
func (d faultGen) afterStart() actor.Instant {
	return actor.Instant(
		d.Uint64n(uint64(choose(d.Rand, actor.Millisecond, 50*actor.Millisecond, 300*actor.Millisecond, actor.Second))))
}

// duration draws how long a fault lasts.
func (d faultGen) duration(millis int) actor.Instant {
	return actor.Instant(d.Range(1, millis)) * actor.Millisecond
}

func (d faultGen) cut() string { return DrawCut(d.Rand) }

// upTo draws up to most faults.
func (d faultGen) upTo(most int, one func() Fault) (out []Fault) {
	for range d.Intn(most + 1) {
		out = append(out, one())
	}
	return out
}

// place draws a number that chooses a file and a place in it.
func (d faultGen) place() int64 { return int64(d.Uint64() >> 1) }

var classes = []FaultClass{
	{"process-death", "the process dies; what it wrote stays pending", func(d faultGen) []Fault {
		return d.upTo(2, func() Fault { return Fault{Kind: Kill, At: d.when()} })
	}},
	{"power-loss", "power is lost at some time", func(d faultGen) []Fault {
		return d.upTo(3, func() Fault { return Fault{Kind: Power, At: d.when(), Cut: d.cut()} })
	}},
	{"death-then-power", "the process dies, starts again, and power is lost soon after", func(d faultGen) []Fault {
		return d.upTo(4, func() Fault { return Fault{Kind: KillThenPower, At: d.when(), Cut: d.cut(), For: d.afterStart()} })
	}},
	{"power-in-sync", "power is lost while a sync is in flight", func(d faultGen) []Fault {
		return append(d.upTo(3, func() Fault { return Fault{Kind: PowerInSync, Op: d.Range(1, 120), Cut: d.cut()} }),
			d.upTo(5, func() Fault {
				return Fault{Kind: PowerInBatch, Op: d.Range(1, 10), Cut: choose(d.Rand, d.cut(), vfs.CutKeepsSubset.String())}
			})...)
	}},
	{"roll-crash", "the process dies while the name of a new segment is synced; power is lost after the next start",
		func(d faultGen) []Fault {
			return d.upTo(4, func() Fault {
				return Fault{Kind: KillInRoll, Op: d.Range(d.k.Buckets, d.k.Buckets+12), Cut: d.cut(), For: d.afterStart()}
			})
		}},
	{"orderly-stop", "sessions drain, the node closes", func(d faultGen) []Fault {
		return d.upTo(3, func() Fault { return Fault{Kind: Shutdown, At: d.when()} })
	}},
	{"crash-at-operation",
		"death or power loss before, in or after the n-th file operation of a life, recovery's included", opCrashes},
	{"io-error", "a read or a change of a file fails, once or for a while", func(d faultGen) (out []Fault) {
		if d.Chance(1, 3) {
			out = append(out, Fault{Kind: WriteError, Life: d.Range(1, 6), Op: d.Range(1, 400)})
		}
		if d.Chance(1, 3) {
			out = append(out, Fault{Kind: ReadError, Life: d.Range(1, 6), Op: d.Range(1, 400)})
		}
		if d.Chance(1, 6) {
			out = append(out, Fault{Kind: DiskErrors, At: d.when(), For: d.duration(2000), Drop: d.Chance(1, 2)})
		}
		if d.Chance(1, 4) {
			out = append(out, Fault{Kind: ReadErrors, At: d.when(), For: d.duration(2000)})
		}
		return out
	}},
	{"sync-failure", "a sync fails, its pages dropped or not; or all fail for a while", func(d faultGen) []Fault {
		out := d.upTo(5, func() Fault {
			return Fault{
				Kind: SyncError, Life: d.Range(1, 5), Op: d.Range(1, choose(d.Rand, d.k.Buckets, 4, 60)), Drop: d.Chance(1, 2),
			}
		})
		if d.Chance(1, 6) {
			out = append(out, Fault{Kind: SyncErrors, At: d.when(), For: d.duration(2000), Drop: d.Chance(1, 2)})
		}
		return out
	}},
	{"sync-stall", "a sync takes 0.1 to 15 s, or hangs until somebody kills the process; or all are slow for a while",
		func(d faultGen) []Fault {
			out := d.upTo(6, func() Fault {
				f := Fault{Kind: SyncStall, Life: d.Range(1, 5), Op: d.Range(1, choose(d.Rand, 10, 60)),
					For: choose(d.Rand, 100*actor.Millisecond, d.k.AppendTimeout*5/4, 3*d.k.AppendTimeout, 15*actor.Second)}
				if d.Chance(1, 2) {
					f.At = d.when()
					f.Life = 0
					f.Op = 0
				}
				return f
			})
			if d.Chance(1, 5) {
				out = append(out, Fault{Kind: SyncHang, Life: d.Range(1, 5), Op: d.Range(1, 60), For: d.duration(5000)})
			}
			if d.Chance(1, 4) {
				out = append(out, Fault{Kind: SlowDisk, At: d.when(), For: d.duration(5000), Arg: int64(d.Range(2, 50))})
			}
			return out
		}},
	{"disk-full", "little or no room for a while", func(d faultGen) []Fault {
		return d.upTo(2, func() Fault {
			return Fault{Kind: DiskFull, At: d.when(), Arg: int64(d.Intn(3 * int(d.k.SegmentSize))), For: d.duration(3000)}
		})
	}},
	{"no-room", "space can't be reserved for a while, everything else works", func(d faultGen) []Fault {
		return d.upTo(3, func() Fault { return Fault{Kind: NoRoom, At: d.when(), For: d.duration(2000)} })
	}},
	{"bit-flip", "one bit of a file flips, at rest or under a running process", func(d faultGen) []Fault {
		out := d.upTo(2, func() Fault { return Fault{Kind: BitFlip, At: d.when(), Arg: d.place(), Live: d.Chance(1, 2)} })
		if len(out) > 0 && d.Chance(1, 2) { // a backup has what was corrupt, and the next one must not replace that
			f := &out[0]
			f.At, f.Live = f.At+actor.Second, true
			out = append(out, Fault{Kind: Backup, At: f.At - d.duration(500), Arg: d.place()}, Fault{
				Kind: Backup, At: f.At + d.duration(500), Arg: d.place(),
			})
		}
		return out
	}},
	{"zero-sector", "a sector reads as zeros, at rest or under a running process", func(d faultGen) []Fault {
		return d.upTo(1, func() Fault { return Fault{Kind: ZeroSector, At: d.when(), Arg: d.place(), Live: d.Chance(1, 2)} })
	}},
	{"lost-write", "a write that a completed sync made durable is not on the medium", func(d faultGen) []Fault {
		return d.upTo(1, func() Fault { return Fault{Kind: LostWrite, At: d.when(), Arg: d.place()} })
	}},
	{"misdirected-write", "a write lands in another place of this or another file", func(d faultGen) []Fault {
		return d.upTo(3, func() Fault { return Fault{Kind: MisdirectedWrite, At: d.when(), Arg: d.place()} })
	}},
	{"misdirected-read", "a read returns bytes from another place, or a wrong bit, once", func(d faultGen) []Fault {
		life := 0
		out := d.upTo(4, func() Fault {
			life += d.Range(1, 2)
			f := Fault{Kind: choose(d.Rand, MisdirectedRead, BitFlipRead), Life: life, Op: d.Range(1, 200), Arg: d.place()}
			switch d.Intn(3) {
			case 0:
				f.Op = d.Range(1, 40) // recovery's
			case 1:
				f.Kind = BitFlipRead
				f.Op = d.Range(1, 20)
				f.Where = "end"
			}
			return f
		})
		if d.Chance(1, 2) {
			out = append(out, Fault{Kind: MisdirectedReads, At: d.when(), For: d.duration(2000)})
		}
		return out
	}},
	{"clock", "the wall clock jumps by milliseconds to decades, or drifts", func(d faultGen) []Fault {
		out := d.upTo(12, func() Fault {
			return Fault{
				Kind: ClockJump, At: d.when(), Arg: int64(d.Range(-100_000, 100_000)) * choose[int64](d.Rand, 1, 1000, 10_000_000),
			}
		})
		if d.Chance(1, 3) {
			out = append(out, Fault{Kind: ClockDrift, At: d.when(), Arg: int64(d.Range(-1500, 1500))})
		}
		return out
	}},
	{"pause", "the process stands still for a while, as under SIGSTOP", func(d faultGen) []Fault {
		return d.upTo(2, func() Fault {
			return Fault{Kind: Pause, At: d.when(), For: d.duration(choose(d.Rand, 50, 1000, 15_000))}
		})
	}},
	{"connection-loss", "a client loses its connection in mid-frame", func(d faultGen) []Fault {
		out := d.upTo(7, func() Fault { return Fault{Kind: ConnectionLoss, At: d.when(), Arg: int64(d.Intn(8))} })
		for i := range out {
			if i%2 == 1 {
				out[i].For = 10 * actor.Second
			}
		}
		return out
	}},
	{"slow-reader", "a client reads nothing for a while", func(d faultGen) []Fault {
		return d.upTo(2, func() Fault {
			return Fault{
				Kind: SlowReader, At: d.when(), Arg: int64(d.Intn(8)), For: choose(d.Rand, 100*actor.Millisecond, 5*actor.Second),
			}
		})
	}},
	{"backup", "an operator takes backups, and repairs damage from them", func(d faultGen) []Fault {
		return d.upTo(4, func() Fault { return Fault{Kind: Backup, At: d.when(), Arg: d.place()} })
	}},
}

// opCrashes are crashes at an operation. Many are at the first ones of a life, which
// are recovery's, so that recoveries crash several times in a row.
func opCrashes(d faultGen) (out []Fault) {
	for life := 1; life <= 8; life++ {
		if !d.Chance(1, 2) {
			continue
		}
		f := Fault{
			Kind: PowerAtOp, Life: life, Op: d.Range(1, 300), Cut: d.cut(),
			Where: choose(d.Rand, "before", "mid", "mid", "after"),
		}
		if d.Chance(1, 3) {
			f.Kind = KillAtOp
		}
		if d.Chance(1, 3) {
			f.Op = d.Range(1, 40)
		}
		out = append(out, f)
	}
	return out
}
