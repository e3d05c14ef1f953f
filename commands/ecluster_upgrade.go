package commands

import (
	"fmt"
	"strconv"
	"strings"

	"sierradb/core/fact"
)

// holdingNamedMax is how many groups the reply to ECLUSTER UPGRADE names. The node's log names all.
const holdingNamedMax = 50

// describeHolding returns what follows the OK of an upgrade with which some groups begin to hold streams.
func describeHolding(groups []string) string {
	if len(groups) == 0 {
		return ""
	}
	var names []string
	for _, name := range groups[:min(len(groups), holdingNamedMax)] {
		names = append(names, strconv.Quote(name))
	}
	if more := len(groups) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return ": from now on, a parked event holds back its stream in these groups: " + strings.Join(names, ", ") +
		"; if the jobs of a group are independent, send EGROUP UPDATE <group> ONPARK OVERTAKE"
}

// logHolding lets the node's log name these groups.
func logHolding(call *Call, groups []string) {
	for _, name := range groups {
		call.Env().Hooks.Observe(&fact.GroupChanged{
			User: call.User().Name, Command: "ECLUSTER UPGRADE", Group: name, What: "ONPARK HOLD",
		})
	}
}
