package coverage

// Mark is a state worth reaching, which the code marks with Sometimes. A sweep that
// never reaches one tests less than it seems to.
type Mark struct {
	Name         string
	Meaning      string
	Rare         bool   // in fewer than one seed of a hundred
	NeverReached string // why no run can reach it yet, "" for those that must be reached
}

// Marks lists the states that the code marks with Sometimes. A test compares
// the list with the code.
func Marks() []Mark { return marks }

const noGrowth = "the simulator adds no nodes to a cluster"

var marks = []Mark{
	{Name: "append: a sync found no space",
		Meaning: "a disk had no room for what was written already, and said so only when it was synced"},
	{Name: "append: announced durably",
		Meaning: "a batch was noted in raft.state before it was written, since it names itself as committed"},
	{Name: "append: disk full", Meaning: "a write of frames found no space and was undone"},
	{Name: "commands/login-revoked", Meaning: "a session ended because its password or a right was gone"},
	{Name: "commands/out-of-credit", Meaning: "a session left input unread because too much was unanswered"},
	{Name: "commands/output-timeout", Meaning: "a client that read nothing was cut off"},
	{Name: "commands/page-cut-by-bytes", Meaning: "a scan's page ended before its COUNT, for its bytes"},
	{Name: "commands/page-cut-by-memory", Meaning: "a scan's page ended before its COUNT, because memory was short"},
	{Name: "commands/reply-waits-for-memory", Meaning: "a reply was put off until there was memory for it"},
	{Name: "commands/push-waits-for-memory", Meaning: "an event was not pushed until there was memory for it"},
	{Name: "commands/command-called-back",
		Meaning: "a client that sent half a command was cut off, since others waited for its memory"},
	{Name: "commands/reader-called-back",
		Meaning: "a client that read nothing was cut off, since others waited for its memory"},
	{Name: "commands/poll-called-back", Meaning: "a read that waits for events was answered early, " +
		"since others waited for the memory of later replies", Rare: true},
	{Name: "node: a loan beyond the budget",
		Meaning: "the session that had waited longest borrowed more than the budget has"},
	{Name: "commands/pushes-wait", Meaning: "a subscription waited for room in the output, or for its turn in it"},
	{Name: "commands/request-waits-for-earlier", Meaning: "a request waited for an earlier one of its connection"},
	{Name: "commands/subscription-closed", Meaning: "a subscription was ended by the node, and its client told"},
	{Name: "commands/wait-ends-for-input",
		Meaning: "a read that waited was answered, because more input came behind it than the session takes"},
	{Name: "commands/window-full", Meaning: "a subscription waited for an acknowledgement"},
	{Name: "subscription: events from memory", Meaning: "a subscription got events that were committed just now"},
	{Name: "subscription: events from the log", Meaning: "a subscription got events that were read from a segment"},
	{Name: "formation: founding stored", Meaning: "a node stored what its new cluster agreed on",
		NeverReached: "the simulator founds its clusters itself"},
	{Name: "index: a damaged file is made anew",
		Meaning: "an index file was found damaged while it was in use, and made from the log again"},
	{Name: "indexer: all was read", Meaning: "what a start had not read was read later, and is whole"},
	{Name: "indexer: damage found", Meaning: "what a start had not read was read later, and is damaged"},
	{Name: "log rolled", Meaning: "a new segment began"},
	{Name: "log truncated", Meaning: "entries that were not committed were replaced"},
	{Name: "replica: streams sorted in steps", Meaning: "the first list of streams took several turns"},
	{Name: "node: entries mended", Meaning: "a node that started took damaged entries from another one"},
	{Name: "node: lost vote mended",
		Meaning: "a node that had lost how it voted abstained in all terms in which it may have"},
	{Name: "node: lost end of log mended",
		Meaning: "a node that had lost the end of its log, but nothing committed, asked for it"},
	{Name: "recovery: amnesia", Meaning: "one replica of several started with a log whose end a crash or damage had cut"},
	{Name: "recovery: bucket frozen",
		Meaning: "a start found the end of a log damaged, and served what comes before it for reading"},
	{Name: "recovery: damage found", Meaning: "a start refused a bucket for its damaged files"},
	{Name: "recovery: begins behind the index", Meaning: "a start read only what the index files lack"},
	{Name: "recovery: entry out of place", Meaning: "a disk had put an entry behind a gap, " +
		"so that a log would go on elsewhere than on other nodes", Rare: true},
	{Name: "recovery: index file unusable",
		Meaning: "a start found an index file damaged, and read from the log what it has"},
	{Name: "recovery: index files used", Meaning: "a start found index files that go with the log"},
	{Name: "recovery: index made anew",
		Meaning: "a start came to damage, or to a log that the index files don't go with, and read all of it"},
	{Name: "recovery: later segment removed", Meaning: "a start removed a segment file after the end of the log"},
	{Name: "recovery: misfiled segment set aside", Meaning: "a stray write had filled a file that was only reserved",
		Rare: true},
	{Name: "recovery: raft.state rebuilt", Meaning: "a start wrote a lost or damaged raft.state again, from the log",
		Rare: true},
	{Name: "recovery: stepped over damage", Meaning: "a start gave up damaged entries and went on after them"},
	{Name: "recovery: torn tail cut", Meaning: "a start cut bytes that were never acknowledged"},
	{Name: "replica: a follower took over",
		Meaning: "a replica led, since requests or voters did not reach the leader that it heard"},
	{Name: "replica: append to a damaged partition",
		Meaning: "an append was refused because events of its partition may be lost"},
	{Name: "replica: damaged entry mended", Meaning: "a replica that runs put an entry right that another one has whole"},
	{Name: "replica: damaged entries mended at once", Meaning: "a replica that runs put several entries right in a row"},
	{Name: "replica: a leader counts on what is lost",
		Meaning: "a replica had lost entries, and the term in which it had confirmed them", Rare: true},
	{Name: "replica: a forwarded append is missing",
		Meaning: "a leader got an append of a follower before the one ahead of it"},
	{Name: "replica: append left to the next leader",
		Meaning: "the disk of a leader was full, and an append of another node waited until there was a new one"},
	{Name: "replica: append sent to another node",
		Meaning: "a node that had known no leader for a while refused an append that it had sent to nobody"},
	{Name: "replica: append timed out", Meaning: "an append was given up with an unknown outcome"},
	{Name: "replica: appends forwarded", Meaning: "a follower sent appends to the leader"},
	{Name: "replica: appends forwarded again", Meaning: "a follower sent appends to a leader that had been silent"},
	{Name: "replica: appends of an earlier leader resolved",
		Meaning: "the log told what had become of appends when a leader was gone"},
	{Name: "replica: apply behind the barrier", Meaning: "a long apply was left to a turn of its own"},
	{Name: "replica: batch proposed", Meaning: "appends were given to Raft"},
	{Name: "replica: busy", Meaning: "the queue of a bucket was full"},
	{Name: "replica: disk full", Meaning: "an append was refused because space could not be reserved"},
	{Name: "replica: forwarded append timed out", Meaning: "an append that the leader has was given up"},
	{Name: "replica: halted", Meaning: "a bucket stopped after a failed write or sync"},
	{Name: "replica: index file not written", Meaning: "an index file could not be written, and was tried again later"},
	{Name: "replica: index file written", Meaning: "a part of the index went from memory to a file, or files were merged"},
	{Name: "replica: leader gave up", Meaning: "a replica that led told the others that it leads no more"},
	{Name: "replica: leader lost", Meaning: "a replica heard that its leader is gone, and did not wait for the timeout"},
	{Name: "replica: learner added", Meaning: "a replica without a vote was taken into its group"},
	{Name: "replica: member replaced", Meaning: "a replica got the vote of one whose disk was lost"},
	{Name: "replica: members added", Meaning: "replicas of new nodes got their votes", NeverReached: noGrowth},
	{Name: "replica: message refused", Meaning: "a message of another node made no sense"},
	{Name: "replica: queued entries replaced", Meaning: "entries that waited for the disk were replaced", Rare: true},
	{Name: "replica: reads sent elsewhere",
		Meaning: "the disk of a node was full, and a read needed events that only the others could store"},
	{Name: "replica: refusal waits for commit",
		Meaning: "a refusal rested on entries that were not committed and waited for them"},
	{Name: "replica: retry finds its original", Meaning: "a retry was answered with the result of the first attempt"},
	{Name: "replica: retry joins its original", Meaning: "a retry met its first attempt while that was under way"},
	{Name: "replica: too many disks full",
		Meaning: "a leader refused an append, since too few of the other nodes could store it"},
	{Name: "replica: vote withheld",
		Meaning: "a replica did not vote, since it may have forgotten entries that the candidate lacks, too"},
	{Name: "replica: write waits for space", Meaning: "entries that Raft holds found no space on the disk"},
	{Name: "reporter: old report", Meaning: "a node heard again, or late, how another one was"},
	{Name: "reserve: disk full", Meaning: "space for an append could not be reserved"},
	{Name: "reserve: in smaller steps",
		Meaning: "less space than usual was reserved ahead, since the disk was nearly full"},
	{Name: "router: scan in pieces", Meaning: "a scan went back to its replica for more positions"},
	{Name: "state: slot torn", Meaning: "a start found one of the two slots of raft.state torn"},
	{Name: "store: slot of the identity damaged", Meaning: "a start found one of the two slots of store.state damaged"},
}

