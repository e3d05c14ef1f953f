package commands

import (
	"sierradb/core/event"
	"sierradb/core/placement"
)

// ECluster is the ECLUSTER module: it says how the nodes of the cluster are and who leads, and changes it.
var ECluster = Module{
	Spec: Spec{
		Name: "ECLUSTER",
		Usage: "[STATE] | DRAIN <node> [<node> ...] | UNDRAIN <node> [<node> ...] | REMOVE <node> [<node> ...] | " +
			"DEMOTE <node> [<node> ...] | UNDEMOTE <node> [<node> ...] | FACTOR <copies> | ACCEPT-LOSS | " +
			"RECOVER [<node> ...] | UPGRADE | ACCEPT-CLOCK | REWIND",
		Summary: "Show the state of the nodes and buckets, or change the cluster.",
		Group:   "server",
		Since:   "0.2.0",
		Flags:   Connection,
		Right:   NeedsLogin,
		SubRights: map[string]Right{
			"DRAIN": NeedsAdmin, "UNDRAIN": NeedsAdmin, "REMOVE": NeedsAdmin, "FACTOR": NeedsAdmin,
			"RECOVER": NeedsAdmin, "UPGRADE": NeedsAdmin, "ACCEPT-CLOCK": NeedsAdmin, "REWIND": NeedsAdmin,
			"ACCEPT-LOSS": NeedsAdmin, "DEMOTE": NeedsAdmin, "UNDEMOTE": NeedsAdmin,
		},
		Args: []Arg{
			{Name: "subcommand", Type: "string", Optional: true, About: "one of those in the usage line"},
			{Name: "node", Type: "integer", Optional: true, Multiple: true,
				About: "index of a node; after FACTOR, the replication factor: 1, 3 or 5"},
		},
		Notes: []string{
			"Without a subcommand, ECLUSTER describes the cluster as text. This is the view of the node that " +
				"answers, and may be a second old.",
			"DRAIN moves all replicas off the given nodes, and UNDRAIN cancels that. REMOVE permanently removes drained " +
				"nodes, whose processes exit. FACTOR sets the replication factor. DEMOTE takes the leadership from the given " +
				"nodes [for maintenance](../operating/cluster.md#maintenance), and UNDEMOTE gives it back. These subcommands " +
				"reply before any replica or leader has moved, and are safe to repeat.",
			"ACCEPT-LOSS resumes the buckets that [wait for an absent " +
				"node](../operating/failures.md#a-bucket-waits-for-a-node), without the events and deletions that " +
				"only that node has. It acts only on the node that receives it.",
			"RECOVER removes [permanently lost nodes](../operating/backup-and-restore.md#most-nodes-are-lost), and " +
				"needs all others to be up. Each bucket that loses its quorum resumes from its most complete " +
				"replica, so acknowledged events may be lost and deletions undone. Without arguments, RECOVER " +
				"restarts buckets in which a majority of the nodes was replaced at the same time.",
			"UPGRADE [raises the store format](../operating/upgrading.md#ecluster-upgrade), which closes the way " +
				"back to older releases.",
			"ACCEPT-CLOCK and REWIND [declare that the clock is " +
				"correct](../operating/troubleshooting.md#wrong-clocks), so retention then deletes the events that " +
				"are too old by it. Both are safe to repeat, and fail with UNAVAILABLE unless the clocks of a " +
				"majority of each bucket's voters agree.",
			"STATE returns a map with `node`, the index of the node that answers; the lists `nodes` and `buckets`; " +
				"`factor`, the target replication factor; `settled`, 1 if no replica is moving, is about to move or has " +
				"yet to compare its log after a start, and no demoted node has yet to transfer a leadership; " +
				"`waiting`, a text for each move that is blocked, with the reason; `stalled`, texts about moves and " +
				"compactions that are due, and have made no progress for a minute; and `ordered`, 1 if every bucket is " +
				"ordered, 0 if one is not, and otherwise null. All times are in milliseconds.",
			"With backup.to, STATE also has the map `backup`. The archive has all that was acknowledged more than `age_ms` " +
				"ago; until the node knows of such a moment, the age counts from its start. `error` says why the archive does " +
				"not work, or is null. `directory` is its name in the target, or null while unknown, and `other_directories` " +
				"lists up to eight other archives of the store. `state`, and `warnings` with a `kind` and a `cause` each, are " +
				"[those of the archive](../operating/backup-and-restore.md#state-and-warnings).",
			"Each of the `nodes` has `node`, its index. Removed nodes are omitted. A node's `state` is up, lost " +
				"(unreachable), stopped (shut down gracefully) or unheard (no contact since the answering node " +
				"started). Its `role` is joining, active, draining or drained (ready to be removed). `node_id`, " +
				"`address` (for clients) and `version` are null if unknown. `protocol` is its version of the peer " +
				"protocol. `up_ms` is its uptime at the last contact, and `heard_ms` the time since that contact. " +
				"`reason` says why it is unreachable, or is null. `clock_ahead_ms` is the offset of its clock from " +
				"that of the answering node: negative if it is behind, null if unknown. `users` is the digest of " +
				"its users file, or null. `holes` counts corrupt ranges as in INFO store, and is null except for " +
				"the answering node. `leads` is the number of buckets that it leads. `copies` and `bytes` are the " +
				"number and size of the replicas that it holds or is receiving. `free_bytes` is its free disk " +
				"space, or null. `appends_wait_ms` and `reads_wait_ms` are the longest waits of its clients. " +
				"`zone` is its [zone](../operating/cluster.md#zones), or null. `demoted` is 1 after DEMOTE, or " +
				"else 0.",
			"Each of the `buckets` has `bucket`, its number, and a `state` as in INFO store, which is unavailable if no " +
				"leader has been known for a second. `leader` is the index of the leading node, or null, and `leader_ms` the " +
				"time since that last changed. `term` is the Raft term, and `reason` the cause of the last change of leader, " +
				"or null. `clock` is ok, or the reason why the leader has paused retention by age: disagree, jumped or " +
				"behind. `move` is null, or a map with `from` (null for an additional replica), `to`, `reason` (balance, " +
				"drain, loss, factor or zone), `bytes` and `bytes_done`. `replicas` has an entry for each node that holds a " +
				"replica or is assigned one. `ordered` is 1 if its new events are ordered with those of other buckets, 0 if " +
				"that needs UPGRADE, and null if unknown. `zone_at_risk` is a zone without which the voters that are up " +
				"have no quorum. It is null if there is no such zone, or if the quorum is lost already. " +
				"`commit_time_ahead_ms` says how far the last commit time is ahead of the clock, or is null if unknown.",
			"Each of the `replicas` has `node` and `state`. The state is that of a bucket, or one of these: " +
				"voteless while the replica does not count towards the quorum yet, because it is joining or may have lost " +
				"entries that it had confirmed; mending while it repairs its log, or rebuilds a file; filling for a learner " +
				"that is catching up; standby for a learner that has caught up; leaving once the replica has moved to " +
				"another node; diverged if its log differs from those of a majority; and disputed if logs differ and no " +
				"majority agrees. `differs_at` is the first entry that differs, or null. " +
				"`waiting` is 1 while the bucket has no leader because this replica waits for a node that is " +
				"down. `partitions_damaged` is the number of partitions in which the replica has lost events. " +
				"`entries_behind` is the number of committed transactions that it has not stored, and it has every " +
				"transaction that was committed more than `behind_ms` ago. The leader measures both from the start of its " +
				"leadership, and they are null while unknown. `appends_wait_ms` and `reads_wait_ms` say how long the clients " +
				"of that node have gone unserved. They are the age of the oldest request that is still waiting there, or " +
				"that was abandoned in the last 30 seconds with no later request served.",
		},
		Returns: "Lines of text, also for ACCEPT-LOSS and RECOVER. STATE: a map. All others: OK.",
		History: []Change{
			{"0.5.0", "Added DEMOTE and UNDEMOTE."},
			{"0.6.0", "UPGRADE goes up to format 7. Added state and warnings to backup in the reply of STATE."},
			{"0.7.0", "Added stalled and commit_time_ahead_ms in the reply of STATE."},
		},
		Examples: []string{"ECLUSTER", "ECLUSTER STATE"},
		Errors:   inTableOrder([]Code{Syntax, InvalidArg, Err}, recordErrors),
	},
	New: func() Command { return new(ecluster) },
}

