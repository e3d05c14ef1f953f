package plan

import (
	"sierradb/core/actor"
	"sierradb/vfs"
)

// aimedClasses are the faults that only profiles have. Each aims at a state that the other classes seldom cause.
var aimedClasses = []FaultClass{
	{"all-disks-full", "the disks of all nodes, or of all but one, are full at the same time",
		func(d faultGen) (out []Fault) {
			at, spared := d.duration(500), d.Intn(2*d.k.NodeCount())
			for node := range d.k.NodeCount() {
				if node != spared {
					out = append(out, Fault{Kind: DiskFull, Node: node, At: at, For: actor.Second + d.duration(3000)})
				}
			}
			return out
		}},
	{"slow-readers", "several clients read nothing for seconds, from the start on", func(d faultGen) (out []Fault) {
		for client := range int64(3) {
			out = append(out, Fault{Kind: SlowReader, At: d.duration(100), Arg: client, For: 2*actor.Second + d.duration(3000)})
		}
		return out
	}},
	{"index-corruption", "index files are corrupted, at rest and under a running process", func(d faultGen) []Fault {
		return append(d.corruptions(4, ".idx", true), d.corruptions(2, ".idx", false)...)
	}},
	{"table-corruption", "tables of deletions are corrupted under a running process", func(d faultGen) []Fault {
		return d.corruptions(3, ".del", true)
	}},
	{"bad-sectors", "sectors of index files and tables of deletions stay unreadable, on any nodes",
		func(d faultGen) (out []Fault) {
			for range 8 + 2*d.k.NodeCount() {
				out = append(out, Fault{
					Kind: BadSector, Node: d.Intn(d.k.NodeCount()), File: choose(d.Rand, ".idx", ".idx", ".del"),
					Live: d.Chance(4, 5), Arg: d.place(), At: 300*actor.Millisecond + d.duration(2500),
				})
			}
			return out
		}},
	{"journal-corruption", "the journal is corrupted between a power cut and the next start", func(d faultGen) []Fault {
		return d.corruptions(5, "journal", false)
	}},
	{"segment-corruption", "segments are corrupted under a running process", func(d faultGen) []Fault {
		return d.corruptions(2, ".seg", true)
	}},
	{"map-corruption", "a node's file of the map is corrupted", func(d faultGen) []Fault {
		return d.corruptions(1, "placement", false)
	}},
	{"lost-objects", "many objects of the archive are lost or corrupted", func(d faultGen) (out []Fault) {
		for range 25 {
			out = append(out, Fault{Kind: choose(d.Rand, LoseObject, FlipObject), At: d.duration(2000), Arg: d.place()})
		}
		return out
	}},
	{"store-outage", "the archive's store fails for seconds, and then refuses some objects", func(d faultGen) []Fault {
		at, outage := d.duration(1000), actor.Second+d.duration(1500)
		return []Fault{
			{Kind: choose(d.Rand, StoreErrors, StoreFull), At: at, For: outage, Arg: 1},
			{Kind: choose(d.Rand, StoreErrors, StoreFull), At: at + outage, For: d.duration(3000), Arg: 3},
		}
	}},
	{"corrupt-backups", "one node takes backups before and after its segments are corrupted, and restarts",
		func(d faultGen) []Fault {
			out := append(d.corruptions(1, ".seg", true), d.corruptions(2, ".seg", false)...)
			for i := range actor.Instant(6) {
				out = append(out, Fault{Kind: Backup, At: i*500*actor.Millisecond + d.duration(500), Arg: d.place()})
			}
			return out
		}},
	{"unsynced-majority", "the followers of a bucket have slow disks and lose power, and their leader is cut off",
		func(d faultGen) []Fault {
			const slow, away = 400 * actor.Millisecond, 8 * actor.Second
			bucket, at := d.Intn(d.k.Buckets), actor.Second+d.duration(1000)
			leader := bucket % d.k.NodeCount()
			out := []Fault{
				{Kind: Rivalry, Node: leader, At: at - slow, For: slow, Arg: int64(bucket)},
				{Kind: Isolate, Node: leader, At: at, For: away},
				{Kind: Rivalry, Node: leader, At: at, For: away, Arg: int64(bucket)},
			}
			for node := range d.k.NodeCount() {
				if node != leader {
					out = append(out, Fault{Kind: SlowDisk, Node: node, At: at - slow, For: slow, Arg: 50},
						Fault{Kind: Power, Node: node, At: at, Cut: vfs.CutLosesAll.String()})
				}
			}
			return out
		}},
	{"join-and-stop", "a machine joins, and is stopped in order while it gets its first replicas",
		func(d faultGen) []Fault {
			at := d.duration(1000)
			out := []Fault{{Kind: Join, At: at}}
			for range 4 {
				at += d.duration(2500)
				out = append(out, Fault{Kind: Shutdown, Node: d.k.Nodes - d.k.Spares, At: at})
			}
			return out
		}},
	{"drain-taken-back", "nodes are drained, and undrained before their replicas have moved",
		func(d faultGen) (out []Fault) {
			for range 2 {
				out = append(out, Fault{
					Kind: Drain, Node: d.Intn(d.k.Nodes - d.k.Spares), At: d.duration(10_000),
					For: actor.Second + d.duration(2500),
				})
			}
			return out
		}},
	{"factor-twice", "five copies are wished twice, so that nodes get the same buckets again", func(d faultGen) []Fault {
		at := d.duration(1000)
		return []Fault{
			{Kind: Factor, At: at, For: 2*actor.Second + d.duration(3000), Arg: 5},
			{Kind: Factor, At: at + 9*actor.Second, For: d.duration(4000), Arg: 5},
		}
	}},
	{"remote-reads", "reads fail on one node after the other, and one node misreads again and again",
		func(d faultGen) (out []Fault) {
			for node := range d.k.Nodes - d.k.Spares {
				out = append(out, Fault{Kind: ReadErrors, Node: node, At: d.duration(2500), For: d.duration(200)},
					Fault{Kind: MisdirectedReads, At: d.duration(2500), For: d.duration(1500)})
			}
			return out
		}},
}

// corruptions draws faults of the files whose names end in file.
func (d faultGen) corruptions(count int, file string, live bool) (out []Fault) {
	for range count {
		out = append(out, Fault{
			Kind: choose(d.Rand, BitFlip, ZeroSector), File: file, Live: live, Arg: d.place(),
			At: 300*actor.Millisecond + d.duration(2000),
		})
	}
	return out
}
