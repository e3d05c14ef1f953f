package commands

import (
	"math"

	"sierradb/core/actor"
	"sierradb/internal/base/load"
	"sierradb/internal/base/wording"
)

// SlowLog is the SLOWLOG module: it lists the commands that have taken long.
var SlowLog = Module{
	Spec: Spec{
		Name:    "SLOWLOG",
		Usage:   "GET [<count>] | LEN | RESET | HELP",
		Summary: "List the latest slow commands of this node.",
		Group:   "server",
		Since:   "0.7.0",
		Flags:   Connection,
		Right:   NeedsAdmin,
		Args: []Arg{
			{Name: "subcommand", Type: "string", About: "one of those in the usage line"},
			{Name: "count", Type: "integer", Optional: true, About: "the most entries to return, or -1 for all; default 10"},
		},
		Notes: []string{
			"The node remembers 128 commands that used the store and took at least as long as the setting log.slow_ms. That " +
				"time includes waits for other clients, the disk and other nodes, but not a delay by the user's `rate=`. Reads " +
				"with BLOCK are left out. If several slow commands of one connection end together, only the first is kept. When " +
				"the log is full, the user with the most entries loses the oldest one.",
			"An entry does not have the command's arguments, so it never shows payloads, metadata, tags or passwords. It has " +
				"only the first stream, the partition or the group, and a remark that names the user and the number of appended " +
				"events.",
			"GET returns the entries, the newest first.",
			"LEN counts the entries.",
			"RESET empties the log.",
			"HELP returns the usage.",
		},
		Returns: "GET: entries as in Redis, the newest first. Each is a list of an id, the Unix time in seconds, the " +
			"duration in microseconds, the command as a list, the client's address and its name. LEN: their number. " +
			"RESET: OK. HELP: lines of text.",
		Examples: []string{"SLOWLOG GET 5", "SLOWLOG LEN", "SLOWLOG RESET"},
		Errors:   []Code{Syntax, InvalidArg, Err},
	},
	New: immediate(func(a *Args) func(*Call) {
		sub, count := a.subcommand(slowLogSubs), 10
		if sub == "GET" && a.More() {
			count = load.SlowMax
			if all := a.Word(allEntries); all == "" {
				count = a.Int("count", math.MaxInt)
			}
		}
		return func(call *Call) {
			switch ledger := call.session.Meter().Ledger(); sub {
			case "GET":
				entries := ledger.Slow()
				entries = entries[:min(len(entries), count)]
				call.Array(len(entries))
				for i := range entries {
					replySlow(call, &entries[i])
				}
			case "LEN":
				call.Int(int64(len(ledger.Slow())))
			case "RESET":
				ledger.ResetSlow()
				call.OK()
			default:
				replyLines(call, []string{call.spec().usageLine(), call.spec().Summary})
			}
		}
	}),
}

var (
	slowLogSubs = Keywords{"GET", "LEN", "RESET", "HELP"}
	allEntries  = Keywords{"-1"}
)

func replySlow(call *Call, e *load.SlowCommand) {
	words := []string{e.Command}
	if e.Subject != "" {
		words = append(words, e.Subject)
	}
	remark := "... (user " + e.User
	if e.Events > 0 {
		remark += ", " + wording.Plural(e.Events, "event")
	}
	call.Array(6)
	call.Uint(e.ID)
	call.Int(e.Wall / 1000)
	call.Int(int64(e.Took / actor.Microsecond))
	call.textList(append(words, remark+")"))
	call.BulkString(e.Address)
	call.BulkString(e.Name)
}
