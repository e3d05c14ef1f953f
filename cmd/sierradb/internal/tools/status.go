package tools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/internal/archive"
)

var statusTool = tool{
	name: "status",
	about: `Print the state of each node, and the buckets that need attention, as one node
sees them. With --all, print the lines that Redis clients get with ECLUSTER.
For an admin, also print the busiest clients of all nodes. The last line is the
verdict. It says "healthy" only if the exit code would be 0 without --wait.

Usage:
  sierradb status [HOST:PORT] [flags]
`,
	notes: `
The exit code is 3 if:
  - a node is unreachable or has found corruption;
  - a bucket has no leader;
  - a replica has failed, does not vote yet, is being repaired, differs from
    other replicas, or lags by more than 10 seconds;
  - the clients of a node have not been served for 5 seconds;
  - retention is paused because a clock can't be trusted;
  - a move or an erasure is stalled, unless --wait is given; or
  - the archive of backup.to does not work, or is not known to be restorable,
    unless --wait is given.

With --wait, the exit code is also 3 if a replica lags by more than a second, if
replicas are moving, are about to move or have yet to compare their logs, if a
demoted node has yet to transfer a leadership, or if the nodes have different
users. Use --wait before you stop, replace or remove the next node, and after
you have revoked a password. It does not wait for moves that are blocked, which
the report names. Nor does it wait for the archive, so that an outage of the
object store can't block an upgrade.
`,
	newRun: func(c *toolCall) toolRun { return &statusCall{serverCall: serverCall{toolCall: c}} },
}

// statusCall is one run of status.
type statusCall struct {
	serverCall
	wait  time.Duration
	users string
	alive bool
	all   bool
}

func (c *statusCall) defineFlags(fs *pflag.FlagSet) {
	fs.StringVarP(&c.address, "address", "a",
		"127.0.0.1:9090", "`HOST:PORT` of a node, or a comma-separated list, of which the first that answers is asked")
	fs.DurationVar(&c.wait, "wait", 0, "retry until the cluster is healthy, for at most this `TIME`, such as 10m")
	fs.StringVar(&c.users, "users", "", "also require that each node has the users in this `FILE`")
	fs.BoolVar(&c.alive, "alive", false, "only check that the process answers; needs no password or TLS")
	fs.BoolVar(&c.all, "all", false, "print a line for each bucket, with its leader")
	c.login.flags(fs)
}

// checkFlags takes the arguments for addresses, unless --address is given.
func (c *statusCall) checkFlags(fs *pflag.FlagSet) error {
	if !fs.Changed("address") && len(c.args) > 0 {
		c.address = strings.Join(c.args, ",")
		c.args = nil
	}
	if c.alive {
		return c.login.check(c.address) // without the variables, so that a wrong one can't fail a container's health check
	}
	return c.serverCall.checkFlags(fs)
}

func (c *statusCall) pathFlags() []*string { return []*string{&c.users} }

const (
	statusMax     = 5 * time.Second // how long status waits for an answer
	statusDialMax = time.Second     // how long one address has to answer before the next is tried
	statusAgain   = 500 * time.Millisecond
	behindMax     = time.Second      // how far a replica may be behind for --wait
	staleMax      = 10 * time.Second // how far it may be behind at all
	unservedMax   = 5 * time.Second  // how long clients may wait, since a change of leaders takes less

	archiveStartMax = 5 * time.Second // how long status waits for an archive that is filling
)

func (c *statusCall) run() (int, error) {
	if c.alive {
		return c.runAlive()
	}
	digest := ""
	if c.users != "" {
		users, err := textfile.ReadUsers(c.users)
		if err != nil {
			return cmdline.ExitError, fmt.Errorf("--users: %w", err)
		}
		digest = users.Digest()
	}
	o := client.Options{Addr: c.address, Name: "sierradb-status", DialTimeout: statusDialMax, Retry: client.Retry{For: -1}}
	if err := c.login.apply(&o); err != nil {
		return cmdline.ExitError, err
	}
	db, err := client.New(o)
	if err != nil {
		return cmdline.ExitError, fmt.Errorf("--address: %w", errors.Unwrap(err))
	}
	defer db.Close()
	code, err := c.untilWell(func(last bool) (int, error) { return c.askStatus(db, digest, last) })
	return code, withLoginAdvice(err)
}

// untilWell asks again for the time of --wait, unless the login is refused. With --users a wrong password is tried
// again, too: it may stand in the file that the node has yet to get.
func (c *statusCall) untilWell(ask func(last bool) (int, error)) (int, error) {
	end := time.Now().Add(c.wait)
	for {
		last := !time.Now().Before(end)
		code, err := ask(last)
		refused := errors.Is(err, client.ErrNoAuth) || errors.Is(err, client.ErrCertificate) ||
			errors.Is(err, client.ErrDenied) || errors.Is(err, client.ErrWrongPass) && c.users == ""
		if code == cmdline.ExitOK || last || refused {
			return code, err
		}
		time.Sleep(statusAgain)
	}
}

