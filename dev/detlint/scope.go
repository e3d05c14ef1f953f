package main

import (
	"fmt"
	"maps"
	"os/exec"
	"strings"
)

const module = "sierradb/"

// unchecked lists the packages that the simulator links, but that need not be deterministic, each with its reason.
var unchecked = map[string]string{
	"node/internal/logging": "writes the log of a real node; the simulator takes the facts of actors itself",
	"node/internal/runner":  "runs actors on goroutines; the simulator has a scheduler of its own",
	"node/internal/loop":    "serves real sockets; the simulator's network is netsim",
	"vfs":                   "has the files of the operating system, and a simulated disk that goroutines of tests share",
	"vfs/packed":            "readers share decompressed blocks under locks; each would decompress the same",
}

// loadScope returns the folders of the packages that have to be deterministic: all that the simulator imports, except
// the unchecked ones. So a new package of actors is checked without being listed anywhere.
func loadScope() (map[string]bool, error) {
	linked, err := linkedBySimulator()
	maps.DeleteFunc(linked, func(folder string, _ bool) bool { return unchecked[folder] != "" })
	return linked, err
}

func linkedBySimulator() (map[string]bool, error) {
	out, err := exec.Command("go", "list", "-deps", module+"sim/...").Output()
	if err != nil {
		return nil, fmt.Errorf("go list -deps %ssim/...: %w", module, err)
	}
	linked := make(map[string]bool)
	for path := range strings.FieldsSeq(string(out)) {
		if folder, ok := strings.CutPrefix(path, module); ok {
			linked[folder] = true
		}
	}
	return linked, nil
}

// An exemption is one file of a deterministic package that need not be deterministic.
type exemption struct {
	file string // slash-separated, from the root of the module
	why  string
}

// exempt lists all exemptions. A file belongs here if the simulator doesn't run it, or if
// what it does can't be seen from outside.
var exempt = []exemption{
	{"node/caller.go", "an embedding caller waits for its answers on a channel; the simulator has no such caller"},
	{"internal/base/task/task.go", "a task has a goroutine, which runs only while its actor waits for it"},
	{"node/sync_watch.go", "times the syncs of a real disk; the simulator's nodes have no such watch"},
	{"node/usage.go", "counts for INFO in production; the simulator's nodes have no usage"},
	{"node/archive_pace.go", "makes the jobs of the archive sleep in production; those of the simulator take no time"},
	{"core/event/encoding_cache.go",
		"actors share encodings of events through an atomic pointer; each would encode the same"},
	{"commands/key_cache.go", "sessions share the partition keys of streams under locks; each would compute the same"},
	{"core/access/policy.go", "sessions read the users of their node through an atomic pointer, which one actor writes"},
	{"core/placement/current.go", "actors read the map of their node through an atomic pointer, which one actor writes"},
	{"core/deletion/memory.go", "buckets add up the memory of deletions in an atomic; the simulator runs them in turn"},
	{"core/deletion/backlog.go", "buckets add up their debts in an atomic; the simulator runs them in turn"},
	{"core/deletion/table.go", "readers borrow a buffer, and mark corruption, through atomics; each would find the same"},
	{"core/deletion/current.go", "sessions read what is deleted through an atomic pointer, which one actor writes"},
	{"core/segment/terms.go", "readers get the terms of a log through an atomic pointer, which one actor writes"},
	{"node/replica/internal/timekeeping/clocks.go",
		"replicas read other nodes' clocks through an atomic pointer, which one actor writes"},
	{"internal/base/ticks/ticks.go", "a node's actors share its clock through atomics; the simulator runs them in turn"},
	{"internal/base/reserve/reserve.go", "buckets share one reserve under a lock; the simulator runs them in turn"},
	{"internal/base/load/ledger.go", "sessions add up their work under a lock; the simulator runs them in turn"},
	{"node/gateway/turns.go", "the reporter reads a gateway's last turn from an atomic; the simulator runs them in turn"},
	{"internal/base/sorted/cache.go", "readers share key blocks under a lock; the simulator runs them in turn"},
	{"internal/base/shares/pool.go", "the takers of memory add it up in atomics; the simulator runs them in turn"},
	{"internal/base/sorted/file.go", "a file points to its root in that cache through an atomic"},
	{"internal/base/sorted/node.go", "a key block points to those below it in the same way"},
	{"internal/base/sorted/corruption.go", "readers note corruption through atomics; each would find the same"},
	{"node/internal/idle/table.go", "actors read the rows of replicas under locks; the simulator runs them in turn"},
	{"node/internal/upkeep/stall.go", "workers note their last step in an atomic; the simulator runs them in turn"},
	{"node/feed/waiting.go", "sessions read the progress of a feed through atomics; the simulator runs them in turn"},
	{"node/internal/router/readers.go", "sessions borrow read buffers under a lock; the simulator runs them in turn"},
	{"core/segment/reader.go", "readers go on with the file that takes the place of a swept one, and reads the same"},
	{"core/bucket/unopened.go", "the first reader opens a segment under a lock; the simulator runs them in turn"},
	{"core/segment/outline.go", "readers share the outlines of large transactions under a lock; each would make the same"},
	{"core/journal/journal.go", "buckets put their writes into one journal under a lock; the simulator runs them in turn"},
	{"core/journal/files.go", "asks that journal, under its lock, what it has"},
	{"sim/simtest/simtest.go", "hands a run the randomness of its process, as cmd/simrun does"},
	{"core/format.go", "buckets raise the format of their store under a lock; each would write the same"},
	{"core/index/names.go", "buckets tell each other which streams have a key of their own; it only words refusals, " +
		"and grows in the order of the log"},
	{"node/db.go",
		"the embedding interface, called from goroutines of the caller; the simulator composes a node by node.New"},
	{"node/db_server.go", "what a server needs of the embedding interface, called from its goroutines"},
	{"node/join.go", "waits for a new cluster when a real node opens; the simulator's nodes are founded beforehand"},
	{"node/admit.go", "a real node knocks, or answers one that does; the simulator asks the planner itself"},
	{"internal/recovery/archive/archivefs/fs.go",
		"a real restore reads under a lock; that of the simulator has one reader"},
	{"internal/recovery/archive/archivetest/memory.go",
		"tests share this object store under a lock; simulated jobs run in turn"},
	{"node/open_error.go", "words the errors of node.Open, which the simulator does not call"},
}

// exempted reports whether a file is exempt.
func exempted(file string) bool {
	for _, e := range exempt {
		if e.file == file {
			return true
		}
	}
	return false
}
