// Package commands is the API for modules, which are the commands of a node, and has the built-in ones, each in a file
// of its own. The package sierradb/commands/session runs them for a connection.
//
// A command is a [Module]: a [Spec], from which COMMAND DOCS, docs/reference/commands.md and the program's help are
// generated, and a [Command], which parses the arguments, runs and replies. [Builtin] returns the commands of SierraDB,
// to which [Set.Add] can add others. [Func] makes a module of one function, as docs/guides/write-a-command.md shows.
// ELAST in docs/internals/add-a-command.md reads optional arguments, and SHOP.ORDER in the example of the package
// sierradb/cmd/sierradb/cli only appends.
//
// The package does nothing in the background, reads no clock and does no I/O. Nothing in it is safe for concurrent use,
// except a [Set] to which nothing is added any more.
//
// # The Spec and the arguments
//
// [Spec.Right] is what a user needs to run the command: [NeedsRead], [NeedsWrite], [NeedsLogin] or, by default,
// [NeedsAdmin]. [Spec.Errors] must list every error code that the command can reply with. [Spec.Since] is the version
// of your own program that has added the command.
//
// [Args.Str] and [Args.Bytes] return the client's input itself, and not a copy. You may keep the result, but must never
// write to it.
//
// # Queries
//
// A request is a query or an append. The function of a [Func] makes its requests through s, which is a [Steps]: with
// [Steps.Fold], [Steps.Query] and [Steps.Append]. Its callback may keep the events that a request finds, but must not
// make a further request.
//
// A query names a stream by its id and its partition key. If your command builds the id itself, get the stream's
// default key from the package sierradb/core/route. Without a key, the query would look under the key of all zeros, and
// miss the stream's events.
//
//	id := "account-" + a.Str("account number")
//	stream := event.Selection{Stream: event.StreamKey{ID: id, Key: route.HomeOf(id)}}
//
// An [event.Query] has one of these kinds in [event.Selection.Kind]:
//
//   - [event.ScanStream] needs Stream, From, To, Limit and a callback, which becomes the [event.Query.Sink].
//     [event.Selection.Reverse] is optional. In the result, [event.Query.More] is true if the scan has ended before
//     To, and [event.Query.First] is the first version that is not deleted. A scan of a stream that does not exist
//     finds no events, and is not an error.
//   - [event.ScanPartition] does the same by partition sequence, and needs Partition in place of Stream.
//   - [event.LastVersion] needs Stream. Its result is [event.Query.Found], and the version in [event.Query.Last].
//   - [event.GetEvent] needs [event.Selection.ID] and a callback. Its result is Found.
//
// From and To are inclusive. To scan to the end of a stream, set To to [event.NoVersion]. Always set both To and Limit:
// a To of zero ends the scan at version 0, and a Limit of zero returns no events.
//
// # Appends
//
// An append stores the events of its [event.Transaction] atomically. They may belong to several streams, if these have
// the same partition key. Set [event.Transaction.Key] only in two cases: if the streams were written with an explicit
// PARTITION_KEY, and if you append with [Call.Append], which has no default. A wrong key starts a second stream with
// the same id. The node can't always detect that mistake, but logs a warning when it does.
//
// [event.NewEvent.Expected] is a new event's expected version: [event.At] with a version, or an [event.Expected] of the
// kind [event.Empty] or [event.Exists]. If you leave it out, any version will do. The node generates the event's id and
// its [event.NewEvent.Timestamp]. To keep your own, set [event.NewEvent.GivenID] and [event.NewEvent.GivenTime].
//
// The setting append.strict_versioning, which refuses appends without an expected version, applies only to the built-in
// commands. If your command should obey it, too, check [Options.Strict] in the result of [Call.Options].
//
// # Filters, tags and conditions
//
// A scan of a partition, and an ascending scan of a stream, may have a filter. This one is PREFIX {hall} EVENTS
// Sold,Returned TAG seat:7 OR EVENTS Closed:
//
//	filter := event.Filter{
//		Prefix: "{hall}", Names: []string{"Sold", "Returned"}, Tags: []string{"seat:7"},
//		OtherItems: []event.FilterItem{{Names: []string{"Closed"}}},
//	}
//
// Always fill Prefix first, because an empty Prefix matches every stream, whatever [event.Filter.OtherPrefixes] has.
// Names may be in any order, and nil matches any name. The server copies the filter of each request, so several
// commands may share one.
//
// To decide on all events that match a filter, scan the partition of their key. One scan may end early, so repeat it
// while the result's More is true, each time from the result's Next. Unlike other scans, an ascending scan with a
// filter reads to the end if To is zero.
//
//	key := route.HomeOf("{hall}")
//	q := event.Query{Filter: &filter, Selection: event.Selection{
//		Kind: event.ScanPartition, Partition: route.PartitionOf(key, s.Partitions()),
//		To: event.NoVersion, Limit: math.MaxInt,
//	}}
//	for more := true; more; more, q.From = q.More, q.Next {
//		if err := s.Query(&q, each); err != nil {
//			return err
//		}
//	}
//
// A scan passes over trimmed events. If your decision depends on them, set [event.Query.WithTrimmed] to
// event.TrimmedScope{IsAsked: true, HasKey: true, Key: key}, and check [event.Query.Trimmed] after each scan. That is
// the id of a stream with that key and a prefix of the filter whose trimmed event the scan has passed, or else empty.
//
// If you need only the newest matching events, scan backwards, with Reverse and a small Limit. To continue such a scan
// while More is true, set To to the result's Next. If you append with a condition after a backward scan, take the
// condition's From from the first scan's result. It is Last + 1, or 0 if Found is false.
//
// After the scan, append with the same filter as the condition, from the sequence at which the scan has ended:
//
//	tags, err := event.NewTags("seat:7")
//	t := event.Transaction{
//		Events: []event.NewEvent{{Stream: "{hall}sales", Name: "Sold", Tags: tags}},
//		Unless: &event.AppendCondition{Filter: filter, From: event.Sequence(q.Next)},
//	}
//	if err == nil {
//		_, err = s.Append(t)
//	}
//
// If another client has appended a matching event since the scan, err is [event.ErrMatched]: scan and decide again. Add
// [Matched] and [WrongPos] to the Errors of the Spec. The node refuses a condition that looks like a mistake, unless it
// has [event.AppendCondition.Unchecked]. A store that still has format 7 does so only if the module calls
// [Steps.CheckCondition].
//
// # Replies
//
// A command must reply with exactly one value, such as a number or a map. The methods of [Call] write it in the
// client's protocol, RESP2 or RESP3.
//
// If your function returns an error, the client gets that in place of the reply. An error from a request keeps its
// code, such as WRONGVER. To refuse a command yourself, return an error from [Errorf], and do so before you append. Any
// other error counts as a failure of the module.
//
// # Modules with methods
//
// A command from [Func] always has the flag [Sequential], so a connection runs only one such command at a time. If the
// commands of a pipeline should run concurrently, as EAPPENDs do, write a type with the methods of [Command] instead:
// [Command.Parse], [Command.Run] and [Command.Done].
//
// Run starts a request with [Call.Query] or [Call.Append]. The events that a query passes to its Sink, and their
// strings, are valid only during that call, so copy an event with [event.Event.Clone] to keep it. Done finds the result
// or the error [event.Query.Err] in the request, and replies to an error with [Call.Fail].
//
// # Rules and guarantees
//
//   - The server checks each request against its user's rights, and a refused request ends the command with NOPERM.
//     [Call.User] returns the user, for rules of your own.
//   - A Sequential command makes one request at a time, and at most [RequestsMax]. An append must be its last request,
//     unless that append has failed and changed nothing, as with WRONGVER. A second append fails with DBOPFAILED, but
//     the first stays stored.
//   - A command's append is stored completely or not at all. If the client's connection is lost during a request, an
//     append may still succeed. But the request never returns: your function ends there, and only its deferred calls
//     still run. A graceful shutdown lets commands in flight finish.
//   - A command must not block, and must not use goroutines, clocks, random numbers, files, the network or the
//     iteration order of a map. [Call.Env] has the node's time in [actor.Env.Wall], and its random numbers in
//     [actor.Env.Rand].
//   - Commands of different connections run in parallel, and must not share variables that change.
//   - The events that a command keeps don't count towards the server's memory limit. An unfinished reply counts only if
//     you build it with a [Page]. So process events as they come, and set a Limit on those that you return.
//
// # When a module fails
//
//   - If a request has an invalid value, such as an empty stream id, list of names or filter item, the client gets
//     INVALIDARG.
//   - If the module misuses the API, for example by a query without a Sink or a reply with two values, the client gets
//     ERR with the cause. The connection stays open, unless the module wraps ESUB or EPSUB.
//   - If the module panics, the client gets ERR with the value. The connection closes once the commands in flight have
//     run, including later ones. The other calls that share this connection in the client can then fail, too.
//   - If the module blocks or loops, the client gets no reply, and a shutdown waits until its second signal. Other
//     connections are served. After 3 seconds, the log names the module in "a command module hangs".
//
// If the module fails after an append that has or may have succeeded, the client gets DBOPFAILED instead of ERR. The
// server keeps running, and logs "a command module has failed" with the stack, at most once in 10 seconds for each
// command.
//
// A module is trusted code in the server's process, and not in a sandbox. The server can't end an endless loop, or
// recover from a panic in a goroutine that the module has started, or from a fatal error of the Go runtime.
package commands