// judge returns the exit code for a reply to ECLUSTER STATE, and how the users of the nodes differ.
func (c *statusCall) judge(state client.Value, digest string) (code int, differences []string) {
	if c.wait > 0 || c.users != "" {
		differences = usersDifferences(state, c.users, digest)
	}
	// While backup.to is being set node by node, the archive fails until the last node has it.
	failsForArchive := c.wait <= 0 && archiveFails(state)
	// A restart is the remedy for stalled work, so that must not hold up a rolling restart.
	stalled, _ := state.Get("stalled")
	isStalled := c.wait <= 0 && len(stalled.Elems) > 0
	isUnsettled := c.wait > 0 && !isRecent(state)
	if len(differences) > 0 || !isWhole(state) || isUnsettled || failsForArchive || isStalled {
		return cmdline.ExitCorruption, differences
	}
	return cmdline.ExitOK, nil
}

// askStatus asks once, and prints the answer. Unless it is the last time, it prints only that all is well.
func (c *statusCall) askStatus(db commandSender, digest string, last bool) (int, error) {
	state, err := c.askState(db)
	if err != nil {
		return cmdline.ExitError, err
	}
	code, differences := c.judge(state, digest)
	var reply client.Value
	if !c.json && (code == cmdline.ExitOK || last) {
		if reply, err = askInTime(db, "ECLUSTER"); err != nil {
			return cmdline.ExitError, err
		}
	}
	// The lines are newer than the verdict, so it has to hold after them too.
	if !c.json && !last && code == cmdline.ExitOK {
		if state, err = c.askState(db); err != nil {
			return cmdline.ExitError, err
		}
		code, differences = c.judge(state, digest)
	}
	if code != cmdline.ExitOK && !last {
		return code, nil
	}
	for _, line := range differences {
		fmt.Fprintln(c.stderr, "sierradb status:", line)
	}
	busiest, hasBusiest := askBusiest(db)
	if c.json {
		report := plainValue(state)
		if fields, isMap := report.(map[string]any); isMap && hasBusiest {
			fields["clients"] = plainValue(busiest)
		}
		return code, c.printJSON(report)
	}
	var lines []string
	for _, line := range reply.Elems {
		lines = append(lines, line.Text())
	}
	if !c.all {
		lines = summarizeBuckets(lines, state)
	}
	lines = slices.Concat(lines, splitAdvice(state), clientLines(busiest, c.all), spreadAdvice(state, busiest))
	for _, line := range append(lines, c.verdict(state, digest)) {
		c.printf("%s", line)
	}
	return code, nil
}

// askState returns the reply to ECLUSTER STATE. It gives the archive of a server that has just started time for its
// lease, its listings and its first point.
func (c *statusCall) askState(db commandSender) (client.Value, error) {
	began := time.Now()
	for {
		state, err := askInTime(db, "ECLUSTER", "STATE")
		condition, hasError := archiveOf(state)
		end := began.Add(archiveStartMax)
		if condition == event.ArchiveUnknown {
			end = began.Add(time.Duration(archive.ClaimMax))
		}
		isStarting := !hasError && (condition == event.ArchiveUnknown || condition == event.ArchiveFilling)
		if err != nil || c.wait > 0 || !isStarting || time.Now().After(end) {
			return state, err
		}
		time.Sleep(statusAgain)
	}
}

// commandSender is what status needs of a [client.Client].
type commandSender interface {
	Do(ctx context.Context, command ...any) (client.Value, error)
}

func askInTime(db commandSender, command ...any) (client.Value, error) {
	ctx, cancel := context.WithTimeout(context.Background(), statusMax)
	defer cancel()
	return db.Do(ctx, command...)
}

// usersDifferences names the nodes that may have other users than a file with this digest, or, without a file, than
// the node that was asked.
func usersDifferences(state client.Value, file, digest string) (lines []string) {
	field := func(v client.Value, name string) *client.Value {
		got, _ := v.Get(name)
		return &got
	}
	nodes, model := field(state, "nodes").Elems, "the file "+file
	for _, n := range nodes {
		if index := field(n, "node").Int; file == "" && index == field(state, "node").Int {
			model, digest = fmt.Sprintf("node %d", index), field(n, "users").Text()
		}
	}
	for _, n := range nodes {
		index, up := field(n, "node").Int, field(n, "state").Text() == "up"
		if up && field(n, "users").Text() != digest {
			lines = append(lines, fmt.Sprintf("the users of node %d differ from those of %s", index, model))
		} else if !up && digest != "" && !isDrained(n) {
			lines = append(lines, fmt.Sprintf("node %d is not up, so its users are not known", index))
		}
	}
	return lines
}