type ecluster struct {
	query event.Query
	sub   string
}

var eclusterSubs = Keywords{
	"STATE", "DRAIN", "UNDRAIN", "REMOVE", "DEMOTE", "UNDEMOTE", "FACTOR", "ACCEPT-LOSS", "RECOVER", "UPGRADE",
	"ACCEPT-CLOCK", "REWIND",
}

// clusterRecords are the subcommands that append a record to each bucket, and what the node's log says of them.
var clusterRecords = map[string]struct {
	kind event.DeletionKind
	what string
}{
	"UPGRADE":      {event.RaiseFormat, "the newest format that all nodes read"},
	"ACCEPT-CLOCK": {event.AcceptClock, "retention goes by the present clock"},
	"REWIND":       {event.RewindTimes, "commit times are set back to the present clock"},
}

func (c *ecluster) Parse(a *Args) error {
	*c = ecluster{query: event.Query{Selection: event.Selection{Kind: event.SurveyCluster}}}
	if a.More() {
		c.sub = a.subcommand(eclusterSubs)
		if kind, changes := clusterChanges[c.sub]; changes {
			c.query.Kind, c.query.Change = event.ChangeCluster, parseChange(a, kind)
		}
		if record, appends := clusterRecords[c.sub]; appends {
			c.query.Kind, c.query.Deletion = event.Delete, &event.Deletion{Kind: record.kind}
		}
		if c.sub == "ACCEPT-LOSS" {
			c.query.Kind = event.AcceptLoss
		}
	}
	return a.End()
}

func (c *ecluster) Run(call *Call) { call.Query(&c.query) }

func (c *ecluster) Done(call *Call) {
	switch q := &c.query; {
	case call.Failed(q.Err):
	case c.sub == "STATE":
		replyCluster(call, q.Cluster)
	case q.Kind == event.AcceptLoss:
		replyAccepted(call, q.Cluster)
	case q.Deletion != nil:
		tell(call, "ECLUSTER "+c.sub, "", clusterRecords[c.sub].what)
		call.OK()
	case q.Change == nil:
		replyLines(call, clusterLines(q.Cluster))
	case q.Change.Kind == placement.Abandon:
		replyLines(call, recoveryLines(q.Change.Nodes, q.Recovered))
	default:
		call.Simple("OK")
	}
	c.query = event.Query{}
}

func replyLines(call *Call, lines []string) {
	call.Array(len(lines))
	for _, line := range lines {
		call.Simple(line) // redis-cli shows it without quotes
	}
}
