package coverage

// Property is an invariant that the simulator checks. A violation names the property that it breaks. Most names begin
// with the number of a contract or rule in docs/internals/contracts.md.
type Property struct{ Name, Meaning string }

// Properties lists all properties. The counter "checked NAME" says how often a run has checked each; a property that is
// never checked proves nothing.
func Properties() []Property { return properties }

// Meaning says in a sentence what a property demands, or "" for one that is not in
// the list.
func Meaning(property string) string {
	for _, p := range properties {
		if p.Name == property {
			return p.Meaning
		}
	}
	return ""
}

var properties = []Property{
	{"D1 acknowledged", "An append that was acknowledged is in the log, at the place that the acknowledgement names."},
	{"D1 leaders", "Whatever was visible is in the log of every replica that leads later."},
	{"D1 reads", "An event that was acknowledged before a read by its id began is found by it."},
	{"D1 renames", "A temporary file gets its final name only when all its bytes are synced."},
	{"D10 digests", "Nodes tell the same digest of their users exactly if they have the same file."},
	{"D10 revoked", "A session ends when its password or a right goes, and only then, and gets no event of after that."},
	{"D10 rights",
		"A command is refused exactly if its user may not run it; a node without the users of the others serves no events."},
	{"D11 acknowledged", "A deletion or a rule that was acknowledged is in the log, and its reply says what it did."},
	{"D11 asked", "Nothing is deleted that no client has named, that is younger than MAXAGE, or that is within MAXLEN."},
	{"D11 backup", "A backup has nothing of what its node was done with before it began, also where an older one was."},
	{"D11 barriers", "No compaction replaces a file that a sync in flight covers."},
	{"D11 deleted",
		"No read gets what was deleted before it began, and no subscriber what its replica knows to be deleted."},
	{"D11 dry run", "EKEEP DRYRUN counts exactly what its policy would delete, and names the policies that overrule it."},
	{"D11 kept", "Only events that were deleted lose their content, in replies, on any replica and in backups."},
	{"D11 listed", "ESTREAMS with DELETED names only deleted events, and all that were deleted behind its position."},
	{"D11 liveness", "When everything has healed, rules delete what they should, and all nodes get done with a deletion."},
	{"D11 reported", "With WITHTRIMMED, a page reports a stream if and only if it passes over a trim that counts."},
	{"D11 snapshots", "An erasure leaves no snapshot of its stream, and one expires only after its events."},
	{"D11 stamps", "From a bucket's first own event on, commit times go back only by a rewind, and reads show them."},
	{"D11 strict", "Without FORCE, a new policy or group is refused if and only if it conflicts with what is stored."},
	{"D11 swept", "Nothing deleted, nor its hash, is in a file of a node that says done, even after a power cut."},
	{"D11 undo", "A restore with an undo equals the log without those records, and reports each loss. Its files and " +
		"its new archive have nothing that is erased or purged, and the files keep what is only trimmed."},
	{"D12 batches", "No batch that has the newest progress of a group is trimmed, and no older form follows a batch."},
	{"D12 cancelled", "A job whose event is deleted before it is due is not handed out."},
	{"D12 counted", "A group counts each acknowledgement, also a late one, and one try for each failure of an event."},
	{"D12 delayed", "An event is not handed out before the end of its DELAY, also by a leader that finds that stored."},
	{"D12 done", "An event whose state is done was acknowledged, and does not come again without a move."},
	{"D12 due", "Without faults, a group with AFTER hands out an event within a second after that is due."},
	{"D12 early", "A group with AFTER hands out no event before the end of its delay, or before its due time."},
	{"D12 extended", "EGEXTEND names the events that a consumer still has, and no others."},
	{"D12 filter", "A group is stored with a filter that was asked for; REFILTER moves no position."},
	{"D12 held", "A parked event holds back its stream until it is replayed, discarded or deleted, and no longer."},
	{"D12 in order", "A group hands out the events that it wants, those of a stream in order, and replies show them."},
	{"D12 job kept", "A job beyond the MAXAGE of its stream is refused, and so is a policy that could cancel jobs."},
	{"D12 lag", "The lag of a group with AFTER includes neither its delay nor events that are not due."},
	{"D12 late", "The log and ECLUSTER STATE show commit times that are ahead of the corrected clocks."},
	{"D12 lease ends", "A lease that nobody renews ends with its timeout, whatever other consumers do with theirs."},
	{"D12 moved", "All buckets apply each move; the events after its target come again, and the others do not."},
	{"D12 nothing lost", "In the end each event of a group is processed or listed as parked; a delay stops no other."},
	{"D12 one consumer", "A leader gives a stream to nobody else while a consumer has events of it."},
	{"D12 parked once", "An event is parked only after its tries or by wish, and once until it is replayed."},
	{"D12 paused", "From the reply to a pause until its end, a group hands out nothing; no other pause shortens it."},
	{"D12 pending", "A group lists its leased and delayed events and their workers, and stores the end of a delay."},
	{"D12 progress", "The stored progress of a group passes only processed and parked events, and never goes back."},
	{"D12 run", "A job has one key in each run, and only the jobs that a move repeats belong to the run."},
	{"D12 saved", "Once the faults are over, a confirmed acknowledgement is stored within seconds."},
	{"D12 two heads", "The due head of a group has passed all jobs that are open or done, and no time that is to come."},
	{"D13 cause", "A reader gets an event after all that were acknowledged or shown before it was sent."},
	{"D13 merge", "A reader gets an event after all that have a lower tick and were committed before it."},
	{"D13 moment", "A restore to a moment has a prefix of each log, no effect without its cause, and later erasures."},
	{"D13 read index", "A read index from the tables of other nodes covers all that was visible before the question."},
	{"D13 routed", "An event that a routed read has shown is a cause of all later appends through the usual node."},
	{"D13 same", "Readings from the beginning agree on the order of events with ticks, on any node and with any COUNT."},
	{"D13 ticks", "Ticks ascend in each log, and no clock is behind an applied tick."},
	{"D13 whole", "A reader of several buckets gets no other event between those of a transaction."},
	{"D14 condition", "An append with a condition lands only where no event from its FROM on matches it."},
	{"D14 matched", "A condition is refused only for a committed event that matches and was not deleted before the " +
		"request, or for a FROM that the partition had not reached."},
	{"D14 strict", "UNLESS STRICT refuses a condition if and only if it is blind to its own rule."},
	{"D15 cut", "A backup of a single server and a point of the archive have no event, and no progress of a group, " +
		"without its causes. A point has all that was visible before its tick."},
	{"D15 erased", "Once the archive is said to be done with a deletion, or with the erasures alone, no object and " +
		"no old version has that content, or gets it again."},
	{"D15 fence", "Servers on snapshots change no archive while the nodes ship, and never lock the nodes out. Once " +
		"the nodes are silent, they begin an archive of their own."},
	{"D15 liveness", "Once nothing fails, the archive catches up, replaces lost objects, and gets done with " +
		"deletions. Nodes whose logs don't grow then send no request but their periodic checks. No point waits for upkeep."},
	{"D15 loss reported", "A restore from an archive with a lost or corrupt object fails, or gives the same logs."},
	{"D15 own directory", "A node changes no directory of the object store but those of its cluster's histories. " +
		"A server on a restore or on a backup changes none of the original's."},
	{"D15 restorable", "After each request to the object store, the last point restores to the logs that it names."},
	{"D15 rival", "Two running servers of a store both report a rival, and go on taking appends. A lone one does so " +
		"only for a while, and only if another directory was written after its own began."},
	{"D15 shipped", "A piece of the archive has only committed entries."},
	{"D15 state", "The archive is called ok only if it can be restored, as far as the last checks can show, and " +
		"broken only after a fault."},
	{"D15 stop", "A node that stops in order waits for a point with all that it has applied, unless the archive fails. " +
		"It warns if the points lack one of those transactions."},
	{"D15 undo", "The archive keeps deleted content until the undo time has passed, or a purge is asked for. " +
		"A purge of the erasures takes nothing else. " +
		"A restore that succeeds without --accept-loss has all that was asked for."},
	{"D15 waits", "A leader compacts or packs deleted events only in segments that are shipped, unless that is due."},
	{"D16 divergence", "Only a replica whose log differs reports so, with the first different entry, and it serves " +
		"nobody."},
	{"D2 listings", "ESTREAMS and a dry run of EKEEP are true for one moment of each bucket."},
	{"D2 whole", "A transaction is one entry of the log: all of its events, and no other."},
	{"D3 cut for good", "The journal has nothing that was cut from a segment, so that no redo brings it back."},
	{"D3 gapless", "Entries, sequences of a partition and versions of a stream are numbered without a gap."},
	{"D3 immutable", "An entry that was visible comes back with the same bytes in every later life of the node."},
	{"D3 last", "A backward read with a filter shows each matching event among the sequences that it claims to have " +
		"searched, up to the end of the log."},
	{"D3 namesakes", "A stream that is named without a key is taken for empty only if no stream with its id lives " +
		"under a key, and refused only then."},
	{"D3 positions", "Whoever goes on from a position that the store has handed out gets the events behind it, " +
		"each once, in the order of each bucket's log."},
	{"D3 reads", "A read shows the log as it was at one point between its call and its return."},
	{"D3 same bytes", "The segments of all nodes are the same up to what is committed."},
	{"D3 same everywhere", "An entry is the same on all nodes."},
	{"D3 skipped", "A start leaves out only entries that the node has shown before."},
	{"D3 streams", "A list of streams has each that there was, in order, with a last version of between call and return."},
	{"D4 difference", "IDCONFLICT says rightly whether the stream, the content or only the metadata differs."},
	{"D4 expected version",
		"An append lands only where its expectations hold, and is refused for one only where that fails."},
	{"D4 linearizable",
		"Some order of all requests on a partition, none before its call or after its return, explains all answers."},
	{"D4 once",
		"An event id lands at most once in a partition, and what conflicts with it is refused for that reason only."},
	{"D4 read order", "A read sees all that the earlier reads of its pipeline have shown of a partition."},
	{"D4 refused", "What was answered as not done never lands."},
	{"D5 RESP2", "Where an event could be taken for the reply to a request, the request is refused."},
	{"D5 closed", "The node ends a subscription only for a reason, and says why and where to go on; " +
		"when it stops, it tells each one."},
	{"D5 committed", "A subscription gets no event that is not visible in the present life of the node."},
	{"D5 events",
		"A subscription gets the events of its selection from its start on, each once and in order, with the right cursor."},
	{"D5 liveness", "Nothing that is visible is kept from a subscription or a waiting read that has room for it."},
	{"D5 long polls", "A read that waits is answered with nothing only when its time has passed, or when the node stops."},
	{"D5 order",
		"A subscription gets the events of a bucket in the order of its log, whatever their partitions and streams."},
	{"D5 passed", "A subscriber with a filter is told when its position has moved, and that is behind no event " +
		"which it wants and has not got."},
	{"D5 pushes",
		"Pushes are well formed, belong to a subscription that goes on, and come after its reply and its announcement."},
	{"D5 resume", "After a loss, RESUME says exactly what a reader must discard, and skips and repeats nothing else."},
	{"D5 watches", "A replica watches nothing for connections that are gone."},
	{"D5 window", "At most WINDOW events of a subscription are not acknowledged."},
	{"D6 accepted loss",
		"When an operator gives up corrupt entries, all partitions take appends again, and nothing else is missing."},
	{"D6 backup", "A restored backup opens, and has of each bucket the beginning of its log, " +
		"with everything that was acknowledged before the backup began."},
	{"D6 buckets", "A restore to another number of buckets keeps events, their order, deletions and retention policies."},
	{"D6 damage is left alone", "Recovery changes no byte of a bucket that is corrupt."},
	{"D6 damage is mended", "A node of a cluster repairs what a read finds corrupt, while it serves."},
	{"D6 damage is named", "A report of corruption names the file."},
	{"D6 holes", "Damage costs the entries that it hits and no other, and only partitions that may have lost " +
		"events take no appends."},
	{"D6 last batches", "The commit index in raft.state of a single node covers all but its last two batches."},
	{"D6 no false damage", "Damage is reported only where the world did some."},
	{"D6 proof", "The proofs of a restore and of prune fail exactly if a change of a client is missing."},
	{"D6 reads", "A read by id returns only what was in the log."},
	{"D6 rebuild", "A node replaces an index file or a table of deletions in which it has met a bad sector."},
	{"D6 repair", "A repair writes no byte that is not right."},
	{"D6 scrub", "A node of a cluster finds and repairs corruption that no client reads, also after the first scrub."},
	{"D6 split", "After a split of the buckets, positions and groups go on exactly, or get WRONGPOS."},
	{"D7 flow", "When all appends are answered, no open work or condition is counted, and each session has its credits."},
	{"D7 limits", "Queues, mailboxes, output and the memory of an index stay within what the settings allow."},
	{"D7 malformed", "A malformed request is refused with an error that says so, and changes nothing."},
	{"D7 memory", "Clients hold no more than the memory budget lends, a session no more than its share, " +
		"and what it borrowed comes back."},
	{"D7 no panic", "No step of an actor and no recovery panics or stops the node."},
	{"D7 readers", "A reader's messages follow the nodes and the changed buckets, and idle readers let buckets sleep."},
	{"D8 bad links",
		"While links are slow, thin or broken for long, each node that reaches a majority takes appends and answers reads."},
	{"D8 disks", "While the disks of two of three nodes are full, whoever goes where the answers send them ends " +
		"soon: the append is done, or can't be."},
	{"D8 halts", "A bucket halts only after an operation on its disk failed."},
	{"D8 liveness",
		"When everything has healed, every request is answered in bounded time; before, in the time of the timeouts."},
	{"D8 majority", "Whatever is wrong with a minority of the nodes, each of the others takes appends and answers reads."},
	{"D8 overload", "Beside clients that ask for too much work, no leader changes, and a light client is served in a " +
		"time that does not depend on their pipelines. A lone pipeline shares its slow syncs."},
	{"D8 recovery", "The node starts on every disk that a crash can leave."},
	{"D8 slow disk", "A node whose syncs take seconds soon leads no bucket that has two other replicas, " +
		"and can still elect a leader."},
	{"D8 votes",
		"One of several replicas that has lost its raft.state, and with it its vote, takes no part until it is repaired."},
	{"D8 waits", "A node that waits for the only replica of events names the node that has it, and goes on when told to."},
	{"D9 failed sync", "After a failed sync a bucket makes nothing visible until it has started anew, or, " +
		"if there was only no space, until it has written again what that covered."},
	{"I12 index", "Every index answers as a full scan of the log does."},
	{"I15 errors", "A well-formed request fails only for a reason that the world gave."},
	{"S11 transaction id", "A transaction of one event has that event's id, one of several events an id of its own."},
	{"S14 first", "Of several events with one id, in several partitions, a read by id shows that of the partition " +
		"that the id names, else that of the lowest."},
	{"S15 order", "Appends of one connection to one bucket land in the order in which they were sent."},
	{"S16 pages", "The pages of a scan that follows has_more join without gap or repeat, and end."},
	{"S2 hint", "The commit index that an entry names is below its own."},
	{"S21 credits", "A session consumes no more input than it was given, and no event between actors is dropped."},
	{"S26 cluster", "ECLUSTER names only leaders that there were, the last that the node knew or a later one; " +
		"soon after all is well it shows that, and a node that died is missed."},
	{"S26 late", "INFO, ECLUSTER and CLIENT LIST answer beside a late bucket, and tell a busy one from one that hangs."},
	{"S26 survey",
		"INFO counts all events and tells which buckets take no appends, as things stood between call and return."},
	{"S27 counts", "The metrics count each command once, with the code of its reply."},
	{"S27 lag", "CLIENT LIST says how many events each consumer has not got or acknowledged; KILL closes whom it names."},
	{"S27 ready",
		"A node says that it has caught up once it votes in all buckets and has what it missed, and not before."},
	{"S27 slow log", "SLOWLOG shows admins the commands that were slow, without their content, and no others."},
	{"S27 work", "The work of a connection and of its user is what it has caused, and all nodes name a busy client."},
	{"S28 demoted", "Without faults, a demoted node leads no bucket that another voter could lead, also after a restart."},
	{"S28 map", "All nodes go by one history of maps, and a change that an operator was granted is in it."},
	{"S28 members", "A node has one vote in a bucket, no Raft id comes again, and nothing goes that a log counts on."},
	{"S28 planned", "No request fails because nodes join, are demoted, drained and removed, or the factor changes."},
	{"S28 recovery", "A bucket that lost its majority goes on from the best copy, only when told to, and names the loss."},
	{"S28 settled", "In the end replicas are where the map says, evenly; nothing is left of others, and nothing moves."},
	{"S28 zones", "A map has the zones of all nodes or of none, and no move puts a safe bucket at risk needlessly."},
	{"S29 true time", "While a minority of clocks is wrong, no stamp is ahead and no event expires early."},
	{"S30 no sync in a step", "No step of an actor that clients wait for waits for a sync."},
	{"S31 bounded turn", "One turn of a replica has a bounded number of reads, and of events to evaluate or apply."},
	{"S32 appends", "No write to the last segment of a bucket waits for the lock that a direct read holds."},
	{"S32 lookups", "No lookup or fetch lets its replica wait for the index, and those of a turn keep to their budget."},
	{"S33 connections", "A user can have as many connections to a node as its limit says, and no more."},
	{"S33 rate", "A rate bounds the appends, reads and pushes of its user on a node, and delays nobody for longer."},
	{"S6 durable before sent", "No message of Raft leaves a node before its term, vote or confirmed entry is durable."},
	{"conversations",
		"A node that reads through another one takes the replies of one read server only in a conversation."},
	{"forwarding", "A replica sends each append to the leader in one message of a turn."},
	{"identity", "The node keeps its identity from life to life."},
	{"invariants", "After each turn, the fields of a replica and of its log keep what their comments promise."},
	{"liveness", "A run comes to an end: actors do not keep each other busy for ever."},
	{"one leader", "A term of a bucket is won at most once, also by the same node."},
	{"packing", "Older segments get packed, and a packed segment has no event that its label counts as removed."},
	{"phantom", "Nothing is in the log that no client sent, and nothing is changed on the way."},
	{"replies", "There is one well-formed reply for each request, in order, in the form of the connection's protocol."},
	{"routing", "An event lands in the partition that its key chooses."},
	{"shutdown", "An orderly stop ends without an error."},
	{"upgrade", "An old store gets the newest format only by ECLUSTER UPGRADE, and then on every node."},
	{"versions", "Each transaction of an own partition names the format of its store."},
}
