package tools

import (
	"fmt"
	"strings"

	"sierradb/client"
	"sierradb/internal/base/wording"
)

const (
	clientLinesMax  = 6   // how many clients status prints for their work, without --all
	manyConnections = 100 // may be a leak
)

// askBusiest returns the reply to ECLUSTER CLIENTS, and false if there is none. A node refuses it to a user who is no
// admin, which says nothing about the health of the cluster.
func askBusiest(db commandSender) (client.Value, bool) {
	busiest, err := askInTime(db, "ECLUSTER", "CLIENTS")
	return busiest, err == nil
}

// clientLines describes the busiest clients. Leaked connections and limited users do little work, so they come last,
// and are printed beyond clientLinesMax.
func clientLines(busiest client.Value, showsAll bool) (lines []string) {
	for i, c := range busiest.Elems {
		field := func(name string) *client.Value {
			v, _ := c.Get(name)
			return &v
		}
		limit, connections := field("limited_by").Str, int(field("connections").Int)
		if i >= clientLinesMax && !showsAll && len(limit) == 0 && connections < manyConnections {
			continue
		}
		who := "user " + field("user").Text()
		if name := field("name"); !name.IsNull() {
			who += ", name " + name.Text()
		}
		if host := field("host"); !host.IsNull() {
			who += ", from " + host.Text()
		}
		line := fmt.Sprintf("busy client: %s, %s to node %d; a second: work %d, events appended %d, read %d", who,
			wording.Plural(connections, "connection"), field("node").Int, field("work").Int, field("appended").Int,
			field("read").Int)
		if len(limit) > 0 {
			line += fmt.Sprintf("; limited by %s= in the users file", strings.ReplaceAll(string(limit), ",", "= and "))
		}
		lines = append(lines, line)
	}
	if more := len(busiest.Elems) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("more busy clients, which --all prints: %d", more))
	}
	return lines
}
