package commands

import (
	"strconv"

	"sierradb/commands/internal/clienttext"
)

// The commands that have no arguments and ask nothing of the store.

// plain returns the New of such a command.
func plain(reply func(*Call)) func() Command {
	return immediate(func(*Args) func(*Call) { return reply })
}

// Multi is the MULTI module: it begins a transaction in which every command is refused.
//
// By default, many client libraries wrap a pipeline in MULTI and EXEC and send it all at once. If only
// MULTI failed, the commands after it would run although the client is told that its transaction failed.
// And a library that waits for the reply to MULTI would not send EXEC after an error: whoever shares the
// connection would then have all commands refused.
var Multi = Module{
	Spec: Spec{
		Name:    "MULTI",
		Summary: "Not supported: use EMAPPEND for an atomic append.",
		Group:   "transaction",
		Flags:   Connection,
		Right:   NeedsLogin,
		Notes: []string{
			"A pipeline doesn't need MULTI. Use pipeline(transaction=False) in redis-py, Pipeline in go-redis, execAsPipeline " +
				"in node-redis, and pipeline() in ioredis.",
			"After MULTI, every command on the connection is rejected without being run, until EXEC, DISCARD, RESET or " +
				"QUIT.",
		},
		Returns:  "OK, so that client libraries proceed to EXEC.",
		Examples: []string{"MULTI"},
		Errors:   []Code{Syntax},
	},
	New: plain(func(call *Call) {
		call.Conn().Multi = true
		call.OK()
	}),
}

// Exec is the EXEC module: it ends what MULTI began, with an error, since no command was run.
var Exec = Module{
	Spec: Spec{
		Name:     "EXEC",
		Summary:  "End a MULTI block with an error; none of its commands was run.",
		Group:    "transaction",
		Flags:    Connection | InMulti | Refused,
		Right:    NeedsLogin,
		Returns:  "Always an error. Later commands are run normally.",
		Examples: []string{"EXEC"},
		Errors:   []Code{Syntax, ExecAbort, Err},
	},
	New: plain(func(call *Call) {
		conn := call.Conn()
		if !conn.Multi {
			call.Fail(Errorf(Err, "EXEC without MULTI"))
			return
		}
		conn.Multi = false
		call.Fail(Errorf(ExecAbort, "nothing was run: %s", clienttext.UseEMAppend))
	}),
}

// Discard is the DISCARD module: it ends what MULTI began. No command was run in it,
// which is just what DISCARD promises.
var Discard = Module{
	Spec: Spec{
		Name:     "DISCARD",
		Summary:  "End a MULTI block; none of its commands was run.",
		Group:    "transaction",
		Flags:    Connection | InMulti,
		Right:    NeedsLogin,
		Returns:  "OK after MULTI, otherwise an error.",
		Examples: []string{"DISCARD"},
		Errors:   []Code{Syntax, Err},
	},
	New: plain(func(call *Call) {
		conn := call.Conn()
		if !conn.Multi {
			call.Fail(Errorf(Err, "DISCARD without MULTI"))
			return
		}
		conn.Multi = false
		call.OK()
	}),
}

// Unwatch is the UNWATCH module. WATCH is refused, so nothing is watched, and UNWATCH has nothing to do:
// client libraries send it to clean up, and would take an error for a broken connection.
var Unwatch = Module{
	Spec: Spec{
		Name:     "UNWATCH",
		Summary:  "Do nothing: no key is ever watched, since WATCH is not supported.",
		Group:    "transaction",
		Flags:    Connection,
		Right:    NeedsLogin,
		Returns:  "OK.",
		Examples: []string{"UNWATCH"},
		Errors:   []Code{Syntax},
	},
	New: plain(func(call *Call) { call.OK() }),
}

// ReadOnlyMode is the READONLY module: it only sets a flag, since every replica serves linearizable reads.
var ReadOnlyMode = Module{
	Spec: Spec{
		Name:    "READONLY",
		Summary: "Accepted for Redis libraries; reads stay linearizable.",
		Group:   "connection",
		Flags:   Connection,
		Right:   NeedsLogin,
		Notes: []string{
			"This only sets flags=r in CLIENT INFO. The connection can still write.",
		},
		Returns:  "OK.",
		Examples: []string{"READONLY"},
		Errors:   []Code{Syntax},
	},
	New: plain(func(call *Call) {
		call.Conn().ReadOnly = true
		call.OK()
	}),
}

// ReadWriteMode is the READWRITE module: it undoes READONLY.
var ReadWriteMode = Module{
	Spec: Spec{
		Name:     "READWRITE",
		Summary:  "Clear the flag that READONLY has set; nothing else changes.",
		Group:    "connection",
		Flags:    Connection,
		Right:    NeedsLogin,
		Returns:  "OK.",
		Examples: []string{"READWRITE"},
		Errors:   []Code{Syntax},
	},
	New: plain(func(call *Call) {
		call.Conn().ReadOnly = false
		call.OK()
	}),
}

// Reset is the RESET module: it puts the connection into its initial state.
var Reset = Module{
	Spec: Spec{
		Name:     "RESET",
		Summary:  "Reset the connection: login, protocol, names, subscriptions, read mode and the state after MULTI.",
		Group:    "connection",
		Flags:    Connection | InMulti | BesideEvents,
		Right:    NeedsNothing,
		Returns:  "RESET.",
		Examples: []string{"RESET"},
		Errors:   []Code{Syntax},
	},
	New: plain(func(call *Call) {
		call.session.Reset()
		call.Conn().reset(call.Options())
		call.Simple("RESET")
	}),
}

// Quit is the QUIT module: it closes the connection after its reply.
var Quit = Module{
	Spec: Spec{
		Name:     "QUIT",
		Summary:  "Close the connection.",
		Group:    "connection",
		Flags:    Connection | InMulti | BesideEvents,
		Right:    NeedsNothing,
		Notes:    []string{"Earlier commands are answered, later ones are not run."},
		Returns:  "OK.",
		Examples: []string{"QUIT"},
		Errors:   []Code{Syntax},
	},
	New: plain(func(call *Call) {
		call.OK()
		call.Quit()
	}),
}

// Time is the TIME module.
var Time = Module{
	Spec: Spec{
		Name:     "TIME",
		Summary:  "Get the node's wall clock.",
		Group:    "server",
		Flags:    Connection,
		Right:    NeedsLogin,
		Returns:  "Two strings: seconds since 1970 and microseconds, in steps of a millisecond.",
		Examples: []string{"TIME"},
		Errors:   []Code{Syntax},
	},
	New: plain(func(call *Call) {
		// The clock may be set to any time, even before 1970.
		millis := max(call.Env().Wall, 0)
		call.Array(2)
		call.BulkString(strconv.FormatInt(millis/1000, 10))
		call.BulkString(strconv.FormatInt(millis%1000*1000, 10))
	}),
}
