package tools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/commands/resp3"
	"sierradb/core/status"
	"sierradb/internal/health"
	"sierradb/internal/recovery/archive"
)

var statusTool = tool{
	name: "status",
	about: `Show whether a cluster is healthy, what is wrong with it, and what to do. Read
the last line first, which is the verdict, and then the lines that begin with
"advice:" or "waiting:". The exit code 0 means that it is safe to go on.

Usage:
  sierradb status [HOST:PORT] [flags]

Examples:
  Find out what is wrong. The first of these nodes that answers gives the report:
    sierradb status db1:9090,db2:9090,db3:9090

  Wait until you may restart, replace or remove the next node:
    sierradb status db1:9090 --wait 10m

  Wait until no node accepts a password that you have revoked:
    sierradb status db1:9090 --wait 1m --users users

  Check only that a process answers, as the health check of a container does:
    sierradb status --alive
`,
	notes: `
The report shows the cluster as one node sees it. If you log in as an admin, it
also lists the busiest clients and the stuck readers. These lists don't affect
the exit code.

With or without --wait, the exit code is 3 if:
  - a node is unreachable or has found corruption;
  - a node has rejected its certificate for clients;
  - one of the given nodes refuses this machine with DENIED, while another node
    serves it. --wait does not wait for that to change;
  - another site runs a copy of the store;
  - the node is a single server, and nodes of another store that have the same
    secret try to connect to it;
  - a bucket has no leader;
  - a replica has failed, does not vote yet, is being repaired, differs from
    other replicas, or lags by more than 10 seconds;
  - the clients of a node have not been served for 5 seconds. After a failed
    request, this fault lasts 30 more seconds, unless that node serves a later
    request; or
  - retention is paused because a clock can't be trusted.

Without --wait, the exit code is also 3 if:
  - the cluster has fewer nodes than its replication factor;
  - a bucket lacks a replica, for example because the other disks are too full;
  - a node has rejected its users file, or the nodes have different users, so
    that a revoked password may still work;
  - a move or an erasure is stalled; or
  - the archive of backup.to does not work, or is not known to be restorable.

--wait only prints a note for the faults of this second list, except for
different users. The reason is that their remedy may be a restart or a new node,
and a script that waits before such a step must not hang. So end each procedure
by running status without --wait.

With --wait, status also waits for the following, and exits with 3 if the time
runs out first:
  - no replica lags by more than a second, and each has compared its log with
    those of the others;
  - all moves have finished, except those that a line "waiting:" calls blocked;
  - demoted nodes have handed over the buckets that they led; and
  - all nodes have the same users.

The line "archive:" describes the continuous backup. If its state is ok, its
last point (restorable moment) can be restored, and the line shows how far the
archive is behind. Otherwise the line names one of these states:
  - filling: the archive has no point yet.
  - unknown: it has not been checked yet, as after a start, or the check fails.
  - rival: a copy of this store is running, too, and both take appends. Stop the
    wrong one. The state then ends within seven minutes.
  - broken: the last point, or an object that it needs, is missing or
    unreadable.

The archive can also have warnings, which stop neither uploads nor a restore.
status prints a note for each:
  - locked: erased events stay in the archive, because the target refuses
    deletions. Allow s3:DeleteObject, or wait for the retention lock to end.
  - upkeep: background work on the archive fails. The note names the cause.
  - lost: objects have vanished, and the nodes have uploaded them again. Find
    out what deletes them. If the target has versioning, save their old
    versions, which you may need to undo a deletion.
  - expiry: a lifecycle rule will delete objects, so remove that rule. The
    warning then ends within three hours. Not every vendor announces such rules.
  - versions: the target keeps old versions of objects, so deletions may take
    longer. The note says what they wait for.
  - side: a copy of this store has run. Rescue any events that you need from the
    copy's archive, and then prune that archive.
`,
	exitCodes: `
Exit codes: 0 if no fault above applies, 1 if no node can be asked or the login
is refused, 2 for an invalid command line, 3 for the faults above.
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

	eachNode   []client.Options // for each of several addresses
	checkMore  StatusCheck
	moreFaults []string // its result, and the nodes that deny this client
}

// A StatusCheck gets the number of nodes and the replication factor of the report that status has printed.
type StatusCheck func(nodes, factor int) (faults, notes []string)

// RunStatus runs the tool status with a further check, whose faults count like those of the cluster. The check is left
// out with --wait and --alive. It may be slow, so it runs after the report has been printed, and before the verdict.
func RunStatus(args []string, stdout, stderr io.Writer, checkMore StatusCheck) int {
	t := statusTool
	t.newRun = func(c *toolCall) toolRun {
		return &statusCall{serverCall: serverCall{toolCall: c}, checkMore: checkMore}
	}
	return t.start(args, stdout, stderr)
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
	if c.wait < 0 {
		return fmt.Errorf("--wait must not be negative, got %v", c.wait)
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
	c.eachNode = optionsOfEachNode(o)
	code, err := c.untilWell(func(last bool) (int, error) { return c.askStatus(db, digest, last) })
	return code, withLoginAdvice(err)
}

// untilWell asks again for the time of --wait, unless a node refuses this client. With --users a wrong password is
// tried again, too: it may stand in the file that the node has yet to get.
func (c *statusCall) untilWell(ask func(last bool) (int, error)) (int, error) {
	end := time.Now().Add(c.wait)
	for {
		last := !time.Now().Before(end)
		code, err := ask(last)
		refused := errors.Is(err, client.ErrNoAuth) || errors.Is(err, client.ErrCertificate) ||
			errors.Is(err, client.ErrDenied) || errors.Is(err, client.ErrWrongPass) && c.users == ""
		if code == cmdline.ExitOK || last || refused || len(c.moreFaults) > 0 {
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
	isUnsettled := c.wait > 0 && !health.IsRecent(state)
	if len(differences) > 0 || !health.IsWhole(state) || isUnsettled || c.wait <= 0 && health.IsAtRisk(state) {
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
	if !c.json && code == cmdline.ExitOK {
		if state, err = askInTime(db, "ECLUSTER", "STATE"); err != nil {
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
	readers, readersErr := askInTime(db, "ECLUSTER", "READERS")
	if c.json {
		code, notes := c.conclude(state, code)
		for _, line := range slices.Concat(notes, c.moreFaults) {
			fmt.Fprintln(c.stderr, "sierradb status:", line)
		}
		report := plainValue(state)
		fields, isMap := report.(map[string]any)
		if isMap && hasBusiest {
			fields["clients"] = plainValue(busiest)
		}
		if isMap && readersErr == nil {
			fields["readers"] = plainValue(readers)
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
	lines = slices.Concat(lines, splitAdvice(state), clientLines(busiest, c.all), spreadAdvice(state, busiest),
		readerLines(readers, c.all), unseenReaders(readersErr))
	c.printf("%s", strings.Join(lines, "\n"))
	code, notes := c.conclude(state, code)
	c.printf("%s", strings.Join(append(notes, c.verdict(state, digest)), "\n"))
	return code, nil
}

// askState returns the reply to ECLUSTER STATE. It gives the archive of a server that has just started time for its
// lease, its listings and its first point.
func (c *statusCall) askState(db commandSender) (client.Value, error) {
	began := time.Now()
	for {
		state, err := askInTime(db, "ECLUSTER", "STATE")
		condition, hasError := health.ArchiveOf(state)
		end := began.Add(archiveStartMax)
		if condition == status.ArchiveUnknown {
			end = began.Add(time.Duration(archive.ClaimMax))
		}
		isStarting := !hasError && (condition == status.ArchiveUnknown || condition == status.ArchiveFilling)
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
	nodes, model := health.ListIn(state, "nodes"), "the file "+file
	for _, n := range nodes {
		if index := health.NumberIn(n, "node"); file == "" && index == health.NumberIn(state, "node") {
			model, digest = fmt.Sprintf("node %d", index), health.TextIn(n, "users")
		}
	}
	for _, n := range nodes {
		index, up := health.NumberIn(n, "node"), health.HasText(n, "state", "up")
		if up && !health.HasText(n, "users", digest) {
			lines = append(lines, fmt.Sprintf("the users of node %d differ from those of %s", index, model))
		} else if !up && digest != "" && !health.IsDrained(n) {
			lines = append(lines, fmt.Sprintf("node %d is not up, so its users are not known", index))
		}
	}
	return lines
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
