package commands

import (
	"cmp"
	"fmt"
	"strings"

	"sierradb/commands/internal/clienttext"
	"sierradb/commands/internal/link"
)

// Module is one command: its description, and a function that returns a Command to run it.
type Module struct {
	Spec Spec
	New  func() Command
}

// Command runs one command at a time: Parse, Run, then Done. The session reuses it for later
// commands, so Parse has to set every field.
//
// A Command lives as long as the connection. After its reply it should drop references to large
// arguments, since they keep the client's input in memory.
type Command interface {
	// Parse reads the arguments. It depends on nothing else. An error, mostly that of a.End,
	// becomes the reply.
	Parse(a *Args) error
	// Run replies, or starts one request to the store with c.Append or c.Query and leaves the
	// reply to Done.
	Run(c *Call)
	// Done replies once the request is complete. It is not called if Run has replied. In a
	// Sequential command it may start the next request instead, and is then called again.
	Done(c *Call)
}

// Flags classify a command.
type Flags uint8

// The flags.
const (
	Write        Flags = 1 << iota // appends events
	Read                           // reads from the store
	Connection                     // concerns the connection or the node, not the store
	InMulti                        // is also run after MULTI, where all others are refused
	BesideEvents                   // is also run in RESP2 while events may come, where all others are refused
	Refused                        // not supported; it exists for the sake of a helpful error

	// Sequential lets Done start another request, so that a command can read, decide and append.
	//
	// A command makes at most [RequestsMax] requests, and the session checks the rights for each. A write must be the
	// last one, unless the store has answered that it was not done. So a command that is cut short, by a lost
	// connection or a crash, has had its whole effect or none.
	//
	// The command waits for all earlier requests of its connection, and later ones wait for it. Other connections
	// don't wait: an append needs an expected version to be sure that what the command has read still holds.
	Sequential
)

// Spec describes a command. It must not change after Add.
type Spec struct {
	Name     string // upper case, at most nameMax bytes
	Usage    string // the arguments: "<stream_id> [COUNT <count>]"
	Summary  string // one sentence
	Group    string // "event", "stream", "partition", "deletion", "connection", "server" or one of your own
	Since    string // the first version of which every release has it; 0.1.0 if nothing is said
	Flags    Flags
	Right    Right // what a user needs for it; admin=yes if nothing is said
	Args     []Arg
	Notes    []string // paragraphs for docs/reference/commands.md
	Returns  string   // describes the reply, for docs/reference/commands.md
	Examples []string // lines as a user would type them
	Errors   []Code   // its error codes, but for NOAUTH, NOPERM and DENIED, in the order of Codes

	// SubRights has the subcommands that need something else than Right, by their names in upper case.
	SubRights map[string]Right

	// History has what later versions than Since have changed, such as new subcommands and options, the oldest first.
	History []Change
}

// A Change is an entry in the history of a command.
type Change struct {
	Version string
	What    string // one or two sentences
}

// firstVersion is the version of the first release.
const firstVersion = "0.1.0"

// Arg documents an argument.
type Arg struct {
	Name     string
	Type     string // as in Redis's COMMAND DOCS: string, integer, unix-time, oneof, pure-token, block
	Token    string // the keyword before it
	Optional bool
	Multiple bool
	About    string
	Args     []Arg // of a block
}

// Set is an ordered list of modules.
type Set struct {
	modules []Module
	byName  map[string]int
	builtin int // how many of the first modules are those of Builtin
}

// Add appends modules to the set. It panics on a programming error: an invalid or duplicate
// name, or a missing New.
func (s *Set) Add(modules ...Module) {
	for _, m := range modules {
		name := m.Spec.Name
		switch {
		case len(name) == 0 || len(name) > link.NameMax || name != strings.ToUpper(name):
			panic(fmt.Sprintf("commands: name of a module must be 1 to %d upper case bytes, got %q", link.NameMax, name))
		case m.New == nil:
			panic("commands: module " + name + " has no New")
		}
		if _, taken := s.byName[name]; taken {
			panic("commands: two modules are called " + name)
		}
		if s.byName == nil {
			s.byName = make(map[string]int)
		}
		m.Spec.Since = cmp.Or(m.Spec.Since, firstVersion)
		s.byName[name] = len(s.modules)
		s.modules = append(s.modules, m)
	}
}

// Lookup finds a module by its name, in any case.
func (s *Set) Lookup(name []byte) (*Module, bool) {
	i, ok := s.find(name)
	if !ok {
		return nil, false
	}
	return &s.modules[i], true
}

// All returns the modules in the order in which they were added. The slice is read-only.
func (s *Set) All() []Module { return s.modules }

func (s *Set) find(name []byte) (int, bool) {
	if len(name) > link.NameMax {
		return 0, false
	}
	var upper [link.NameMax]byte
	for i, c := range name {
		upper[i] = clienttext.UpperCase(c)
	}
	i, ok := s.byName[string(upper[:len(name)])]
	return i, ok
}
