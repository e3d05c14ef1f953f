package commands

import (
	"cmp"
	"slices"

	"sierradb/core/status"
)

// replyBusiest answers ECLUSTER CLIENTS.
func replyBusiest(call *Call, c *status.Cluster) {
	type row struct {
		node int
		status.BusyClient
	}
	var rows []row
	for node := range c.Nodes {
		for _, client := range c.Nodes[node].Busiest {
			rows = append(rows, row{node, client})
		}
	}
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(b.Work, a.Work) })
	call.Array(len(rows))
	for _, r := range rows {
		call.Map(9)
		call.Simple("node")
		call.Int(int64(r.node))
		call.Simple("user")
		call.BulkString(r.User)
		call.Simple("name")
		call.textOrNull(r.Name)
		call.Simple("host")
		call.textOrNull(r.Host)
		call.Simple("connections")
		call.Int(int64(r.Connections))
		call.Simple("work")
		call.Uint(r.Work)
		call.Simple("appended")
		call.Uint(r.Appended)
		call.Simple("read")
		call.Uint(r.Read)
		call.Simple("limited_by")
		call.textOrNull(limitOf(&r.BusyClient))
	}
}

// limitOf names the limits of the users file that a client has met lately, or returns "".
func limitOf(c *status.BusyClient) string {
	switch {
	case c.IsRefused && c.IsDelayed:
		return "connections,rate"
	case c.IsRefused:
		return "connections"
	case c.IsDelayed:
		return "rate"
	}
	return ""
}
