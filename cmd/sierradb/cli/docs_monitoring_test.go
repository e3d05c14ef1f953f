package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const metricsHead = `<!-- Printed by "make golden PKG=./cmd/sierradb/cli" from the metrics of a server. -->
# Metrics

Each node serves these metrics at ~/metrics~, and [Monitoring](../operating/monitoring.md#alerts) shows how to collect
them. All names begin with ~sierradb_~, which the tables leave out. A node also has the usual metrics of a Go process.

Each node reports its own view, and "here" in the tables means on that node.

If a bucket does not answer within half a second, the node reports the bucket's last known state, and the last known
lags of its readers and groups. The metric ~state_age_seconds~ shows how old that state is. ~/readyz~, ~INFO~ and
~sierradb status~ use the last known state, too. Only the lags in ~CLIENT LIST~ leave such a bucket out.

Let Prometheus log in as a user that has no right to any stream. The server gives all series to such a user, to an
admin, and to a user with ~read=*~. Any other user gets only the series about its own work and readers, and about the
consumer groups that it may use or inspect.

To see what Prometheus gets, run ~curl http://localhost:9090/metrics~. With users and TLS, use ~https://~, and add
~-u monitor --cacert ca.crt~. redis_exporter works, too, but exports only the figures that SierraDB has in common with
Redis. You can ignore its log message that the command ~LATENCY~ is unknown.
`

// metricTopics sorts the metrics into sections. The first pattern that matches the beginning of a name wins.
var metricTopics = []struct{ title, pattern, note string }{
	{"Requests", `command_|events_total|appends_delayed`,
		"Each node's ~events_total~ counts the events of the whole store, so don't sum it over the nodes."},
	{"Connections and memory", `open_connections|connections_total|memory_`,
		"Large commands and replies take their memory from " +
			"[a budget](../operating/troubleshooting.md#clients-wait-for-memory) that all clients of a node share. " +
			"If ~memory_lent_bytes~ reaches ~memory_budget_bytes~, clients wait."},
	{"Users", `user_`, "A user's work is roughly the number of events that it appends and reads. " +
		"[Limit a user](../operating/security.md#limit-a-user) explains how work is counted, and the " +
		"limits ~rate=~ and ~connections=~."},
	{"Readers", `consumer|reader_`,
		"A consumer is a connection that follows events, as that of a read model does. The metrics with the label " +
			"~name~ exist only for [readers with a client name](../operating/monitoring.md#stuck-readers), and each " +
			"node reports only the 100 such readers that are in the worst state."},
	{"Consumer groups", `group_`, "Only the node that leads bucket 0 reports these metrics, for the whole store."},
	{"The disk", `sync_|queue_|disk_|journal_`, ""},
	{"Corruption", `holes|partitions_damaged|buckets_mending|repairs_|scrub_|log_differs`, ""},
	{"Deletions and clocks", `trimmed_|expiries_|deletions_|buckets_unswept|buckets_retention|commit_time`,
		"In ~expiries_total~ and ~trimmed_events_total~, each node counts only its own trims, so sum each of them " +
			"over the nodes."},
	{"Nodes and moves", `node_|move|settled|buckets_at_zone|peer_|copy_running|other_store`,
		"A move copies a replica to another node. The two counters ~peer_sent_*~ leave out the files that a move copies."},
	{"Buckets and replicas", `buckets|copies|index_|leader_|unserved_|state_age|replica_`, ""},
	{"The archive", `backup_`,
		"~backup_age_seconds~ says how many seconds of events you would lose if you had to restore the archive now."},
	{"Credentials and version", `users_|credentials_|certificate_|build_`, ""},
}

var (
	metricFamily = regexp.MustCompile(`(?m)^# HELP sierradb_(\w+) (.*)\n# TYPE \w+ (\w+)\n\w+(\{.*\})?`)
	metricLabel  = regexp.MustCompile(`(\w+)="`)
)

// metricsPage returns docs/reference/metrics.md.
func metricsPage(t *testing.T, scrape string) string {
	page := metricsHead
	families := metricFamily.FindAllStringSubmatch(scrape, -1)
	if all := namesIn(t, scrape, `^# TYPE sierradb_(\w+)`); len(all) != len(families) {
		t.Fatalf("%d of %d metrics were read", len(families), len(all))
	}
	for _, topic := range metricTopics {
		page += "\n## " + topic.title + "\n\n"
		if topic.note != "" {
			page += wrapProse(topic.note) + "\n\n"
		}
		page += "| metric | type | meaning |\n| --- | --- | --- |\n"
		pattern := regexp.MustCompile("^(" + topic.pattern + ")")
		families = slices.DeleteFunc(families, func(family []string) bool {
			if !pattern.MatchString(family[1]) {
				return false
			}
			page += fmt.Sprintf("| ~%s%s~ | %s | %s |\n", family[1], labelsOf(family[4]), family[3], family[2])
			return true
		})
	}
	for _, family := range families {
		t.Errorf("the metric %s has no section in metricTopics", family[1])
	}
	return strings.ReplaceAll(page, "~", "`")
}

