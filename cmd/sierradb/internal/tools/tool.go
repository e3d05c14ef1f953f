// Package tools has the subcommands of sierradb that do not serve. backup, restore, repair, verify, stats and dump work
// on the files of a database; status, tail, import and export are clients of a server; password makes credentials;
// prune deletes an archive.
package tools

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/pflag"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/journal"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// tool is a subcommand that works on the files of a store, or asks a server.
type tool struct {
	name  string
	about string   // the help, above the flags
	notes string   // and below them
	args  []string // names of the arguments; all are needed
	// repeats says that the first argument may be given several times.
	repeats bool
	// piped says that standardStream may stand for a file.
	piped bool
	// extraAdvice ends the error for an argument too many.
	extraAdvice string
	// exitCodes ends the help in place of toolExitCodes.
	exitCodes string

	newRun func(*toolCall) toolRun
}

// A toolRun is one run of a tool. Each tool has a type of its own for this, which holds its flags and embeds *toolCall.
// toolCall has all methods but run, for the tools that have nothing to do in them.
type toolRun interface {
	// defineFlags adds the flags of the tool, other than --json and --help.
	defineFlags(fs *pflag.FlagSet)
	// checkFlags returns what is wrong with the flags, once they are parsed.
	checkFlags(fs *pflag.FlagSet) error
	// pathFlags returns the values of the flags that name a directory or a file.
	pathFlags() []*string
	// archivePaths returns those of the flags and arguments that may name an archive.
	archivePaths() []*string
	run() (code int, err error)
}

// standardStream stands for standard input.
const standardStream = "-"

// toolCall is what the runs of all tools have in common.
type toolCall struct {
	name              string // of the tool
	json              bool   // --json
	args              []string
	stdout            *cmdline.Output
	stderr            io.Writer
	cluster           uuid.UUID              // whose archive is meant if a target has several; zero if that is not known
	journalCorruption *event.CorruptionError // of a store that was read
	onCached          func(string, int64)    // if it is set, stores are read past the page cache: see vfs.Direct
	meter             *meter
	archives          []*openedArchive
}

func (*toolCall) defineFlags(*pflag.FlagSet)      {}
func (*toolCall) checkFlags(*pflag.FlagSet) error { return nil }
func (*toolCall) pathFlags() []*string            { return nil }
func (*toolCall) archivePaths() []*string         { return nil }

// dirCall is the part of a run that the tools with --dir share.
type dirCall struct {
	*toolCall
	dir string
}

func (c *dirCall) defineFlags(fs *pflag.FlagSet) {
	fs.StringVarP(&c.dir, "dir", "d", "", "`DIR` of the database")
}

func (c *dirCall) pathFlags() []*string { return []*string{&c.dir} }

// table has all tools but tail, which runs until a signal arrives and has other flags.
var table = []*tool{
	&verifyTool, &statsTool, &dumpTool, &backupTool, &restoreTool, &repairTool, &pruneTool, &statusTool,
	&passwordTool, &importTool, &exportTool,
}

// Names returns the names of all tools.
func Names() []string {
	var names []string
	for _, t := range table {
		names = append(names, t.name)
	}
	return append(names, "tail")
}

// Run runs the tool whose name is args[0], one of [Names], and returns the exit code.
func Run(args []string, stdout, stderr io.Writer) int {
	if args[0] == "tail" {
		return tailUntilSignal(args[1:], stdout, stderr)
	}
	i := slices.IndexFunc(table, func(t *tool) bool { return t.name == args[0] })
	return table[i].start(args[1:], stdout, stderr)
}

const toolExitCodes = `
Exit codes: 0 on success, 1 after an error, 2 for an invalid command line, 3 if
data is corrupt.
`

func (t *tool) flagSet(c *toolCall, r toolRun) (fs *pflag.FlagSet, help *bool) {
	fs = cmdline.NewFlagSet("sierradb " + t.name)
	r.defineFlags(fs)
	fs.BoolVarP(&c.json, "json", "j", false, "print the result as JSON")
	help = fs.BoolP("help", "h", false, "print this help and exit")
	return fs, help
}

func (t *tool) writeHelp(w io.Writer) {
	c := new(toolCall)
	fs, _ := t.flagSet(c, t.newRun(c))
	fmt.Fprint(w, t.about, "\nFlags:\n", cmdline.FlagHelp(fs), t.notes,
		cmp.Or(t.exitCodes, toolExitCodes))
}

