package commands

import (
	"math"
	"strconv"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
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
			switch ledger := call.s.meter.Ledger(); sub {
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

// slowEntry returns the entry for a command whose request has just been answered, or nil if it needs none. It goes by
// the request and not by the arguments, so that no command can bring a secret into the log.
func (s *Session) slowEntry(c *Call) *load.SlowCommand {
	now, q := s.env.Now, c.req.query
	if c.req.heavy() { // the session has read the events in this batch, perhaps from a slow disk
		now = s.meter.Ledger().Now(now)
	}
	if now-c.began < s.o.Slow || q != nil && q.Wait || s.slowAt == s.env.Now {
		return nil
	}
	e := &load.SlowCommand{
		Wall: s.env.Wall, Took: now - c.began, Command: c.spec().Name, User: c.user.Name, Address: s.o.Address,
		Name: s.conn.Name,
	}
	if q != nil {
		e.Subject = strings.Clone(subjectOf(q))
	} else if events := c.req.append.Transaction.Events; len(events) > 0 {
		e.Subject, e.Events = strings.Clone(events[0].Stream), len(events)
	}
	return e
}

// logSlow adds an entry, unless it is nil or its command goes on with another request.
func (s *Session) logSlow(c *Call, e *load.SlowCommand) {
	if e != nil && c.state == callDone {
		s.slowAt = s.env.Now
		s.meter.Ledger().AddSlow(*e)
	}
}

func subjectOf(q *event.Query) string {
	switch kind := kindOf(q); {
	case q.Kind == event.UseGroup:
		return q.Group.Group.Name
	case kind.hasStream:
		return q.Stream.ID
	case q.Kind == event.ScanPartition || q.Kind == event.LastSequence:
		return strconv.Itoa(int(q.Partition))
	case q.Kind == event.PullEvents && len(q.Pull.Sources) > 0 && q.Pull.Sources[0].Stream != nil:
		return q.Pull.Sources[0].Stream.ID
	}
	return ""
}
