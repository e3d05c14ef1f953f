package tools

import (
	"fmt"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
)

// clientLinesMax is how many clients status prints without --all.
const clientLinesMax = 6

// askBusiest returns the reply to ECLUSTER CLIENTS, and false if there is none. A node refuses it to a user who is no
// admin, and an older release to everybody, which says nothing about the health of the cluster.
func askBusiest(db commandSender) (client.Value, bool) {
	busiest, err := askInTime(db, "ECLUSTER", "CLIENTS")
	return busiest, err == nil
}

// clientLines describes the busiest clients.
func clientLines(busiest client.Value, showsAll bool) (lines []string) {
	for i, c := range busiest.Elems {
		if i == clientLinesMax && !showsAll {
			return append(lines, fmt.Sprintf("more busy clients, which --all prints: %d", len(busiest.Elems)-i))
		}
		field := func(name string) *client.Value {
			v, _ := c.Get(name)
			return &v
		}
		who := "user " + field("user").Text()
		if name := field("name"); !name.IsNull() {
			who += ", name " + name.Text()
		}
		if host := field("host"); !host.IsNull() {
			who += ", from " + host.Text()
		}
		lines = append(lines, fmt.Sprintf("busy client: %s, %s to node %d; a second: work %d, events appended %d, read %d",
			who, cmdline.Plural(int(field("connections").Int), "connection"), field("node").Int, field("work").Int,
			field("appended").Int, field("read").Int))
	}
	return lines
}
