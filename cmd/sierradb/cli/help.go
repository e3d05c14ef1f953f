package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/tools"
	"sierradb/commands"
	"sierradb/internal/base/wording"
)

const helpHead = `SierraDB is an event store that speaks the Redis protocol.

Usage:
  sierradb [flags]                   run the server
  sierradb tail STREAM...            print events as they are appended
  sierradb import FILE               append events from JSON Lines
  sierradb export                    print all events as JSON Lines
  sierradb status                    print the state of a cluster
  sierradb setup DIR NODE...         write the secrets and scripts of a cluster
  sierradb cluster VERB              install, upgrade or restore that cluster
  sierradb password FILE             generate a password, and print its hash
  sierradb verify --dir DIR          check a database for corruption
  sierradb stats --dir DIR           count the events and streams of a database
  sierradb backup --dir DIR OUT      back up a database, even while it is in use
  sierradb restore SOURCE NEWDIR     restore a database, or undo a deletion
  sierradb repair --dir DIR          repair corrupt files
  sierradb prune --keep KEPT OLD     delete an archive that is not needed
  sierradb create-cluster [flags]    make a stopped node the first of a cluster
  sierradb replace-node [flags]      run a node that has lost its data
  sierradb dump FILE                 print the contents of a database file
  sierradb config [flags]            print every setting and its source
  sierradb config --check [flags]    check the settings and the files they name
  sierradb help TOOL                 explain a tool, such as backup
  sierradb help config [key...]      explain the settings
  sierradb help commands [name...]   explain the commands that clients can send
  sierradb version                   print the version

Flags:
`

const helpTail = `
Settings come from flags, then SIERRADB_* variables (bucket.count is
SIERRADB_BUCKET_COUNT), then the file, then defaults; the first that is given
wins. An unknown setting is an error.

Examples:
  sierradb
  sierradb --dir ./data --client-address 127.0.0.1:9090
  sierradb --dir ./data --join db1:7100 --secret-file cluster.secret
  sierradb -c /etc/sierradb.toml --set session.inflight=4096 --log debug
  SIERRADB_SEGMENT_SIZE_BYTES=64MiB sierradb
  sierradb config --set reply.max_bytes=16MiB

Exit codes: 0 after SIGTERM, SIGINT or ECLUSTER REMOVE, 1 after an error or a
second signal, 2 for an invalid command line, 3 when a tool found corrupt data
or status found a fault.
`

const replaceHelp = `Run a node of a cluster that has lost its data. Use it for nodes with fixed
indexes, which you start with --node-index. The node copies its replicas from
the other nodes, and votes again when it has caught up. Never use its old data
directory again.

Usage:
  sierradb replace-node --dir NEWDIR --node-index N --node-count COUNT [flags]

NEWDIR must be missing or empty. Give the node the same index, count and other
flags as before; see 'sierradb --help'. At all later starts, leave out the word
replace-node, and keep the flags.
`

// writeHelp prints the help of the program.
func writeHelp(w io.Writer) {
	fmt.Fprint(w, helpHead, cmdline.FlagHelp(new(invocation).flags()), helpTail)
}

// help is the subcommand "help". topic is "config", "commands" or a tool, or the name of a
// key or command.
func help(set *commands.Set, topic []string, stdout, stderr io.Writer) int {
	if len(topic) == 0 {
		writeHelp(stdout)
		return cmdline.ExitOK
	}
	if isTool(topic[0]) {
		return tools.Run([]string{topic[0], "--help"}, stdout, stderr)
	}
	switch topic[0] {
	case "setup":
		return runSetup([]string{"--help"}, stdout, stderr)
	case "cluster":
		return runCluster([]string{"--help"}, nil, stdout, stderr)
	case "config":
		return helpConfig(topic[1:], stdout, stderr)
	case "commands", "command":
		return helpCommands(set, topic[1:], stdout, stderr)
	case "create-cluster":
		fmt.Fprint(stdout, createHelp)
		return cmdline.ExitOK
	case "replace-node":
		fmt.Fprint(stdout, replaceHelp)
		return cmdline.ExitOK
	}
	// The words "commands" and "config" may be left out.
	if _, known := set.Lookup([]byte(topic[0])); known {
		return helpCommands(set, topic, stdout, stderr)
	}
	if keyNamed(topic[0]) != nil {
		return helpConfig(topic, stdout, stderr)
	}
	near := cmp.Or(cmdline.Nearest(topic[0], []string{"commands", "config", "tail"}),
		cmdline.Nearest(strings.ToUpper(topic[0]), namesOf(set)))
	return badUsage(stderr, fmt.Sprintf("no help on %q%s", topic[0], cmdline.DidYouMean(near)))
}

