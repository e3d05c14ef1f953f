package commands

import (
	"errors"

	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/status"
)

// ECluster is the ECLUSTER module: it says how the nodes of the cluster are and who leads, and changes it.
var ECluster = Module{
	Spec: Spec{
		Name: "ECLUSTER",
		Usage: "[STATE] | DRAIN <node> [<node> ...] | UNDRAIN <node> [<node> ...] | REMOVE <node> [<node> ...] | " +
			"DEMOTE <node> [<node> ...] | UNDEMOTE <node> [<node> ...] | FACTOR <copies> | ACCEPT-LOSS | " +
			"RECOVER [<node> ...] | UPGRADE [FORCE] | ACCEPT-CLOCK | REWIND | CLIENTS | READERS",
		Summary: "Show the state of the nodes and buckets, or change the cluster.",
		Group:   "server",
		Since:   "0.2.0",
		Flags:   Connection,
		Right:   NeedsLogin,
		SubRights: map[string]Right{
			"DRAIN": NeedsAdmin, "UNDRAIN": NeedsAdmin, "REMOVE": NeedsAdmin, "FACTOR": NeedsAdmin,
			"RECOVER": NeedsAdmin, "UPGRADE": NeedsAdmin, "ACCEPT-CLOCK": NeedsAdmin, "REWIND": NeedsAdmin,
			"ACCEPT-LOSS": NeedsAdmin, "DEMOTE": NeedsAdmin, "UNDEMOTE": NeedsAdmin, "CLIENTS": NeedsAdmin,
			"READERS": NeedsInspectAll,
		},
		Args: []Arg{
			{Name: "subcommand", Type: "string", Optional: true, About: "one of those in the usage line"},
			{Name: "node", Type: "integer", Optional: true, Multiple: true,
				About: "DRAIN, UNDRAIN, REMOVE, DEMOTE, UNDEMOTE, RECOVER: the index of a node. FACTOR: 1, 3 or 5"},
		},
		Notes: []string{
			"Without a subcommand, ECLUSTER describes the cluster as text, as the answering node sees it. That view may be a " +
				"second old.",
			"The subcommands DRAIN, UNDRAIN, REMOVE, DEMOTE, UNDEMOTE and FACTOR reply before any replica or leader has " +
				"moved, and are safe to repeat. To wait for the moves, run `sierradb status --wait 1h`.",
			"STATE returns [the state of the nodes, buckets, replicas and archive](cluster-state.md) for programs.",
			"DRAIN moves all replicas off the given nodes.",
			"UNDRAIN cancels a DRAIN.",
			"REMOVE permanently removes drained nodes, whose processes exit.",
			"DEMOTE lets other nodes lead the buckets of the given nodes, [for " +
				"maintenance](../operating/cluster.md#maintenance).",
			"UNDEMOTE lets demoted nodes lead again.",
			"FACTOR sets the number of replicas of each bucket, which is 1, 3 or 5.",
			"ACCEPT-LOSS lets the buckets that [wait for an absent node](../operating/failures.md#a-bucket-waits-for-a-node) " +
				"continue without it. **You lose the events and deletions that only the absent node has.** The command acts only " +
				"on the node that receives it, so send it to each node that waits.",
			"RECOVER removes [permanently lost nodes](../operating/backup-and-restore.md#most-nodes-are-lost) from the " +
				"cluster. All other nodes must be up. A bucket that is left without a quorum continues from its most " +
				"complete replica, so **acknowledged events may be lost, and deletions undone**.\n\n" +
				"Without arguments, RECOVER restarts the buckets that have stopped because you replaced a majority of their " +
				"nodes at the same time.",
			"UPGRADE [raises the store format](../operating/upgrading.md#ecluster-upgrade) to the newest of this release. " +
				"Afterwards, you can't go back to a release that does not read that format. The command is safe to repeat. It " +
				"fails with UNAVAILABLE unless all nodes are up, and run a release that reads the format.",
			"UPGRADE to format 8 changes consumer groups: an event that is parked afterwards will [hold back its " +
				"stream](../guides/consumer-groups.md#parked-events), even in an existing group. The reply names these " +
				"groups after its OK, and so does the node's log.",
			"UPGRADE to format 8 also lets each MAXAGE delete the [snapshots](../guides/aggregates.md#snapshots) of expired " +
				"events. If the streams of a stored policy have snapshots, the command fails with INVALIDARG and names that " +
				"policy, unless you add FORCE.",
			"ACCEPT-CLOCK ends [a pause of retention](../operating/troubleshooting.md#wrong-clocks) by declaring that the " +
				"clock is correct. Retention policies then delete the events that are too old by this clock. The command is safe " +
				"to repeat. It fails with UNAVAILABLE unless the clocks of a majority of each bucket's voters agree.",
			"REWIND is for a server whose clock was ahead. After you have corrected the clock, some events have [commit " +
				"times](../guides/deletion-and-retention.md#commit-times) in the future, and REWIND sets these to the " +
				"present. Like [ACCEPT-CLOCK](#ecluster-accept-clock), it declares that the clock is correct, is safe to " +
				"repeat, and fails unless the nodes' clocks agree.",
			"CLIENTS lists the five busiest clients of each node that is up, the busiest first. It lists only clients for " +
				"which one of these holds:\n\n" +
				"- A [limit of its user](../operating/security.md#limit-a-user) delays the client.\n" +
				"- The client appends or reads at least 10 small events a second, or causes as much work with other " +
				"commands.\n" +
				"- The client has 100 connections or more.",
			"READERS lists the [readers](../operating/monitoring.md#stuck-readers) of all nodes, which are the programs that " +
				"follow events, such as read models. Those in the worst state come first.",
		},
		Returns: "Lines of text, also for ACCEPT-LOSS and RECOVER. STATE and READERS: a map. CLIENTS: a list of maps. " +
			"All others: OK. docs/reference/commands.md has the fields.",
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

var upgradeOptions = Keywords{"FORCE"}

// clusterRecords are the subcommands that append a record to each bucket, and what the node's log says of them.
var clusterRecords = map[string]struct {
	kind event.DeletionKind
	what string
}{
	"UPGRADE":      {event.RaiseFormat, "the store has the newest format"},
	"ACCEPT-CLOCK": {event.AcceptClock, "retention goes by the present clock"},
	"REWIND":       {event.RewindTimes, "commit times are set back to the present clock"},
}

func (c *ecluster) Parse(a *Args) error {
	*c = ecluster{query: promptSurvey()}
	if a.More() {
		c.sub = a.subcommand(eclusterSubs)
		if kind, changes := clusterChanges[c.sub]; changes {
			c.query.Kind, c.query.Status = event.ChangeCluster, &status.ChangeRequest{Change: parseChange(a, kind)}
		}
		if record, appends := clusterRecords[c.sub]; appends {
			c.query = event.Query{Selection: event.Selection{Kind: event.Delete}, Deletion: &event.Deletion{Kind: record.kind}}
		}
		if c.sub == "UPGRADE" {
			c.query.Deletion.Force = a.Accept(upgradeOptions)
		}
		if c.sub == "READERS" {
			c.query.Kind, c.query.Status = event.ListClients, &status.ClientsRequest{AllNodes: true}
		}
		if c.sub == "ACCEPT-LOSS" {
			c.query.Kind = event.AcceptLoss
		}
	}
	return a.End()
}

// promptSurvey returns a query for the state of the cluster that does not wait for a slow bucket.
func promptSurvey() event.Query {
	return event.Query{Selection: event.Selection{Kind: event.SurveyCluster}, Status: &status.Survey{Prompt: true}}
}

func (c *ecluster) Run(call *Call) { call.Query(&c.query) }

func (c *ecluster) Done(call *Call) {
	if d := c.query.Deletion; d != nil && (c.query.Err == nil || errors.Is(c.query.Err, event.ErrTimeout)) {
		logHolding(call, d.Holding) // a repeated UPGRADE no longer finds the groups
	}
	switch q := &c.query; {
	case call.Failed(q.Err):
	case c.sub == "STATE":
		replyCluster(call, status.SurveyOf(q).Cluster)
	case c.sub == "CLIENTS":
		replyBusiest(call, status.SurveyOf(q).Cluster)
	case c.sub == "READERS":
		replyReaders(call, status.ClientsOf(q).Readers)
	case q.Kind == event.AcceptLoss:
		replyAccepted(call, status.SurveyOf(q).Cluster)
	case q.Deletion != nil:
		tell(call, q.Deletion, "ECLUSTER "+c.sub, "", clusterRecords[c.sub].what)
		call.Simple("OK" + describeHolding(q.Deletion.Holding))
	case q.Kind == event.SurveyCluster:
		replyLines(call, clusterLines(status.SurveyOf(q).Cluster))
	case status.ChangeOf(q).Change.Kind == placement.Abandon:
		replyLines(call, recoveryLines(status.ChangeOf(q).Change.Nodes, status.ChangeOf(q).Recovered))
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
