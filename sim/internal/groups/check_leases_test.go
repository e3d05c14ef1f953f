package groups

import (
	"testing"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// TestCheckLeasesEnd hands out two streams at the time 0, with a timeout of one second. The worker of the first one
// extends its lease all the time.
func TestCheckLeasesEnd(t *testing.T) {
	const ms = actor.Millisecond
	answeredAt := func(at actor.Instant) *world.Order { return &world.Order{Done: true, DoneAt: at} }
	timedOut := &world.Order{Done: true, DoneAt: 500 * ms, Reply: world.ErrorReply("TIMEOUT")}
	for name, c := range map[string]struct {
		renewals []*world.Order // of the second lease
		state    string         // in which its event is listed
		asked    actor.Instant
		want     string
	}{
		"within the timeout":          {nil, "leased", 1000 * ms, ""},
		"a dead worker's lease lasts": {nil, "leased", 1001 * ms, "D12 lease ends"},
		"the event is delayed now":    {nil, "delayed", 1001 * ms, ""},
		"within an extension":         {[]*world.Order{answeredAt(500 * ms)}, "leased", 1500 * ms, ""},
		"beyond an extension":         {[]*world.Order{answeredAt(500 * ms)}, "leased", 1501 * ms, "D12 lease ends"},
		"an extension is on its way":  {[]*world.Order{{}}, "leased", 2000 * ms, ""},
		"an extension has timed out":  {[]*world.Order{timedOut}, "leased", 2000 * ms, ""},
	} {
		t.Run(name, func(t *testing.T) {
			h := world.NewHandmade(t, &world.Traffic{FirstSubscriptions: func(*world.Gen) [][][]byte { return nil }})
			table := new(groupTable)
			g := &groupModel{
				Group: &event.Group{Name: "g"}, demand: &demand{timeout: actor.Second},
				fates: make(map[*model.Record]*groupFate), newest: map[int]*groupTable{0: table},
			}
			list := func(step uint64, stream, state string, renewals ...*world.Order) resp3.Value {
				r := h.Land(step, h.Wants(stream)).Landed[0]
				g.fate(r).leases = []*lease{{table: table, renewals: renewals}}
				receipt := string((&event.Receipt{Ref: r.Ref(), Group: 1}).Append(nil))
				return world.MapReply("receipt", world.SimpleValue(receipt), "state", world.SimpleValue(state))
			}
			page := world.MapReply("events", resp3.Value{Kind: resp3.KindArray, Elems: []resp3.Value{
				list(1, "a", "leased", answeredAt(c.asked-ms)), list(2, "b", c.state, c.renewals...),
			}})
			world.WantBroken(t, (&Team{w: h.World}).checkLeasesEnd(g, &page, c.asked), c.want)
		})
	}
}
