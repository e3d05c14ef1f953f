package console

import (
	"context"
	"time"

	"sierradb/client"
)

// A busyClient is a row of ECLUSTER CLIENTS.
type busyClient struct {
	User, Name, Host, LimitedBy             string
	Node, Connections, Work, Appended, Read int
}

// busiestClients are those of all nodes.
type busiestClients struct {
	Busiest      []busyClient
	BusiestCount int
	NoBusiest    string // why those are not known
	readAt       time.Time
}

// loadBusiest reads the list unless it is recent, since each node asks all its connections for it.
func (p *busiestClients) loadBusiest(ctx context.Context, v *visit) {
	if time.Since(p.readAt) < readersRest {
		return
	}
	reply, err := v.db.Do(ctx, "ECLUSTER", "CLIENTS")
	*p = busiestClients{readAt: time.Now()}
	if err != nil {
		p.NoBusiest = err.Error()
		return
	}
	p.BusiestCount = len(reply.Elems)
	for _, row := range firstRows(reply.Elems) {
		p.Busiest = append(p.Busiest, busyClientOf(row))
	}
}

func busyClientOf(row client.Value) busyClient {
	word := func(name string) string { return field(row, name).Text() }
	figure := func(name string) int { return int(field(row, name).Int) }
	return busyClient{
		User: word("user"), Name: word("name"), Host: word("host"), LimitedBy: word("limited_by"), Node: figure("node"),
		Connections: figure("connections"), Work: figure("work"), Appended: figure("appended"), Read: figure("read"),
	}
}