// start runs the tool and returns the exit code.
func (t *tool) start(args []string, stdout, stderr io.Writer) int {
	c := &toolCall{name: t.name, stdout: &cmdline.Output{To: stdout}, stderr: stderr}
	r := t.newRun(c)
	fs, help := t.flagSet(c, r)
	watchFlags(fs)
	if err := cmdline.ParseFlags(fs, args); err != nil {
		return t.badUsage(stderr, err)
	}
	if *help {
		t.writeHelp(stdout)
		return cmdline.ExitOK
	}
	c.args = fs.Args()
	if err := cmp.Or(r.checkFlags(fs), checkNoneEmpty(fs)); err != nil {
		return t.badUsage(stderr, err)
	}
	for _, name := range c.paths(r) {
		if *name == standardStream && t.piped {
			continue
		}
		var err error
		if slices.Contains(r.archivePaths(), name) && isURL(*name) {
			*name, err = meantURL(*name)
		} else {
			*name, err = cmdline.MeantPath(*name)
		}
		if err != nil {
			return t.badUsage(stderr, err)
		}
	}
	switch dir := fs.Lookup("dir"); {
	case dir != nil && dir.Value.String() == "":
		return t.badUsage(stderr, errors.New("--dir is expected"))
	case slices.Contains(c.args, ""):
		return t.badUsage(stderr, errors.New("an argument is empty: is a variable not set?"))
	case len(c.args) < len(t.args):
		return t.badUsage(stderr, fmt.Errorf("%s is expected", strings.Join(t.args[len(c.args):], " and ")))
	case len(c.args) > len(t.args) && !t.repeats:
		return t.badUsage(stderr, fmt.Errorf("unexpected argument %q%s", c.args[len(t.args)], t.extraAdvice))
	}
	c.meter = newMeter(stderr, t.name)
	c.warnOfRepeatedFlags(fs)
	c.warnOfRemotePaths(r)
	code, err := r.run()
	c.meter.clear()
	c.closeArchives()
	if errors.As(err, new(usageError)) {
		return t.badUsage(stderr, err)
	}
	if err = cmp.Or(err, c.stdout.Err); err != nil {
		fmt.Fprintf(stderr, "sierradb %s: %v%s\n", t.name, err, c.accessAdvice(r, err))
		return cmdline.ExitError
	}
	return cmp.Or(code, corruptionUnless(c.journalCorruption == nil))
}

// accessAdvice says what to type if the tool may not use one of its directories or files.
func (c *toolCall) accessAdvice(r toolRun, err error) string {
	for _, name := range c.paths(r) {
		if advice := datadir.AccessAdvice(*name, err); advice != "" {
			return advice
		}
	}
	return ""
}

// paths returns where the directories and files stand that the command line names.
func (c *toolCall) paths(r toolRun) []*string {
	all := r.pathFlags()
	for i := range c.args { // no tool has arguments of another kind
		all = append(all, &c.args[i])
	}
	return slices.DeleteFunc(all, func(name *string) bool { return *name == "" })
}

// A usageError is a mistake in the command line that shows only once a tool runs.
type usageError struct{ error }

func (t *tool) badUsage(stderr io.Writer, err error) int {
	return cmdline.BadUsage(stderr, "sierradb "+t.name, err.Error())
}

// corruptionUnless returns the exit code of a tool that has done its work.
func corruptionUnless(well bool) int {
	if well {
		return cmdline.ExitOK
	}
	return cmdline.ExitCorruption
}

// printJSON prints the result as one line of JSON.
func (c *toolCall) printJSON(v any) error {
	c.meter.clear()
	return encodeLine(c.stdout, v)
}

