package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"sierradb/cmd/sierradb/internal/cluster"
	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/objectstore"
	"sierradb/cmd/sierradb/internal/setup"
	"sierradb/cmd/sierradb/internal/tools"
	"sierradb/internal/base/bounded"
)

const clusterAbout = `Install, start, upgrade and restore the machines of a cluster. Run it in the
directory that 'sierradb setup' has made. It logs in to the machines with ssh.
docs/operating/cluster.md shows the procedures.

Usage:
  sierradb cluster [-C DIR] VERB [flags]

Verbs:
  status [flags]       show what is wrong; takes the flags of 'sierradb status'
  push [NODE...]       install the files and the program; restarts nothing
  start                start all nodes, now and at each boot
  roll                 restart one node at a time
  retire NODE|INDEX    move the replicas off a node, and remove it
  restore NEWDIR       stop the cluster, and start it on its restored archive
  cancel               give up an unfinished restore
  clean OLDDIR         delete the directories that a restore has replaced
  on NODE COMMAND...   run a command as root on a machine

Examples:
  Find out what is wrong, and read the log of a node:
    sierradb cluster status
    sierradb cluster on db2 journalctl -u sierradb

  Upgrade to another release, or roll back:
    sierradb cluster push --program ./sierradb && sierradb cluster roll

  Replace the dead disk of db1, which was node 0, once an empty one is mounted:
    sierradb cluster on db1 systemctl restart sierradb
    sierradb cluster retire 0

  Add the machine db4, and remove the machine db2:
    sierradb setup . db4 && sierradb cluster push && sierradb cluster start
    sierradb cluster retire db2

  Restore the archive into a new directory. Stop the writers first:
    sierradb cluster restore /var/lib/sierradb/2

  Give up that restore if it was interrupted:
    sierradb cluster cancel

  Delete the old directory, once you are sure of the restored cluster:
    sierradb cluster clean /var/lib/sierradb/1
`

const clusterNotes = `
You can safely interrupt each verb, and run it again, also from another
up-to-date copy of the cluster's directory. A verb asks before it stops the
cluster, removes a node or deletes data.

Ctrl-C does not stop a command that 'on' has started on a machine. To end such a
command, such as a long prune on db1, run:
sierradb cluster on db1 systemctl stop 'sierradb-run-*'

status exits with 0 if it is safe to go on, and with 3 for the faults that
'sierradb status --help' lists. Without --wait and --alive, it also exits with 3
if a node has files from another copy of the directory, or if buckets lack
replicas because a machine has not joined. For edits that you have not pushed,
and for machines that ssh can't reach, status only prints a note.

start, roll, retire and restore wait as 'sierradb status --wait' does, and say
what they wait for. These verbs can succeed although buckets lack replicas
because of full disks, so run status afterwards.

roll prints the old and the new release of each node, and asks for no
confirmation. It starts a new release only after that release has passed
'sierradb config --check' on every machine.

restore also takes the flags of 'sierradb restore', such as --undo-since or
--set bucket.count=64. It keeps the replication factor. It has these steps:
  - It checks the machines and the archive, while the cluster still serves. When
    it asks you to confirm, it names the machines that lack disk space.
  - It stops all nodes, and locks their old directories, so that no server
    starts on them. The outage begins here.
  - It restores the archive on the first machine of cluster.join, and compares
    the result with the old directories, to prove that no event is missing. With
    --undo-since, this proof leaves out trims and retention policies. The proof
    would fail after a lost site, or with --before or --until, so add --no-proof
    in these cases.
  - It starts all nodes, and the others copy their replicas from the first one.

For a restore, the first machine needs free space for all buckets. It also needs
space for the trimmed events that the archive keeps, unless you split the
buckets or give --compact. Each other machine needs 1.25 times the size of its
replicas, and 1 GiB must stay free. With less space, buckets may lack replicas
until you enlarge the disks, or delete the old directories with clean. clean
deletes only a directory that a finished restore has replaced.

ssh takes the user, the port and any jump host from ~/.ssh/config. A user other
than root needs sudo without a password. The variable SIERRA_SSH replaces ssh,
as in SIERRA_SSH='ssh -l root'. All verbs except 'push', 'cancel' and 'on' must
also reach the client port of the nodes.

All verbs except 'status' and 'on' first run 'sierradb setup'. They also copy
the nodes' values of dir, bucket.count and partition.count into node.toml,
because only a restore may change these settings. These verbs refuse to run if
your copy of the cluster's directory is outdated, that is, if the nodes have got
newer files from another copy.
`

var clusterVerbs = []string{"push", "start", "roll", "status", "retire", "restore", "cancel", "clean", "on"}

// clusterCall is the command line of "sierradb cluster".
type clusterCall struct {
	system   cluster.System
	operator cluster.Operator
	help     bool
	program  string
	restore  cluster.Restore
}

