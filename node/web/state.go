package web

import (
	"context"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
)

// stateCollector asks the node how it is. A node reports itself; of the others only their roles, whether it hears them
// and, as a leader, how far they are behind. So sums over all nodes are right, but for what is said of the whole
// cluster. No label names a bucket, of which there may be thousands, or anything that a client chooses
// but the names of groups, which are few, and a limited number of clients' names.
type stateCollector struct {
	node     func() Node
	events   *eventCount
	lastLags *atomic.Pointer[lags]
	user     *access.User
}

// Describe sends nothing, since the series depend on the cluster.
func (*stateCollector) Describe(chan<- *prometheus.Desc) {}

// Collect fails the scrape if the node does not answer, so that it counts as down.
func (sc *stateCollector) Collect(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), askMax)
	defer cancel()
	cluster, memory, err := sc.node().State(ctx)
	var behind *lags
	if err == nil {
		behind, err = sc.askLags(ctx, cluster)
	}
	if err != nil {
		out <- prometheus.NewInvalidMetric(prometheus.NewInvalidDesc(err), err)
		return
	}
	s, outlook := scrape(out), cluster.Outlook()
	s.buckets(cluster)
	s.clocks(cluster.Nodes[cluster.Node].Buckets)
	s.nodes(cluster, &outlook)
	s.moves(cluster, &outlook)
	s.archive(cluster.Archive)
	s.counter("events_total", "Committed events of all buckets, as far as this node knows.",
		float64(sc.events.total(cluster)))
	connected, reconnecting := seenBy(sc.user, behind.connected), seenBy(sc.user, behind.reconnecting)
	s.consumers(connected, reconnecting)
	s.readers(slices.Concat(connected, reconnecting))
	s.failures(behind.failures, sc.user)
	s.groups(behind.groups, sc.user)
	if n, ok := sc.node().(meteredNode); ok {
		s.users(n.Usage(), sc.user)
	}
	s.gauge("state_age_seconds", "Age of the last known state of a bucket that is slow to answer.", stateAge(cluster))
	s.gauge("open_connections", "Open connections of clients.", float64(cluster.Clients))
	s.counter("connections_total", "Connections of clients since the start.", float64(cluster.Connections))
	s.gauge("memory_lent_bytes", "Part of the memory budget that clients hold now.", float64(memory.Lent))
	s.gauge("memory_budget_bytes", "Size of the memory budget that clients share.", float64(memory.Budget))
	s.gauge("deletions_memory_bytes", "Memory of trimmed streams and erased events.", float64(memory.Deletions))
	s.gauge("deletions_memory_limit_bytes", "Size of deletions_memory_bytes at which new trims are refused.",
		float64(memory.DeletionsMax))
	self := &cluster.Nodes[cluster.Node]
	s.gauge("copy_running", "1 if this node meets a server that runs another copy of the store.", one(self.CopyAt != ""))
	s.gauge("other_store_calling", "1 if this server is alone, and nodes of another store call it with its secret.",
		one(self.OtherStoreAt != ""))
	s.gauge("users_differ", "1 if a node that is up has other users than this one.", one(cluster.UsersDiffer()))
	if digest := self.Users; digest != "" {
		s.gaugeBy("digest", digest, "users_info", "Always 1; the label has the digest of the users file.", 1)
	}
}

type scrape chan<- prometheus.Metric

func (s scrape) counter(name, help string, v float64) {
	s <- prometheus.MustNewConstMetric(prometheus.NewDesc(prefix+name, help, nil, nil), prometheus.CounterValue, v)
}

func (s scrape) gauge(name, help string, v float64) {
	s <- prometheus.MustNewConstMetric(prometheus.NewDesc(prefix+name, help, nil, nil), prometheus.GaugeValue, v)
}

func (s scrape) gaugeBy(label, value, name, help string, v float64) {
	s.gaugeWith([]string{label}, []string{value}, name, help, v)
}

func (s scrape) gaugeWith(labels, values []string, name, help string, v float64) {
	desc := prometheus.NewDesc(prefix+name, help, labels, nil)
	s <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, v, values...)
}

