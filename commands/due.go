package commands

import (
	"sierradb/commands/internal/clienttext"
	"sierradb/core/event"
	"sierradb/core/route"
)

// This file has the option DUE of the commands that append.

var argDue = Arg{
	Name: "due", Token: "DUE", Type: "unix-time", Optional: true,
	About: "when a group with AFTER DUE delivers the event: milliseconds since 1970, 100000000000 to 281474976710655",
}

const noteDue = "DUE gives an event a [due time](../guides/consumer-groups.md#due-times). Only a consumer group with " +
	"AFTER DUE waits for that time, and all other readers get the event at once. The due time can't change later, and " +
	"is deleted with its event. The append fails with INVALIDARG if the MAXAGE of a [retention policy](#ekeep) would " +
	"delete the event before it is due. DUE needs [store format 8](../operating/upgrading.md#ecluster-upgrade)."

var addedDue = Change{"0.12.0", "Added DUE."}

const dueWord = "DUE"

// due reads the value of DUE.
func (a *Args) due() int64 {
	millis := a.Millis()
	if err := event.CheckDue(millis); err != nil {
		a.Fail(Coded(err))
	}
	return millis
}

// isAtDue reports whether the option DUE comes next in a transaction, where the word may also be the id of the next
// event's stream. It is that id only if no number follows, and if the partition key allows such a stream.
func (a *Args) isAtDue() bool {
	if !a.More() || !clienttext.IsWord(a.words[a.next], dueWord) {
		return false
	}
	if a.Left() == 1 {
		return true
	}
	_, hasNumber := parseUint(a.words[a.next+1])
	return hasNumber || a.keyOwner != nil && string(route.TagOf(a.keyOwner)) != string(a.words[a.next])
}

// eventDue reads the option DUE of an event in a transaction.
func (a *Args) eventDue(ev *event.NewEvent) {
	a.next++
	a.Keyword = dueWord
	if ev.Due != 0 {
		a.badUsage("%s already specified", dueWord)
	}
	ev.Due = a.due()
}
