package plan

import (
	"fmt"
	"reflect"
	"strings"

	"sierradb/core/actor"
)

// Check says what is wrong with a plan that somebody wrote. What the requests of a
// script ask for is checked elsewhere.
func (p *Plan) Check() error {
	k := &p.Knobs
	switch {
	case p.Mode != "all" && p.Mode != "swarm" && p.Mode != "calm":
		return fmt.Errorf("mode is all, swarm or calm, not %q", p.Mode)
	case k.Buckets < 1 || k.Partitions < k.Buckets || k.Clients < 1 || k.Depth < 1 || k.Streams < 1 || k.Keys < 1:
		return fmt.Errorf("the knobs Buckets, Partitions, Clients, Depth, Streams and Keys must be at least 1, " +
			"Partitions not below Buckets")
	case k.SyncMax < k.SyncMin:
		return fmt.Errorf("the knob SyncMax must not be below SyncMin")
	case k.Sector != 512 && k.Sector != 4096:
		return fmt.Errorf("the knob Sector is 512 or 4096, not %d", k.Sector)
	case k.SegmentSize < 4096:
		return fmt.Errorf("the knob SegmentSize must be at least 4096, got %d", k.SegmentSize)
	case k.Archives() && (k.ArchiveInterval < 100*actor.Millisecond || k.ArchiveUndo == 0 ||
		k.ArchivePutLimit <= 40*k.StoreDelayMax):
		return fmt.Errorf("an archive needs the knobs ArchiveInterval of at least 100ms, ArchiveUndo, and ArchivePutLimit " +
			"above 40 times StoreDelayMax")
	}
	switch {
	case k.Nodes-k.Spares > 7:
		return fmt.Errorf("the knob Nodes is at most 7 more than Spares, got %d", k.Nodes)
	case k.Copies == 0 && (k.Founders+k.Spares > 0 || k.Zones != ""):
		return fmt.Errorf("the knobs Founders, Spares and Zones need the knob Copies")
	case strings.Trim(k.Zones, "abcde") != "":
		return fmt.Errorf("the knob Zones has a letter from a to e for each machine, not %q", k.Zones)
	case k.Copies > 0 && (k.Copies%2 == 0 || k.Copies > 5 || k.Founders%2 == 0 || k.Founders > 5 ||
		max(k.Founders, k.Copies) > k.Nodes-k.Spares || k.Nodes < 2):
		return fmt.Errorf("the knobs Copies and Founders are 1, 3 or 5, and at most Nodes without Spares")
	}
	if k.NodeCount() > 1 && !p.Strict() {
		return fmt.Errorf("the faults of a cluster may damage the disks of a minority of the copies only")
	}
	if name := negative(k); name != "" {
		return fmt.Errorf("the knob %s must not be negative", name)
	}
	for i := range p.Faults {
		if err := p.Faults[i].check(k.NodeCount()); err != nil {
			return fmt.Errorf("fault %d (%s): %w", i, p.Faults[i].Kind, err)
		}
		if k.Copies == 0 && faultKinds[p.Faults[i].Kind].needsMap {
			return fmt.Errorf("fault %d (%s) needs the knob Copies", i, p.Faults[i].Kind)
		}
		if !k.Archives() && p.Faults[i].IsOfStore() {
			return fmt.Errorf("fault %d (%s) needs the knob ArchiveInterval", i, p.Faults[i].Kind)
		}
	}
	for _, s := range p.Skip {
		if s.Client < 0 || s.N < 0 {
			return fmt.Errorf("skip %d %d: both numbers count from 0", s.Client, s.N)
		}
	}
	for i := range p.Script {
		if err := p.Script[i].check(k); err != nil {
			return fmt.Errorf("request %d (%.60s): %w", i, p.Script[i].String(), err)
		}
	}
	return nil
}

// negative returns the name of a field that is below zero, "" for none.
func negative(of any) string {
	v := reflect.ValueOf(of).Elem()
	for i := range v.NumField() {
		if f := v.Field(i); f.CanInt() && f.Int() < 0 {
			return v.Type().Field(i).Name
		}
	}
	return ""
}

func (f *Fault) check(nodes int) error {
	_, cut := cutMode(f.Cut)
	kind, known := faultKinds[f.Kind]
	signed := *f
	if f.Kind == ClockJump || f.Kind == ClockDrift || f.Kind == WrongClock {
		signed.Arg = 0 // clocks go both ways
	}
	switch {
	case !known:
		return fmt.Errorf("no fault is called that")
	case f.Cut != "" && !cut || f.Cut == "" && kind.cutsPower:
		return fmt.Errorf("the cut %q is no mode of a power cut", f.Cut)
	case f.Where != "" && f.Where != "before" && f.Where != "mid" && f.Where != "after" && f.Where != "end":
		return fmt.Errorf("the place Where is before, mid, after or end, not %q", f.Where)
	case f.Node >= nodes || f.To >= nodes:
		return fmt.Errorf("it names node %d, but there are %d, from 0 on", max(f.Node, f.To), nodes)
	case f.For > actor.Instant(1000)*WorkPhase:
		return fmt.Errorf("the time For is too long")
	}
	if name := negative(&signed); name != "" {
		return fmt.Errorf("%s must not be negative", name)
	}
	return nil
}

// check says what is wrong with a request, apart from what it asks for.
func (r *Request) check(k *Knobs) error {
	switch {
	case r.Client < 0 || r.Client >= k.Clients:
		return fmt.Errorf("it is for client %d, but there are %d", r.Client, k.Clients)
	case r.At < 0 || r.At > WorkPhase:
		return fmt.Errorf("its time must be 0 to %s", seconds(WorkPhase))
	case len(r.Args) == 0:
		return fmt.Errorf("it has no words")
	}
	return nil
}