// flags returns those that all verbs share, and those of one verb. For "", it returns all.
func (c *clusterCall) flags(verb string) *pflag.FlagSet {
	fs := cmdline.NewFlagSet("sierradb cluster")
	fs.StringVarP(&c.system.Directory.Dir, "directory", "C", c.system.Directory.Dir,
		"the cluster's directory `DIR`, if it is not the current one")
	fs.BoolVar(&c.system.Yes, "yes", c.system.Yes, "stop and delete without asking")
	fs.BoolVar(&c.operator.Force, "force", c.operator.Force, "go on with an outdated copy of the directory")
	fs.DurationVar(&c.operator.Patience, "patience", c.operator.Patience, "wait this `TIME` for a healthy cluster")
	if verb == "" || verb == "push" {
		fs.StringVar(&c.program, "program", c.program, "push: install this `FILE` as sierradb from now on")
	}
	if verb == "" || verb == "restore" {
		fs.StringVar(&c.restore.From, "from", c.restore.From, "restore: the `URL` of one of several archives")
		fs.BoolVar(&c.restore.NoProof, "no-proof", c.restore.NoProof, "restore: go on although events may be lost")
	}
	fs.BoolVarP(&c.help, "help", "h", c.help, "print this help and exit")
	return fs
}

// runCluster is the subcommand "cluster".
func runCluster(args []string, stdin *os.File, stdout, stderr io.Writer) int {
	c := &clusterCall{system: cluster.System{Stdin: stdin, Stdout: stdout, Stderr: stderr}}
	c.operator = cluster.Operator{World: &c.system, Patience: time.Hour, Out: stdout, ReadSettings: readSettings}
	run, err := c.parse(args)
	if c.help {
		c.help = false // it would be shown as the default
		fmt.Fprint(stdout, clusterAbout, "\nFlags:\n", cmdline.FlagHelp(c.flags("")), clusterNotes)
		return cmdline.ExitOK
	}
	if err != nil {
		return cmdline.BadUsage(stderr, "sierradb cluster", err.Error())
	}
	if err = c.readDirectory(); err == nil {
		err = run()
	}
	if code, ok := errors.AsType[exitCode](err); ok {
		return int(code)
	}
	if err != nil {
		fmt.Fprintln(stderr, "sierradb cluster:", err)
		return cmdline.ExitError
	}
	return cmdline.ExitOK
}

// An exitCode is the outcome of a verb that runs another program, which has printed its own errors.
type exitCode int

func (c exitCode) Error() string { return fmt.Sprint("exit code ", int(c)) }

func (c *clusterCall) readDirectory() error {
	dir, err := cmdline.MeantPath(cmp.Or(c.system.Directory.Dir, "."))
	if err == nil {
		dir, err = filepath.Abs(dir)
	}
	if err != nil {
		return err
	}
	c.operator.Dir = dir
	c.system.Directory = setup.Request{Dir: dir, ReadSettings: readSettings}
	c.operator.Cluster, err = setup.Read(c.system.Directory)
	c.system.Settings = c.operator.Cluster.Settings
	return err
}

// parse returns the function that runs the verb.
func (c *clusterCall) parse(args []string) (run func() error, _ error) {
	fs := c.flags("cluster")
	fs.SetInterspersed(false)
	if err := cmp.Or(fs.Parse(args), refuseEmpty(fs)); err != nil {
		return nil, err
	}
	verb := fs.Arg(0)
	if !slices.Contains(clusterVerbs, verb) {
		return nil, fmt.Errorf("expected one of the verbs %s%s", strings.Join(clusterVerbs, ", "),
			cmdline.DidYouMean(cmdline.Nearest(verb, clusterVerbs)))
	}
	args = fs.Args()[1:]
	switch verb {
	case "status":
		others, err := c.parseStatus(args)
		return func() error { return c.status(others) }, err
	case "restore":
		return func() error { return c.operator.Restore(c.restore) }, c.parseRestore(args)
	}
	fs = c.flags(verb)
	fs.SetInterspersed(verb != "on")
	if err := cmp.Or(cmdline.ParseFlags(fs, args), refuseEmpty(fs)); err != nil {
		return nil, err
	}
	args = fs.Args()
	switch {
	case verb == "push" && len(args) > 0 && strings.TrimSpace(strings.Join(args, "")) == "": // as from an unset variable
		return nil, errors.New("push has got an empty name: name a machine, or leave the argument out for all machines")
	case verb == "push":
		return func() error { return c.push(args) }, nil
	case verb == "on" && len(args) > 1:
		return func() error { return c.on(strings.ToLower(args[0]), args[1:]) }, nil
	case verb == "retire" && len(args) == 1:
		return func() error { return c.operator.Retire(strings.ToLower(args[0])) }, nil
	case verb == "clean" && len(args) == 1 && strings.HasPrefix(args[0], "/"):
		return func() error { return c.operator.Clean(remotePath(args[0])) }, nil
	}
	plain := map[string]func() error{"start": c.operator.Start, "roll": c.operator.Roll, "cancel": c.operator.Cancel}
	if plain[verb] != nil && len(args) == 0 {
		return plain[verb], nil
	}
	return nil, fmt.Errorf("%s takes %s", verb, cmp.Or(map[string]string{
		"on": "a machine and a command", "retire": "one machine, or the index of one node",
		"clean": "one directory of the machines, such as /var/lib/sierradb/1",
	}[verb], "no arguments"))
}