// namesOf returns the names of all commands of a set.
func namesOf(set *commands.Set) []string {
	var names []string
	for _, m := range set.All() {
		names = append(names, m.Spec.Name)
	}
	return names
}

// helpConfig explains the named keys, or all of them.
func helpConfig(names []string, stdout, stderr io.Writer) int {
	var chosen []*key
	for _, name := range names {
		k := keyNamed(name)
		if k == nil {
			return badUsage(stderr, unknownKey(quoteParts(strings.Split(name, ".")), name))
		}
		chosen = append(chosen, k)
	}
	for i := range keys {
		if len(names) == 0 {
			chosen = append(chosen, &keys[i])
		}
	}
	for i, k := range chosen {
		if i > 0 {
			fmt.Fprintln(stdout)
		}
		fmt.Fprintln(stdout, k.name)
		writeWrapped(stdout, "  ", k.about)
		if k.unused {
			writeWrapped(stdout, "  ", "It does nothing in this version.")
		}
		writeWrapped(stdout, "  ", "Takes "+k.expects()+". Default: "+cmp.Or(k.def, "none")+".")
		set := k.env()
		if k.flag != "" {
			set = "--" + k.flag + ", " + set
		}
		writeWrapped(stdout, "  ", "Set by "+set+".")
	}
	return cmdline.ExitOK
}

// helpCommands explains the named commands of a set, or lists all of them.
func helpCommands(set *commands.Set, names []string, stdout, stderr io.Writer) int {
	known := namesOf(set)
	for i, name := range names {
		m, ok := set.Lookup([]byte(name))
		if !ok {
			near := cmdline.Nearest(strings.ToUpper(name), known)
			return badUsage(stderr, fmt.Sprintf("unknown command %q%s", name, cmdline.DidYouMean(near)))
		}
		if i > 0 {
			fmt.Fprintln(stdout)
		}
		writeSpec(stdout, &m.Spec)
	}
	if len(names) > 0 {
		return cmdline.ExitOK
	}
	width := 0
	for _, name := range known {
		width = max(width, len(name))
	}
	for _, m := range set.All() {
		fmt.Fprintf(stdout, "%-*s  %s\n", width, m.Spec.Name, m.Spec.Summary)
	}
	fmt.Fprintln(stdout, "\n'sierradb help commands NAME' explains a command.")
	return cmdline.ExitOK
}

// writeSpec prints the complete description of a command.
func writeSpec(w io.Writer, s *commands.Spec) {
	writeWrapped(w, "", strings.TrimSpace(s.Name+" "+s.Usage))
	fmt.Fprintln(w)
	writeWrapped(w, "  ", s.Summary)
	for _, note := range s.Notes {
		writeWrapped(w, "  ", note)
	}
	if s.Returns != "" {
		writeWrapped(w, "  ", "Returns: "+s.Returns)
	}
	writeWrapped(w, "  ", "Since: "+s.Since)
	for _, c := range s.History {
		writeWrapped(w, "  ", "Changed in "+c.Version+": "+c.What)
	}
	if len(s.Args) > 0 {
		fmt.Fprintln(w, "\n  Arguments:")
		writeArgs(w, "    ", s.Args)
	}
	if len(s.Examples) > 0 {
		fmt.Fprintln(w, "\n  Examples:")
		for _, e := range s.Examples {
			fmt.Fprintln(w, "    "+e)
		}
	}
	if len(s.Errors) > 0 {
		fmt.Fprintln(w, "\n  Errors:")
		var codes []string
		for _, code := range s.Errors {
			codes = append(codes, string(code))
		}
		writeWrapped(w, "    ", strings.Join(codes, ", "))
	}
}

func writeArgs(w io.Writer, indent string, args []commands.Arg) {
	for _, a := range args {
		label := a.Name
		if a.Token != "" {
			label = a.Token + " " + a.Name
		}
		if a.Type == "pure-token" {
			label = a.Token
		}
		if a.Multiple {
			label += " ..."
		}
		if a.Optional {
			label = "[" + label + "]"
		}
		if a.About != "" {
			label += ": " + a.About
		}
		writeWrapped(w, indent, label)
		writeArgs(w, indent+"  ", a.Args)
	}
}

// writeWrapped prints a paragraph, wrapped and indented.
func writeWrapped(w io.Writer, indent, paragraph string) {
	fmt.Fprintln(w, wording.Wrap(indent+paragraph, cmdline.Columns))
}
