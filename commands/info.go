package commands

import (
	"slices"
	"strconv"
	"strings"

	"sierradb/commands/internal/clienttext"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
)

// InfoText is the INFO module: it describes the node as text, for people and for client
// libraries that check whether the server is ready.
var InfoText = Module{
	Spec: Spec{
		Name:    "INFO",
		Usage:   "[<section> ...]",
		Summary: "Describe the node as text.",
		Group:   "server",
		Flags:   Connection,
		Right:   NeedsLogin,
		Args: []Arg{
			{Name: "section", Type: "string", Optional: true, Multiple: true,
				About: "names of sections, in any case; all, default and everything stand for all sections"},
		},
		Notes: []string{
			"Each line of the reply has the form name:value. If you ask for an unknown section, you get no lines for it. " +
				"The sections are server, clients, persistence, replication, cluster, keyspace, store, memory and stats.",
		},
		Returns:  "Text. docs/reference/commands.md has the fields.",
		Examples: []string{"INFO", "INFO server"},
		Errors:   []Code{InvalidArg},
	},
	New: func() Command { return new(infoText) },
}

// redisVersion is the Redis version whose protocol the node speaks.
const redisVersion = "7.4.0"

type infoText struct {
	survey   event.Query
	all      bool
	sections []string // in lower case
}

func (c *infoText) Parse(a *Args) error {
	c.all, c.sections = !a.More(), c.sections[:0]
	for a.More() {
		name := strings.ToLower(a.Str("section"))
		switch name {
		case "all", "default", "everything":
			c.all = true
		}
		c.sections = append(c.sections, name)
	}
	return a.End()
}

func (c *infoText) Run(call *Call) {
	c.survey = promptSurvey()
	call.Query(&c.survey)
}

func (c *infoText) Done(call *Call) {
	if call.Failed(c.survey.Err) {
		return
	}
	var b []byte
	for _, section := range infoSections(call, status.SurveyOf(&c.survey)) {
		if !c.wants(section.Name) {
			continue
		}
		if len(b) > 0 {
			b = append(b, "\r\n"...)
		}
		b = append(b, "# "...)
		b = append(b, strings.ToUpper(section.Name[:1])+section.Name[1:]...)
		b = append(b, "\r\n"...)
		for _, f := range section.Fields {
			b = append(b, f[0]...)
			b = append(b, ':')
			b = append(b, f[1]...)
			b = append(b, "\r\n"...)
		}
	}
	call.Bulk(b)
	c.sections, c.survey = nil, event.Query{}
}

func (c *infoText) wants(section string) bool {
	if c.all {
		return true
	}
	for _, s := range c.sections {
		if strings.EqualFold(s, section) {
			return true
		}
	}
	return false
}

// infoSections returns the sections of the session, each extended by what the node adds to it,
// followed by the node's own sections.
func infoSections(call *Call, survey *status.Survey) []InfoSection {
	info := call.Info()
	o := call.Options()
	cluster := survey.Cluster
	mode := info.Mode
	if cluster.Size() > 1 {
		mode = "cluster" // not in redis_mode: Redis clients would ask for slots
	}
	sections := []InfoSection{
		{Name: "server", Fields: [][2]string{
			{"redis_version", redisVersion},
			{"redis_mode", "standalone"},
			{"sierradb_version", info.Version},
			{"sierradb_mode", mode},
			{"run_id", info.PeerID},
			{"uptime_in_seconds", strconv.FormatInt(int64(cluster.Nodes[cluster.Node].Up/actor.Second), 10)},
		}},
		{Name: "clients", Fields: [][2]string{
			{"connected_clients", strconv.Itoa(cluster.Clients)},
			{"total_connections_received", strconv.FormatUint(cluster.Connections, 10)},
			{"client_inflight_max", strconv.Itoa(o.Inflight)},
			{"client_inflight_bytes_max", strconv.Itoa(o.InflightBytes)},
			{"client_output_bytes_max", strconv.Itoa(o.OutputMax)},
		}},
		{Name: "persistence", Fields: [][2]string{{"loading", "0"}}},
		{Name: "replication", Fields: replicationFields(cluster)},
		{Name: "cluster", Fields: [][2]string{{"cluster_enabled", "0"}}},
		{Name: "keyspace", Fields: [][2]string{
			{"partitions", strconv.Itoa(info.Partitions)},
			{"buckets", strconv.Itoa(info.Buckets)},
		}},
		{Name: "store", Fields: storeFields(survey.Buckets, cluster.Nodes[cluster.Node].Holes)},
	}
	if m := &survey.Memory; m.Budget > 0 {
		sections = append(sections, InfoSection{Name: "memory", Fields: [][2]string{
			{"clients_memory_max", strconv.FormatInt(m.Budget, 10)},
			{"clients_memory_lent", strconv.FormatInt(m.Lent, 10)},
			{"clients_waiting_for_memory", strconv.Itoa(m.Waiting)},
		}})
	}
	more := slices.Concat(info.Sections, call.link.node.Usage())
	own := len(sections)
next:
	for _, added := range more {
		for i := range sections[:own] {
			if strings.EqualFold(sections[i].Name, added.Name) {
				sections[i].Fields = append(sections[i].Fields, added.Fields...)
				continue next
			}
		}
		if added.Name != "" {
			sections = append(sections, added)
		}
	}
	return sections
}

