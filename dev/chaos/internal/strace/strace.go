// Package strace reads the system calls that the program strace has recorded.
//
// strace stops a thread when a call begins and when it ends, and writes its line before the thread goes on. So if one
// step has caused another, in whichever thread or process, the cause comes first in the trace.
package strace

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
)

// Format has the options with which strace writes what [Read] expects: all threads, the time of each line, the path of
// each descriptor, and whole strings.
var Format = []string{"-f", "-qq", "-ttt", "-y", "-x", "-s", "16777216", "-e", "signal=none"}

// A Call is a system call.
type Call struct {
	Line   int // of the trace, where the call begins
	Name   string
	Args   []Value
	Result Value // "?" if the call has not returned, or is restarted
}

// Failed says whether the call has returned an error.
func (c *Call) Failed() bool { return strings.HasPrefix(string(c.Result), "-1 ") }

// Succeeded says whether the call has returned without an error.
func (c *Call) Succeeded() bool { return !c.Failed() && !strings.HasPrefix(string(c.Result), "?") }

// Arg returns an argument, or "" if the call has fewer.
func (c *Call) Arg(i int) Value {
	if i >= len(c.Args) {
		return ""
	}
	return c.Args[i]
}

func (c *Call) String() string {
	args := make([]string, len(c.Args))
	for i, arg := range c.Args {
		args[i] = fmt.Sprintf("%.120s", arg)
	}
	return fmt.Sprintf("line %d of the trace, %s(%s) = %s", c.Line, c.Name, strings.Join(args, ", "), c.Result)
}

// A Step is the beginning or the end of a call. Both have the whole call, with its result.
type Step struct {
	*Call
	Ends bool
	// Time is no later than any step behind this one, and no earlier than the beginning of any call up to here.
	Time time.Time
}

// Read returns the steps of a trace in their order.
func Read(r io.Reader) ([]Step, error) {
	p := parser{open: make(map[string]unfinished)}
	lines := bufio.NewReaderSize(r, 1<<20)
	for number := 1; ; number++ {
		line, err := lines.ReadString('\n')
		if err == io.EOF && line == "" {
			break
		}
		if err == nil {
			err = p.take(number, strings.TrimSuffix(line, "\n"))
		}
		if err != nil {
			return nil, fmt.Errorf("line %d of the trace: %w: %.200s", number, err, line)
		}
	}
	for _, u := range p.open {
		u.call.Args = split(u.args)
	}
	return p.steps, nil
}

type parser struct {
	steps []Step
	open  map[string]unfinished // by thread
}

// unfinished is a call whose line another thread has interrupted.
type unfinished struct {
	call *Call
	args string // as far as they were written
}

// take reads one line.
func (p *parser) take(number int, line string) error {
	thread, line, _ := strings.Cut(line, " ")
	clock, line, _ := strings.Cut(strings.TrimLeft(line, " "), " ")
	micros, err := strconv.ParseInt(strings.Replace(clock, ".", "", 1), 10, 64)
	if err != nil {
		return errors.New("expected a thread and a time")
	}
	at := time.UnixMicro(micros)
	if strings.HasPrefix(line, "+++") || strings.HasPrefix(line, "---") { // an exit or a signal
		return nil
	}
	if strings.HasPrefix(line, "<... ") {
		u, begun := p.open[thread]
		if !begun {
			return errors.New("a call ends that has not begun")
		}
		delete(p.open, thread)
		_, rest, _ := strings.Cut(line, " resumed>")
		return p.end(u.call, u.args+rest, at)
	}
	name, rest, found := strings.Cut(line, "(")
	if !found {
		return errors.New("expected a call")
	}
	call := &Call{Line: number, Name: name, Result: "?"}
	p.steps = append(p.steps, Step{Call: call, Time: at})
	for _, mark := range []string{" <unfinished ...>", " <detached ...>"} {
		if args, interrupted := strings.CutSuffix(rest, mark); interrupted {
			p.open[thread] = unfinished{call, args}
			return nil
		}
	}
	return p.end(call, rest, at)
}

// end completes a call from the text behind its opening parenthesis.
func (p *parser) end(call *Call, text string, at time.Time) error {
	equals := strings.LastIndex(text, " = ")
	if equals < 0 {
		return errors.New("expected a result")
	}
	call.Args = split(strings.TrimSuffix(strings.TrimRight(text[:equals], " "), ")"))
	call.Result = Value(text[equals+len(" = "):])
	p.steps = append(p.steps, Step{Call: call, Ends: true, Time: at})
	return nil
}

// split cuts arguments at the commas that are outside of strings, paths and brackets.
func split(text string) (args []Value) {
	from, depth := 0, 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			i = closingQuote(text, i)
		case '<':
			if strings.HasPrefix(text[i:], "<<") { // a shift
				i++
			} else {
				i += max(strings.IndexByte(text[i:], '>'), 0)
			}
		case '(', '[', '{':
			depth++
		case ')', ']', '}':
			depth--
		case ',':
			if depth == 0 {
				args = append(args, Value(strings.TrimSpace(text[from:i])))
				from = i + 1
			}
		}
	}
	if last := strings.TrimSpace(text[from:]); last != "" {
		args = append(args, Value(last))
	}
	return args
}

// closingQuote returns where the string ends that begins at an index, or the length of the text.
func closingQuote(text string, opening int) int {
	for i := opening + 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i
		}
	}
	return len(text)
}