// Site is a place where the simulator makes the code take a legal but rare path, by
// Buggify.
type Site struct {
	Name    string
	Meaning string
}

// sitePrefix begins the marks of sites that took their rare path.
const sitePrefix = "buggify "

// Sites lists the sites of Buggify in the code. A test compares the list with
// the code.
func Sites() []Site { return sites }

var sites = []Site{
	{"roster/measure-few", "a replica is asked in several turns how far consumers are behind"},
	{"bucket/early-roll", "a segment ends before it is full"},
	{"bucket/early-seal", "a table of the index is written to a file before it is full"},
	{"bucket/no-zeros-ahead", "no zeros are written ahead of the frames"},
	{"bucket/small-reads", "a run of entries is read from its file in several pieces"},
	{"commands/cut-page", "a scan's page ends after any event"},
	{"subscription/small-fetch", "a subscription asks for one event at a time"},
	{"node/loan-waits", "a loan waits though there is memory for it"},
	{"indexer/scrub-soon", "a server reads at once what it did not read for the start"},
	{"indexer/small-steps", "an index file is written in many turns"},
	{"recovery/read-all", "a start reads all of the log, although there are index files"},
	{"replica/delay-write", "what waits for the disk is written a turn later"},
	{"replica/commit-unsaved", "the commit index is not noted in raft.state"},
	{"replica/few-entries", "Raft gets only some of the entries that it wants to apply or send"},
	{"replica/forward-in-pieces", "forwarded appends are sent in several messages"},
	{"replica/heal-in-pieces", "damaged entries in a row are asked for a few at a time"},
	{"replica/join-when-level", "a learner gets no vote while it lacks any entry"},
	{"replica/move-when-level", "the preferred replica is not given the leadership while it lacks any entry"},
	{"replica/postpone-apply", "even a short apply gets a turn of its own"},
	{"replica/resend", "appends are forwarded again although the leader was not silent"},
	{"replica/small-batch", "what was queued together is proposed in several batches"},
	{"replica/sort-few-streams", "one stream is sorted at a time for a list"},
	{"router/small-pieces", "a scan locates two events at a time"},
}