// replicationFields sums up the cluster. The role is for Redis clients, which write to a master only.
func replicationFields(c *status.Cluster) [][2]string {
	entries, behind := int64(0), actor.Instant(0)
	for i := range c.Leaders {
		for _, f := range c.Leaders[i].Followers {
			if c.CountsOn(i, f.Node) { // a new replica begins with nothing
				entries, behind = max(entries, f.Behind), max(behind, f.For)
			}
		}
	}
	if ledBy(c, -1) == len(c.Leaders) {
		entries, behind = -1, -actor.Second // only a leader knows
	}
	caughtUp := "0"
	if c.Lacks() == "" {
		caughtUp = "1"
	}
	return [][2]string{
		{"role", "master"},
		{"nodes", strconv.Itoa(c.Size())},
		{"nodes_up", strconv.Itoa(nodesUp(c))},
		{"buckets_led", strconv.Itoa(ledBy(c, c.Node))},
		{"buckets_without_leader", strconv.Itoa(ledBy(c, -1))},
		{"entries_behind", strconv.FormatInt(entries, 10)},
		{"seconds_behind", strconv.FormatInt(int64(behind/actor.Second), 10)},
		{"caught_up", caughtUp},
	}
}

// storeFields sums up the states of all buckets. Those that are not well are named.
func storeFields(buckets []status.BucketState, corruptRanges int) [][2]string {
	var events uint64
	var queued int64
	var replicas, partitions, repairing int
	count := make(map[string]int)
	var trouble [][2]string
	for i := range buckets {
		b := &buckets[i]
		events = events + b.Events
		queued = queued + b.QueueBytes
		partitions = partitions + b.Damaged
		if !b.Absent {
			replicas++
		}
		if b.Mending {
			repairing++
		}
		state := b.Name()
		count[state]++
		if b.Err != nil {
			// A comma begins the next name=value, and redis-py 5 fails on the whole reply if none follows.
			reason := strings.ReplaceAll(clienttext.ErrorLine(Coded(b.Err)), ",", ";")
			trouble = append(trouble, [2]string{"bucket" + strconv.Itoa(int(b.Bucket)), "state=" + state + ",reason=" + reason})
		}
	}
	fields := [][2]string{
		{"events", strconv.FormatUint(events, 10)},
		{"queue_bytes", strconv.FormatInt(queued, 10)},
		{"copies", strconv.Itoa(replicas)},
	}
	for _, state := range bucketStates {
		fields = append(fields, [2]string{"buckets_" + state, strconv.Itoa(count[state])})
	}
	fields = append(fields, [2]string{"partitions_damaged", strconv.Itoa(partitions)},
		[2]string{"buckets_mending", strconv.Itoa(repairing)})
	fields = append(fields, [2]string{"holes", strconv.Itoa(corruptRanges)})
	fields = append(fields, [2]string{"state_age_ms", strconv.FormatInt(int64(stateAge(buckets)/actor.Millisecond), 10)})
	return append(fields, trouble...)
}

// bucketStates are the names that stateName gives, in the order of INFO.
var bucketStates = []string{stateOK, "full", "read_only", "damaged", stateUnavailable}

const (
	stateOK          = "ok"
	stateUnavailable = "unavailable"
)
