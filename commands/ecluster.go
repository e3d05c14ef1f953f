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
			"RECOVER [<node> ...] | UPGRADE | ACCEPT-CLOCK | REWIND | CLIENTS | READERS",
		Summary: "Show the state of the nodes and buckets, or change the cluster.",
		Group:   "server",
		Since:   "0.2.0",
		Flags:   Connection,
		Right:   NeedsLogin,
		SubRights: map[string]Right{
			"DRAIN": NeedsAdmin, "UNDRAIN": NeedsAdmin, "REMOVE": NeedsAdmin, "FACTOR": NeedsAdmin,
			"RECOVER": NeedsAdmin, "UPGRADE": NeedsAdmin, "ACCEPT-CLOCK": NeedsAdmin, "REWIND": NeedsAdmin,
			"ACCEPT-LOSS": NeedsAdmin, "DEMOTE": NeedsAdmin, "UNDEMOTE": NeedsAdmin, "CLIENTS": NeedsAdmin,
			"READERS": NeedsAdmin,
		},
		Args: []Arg{
			{Name: "subcommand", Type: "string", Optional: true, About: "one of those in the usage line"},
			{Name: "node", Type: "integer", Optional: true, Multiple: true,
				About: "index of a node; after FACTOR, the replication factor: 1, 3 or 5"},
		},
		Notes: []string{
			"Without a subcommand, ECLUSTER describes the cluster as text. This is the view of the node that answers, and " +
				"may be a second old.",
			"The subcommands from DRAIN to FACTOR reply before any replica or leader has moved, and are safe to repeat.",
			"STATE returns [the state of the nodes, buckets, replicas and archive](cluster-state.md) for programs.",
			"DRAIN moves all replicas off the given nodes.",
			"UNDRAIN cancels a DRAIN.",
			"REMOVE permanently removes drained nodes, whose processes exit.",
			"DEMOTE takes the leadership from the given nodes [for maintenance](../operating/cluster.md#maintenance).",
			"UNDEMOTE lets demoted nodes lead again.",
			"FACTOR sets the replication factor, which is 1, 3 or 5.",
			"ACCEPT-LOSS resumes the buckets that [wait for an absent " +
				"node](../operating/failures.md#a-bucket-waits-for-a-node), without the events and deletions that only that " +
				"node has. It acts only on the node that receives it.",
			"RECOVER removes [permanently lost nodes](../operating/backup-and-restore.md#most-nodes-are-lost), and needs " +
				"all others to be up. Each bucket that loses its quorum resumes from its most complete replica, so " +
				"acknowledged events may be lost and deletions undone. Without arguments, RECOVER restarts buckets in which a " +
				"majority of the nodes was replaced at the same time.",
			"UPGRADE [raises the store format](../operating/upgrading.md#ecluster-upgrade), which closes the way back to " +
				"older releases.",
			"ACCEPT-CLOCK [declares that the clock is correct](../operating/troubleshooting.md#wrong-clocks), so retention " +
				"then deletes the events that are too old by it. It is safe to repeat, and fails with UNAVAILABLE unless the " +
				"clocks of a majority of each bucket's voters agree.",
			"REWIND sets commit times that are ahead back to the present clock. All that is said of ACCEPT-CLOCK applies.",
			"CLIENTS lists up to five clients of each node that is up, the busiest first. A client qualifies if it is " +
				"limited, has a work of 10 or more, or has 100 connections or more.",
			"READERS asks each node for its [readers](../operating/monitoring.md#stuck-readers), and lists the worst " +
				"first.",
		},
		Returns: "Lines of text, also for ACCEPT-LOSS and RECOVER. STATE and READERS: a map. CLIENTS: a list of maps. " +
			"All others: OK. docs/reference/commands.md has the fields.",
		History: []Change{
			{"0.5.0", "Added DEMOTE and UNDEMOTE."},
			{"0.6.0", "UPGRADE goes up to format 7. Added state and warnings to backup in the reply of STATE."},
			{"0.7.0", "Added CLIENTS, and stalled and commit_time_ahead_ms in the reply of STATE."},
			{"0.9.0", "Added READERS, and certificate_rejected, copy_at, other_store_at, successor, location and " +
				"other_locations in the reply of STATE."},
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
	"ACCEPT-CLOCK", "REWIND", "CLIENTS", "READERS",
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
	*c = ecluster{query: event.Query{Selection: event.Selection{Kind: event.SurveyCluster}, Prompt: true}}
	if a.More() {
		c.sub = a.subcommand(eclusterSubs)
		if kind, changes := clusterChanges[c.sub]; changes {
			c.query.Kind, c.query.Change = event.ChangeCluster, parseChange(a, kind)
		}
		if record, appends := clusterRecords[c.sub]; appends {
			c.query.Kind, c.query.Deletion = event.Delete, &event.Deletion{Kind: record.kind}
		}
		if c.sub == "READERS" {
			c.query = event.Query{Selection: event.Selection{Kind: event.ListClients}, AllNodes: true}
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
	case c.sub == "CLIENTS":
		replyBusiest(call, q.Cluster)
	case c.sub == "READERS":
		replyReaders(call, q.Readers)
	case q.Kind == event.AcceptLoss:
		replyAccepted(call, q.Cluster)
	case q.Deletion != nil:
		tell(call, q.Deletion, "ECLUSTER "+c.sub, "", clusterRecords[c.sub].what)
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
