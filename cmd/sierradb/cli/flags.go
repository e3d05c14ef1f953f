package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"sierradb/cmd/sierradb/internal/cmdline"
)

// invocation is a parsed command line.
type invocation struct {
	command   []string // "config", or "help" and its topics; empty: run the server
	file      string   // the value of --config
	temporary bool

	check      bool   // of config
	ends       string // of create-cluster
	acceptLoss bool   // of create-cluster

	help     bool
	version  bool
	entries  []entry
	problems []problem
}

// parseArgs parses the command line, without the program's name. It returns an error if the
// usage is wrong; invalid values are reported in problems.
func parseArgs(args []string) (*invocation, error) {
	in := new(invocation)
	fs := in.flags()
	if err := cmdline.ParseFlags(fs, args); err != nil {
		return nil, err
	}
	in.command = fs.Args()
	for _, f := range commandFlags {
		if fs.Changed(f.name) && fs.Arg(0) != f.command {
			return nil, fmt.Errorf("--%s is a flag of 'sierradb %s'", f.name, f.command)
		}
	}
	for _, name := range []string{"config", "ends"} {
		if fs.Changed(name) && cmdline.WithoutQuotes(fs.Lookup(name).Value.String()) == "" {
			return nil, fmt.Errorf("--%s is empty, and names no file: is a variable not set?", name)
		}
	}
	return in, nil
}

// commandFlags are the flags that only one subcommand takes, and that its help explains.
var commandFlags = []struct{ name, command string }{
	{"check", "config"}, {"ends", "create-cluster"}, {"accept-loss", "create-cluster"},
}

// flags defines all flags, in the order in which the help shows them.
func (in *invocation) flags() *pflag.FlagSet {
	fs := cmdline.NewFlagSet("sierradb")
	fs.StringVarP(&in.file, "config", "c",
		"", "read settings from a TOML `FILE` (default ./"+defaultFile+", if it exists)")
	for i := range keys {
		if k := &keys[i]; k.flag != "" {
			usage := k.brief
			if k.def != "" {
				usage += " (default " + k.def + ")"
			}
			fs.VarP(keyFlag{in, k}, k.flag, k.short, usage)
		}
	}
	fs.Var(setFlag{in}, "set", "any setting, such as bucket.count=8; may be repeated")
	fs.BoolVar(&in.temporary, "temporary", false, "for tests: use a new directory and a free port, print the address, "+
		"and stop and delete the directory when standard input closes")
	fs.BoolVarP(&in.version, "version", "V", false, "print the version and exit")
	fs.BoolVarP(&in.help, "help", "h", false, "print this help and exit")
	fs.BoolVar(&in.check, "check", false, "")
	fs.StringVar(&in.ends, "ends", "", "")
	fs.BoolVar(&in.acceptLoss, "accept-loss", false, "")
	for _, f := range commandFlags {
		fs.Lookup(f.name).Hidden = true
	}
	return fs
}

// keyFlag is the flag of a key. It keeps every value that is given. They are checked and merged
// together with those from other sources.
type keyFlag struct {
	in *invocation
	k  *key
}

func (f keyFlag) String() string { return "" }

// Type is what the help shows after the flag.
func (f keyFlag) Type() string {
	if f.k == nil {
		return "" // pflag asks a zero value for its default
	}
	return f.k.metavar
}

func (f keyFlag) Set(s string) error {
	f.in.entries = append(f.in.entries, entry{f.k, rawText(s), origin{source: byFlag, name: "--" + f.k.flag}})
	return nil
}

// setFlag is --set KEY=VALUE.
type setFlag struct{ in *invocation }

func (f setFlag) String() string { return "" }
func (f setFlag) Type() string   { return "KEY=VALUE" }

func (f setFlag) NearestKey(name string) string { return nearestKey(name) }

func (f setFlag) Set(s string) error {
	name, value, found := strings.Cut(s, "=")
	if !found {
		return errors.New("KEY=VALUE is expected")
	}
	name = strings.TrimSpace(name)
	from := origin{source: byFlag, name: "--set"}
	if k := keyNamed(name); k != nil {
		f.in.entries = append(f.in.entries, entry{k, rawText(value), from})
		return nil
	}
	f.in.problems = append(f.in.problems, problem{from, unknownKey(quoteParts(strings.Split(name, ".")), name)})
	return nil
}