// encodeLine writes a value as a line of JSON.
func encodeLine(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// printf prints a line of the result.
func (c *toolCall) printf(format string, args ...any) {
	c.meter.clear()
	fmt.Fprintf(c.stdout, format+"\n", args...)
}

// warnf prints a warning, which is no part of the result and does not change the exit code.
func (c *toolCall) warnf(format string, args ...any) {
	c.meter.clear()
	fmt.Fprintf(c.stderr, "sierradb %s: warning: %s\n", c.name, fmt.Sprintf(format, args...))
}

// refuseLosses returns an error if a tool would lose anything that the operator has not accepted. Each loss has its
// remedy.
func (c *toolCall) refuseLosses(losses []string, isAccepted bool) error {
	if len(losses) > 0 && !isAccepted {
		return fmt.Errorf("%s\n--accept-loss goes on despite this", strings.Join(losses, "\n"))
	}
	for _, loss := range losses {
		c.warnf("--accept-loss goes on despite this: %s", loss)
	}
	return nil
}

// openDir returns the files in a directory, which must exist.
func openDir(dir string) (vfs.FS, error) {
	st, err := os.Stat(dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, fmt.Errorf("%s does not exist", dir)
	case err != nil:
		return nil, err
	case !st.IsDir():
		return nil, fmt.Errorf("%s is not a directory", dir)
	}
	return vfs.OpenOS(dir)
}

// directStates reads the journal and the state files past the page cache. Their readers would otherwise evict them, and
// the next write of a running server would have to wait until its page is read again.
type directStates struct {
	vfs.FS
	direct vfs.FS
}

func (d directStates) Open(name string, flag vfs.Flag) (vfs.File, error) {
	if name == journal.Name || strings.HasSuffix(name, ".state") {
		return d.direct.Open(name, flag)
	}
	return d.FS.Open(name, flag)
}

// openStore returns the identity of a store and its files, for reading.
func (c *toolCall) openStore(dir string) (vfs.FS, core.Identity, error) {
	fs, err := openDir(dir)
	if err != nil {
		return nil, core.Identity{}, err
	}
	if c.onCached != nil {
		fs = vfs.Direct(fs, c.onCached)
	} else {
		fs = directStates{fs, vfs.Direct(fs, func(string, int64) {})}
	}
	if text := cmp.Or(datadir.OnlyAnArchive(dir), datadir.Unfinished(dir)); text != "" {
		return nil, core.Identity{}, errors.New(text)
	}
	id, _, err := core.ReadIdentity(fs)
	var left *core.LeftJournal
	if err == nil {
		left, err = core.ReadJournal(fs, nil)
	}
	if err != nil {
		return nil, id, storeError(dir, err)
	}
	c.noteJournal(dir, left)
	return left.Files, id, nil
}

// noteJournal warns of a corrupt journal. The tool goes on with what that still has, and ends with
// cmdline.ExitCorruption.
func (c *toolCall) noteJournal(dir string, left *core.LeftJournal) {
	if left.Corruption != nil {
		c.journalCorruption = left.Corruption
		fmt.Fprintf(c.stderr, "sierradb %s: %s: %v; %v\n", c.name, dir, left.Corruption, left.Advice())
	}
}

// storeError adds the directory to an error of its store.
func storeError(dir string, err error) error {
	var locked *vfs.LockedError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &locked):
		return fmt.Errorf("%s is in use by %s: stop it first", dir, locked.Owner)
	case errors.Is(err, vfs.ErrNotExist):
		return fmt.Errorf("there is no store in %s: %w%s", dir, err, nearbyAdvice(dir))
	}
	return fmt.Errorf("%s: %w", dir, err)
}

// nearbyAdvice names a store that may be meant in place of a directory without one.
func nearbyAdvice(dir string) string {
	if datadir.HasStore(dir) {
		return ""
	}
	return cmdline.DidYouMean(datadir.Nearby(dir))
}

// lockStore takes the lock of a store that a tool is going to change.
func lockStore(dir string, fs vfs.FS, tool string) (io.Closer, error) {
	lock, err := core.Lock(fs, datadir.ToolOwner(tool, time.Now()))
	return lock, storeError(dir, err)
}

// jsonCorruption is a corrupt place as JSON.
type jsonCorruption struct {
	File       string `json:"file"`
	Offset     int64  `json:"offset"`
	Reason     string `json:"reason"`
	FirstEntry uint64 `json:"first_entry,omitempty"`
	LastEntry  uint64 `json:"last_entry,omitempty"`
}

func corruptionAsJSON(corruption []inspect.Corruption) []jsonCorruption {
	list := []jsonCorruption{}
	for _, d := range corruption {
		j := jsonCorruption{File: d.File, Offset: d.Offset, Reason: d.Reason}
		if d.Missing() > 0 {
			j.FirstEntry, j.LastEntry = d.First, d.Last
		}
		list = append(list, j)
	}
	return list
}

// describeCorruption says what is wrong, and which entries are missing because of it.
func describeCorruption(d *inspect.Corruption) string {
	text := d.Error()
	switch n := d.Missing(); n {
	case 0:
		return text
	case 1:
		return fmt.Sprintf("%s (entry %d)", text, d.First)
	}
	return fmt.Sprintf("%s (entries %d to %d)", text, d.First, d.Last)
}

// jsonLost is the JSON form of a range of events that corruption has cost.
type jsonLost struct {
	Partition event.PartitionID `json:"partition_id"`
	First     event.Sequence    `json:"first_sequence"`
	Last      event.Sequence    `json:"last_sequence"`
}
