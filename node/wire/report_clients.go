package wire

import (
	"math"
	"strings"

	"sierradb/core/access"
	"sierradb/core/event"
	"sierradb/core/varint"
)

// busyClientMin is the fewest bytes of a client in a report.
const busyClientMin = 8

func appendBusiest(dst []byte, clients []event.BusyClient) []byte {
	dst = varint.Append(dst, uint64(len(clients)))
	for _, c := range clients {
		dst = appendLine(appendLine(varint.AppendBytes(dst, c.User), c.Name), c.Host) // a user's name need not be ASCII
		dst = varint.Append(dst, uint64(c.Connections), c.Work, c.Appended, c.Read)
	}
	return dst
}

func (r *reader) busiest() (clients []event.BusyClient) {
	for range r.Count(busyClientMin) {
		c := event.BusyClient{
			User: strings.Clone(r.text()), Name: r.line(), Host: r.line(), Connections: int(r.AtMost(math.MaxInt32)),
			Work: r.AtMost(math.MaxInt64), Appended: r.AtMost(math.MaxInt64), Read: r.AtMost(math.MaxInt64),
		}
		if !access.ValidName(c.User) {
			r.Fail()
		}
		clients = append(clients, c)
	}
	return clients
}