// parseStatus reads -C, and returns the other arguments, which are those of "sierradb status".
func (c *clusterCall) parseStatus(args []string) (others []string, _ error) {
	i := slices.IndexFunc(args, func(arg string) bool {
		return strings.HasPrefix(arg, "-C") || strings.HasPrefix(arg, "--directory")
	})
	if i < 0 {
		return args, nil
	}
	end := i + 1
	if args[i] == "-C" || args[i] == "--directory" {
		end = min(i+2, len(args))
	}
	fs := c.flags("status")
	return slices.Concat(args[:i], args[end:]), cmp.Or(cmdline.ParseFlags(fs, args[i:end]), refuseEmpty(fs))
}

// refuseEmpty keeps a variable that is not set from choosing another cluster, program or archive than was meant.
func refuseEmpty(fs *pflag.FlagSet) error {
	for _, name := range []string{"directory", "program", "from"} {
		if fs.Changed(name) && fs.Lookup(name).Value.String() == "" {
			return fmt.Errorf("--%s is empty: is a variable not set?", name)
		}
	}
	return nil
}

// remotePath returns a path of the machines in its shortest form.
func remotePath(typed string) string { return filepath.ToSlash(filepath.Clean(typed)) }

var newDirectory = regexp.MustCompile(`^/var/lib/sierradb/[[:alnum:]][\w-]*$`)

// parseRestore reads the flags of "sierradb restore" with that tool's own parser, so that no mistake costs an outage.
func (c *clusterCall) parseRestore(args []string) error {
	r := &c.restore
	fs := c.flags("restore")
	own, check := tools.RestoreFlags()
	own.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			fs.AddFlag(f)
		}
	})
	if err := cmp.Or(cmdline.ParseFlags(fs, args), refuseEmpty(fs)); err != nil {
		return err
	}
	// This second pass sets nothing, and can't fail. It spells each flag in one way, by which a repeat is recognized.
	positional := fs.Args()
	_ = fs.ParseAll(args, func(f *pflag.Flag, value string) error {
		if own.Lookup(f.Name) != nil {
			r.Flags = append(r.Flags, "--"+f.Name+"="+value)
		}
		return nil
	})
	var err error
	if r.Buckets, err = check(); err != nil {
		return err
	}
	if len(positional) == 1 {
		r.Dir = remotePath(positional[0])
	}
	older, _ := own.GetStringArray("undo-from")
	switch {
	case !newDirectory.MatchString(r.Dir):
		return errors.New("restore takes one new directory of the machines, such as /var/lib/sierradb/2")
	case (own.Changed("before") || own.Changed("until")) && !r.NoProof:
		return errors.New("--before and --until drop events, so the proof would fail: add --no-proof")
	}
	for _, source := range append(older, r.From) {
		if _, err := objectstore.Parse(source); err != nil && source != "" { // the plan and the log of sudo get the URL
			return err
		}
	}
	return nil
}

func (c *clusterCall) push(typed []string) (err error) {
	var program []byte
	if c.program != "" {
		if c.program, err = cmdline.MeantPath(c.program); err == nil {
			program, err = bounded.ReadFile(c.program, setup.FileMax)
		}
		if err != nil {
			return fmt.Errorf("--program: %w", err)
		}
	}
	return c.operator.Push(strings.Fields(strings.ToLower(strings.Join(typed, " "))), program)
}

func (c *clusterCall) status(args []string) error {
	var addresses []string
	for _, port := range c.operator.Cluster.ClientPorts {
		for _, host := range c.operator.Cluster.Nodes {
			addresses = append(addresses, net.JoinHostPort(host, port))
		}
	}
	args = slices.Concat([]string{"--address=" + strings.Join(addresses, ",")}, c.system.LoginFlags(), args)
	return exitCode(tools.RunStatus(args, c.system.Stdout, c.system.Stderr, c.operator.Status))
}

func (c *clusterCall) on(host string, command []string) error {
	if !slices.Contains(c.operator.Cluster.Known, host) {
		return fmt.Errorf("%s is no machine of %s, which has %s", host, c.operator.Dir,
			strings.Join(c.operator.Cluster.Nodes, ", "))
	}
	cmd := cluster.Command(host, command...)
	cmd.Stdin = c.system.Stdin
	cmd.Stdout = c.system.Stdout
	cmd.Stderr = c.system.Stderr
	err := cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() > 0 {
		return exitCode(exit.ExitCode())
	}
	return err
}