// all reports whether something is true of each element of a list.
func all(v client.Value, list string, well func(client.Value) bool) bool {
	elements, _ := v.Get(list)
	return !slices.ContainsFunc(elements.Elems, func(e client.Value) bool { return !well(e) })
}

// isRecent reports whether all replicas have what was committed a moment ago, and are where they should be. Older
// nodes don't say the latter, and move nothing.
func isRecent(state client.Value) bool {
	settled, said := state.Get("settled")
	return (!said || settled.Int == 1) && all(state, "buckets", func(b client.Value) bool {
		return all(b, "replicas", func(r client.Value) bool {
			entries, _ := r.Get("entries_behind")
			behind, _ := r.Get("behind_ms")
			return !entries.IsNull() && (entries.Int == 0 || time.Duration(behind.Int)*time.Millisecond < behindMax)
		})
	})
}

// isWhole reports whether all nodes are up or drained, and serve all buckets without loss.
func isWhole(state client.Value) bool {
	return all(state, "nodes", isNodeWhole) && all(state, "buckets", func(b client.Value) bool {
		return hasText(b, "state", "ok") && trustsClock(b) && all(b, "replicas", isReplicaWhole)
	})
}

func isNodeWhole(node client.Value) bool {
	isUpIfNeeded := hasText(node, "state", "up") || isDrained(node)
	return isUpIfNeeded && !hasCorruptRanges(node) && servesClients(node)
}

// isReplicaWhole reports whether a replica works and has all events. A replica that no majority counts on may lag.
func isReplicaWhole(replica client.Value) bool {
	state, _ := replica.Get("state")
	switch state.Text() {
	case "filling", "leaving", "standby":
		return true
	case "ok":
		corrupt, _ := replica.Get("partitions_damaged")
		return corrupt.Int == 0 && !exceeds(replica, "behind_ms", staleMax) && servesClients(replica)
	}
	return false
}

// servesClients reports whether no client of a node or a replica has waited for long.
func servesClients(v client.Value) bool {
	return !exceeds(v, "appends_wait_ms", unservedMax) && !exceeds(v, "reads_wait_ms", unservedMax)
}

func hasText(v client.Value, field, want string) bool {
	got, _ := v.Get(field)
	return got.Text() == want
}

// archiveFails reports whether the node has an archive that does not work, or may not be restorable.
func archiveFails(state client.Value) bool {
	condition, hasError := archiveOf(state)
	return hasError || condition != "" && condition != event.ArchiveOK
}

// archiveOf returns what a node says about its archive. Older nodes name no condition.
func archiveOf(state client.Value) (_ event.ArchiveCondition, hasError bool) {
	backup, _ := state.Get("backup")
	failure, said := backup.Get("error")
	condition, _ := backup.Get("state")
	return event.ArchiveCondition(condition.Text()), said && !failure.IsNull()
}

// trustsClock reports whether the leader of a bucket knows the time. Older nodes don't say that.
func trustsClock(bucket client.Value) bool {
	clock, said := bucket.Get("clock")
	return !said || clock.Text() == "ok"
}

// isDrained reports whether nothing counts on a node any more, so that it need not be up.
func isDrained(node client.Value) bool {
	role, _ := node.Get("role")
	return role.Text() == "drained"
}

// hasCorruptRanges reports whether a node says that it has found corruption. It only knows that of itself.
func hasCorruptRanges(node client.Value) bool {
	corruptRanges, ok := node.Get("holes")
	return ok && !corruptRanges.IsNull() && corruptRanges.Int > 0
}

// exceeds reports whether a time that is known is longer than most. Older nodes don't tell all.
func exceeds(v client.Value, field string, most time.Duration) bool {
	got, ok := v.Get(field)
	return ok && !got.IsNull() && time.Duration(got.Int)*time.Millisecond > most
}

// plainValue returns a reply as encoding/json takes it.
func plainValue(v client.Value) any {
	switch {
	case v.IsNull():
		return nil
	case v.Kind == resp3.KindInt:
		return v.Int
	case v.Kind == resp3.KindMap:
		m := make(map[string]any)
		for i := 0; i+1 < len(v.Elems); i += 2 {
			m[v.Elems[i].Text()] = plainValue(v.Elems[i+1])
		}
		return m
	case v.Kind == resp3.KindArray:
		list := make([]any, len(v.Elems))
		for i := range v.Elems {
			list[i] = plainValue(v.Elems[i])
		}
		return list
	}
	return v.Text()
}
