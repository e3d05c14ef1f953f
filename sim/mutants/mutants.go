// Package mutants holds the bugs that can be planted into the database to prove
// that the simulator finds them.
//
// The code of the database knows nothing of them: each is an edit, kept here in a
// file for its group and written as in a diff.
//
//	skip-crc: frames are accepted without checking their crc
//
//	@@ core/segment/frame.go
//	-	if sum(seed, b[:n]) != f.CRC {
//	+	if sum(seed, b[:n]) != f.CRC && !mutant("skip-crc") {
//
// There are no line numbers: the lines marked "-" or " " must stand in the file
// exactly once, one after another. Those marked "-" go, those marked "+" come. An
// edit ends at an empty line or at the next "@@"; a bug may have several.
// [Overlay] makes all edits at once, so that one binary holds all bugs, each
// behind its switch mutant("name"), and [Set] turns one of them on:
//
//	go run -overlay $(go run ./dev/mutants) ./cmd/simrun --mutant skip-crc --seeds 1..100
//
// A bug should be one that a good engineer could really have made: one or two
// lines, silent as long as nothing goes wrong.
package mutants

import (
	"embed"
	"fmt"
	"slices"
	"strings"
)

//go:embed *.diff
var files embed.FS

// groups are the files, in the order of --mutants --list.
var groups = []string{
	"log", "index", "recovery", "raft", "replication", "placement", "formation", "session", "subscription",
	"readers", "runs", "remote",
	"position", "order", "retry", "conditions", "memory", "deletion", "clock", "tools", "users", "groups", "journal",
	"limits", "flow",
	"loops", "power", "restore", "split", "proofs", "archive", "histories", "erasure", "idle", "rebuild", "copies",
	"snapshots", "trimmed", "listed", "jobs", "other",
}

// Bug is a planted bug.
type Bug struct {
	Name  string // as on the command line
	Group string // the part of the database that it is in
	Text  string // what it does, in a line
	edits []edit
}

// All returns all bugs, by group.
func All() []Bug {
	var all []Bug
	for _, group := range groups {
		text, err := files.ReadFile(group + ".diff")
		if err != nil {
			panic("mutants: " + err.Error())
		}
		bugs, err := parse(group, string(text))
		if err != nil {
			panic("mutants: " + err.Error())
		}
		all = append(all, bugs...)
	}
	return all
}

// Known says whether there is a bug of that name.
func Known(name string) bool {
	return slices.ContainsFunc(All(), func(b Bug) bool { return b.Name == name })
}

// parse reads the file of a group.
func parse(group, text string) ([]Bug, error) {
	var bugs []Bug
	open := false // an edit may go on
	for i, line := range strings.Split(text, "\n") {
		fault := func(what string) error { return fmt.Errorf("%s.diff:%d: %s: %q", group, i+1, what, line) }
		var last *Bug
		if len(bugs) > 0 {
			last = &bugs[len(bugs)-1]
		}
		switch {
		case line == "":
			open = false
		case line[0] == '#':
		case strings.HasPrefix(line, "@@ "):
			if last == nil {
				return nil, fault("an edit before the first bug")
			}
			last.edits = append(last.edits, edit{file: line[3:]})
			open = true
		case strings.IndexByte(" -+", line[0]) >= 0:
			if !open {
				return nil, fault("no @@ says which file this line is of")
			}
			e := &last.edits[len(last.edits)-1]
			e.lines = append(e.lines, line)
		default:
			name, about, ok := strings.Cut(line, ": ")
			if !ok || strings.ContainsRune(name, ' ') {
				return nil, fault("expected the name of a bug, a colon and what it does")
			}
			bugs = append(bugs, Bug{Name: name, Group: group, Text: about})
			open = false
		}
	}
	return bugs, nil
}
