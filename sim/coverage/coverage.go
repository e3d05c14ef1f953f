// Package coverage lists what a sweep of the simulator must have seen: each error that a command declares, each
// property that a run is checked against, each state that the code marks with Sometimes, and each site of Buggify. What
// was never seen was never checked.
package coverage

import (
	"slices"

	"sierradb/commands"
)

// Answer is the counter of an error that a command gives: "answer EAPPEND WRONGVER".
func Answer(command, code string) string { return "answer " + command + " " + code }

// rareErrors are seen in fewer than one seed of a hundred.
var rareErrors = []string{
	"answer EGROUP DISKFULL", "answer EGROUP BUSY", "answer EGROUP READONLY", "answer EGROUP TIMEOUT",
	"answer EGROUP TOOLARGE", "answer EGACK UNAVAILABLE", "answer EGFAIL UNAVAILABLE", "answer EGFAIL TIMEOUT",
	"answer EGEXTEND UNAVAILABLE", "answer EGEXTEND TIMEOUT", "answer EGRELEASE UNAVAILABLE", "answer EGRELEASE TIMEOUT",
	"answer ETICK UNAVAILABLE",
}

// isLeftToChance says whether an error is so rare that even a long sweep may miss it. One table maps the store's errors
// to codes, so other commands show that the code is reported.
func isLeftToChance(command string, code commands.Code) bool {
	return code == commands.DBOpFailed && command != "EGET" ||
		isRareOfDeletion(command, code) && (code == commands.ReadErr || code == commands.Busy)
}

// isRareOfDeletion says whether an error needs a fault to meet one of the few commands about deletions.
func isRareOfDeletion(command string, code commands.Code) bool {
	return slices.Contains([]string{"ETRIM", "EERASE", "EKEEP", "EDELETED", "ECLUSTER"}, command) &&
		!slices.Contains([]commands.Code{commands.Syntax, commands.InvalidArg, commands.NotFound}, code)
}

// rareChecks are properties that are checked in fewer than one seed of a hundred.
var rareChecks = []string{
	"D6 accepted loss", "D8 bad links", "D8 disks", "D8 waits", "S27 ready", "S28 recovery",
	"S26 late", "S27 work", "S33 connections", "S33 rate",
}

// rareSites are the same for the sites of Buggify.
var rareSites = []string{"replica/heal-in-pieces", "roster/measure-few"}

// Requirement is something that a sweep must have counted.
type Requirement struct {
	Counter      string
	Rare         bool   // in fewer than one seed of a hundred: a short sweep may miss it
	Optional     bool   // so rare that any sweep may miss it
	NeverReached string // why no run can count it yet; a sweep that does shows that this is wrong
}

// Requirements returns what a sweep must count: each error that a command declares,
// each property, each state marked by Sometimes, each excuse, each site of Buggify.
func Requirements() (list []Requirement) {
	for _, m := range commands.Builtin().All() {
		for _, code := range m.Spec.Errors {
			name := Answer(m.Spec.Name, string(code))
			rare := slices.Contains(rareErrors, name) || isRareOfDeletion(m.Spec.Name, code)
			list = append(list, Requirement{Counter: name, Rare: rare, Optional: isLeftToChance(m.Spec.Name, code)})
		}
	}
	for _, p := range properties {
		list = append(list, Requirement{Counter: "checked " + p.Name, Rare: slices.Contains(rareChecks, p.Name)})
	}
	for _, m := range marks {
		list = append(list, Requirement{
			Counter: "mark " + m.Name, Rare: m.Rare, Optional: m.Test != "", NeverReached: m.NeverReached,
		})
	}
	for _, e := range excuses { // one that no run needs has to go
		list = append(list, Requirement{Counter: e.Counter(), Rare: true, Optional: e.Optional})
	}
	for _, s := range sites {
		list = append(list, Requirement{Counter: "mark " + sitePrefix + s.Name, Rare: slices.Contains(rareSites, s.Name)})
	}
	return list
}
