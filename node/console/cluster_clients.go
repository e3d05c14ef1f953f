package console

import (
	"context"

	"sierradb/client"
)

// A busyClient is a row of ECLUSTER CLIENTS.
type busyClient struct {
	User, Name, Host, LimitedBy             string
	Node, Connections, Work, Appended, Read int
}

// loadBusiest fills in the busiest clients of all nodes, or why they are not known.
func (p *clusterPage) loadBusiest(ctx context.Context, v *visit) {
	reply, err := v.db.Do(ctx, "ECLUSTER", "CLIENTS")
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
