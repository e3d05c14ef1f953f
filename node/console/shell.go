package console

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"strings"

	"sierradb/core/access"
	"sierradb/internal/base/shell"
	"sierradb/node/internal/activity"
)

// The console changes nothing, so it offers commands to paste into a shell.

// A terminal is the beginning of a command line that reaches this node.
type terminal []string

// plainWord matches what is safe in any shell once [shell.Word] has quoted it.
var plainWord = regexp.MustCompile(`^[\w.:@/+,{} -]+$`)

func terminalFor(ctx context.Context, v *visit) terminal {
	if v.users() == access.Everybody || v.options.Password == "" {
		return anonymousTerminal(ctx)
	}
	return anonymousTerminal(ctx).as(v.options.User)
}

func anonymousTerminal(ctx context.Context) terminal {
	request, words := activity.From(ctx), terminal{"redis-cli"}
	host, port, err := net.SplitHostPort(request.Address)
	if err != nil || !plainWord.MatchString(host+port) {
		host, port = "HOST", "9090"
	}
	words = append(words, "-h", shell.Word(host), "-p", shell.Word(port))
	if request.IsEncrypted {
		words = append(words, "--tls")
	}
	return words
}

func (t terminal) as(user string) terminal { return append(t, "--user", shell.Word(user), "--askpass") }

// Command returns the line that sends a command. A name may have control characters, which a terminal would obey, and
// quotes, which shells treat differently. Such a line has only escapes in their place, and redis-cli decodes them.
func (t terminal) Command(words ...string) string {
	line := strings.Join(t, " ")
	isPlain := true
	for _, word := range words {
		isPlain = isPlain && plainWord.MatchString(word)
	}
	if !isPlain {
		line += " --quoted-input"
	}
	for _, word := range words {
		if !isPlain && (!plainWord.MatchString(word) || strings.Contains(word, " ")) {
			word = escaped(word)
		}
		line += " " + shell.Word(word)
	}
	return line
}

func escaped(word string) string {
	var out strings.Builder
	for i := range len(word) {
		if plainWord.MatchString(word[i : i+1]) {
			out.WriteByte(word[i])
		} else {
			fmt.Fprintf(&out, `\x%02x`, word[i])
		}
	}
	return `"` + out.String() + `"`
}

// firstAppend returns a command that appends an event, or "" if the visitor may not send it.
func firstAppend(ctx context.Context, v *visit) string {
	const stream = "order-1"
	if user, err := v.user(); err != nil || !user.Write.Cover(access.Pattern{Text: stream}) {
		return ""
	}
	return terminalFor(ctx, v).Command("EAPPEND", stream, "OrderPlaced")
}

// remedies makes the commands that change one group.
type remedies struct {
	Group      string
	IsRefused  bool // the node would refuse them to the visitor
	connection terminal
}

func remediesFor(ctx context.Context, v *visit, group string) remedies {
	user, err := v.user()
	if err != nil || !user.MayUseGroup(group) || user.OnlyReads() {
		return remedies{Group: group, IsRefused: true, connection: anonymousTerminal(ctx).as("USER")}
	}
	return remedies{Group: group, connection: terminalFor(ctx, v)}
}

// A remedy is a command with what it does.
type remedy struct {
	Effect, Line string
	IsRefused    bool // the visitor has to pass it on to somebody with more rights
}

// Command returns a subcommand of EGROUP for the group.
func (r remedies) Command(effect, subcommand string, arguments ...string) remedy {
	line := r.connection.Command(append([]string{"EGROUP", subcommand, r.Group}, arguments...)...)
	return remedy{Effect: effect, Line: line, IsRefused: r.IsRefused}
}
