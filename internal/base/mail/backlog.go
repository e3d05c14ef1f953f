package mail

import (
	"sierradb/core/actor"
	"sierradb/core/event"
)

// Overtakes says whether an event goes before the clients' reads when those have piled up in a mailbox (rule S31).
// A replica whose timer ticks, heartbeats and votes waited behind them would lose its leadership, or depose its leader.
//
// Appends overtake, too, since credits bound them and a gateway only queues them. A session sends none while an earlier
// read is open that it could affect (rule S15). All other events of a sender keep their order.
func Overtakes(to actor.ID, ev *actor.Event) bool {
	if to.Role != actor.Replica || ev.Kind == actor.Stop {
		return false
	}
	if ev.Kind == actor.Received || ev.Kind == event.AppendRequest {
		return true
	}
	from := ev.From.Role
	return from != actor.Session && from != actor.Caller && from != actor.ReadServer
}
