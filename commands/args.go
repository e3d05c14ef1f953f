package commands

import (
	"fmt"
	"strings"

	"github.com/google/uuid"

	"sierradb/commands/internal/clienttext"
)

// Args is a cursor over the arguments of one command, without the command's name.
//
// It keeps the first error: after that every method returns a zero value and loops over options
// end. So Parse can read all arguments in a row and check for an error once, at [Args.End]. The
// error says which argument is wrong, what was expected and what came.
//
// Returned bytes and strings share memory with the client's input. They are never overwritten
// and stay valid as long as they are referenced.
type Args struct {
	// Keyword is the option that Option, Accept or Word found last, in upper case.
	Keyword string

	spec       *Spec
	words      [][]byte
	next       int    // index into words
	partitions int    // how many the node has
	seen       uint64 // options given so far, as bits in the order of their Keywords
	keyOwner   []byte // the stream whose default key PartitionKey was to return, nil if it was given a UUID
	hasPrefix  bool   // the filter has got a PREFIX
	afterTick  int64  // the value of AFTER_TICK, which the session waits for
	err        *Error

	wordsMax     int  // limits.arguments, which also applies to the words of packed events
	hasBinaryIDs bool // the words are those of packed events

	// The last answer of defaultKeyOf, which outlasts a command.
	lastTag []byte
	lastKey uuid.UUID
}

// reset points the cursor at the first argument of a command.
func (a *Args) reset(spec *Spec, words [][]byte, partitions int) {
	*a = Args{spec: spec, words: words, partitions: partitions, lastTag: a.lastTag, lastKey: a.lastKey}
}

// More reports whether arguments are left and there has been no error.
func (a *Args) More() bool { return a.err == nil && a.next < len(a.words) }

// Left is the number of arguments left.
func (a *Args) Left() int { return len(a.words) - a.next }

// End returns the first error. Arguments that were not read are an error.
func (a *Args) End() error {
	if a.More() {
		a.badUsage("unexpected %s, expected the end of the command", clienttext.Quote(a.words[a.next]))
	}
	if a.err != nil {
		return a.err
	}
	return nil
}

// Fail records err unless there is an error already.
func (a *Args) Fail(err *Error) {
	if a.err == nil {
		a.err = err
	}
}

// badUsage records a SYNTAX error, with the command's usage appended.
func (a *Args) badUsage(format string, args ...any) {
	a.Fail(Errorf(Syntax, "%s; usage: %s", fmt.Sprintf(format, args...), a.usage()))
}

// usage returns the command's usage, or only that of its subcommand once that is read.
func (a *Args) usage() string {
	var forms []string
	depth := 0
	start := 0
	all := a.spec.Usage + " | "
	for i := 0; i < len(all) && a.next > 0; i++ {
		switch {
		case all[i] == '[' || all[i] == '(':
			depth++
		case all[i] == ']' || all[i] == ')':
			depth--
		case depth == 0 && strings.HasPrefix(all[i:], " | "):
			if sub, _, _ := strings.Cut(all[start:i], " "); clienttext.IsWord(a.words[0], sub) {
				forms = append(forms, all[start:i])
			}
			start = i + len(" | ")
		}
	}
	if forms == nil {
		return a.spec.usageLine()
	}
	return a.spec.Name + " " + strings.Join(forms, " | ")
}

// invalid records an INVALIDARG error for the argument that errors call name.
func (a *Args) invalid(name, expected string, got []byte) {
	a.Fail(Errorf(InvalidArg, "%s must be %s, got %s", name, expected, clienttext.Quote(got)))
}

// nextArg returns the next argument, which errors call name. ok is false if there is none.
func (a *Args) nextArg(name string) (arg []byte, ok bool) {
	if a.err != nil {
		return nil, false
	}
	if a.next == len(a.words) {
		if a.Keyword != "" {
			a.badUsage("missing %s after %s", name, a.Keyword)
		} else {
			a.badUsage("missing %s", name)
		}
		return nil, false
	}
	w := a.words[a.next]
	a.next++
	if w == nil {
		a.Fail(Errorf(InvalidArg, "%s must not be null", name))
		return nil, false
	}
	return w, true
}

// Keywords are the options of a command, in upper case. There can be at most 64.
type Keywords []string

// Option moves to the next option and leaves its keyword in a.Keyword; the caller then reads
// the option's value. It returns false at the end of the arguments. Anything that is not in k
// is an error, and so is an option that was given before.
//
//	for a.Option(options) {
//		switch a.Keyword {
//		case "COUNT":
//			c.count = a.Count()
//		}
//	}
func (a *Args) Option(k Keywords) bool {
	if a.Accept(k) {
		return true
	}
	if a.More() {
		a.Keyword = ""
		a.badUsage("unexpected %s, expected %s", clienttext.Quote(a.words[a.next]), clienttext.JoinOr(k))
	}
	return false
}

// Accept is Option for commands where other arguments may follow: if the next argument is not
// in k, it returns false without an error.
func (a *Args) Accept(k Keywords) bool {
	if !a.More() {
		return false
	}
	for i, word := range k {
		if !clienttext.IsWord(a.words[a.next], word) {
			continue
		}
		if a.seen&(1<<i) != 0 {
			a.badUsage("%s already specified", word)
			return false
		}
		a.seen |= 1 << i
		a.next++
		a.Keyword = word
		return true
	}
	return false
}

// Word consumes the next argument if it is one of k and returns it in upper case; otherwise it
// returns "". Unlike an option, a word may be repeated.
func (a *Args) Word(k Keywords) string {
	if a.More() {
		for _, word := range k {
			if clienttext.IsWord(a.words[a.next], word) {
				a.next++
				a.Keyword = word
				return word
			}
		}
	}
	return ""
}

// NextGroup allows all options again. It is called before each group of arguments that has
// options of its own, such as an event of EMAPPEND.
func (a *Args) NextGroup() {
	a.seen = 0
	a.Keyword = ""
}

// Choice reads an argument that must be one of k and returns it in upper case.
func (a *Args) Choice(name string, k Keywords) string {
	w, ok := a.nextArg(name)
	if !ok {
		return ""
	}
	for _, word := range k {
		if clienttext.IsWord(w, word) {
			return word
		}
	}
	a.badUsage("unexpected %s, expected %s", clienttext.Quote(w), clienttext.JoinOr(k))
	return ""
}