func (s scrape) buckets(c *status.Cluster) {
	states := map[string]float64{"ok": 0, "full": 0, "read_only": 0, "damaged": 0, "unavailable": 0}
	var replicas, bytes, queued, corrupt, leading, leaderless, voteless, waiting, repairing, overdue float64
	var oldIndexFiles, delayed float64
	var unserved, scrubAge actor.Instant
	for i, b := range c.Nodes[c.Node].Buckets {
		if !b.Absent {
			states[b.Name()]++
			replicas++
		}
		bytes += float64(b.OnDisk())
		queued += float64(b.QueueBytes)
		delayed += float64(b.AppendsDelayed)
		corrupt += float64(b.Damaged)
		leading += one(b.Leader == c.Node)
		leaderless += one(b.Leader < 0)
		voteless += one((b.Voteless || b.Absent) && c.CountsOn(i, c.Node))
		waiting += one(b.Waiting)
		repairing += one(b.Mending)
		overdue += one(b.SweepOverdue)
		oldIndexFiles += float64(b.OldIndexFiles)
		unserved = max(unserved, b.AppendsWait, b.ReadsWait)
		scrubAge = max(scrubAge, b.ScrubAge)
	}
	for state, n := range states {
		s.gaugeBy("state", state, "buckets", "Replicas on this node, by state.", n)
	}
	s.gauge("copies", "Replicas on this node.", replicas)
	s.gauge("copies_bytes", "Bytes on disk of the replicas on this node.", bytes)
	s.gauge("queue_bytes", "Bytes of appends that wait for the disk.", queued)
	s.counter("appends_delayed_total", "Appends that flow control has made wait for their turn.", delayed)
	s.gauge("partitions_damaged", "Partitions that take no appends here, because events may be lost.", corrupt)
	s.gauge("holes", "Corrupt ranges that were found in the logs of this node.", float64(c.Nodes[c.Node].Holes))
	s.gauge("buckets_leading", "Buckets that this node leads.", leading)
	s.gauge("buckets_leaderless", "Buckets of which this node knows no leader.", leaderless)
	s.gauge("buckets_voteless", "Buckets in which this node should vote, but can't yet.", voteless)
	s.gauge("buckets_waiting", "Buckets that wait for a node which may have the only replica with some events.", waiting)
	s.gauge("buckets_mending", "Replicas that are being repaired, or rebuild a corrupt file.", repairing)
	s.gauge("buckets_unswept", "Buckets here whose deleted events are overdue for compaction.", overdue)
	s.gauge("index_files_old", "Index files here that wait to be rebuilt after an upgrade.", oldIndexFiles)
	s.gauge("scrub_age_seconds", "Time since the last complete scrub here began, or since the start.", seconds(scrubAge))
	s.gauge("sync_waiting_seconds", "How long the oldest unfinished sync has waited.", seconds(c.Nodes[c.Node].SyncWait))
	s.gauge("unserved_seconds", "Longest time for which a bucket has not served clients here.", seconds(unserved))
	s.differences(c.Nodes[c.Node].Buckets)
}

// differences has a series only for a bucket whose log differs, since a store may have thousands of buckets.
func (s scrape) differences(buckets []status.BucketState) {
	const name, help = "log_differs_at_entry", "First entry in which a log here differs from that of another voter."
	if !slices.ContainsFunc(buckets, func(b status.BucketState) bool { return b.DiffersAt > 0 }) {
		s.gaugeBy("bucket", "", name, help, 0)
	}
	for i := range buckets {
		if entry := buckets[i].DiffersAt; entry > 0 {
			s.gaugeBy("bucket", strconv.Itoa(i), name, help, float64(entry))
		}
	}
}

func (s scrape) clocks(buckets []status.BucketState) {
	var paused [status.ClockBehind + 1]float64
	var ahead int64
	for i := range buckets {
		paused[buckets[i].Clock]++
		ahead = max(ahead, buckets[i].CommitsAhead)
	}
	for doubt := status.ClocksDisagree; doubt <= status.ClockBehind; doubt++ {
		s.gaugeBy("clock", doubt.String(), "buckets_retention_paused",
			"Buckets that this node leads, and in which nothing expires because the time is in doubt.", paused[doubt])
	}
	s.gauge("commit_time_ahead_seconds", "How far commit times are ahead of the clock in the replicas of this node.",
		float64(ahead)/1000)
}

// groupNode is a Node that has groups.
type groupNode interface {
	Groups(ctx context.Context) []event.GroupReport
}

func (s scrape) groups(all []event.GroupReport, user *access.User) {
	for _, g := range all {
		isHidden := func(prefix string) bool { return user == nil || !user.SeesGroup(g.Name, prefix) }
		if isHidden(g.Prefix) || slices.ContainsFunc(g.OtherPrefixes, isHidden) {
			continue
		}
		s.gaugeBy("group", g.Name, "group_lag_events", "Events that are not acknowledged, parked or held.", float64(g.Lag))
		s.gaugeBy("group", g.Name, "group_lag_seconds", "Age of the oldest event that a group has not handled.",
			float64(g.LagMillis(time.Now().UnixMilli()))/1000)
		s.gaugeBy("group", g.Name, "group_pending_events", "Events that the workers of a group hold.", float64(g.Pending))
		s.gaugeBy("group", g.Name, "group_delayed_events", "Events that wait after a failure, or at a worker's request.",
			float64(g.Delayed))
		s.gaugeBy("group", g.Name, "group_delayed_seconds", "Age of the oldest delayed event of a group.",
			float64(g.DelayedAge)/1000)
		s.gaugeBy("group", g.Name, "group_paused", "1 if a group is paused.", one(g.Paused > 0))
		s.gaugeBy("group", g.Name, "group_parked_events", "Events that a group has parked.", float64(g.Parked))
		s.gaugeBy("group", g.Name, "group_held_streams", "Streams that wait behind a parked event.", float64(g.Held))
		s.gaugeBy("group", g.Name, "group_missed_events", "Events that were trimmed before a group had handled them.",
			float64(g.Missed))
		s.gaugeBy("group", g.Name, "group_full_buckets", "Buckets in which a group has no room for further events.",
			float64(g.Full))
	}
}

func seconds(t actor.Instant) float64 { return time.Duration(t).Seconds() }

func one(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