// labelsOf returns the names in the labels of a series, without that of a histogram's bounds.
func labelsOf(labels string) string {
	var names []string
	for _, match := range metricLabel.FindAllStringSubmatch(labels, -1) {
		if match[1] != "le" {
			names = append(names, match[1])
		}
	}
	if names == nil {
		return ""
	}
	return "{" + strings.Join(names, ",") + "}"
}

const alertsHead = `<!-- Printed by "make golden PKG=./cmd/sierradb/cli" from deploy/alerts.yaml. -->
# Alerts

These are the rules in [alerts.yaml](../../deploy/alerts.yaml), which [Monitoring](../operating/monitoring.md#alerts)
sets up. When one fires, **run ~sierradb status~ first**: it names the node, the cause and usually the remedy. A word in
capitals, such as INSTANCE, stands for that label of the alert.
`

var (
	alertVariable = regexp.MustCompile(`\{\{ \$(?:labels\.)?(\w+)[^}]*\}\}`)
	seeHeading    = regexp.MustCompile(`See "([^"]+)" in docs/(\S+\.md)\.`)
	alertCode     = regexp.MustCompile(`sierradb (status( --all)?|backup)|sierradb_\w+|/readyz|read_only|` +
		`\b(backup\.to|limits\.memory|scrub\.days)|\b(ECLUSTER|EGROUP|CLIENT) [A-Z-]+|EDELETED|AFTER`)
)

// alertValue returns the value of a key in the text of one rule, or "".
func alertValue(rule, key string) string {
	_, rest, _ := strings.Cut(rule, "  "+key+": ")
	lines := strings.Split(rest, "\n")
	value := []string{lines[0]}
	if strings.HasPrefix(rest, `"`) {
		value[0] = strings.Trim(lines[0], `"`)
	}
	if strings.HasPrefix(rest, ">") {
		indent := lines[1][:len(lines[1])-len(strings.TrimLeft(lines[1], " "))]
		value = nil
		for i := 1; strings.HasPrefix(lines[i], indent); i++ {
			value = append(value, strings.TrimSpace(lines[i]))
		}
	}
	return strings.Join(value, "\n")
}

// alertsPage returns docs/reference/alerts.md.
func alertsPage(t *testing.T, rules string) string {
	sections := map[bool][]string{}
	for _, rule := range strings.Split(rules, "- alert: ")[1:] {
		name, _, _ := strings.Cut(rule, "\n")
		remedy := alertValue(rule, "description")
		if remedy == "" || strings.Contains(remedy, "{{") {
			t.Errorf("%s needs a description that says what to do, as a fixed text", name)
		}
		summary := alertVariable.ReplaceAllStringFunc(alertValue(rule, "summary"), func(variable string) string {
			return strings.ToUpper(alertVariable.FindStringSubmatch(variable)[1])
		})
		wait := cmp.Or(alertValue(rule, "for"), "0s")
		pages := strings.Contains(rule, "severity: page")
		sections[pages] = append(sections[pages], fmt.Sprintf(
			"\n### %s\n\n%s\n\n%s\n\n```text\n%s\nfor %s\n```\n", name, alertProse(summary+"."),
			alertProse("**What to do:** "+remedy), alertValue(rule, "expr"), wait))
	}
	slices.Sort(sections[true])
	slices.Sort(sections[false])
	return strings.ReplaceAll(alertsHead, "~", "`") +
		"\n## Alerts that page somebody\n" + strings.Join(sections[true], "") +
		"\n## Alerts that open a ticket\n" + strings.Join(sections[false], "")
}

// alertProse marks the code in a text of an alert, and makes links of the headings that it names.
func alertProse(text string) string {
	text = alertCode.ReplaceAllString(strings.ReplaceAll(text, "\n", " "), "`$0`")
	return wrapProse(seeHeading.ReplaceAllStringFunc(text, func(see string) string {
		match := seeHeading.FindStringSubmatch(see)
		anchor := strings.ToLower(strings.ReplaceAll(match[1], " ", "-"))
		return fmt.Sprintf("See [%s](../%s#%s).", match[1], match[2], anchor)
	}))
}

// wrapProse breaks a paragraph into lines, but not within code or a link.
func wrapProse(text string) string {
	var lines []string
	for _, word := range regexp.MustCompile("(`[^`]*`|\\[[^]]*]|\\S)+").FindAllString(text, -1) {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+len(word) < 118 {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return strings.Join(lines, "\n")
}
