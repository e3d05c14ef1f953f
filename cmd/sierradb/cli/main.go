// Package cli is the program sierradb as a library, so that a server can have commands of its own.
//
//	func main() {
//		set := commands.Builtin()
//		set.Add(Order)
//		cli.Main(cli.Options{Commands: set})
//	}
//
// That program has everything that sierradb has: flags, settings, help, health checks, metrics, the web console,
// users, clustering and the tools. docs/guides/write-a-command.md shows how to write a command. To use the store
// inside a program that has another purpose, see [sierradb/node.Open].
package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/hugepages"
	"sierradb/cmd/sierradb/internal/tools"
	"sierradb/commands"
)

// Options say how a program differs from sierradb. The zero value is sierradb itself.
type Options struct {
	// Commands are the commands that the server answers and that "help commands" explains. Nil means
	// [commands.Builtin]. Add to that set, because the web console and the tools send built-in commands. Give all
	// nodes of a cluster the same set, and do not change it after Main is called.
	Commands *commands.Set
}

// Main runs the program with the arguments and the environment of the process, and then exits. It does not return,
// so the caller's deferred functions do not run.
//
// Main owns the process: it handles signals, and sets the default logger of log/slog, GOMAXPROCS and the runtime's
// memory limit. SIGTERM and SIGINT shut the server down gracefully: it accepts no more connections, completes the
// commands in flight and exits with code 0. A second signal, at least half a second later, ends it at once with
// code 1. Acknowledged events are not lost in either case.
func Main(o Options) {
	raiseGOMAXPROCS()
	os.Exit(run(o, os.Args[1:], os.Environ(), os.Stdout, os.Stderr))
}

// subcommands are the words that may follow the program's name.
var subcommands = append([]string{"cluster", "config", "create-cluster", "help", "replace-node", "setup", "version"},
	tools.Names()...)

func isTool(name string) bool { return slices.Contains(tools.Names(), name) }

// run runs the program with the given arguments and environment and returns its exit code.
func run(o Options, args, env []string, stdout, stderr io.Writer) int {
	if o.Commands == nil {
		o.Commands = commands.Builtin()
	}
	if len(args) > 0 && isTool(args[0]) { // tools have flags of their own
		return tools.Run(args, stdout, stderr)
	}
	if len(args) > 0 && args[0] == "setup" {
		return runSetup(args[1:], stdout, stderr)
	}
	if len(args) > 0 && args[0] == "cluster" {
		return runCluster(args[1:], os.Stdin, stdout, stderr)
	}
	in, err := parseArgs(args)
	if err != nil {
		return badUsage(stderr, err.Error())
	}
	command, rest := "", []string(nil)
	if len(in.command) > 0 {
		command, rest = in.command[0], in.command[1:]
	}
	switch {
	case in.help && command == "create-cluster":
		return help(o.Commands, in.command, stdout, stderr)
	case in.help:
		writeHelp(stdout)
		return cmdline.ExitOK
	case command == "help":
		return help(o.Commands, rest, stdout, stderr)
	case isTool(command) || command == "setup" || command == "cluster":
		return badUsage(stderr, fmt.Sprintf("write %s first, and its flags after it", command))
	case len(rest) > 0:
		return badUsage(stderr, fmt.Sprintf("unexpected argument %q", rest[0]))
	case in.version || command == "version":
		fmt.Fprintln(stdout, versionText())
		return cmdline.ExitOK
	case command != "" && !slices.Contains(subcommands, command):
		near := cmdline.Nearest(command, subcommands)
		return badUsage(stderr, fmt.Sprintf("unknown command %q%s", command, cmdline.DidYouMean(near)))
	case command != "" && in.temporary:
		return badUsage(stderr, fmt.Sprintf("--temporary runs a server for tests, and can't be used with %s", command))
	}
	maintainHugePages := hugepages.Prepare()
	if command != "config" || in.check {
		if err := leaveRoot(in, env); err != nil {
			fmt.Fprintln(stderr, err)
			return cmdline.ExitError
		}
	}
	c, problems := load(in, env)
	if len(problems) > 0 {
		reportProblems(problems, stderr)
		return cmdline.ExitError
	}
	switch {
	case in.check:
		return checkConfig(c, stdout, stderr)
	case command == "config":
		return showConfig(c, in.file != "", stdout, stderr)
	case command == "create-cluster":
		return createCluster(c, in, os.Stdin, stdout, stderr)
	}
	if command == "replace-node" {
		if c.Node.Count == 1 {
			return badUsage(stderr,
				"replace-node is for nodes of a cluster: it needs --node-count and --node-index, which is below it")
		}
		c.Replaces = true
	}
	c.Commands = o.Commands
	c.ToJournal = isJournal(stderr)
	out := newLogQueue(crashWithoutWaiting(stderr), missingLines(c))
	defer out.close()
	log := newLogger(c, out)
	slog.SetDefault(log) // packages that know of no logger use the standard one
	outliveHangups(log)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go maintainHugePages(ctx)
	if in.temporary {
		leaveProcessGroup(os.Stdin)
		return serveTemporary(c, log, realDependencies(), os.Stdin, stdout)
	}
	return serve(c, log, realDependencies())
}

// reportProblems prints what is wrong with the settings.
func reportProblems(problems []problem, stderr io.Writer) {
	c := &config{ToJournal: isJournal(stderr)}
	queue := newLogQueue(stderr, missingLines(c)) // a server that can't start must not wait for a reader, either
	defer queue.close()
	for _, p := range problems {
		fmt.Fprintln(c.withPriorities(queue), p)
	}
}

// load reads the settings from all sources and reports the problems in all of them.
func load(in *invocation, env []string) (*config, []problem) {
	if name, err := cmdline.MeantPath(in.file); err == nil {
		in.file = name
	}
	file, entries, problems := readFile(in.file)
	more, wrong := readEnv(env)
	entries, problems = append(entries, more...), append(problems, wrong...)
	entries, problems = append(entries, in.entries...), append(problems, in.problems...)
	if in.temporary {
		if lasting := refuseLasting(entries); len(lasting) > 0 {
			return nil, sortProblems(append(problems, lasting...))
		}
		entries = append(temporaryDefaults(), entries...)
	}
	c, wrong := newConfig(entries)
	problems = append(problems, wrong...)
	if len(problems) > 0 {
		return nil, sortProblems(problems)
	}
	c.File = file
	c.applyReplace()
	if problems := c.noteUnread(env); len(problems) > 0 {
		return nil, problems
	}
	if st, err := os.Stat(file); err == nil && st.Mode().IsRegular() && st.Size() == 0 {
		c.Warnings = append(c.Warnings, file+" is empty: it sets nothing")
	}
	return c, nil
}

// badUsage reports an invalid command line.
func badUsage(stderr io.Writer, text string) int {
	return cmdline.BadUsage(stderr, "sierradb", text)
}
