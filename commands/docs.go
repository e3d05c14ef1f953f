package commands

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"sierradb/internal/base/wording"
)

// Markdown prints the reference of a set's commands and the table of error codes.
// docs/reference/commands.md is the one of Builtin.
func Markdown(set *Set) string {
	var b strings.Builder
	b.WriteString(markdownHead)
	for i := range shared {
		shared[i].markdown(&b)
	}
	group := ""
	for _, m := range set.All() {
		if m.Spec.Group != group {
			group = m.Spec.Group
			fmt.Fprintf(&b, "## %s commands\n\n", strings.ToUpper(group[:1])+group[1:])
		}
		m.Spec.markdown(&b)
	}
	markdownCodes(&b)
	return b.String()
}

// markdownHead explains the notation, and how replies look to a client.
const markdownHead = `<!-- Printed by "make golden PKG=./commands" from the Specs and commands/testdata/replies.md.in. -->
# Commands

Command names and keywords are case-insensitive. Options may come in any order, each at most once. A UUID may be written
with hyphens, as 32 digits, in braces or as a URN. Numbers are decimal.

If a command needs a [right](../operating/security.md#users), its section names it after **Needs**. Any user who has
logged in may send the other commands. [COMMAND DOCS](#command) names the first release that has a command.

## Replies

A connection starts in RESP2, the older Redis protocol, and HELLO 3 switches it to RESP3.

| what | RESP3 | RESP2 |
|---|---|---|
| map | map | array of alternating names and values |
| true, false | boolean | 1, 0 |
| null | null | null bulk string |

The fields of a map come in the order given below. Payload and metadata are returned byte for byte, and are empty if an
event has none. In a script, run redis-cli with -3 and --json, which prints maps as JSON objects. Without --json, it
prints both null and the empty string as an empty line, so the script can't tell them apart.

## Pipelines

- Each append of a pipeline is a transaction of its own. Don't let your library wrap the pipeline in [MULTI](#multi).
- If your library writes a whole pipeline before it reads any reply, keep the pipeline below 10,000 commands, and its
  replies below 1 MB. Otherwise the server stops reading commands, and both sides block until a timeout.
- If one append is refused, as with BUSY, the later appends of the pipeline may still be stored. If you then repeat the
  refused one, it is stored after them. Where the order matters, give each append its EXPECTED_VERSION.
- A read sees the earlier appends of its pipeline, and none of the later ones. It therefore waits for earlier appends,
  but a read of a stream waits only for those that have the stream's partition key or a condition.
- If a pipeline reads a stream or partition twice, the second read never shows an older state than the first, on any
  node. The exceptions are two EGETs, reads with BLOCK, and the events that a subscription pushes.
- A pipeline is slow if EGETs alternate with other reads, because they wait for each other. Send the EGETs together.

## What several commands share

`

// A sharedPart has arguments and notes that stand once in the reference, and not with each command.
type sharedPart struct {
	title string
	args  []Arg
	notes []string
}

var shared = []sharedPart{
	{"Streams and events", []Arg{argStream, argReadKey}, []string{returnsEvent}},
	{"Appends", []Arg{
		argSharedKey, argName, argEventID, argExpected, argTimestamp, argPayload, argMetadata, argTags, argWithPosition,
		argAfterTick,
	}, []string{noteRetry, noteTags, noteAppended, noteAfterTick}},
	{"Pages", []Arg{argCount, argBlock, argResume, argRefilter, argPacked},
		[]string{notePages, noteBackwards, noteTrimmed, noteBlock}},
	{"Filters", []Arg{argPrefixes, argEvents, argFilterTags, argOr}, notesFilter},
	{"From a time on", nil, []string{noteTime}},
	{"Subscriptions", []Arg{argWindow, argSubscription}, slices.Concat([]string{returnsSubscription}, notesSubscription)},
	{"Deletions", nil, []string{noteDeleted}},
	{"Groups", []Arg{argGroup, argReceipts}, nil},
}

func (p *sharedPart) markdown(b *strings.Builder) {
	fmt.Fprintf(b, "### %s\n\n", p.title)
	markdownArgs(b, p.args)
	for _, note := range p.notes {
		if note == returnsSubscription {
			note = "**Returns:** " + note
		}
		b.WriteString(wrap(note) + "\n\n")
	}
}

func (p *sharedPart) link() string {
	title := strings.ToLower(p.title)
	return fmt.Sprintf("[%s](#%s)", title, strings.ReplaceAll(title, " ", "-"))
}

// ownArgs leaves out the arguments that a shared part or the usage line explains, and the blocks without a keyword
// that have no others.
func ownArgs(args []Arg) (own []Arg) {
	for _, a := range args {
		isSame := func(other Arg) bool { return other.Token == a.Token && other.About == a.About }
		isShared := slices.ContainsFunc(shared, func(p sharedPart) bool { return slices.ContainsFunc(p.args, isSame) })
		isPlainBlock := len(a.Args) > 0 && a.Token == ""
		a.Args = ownArgs(a.Args)
		isEmptyBlock := isPlainBlock && len(a.Args) == 0
		if !isShared && !isEmptyBlock && a.Name != "subcommand" {
			own = append(own, a)
		}
	}
	return own
}

// ownTexts returns the notes and the description of the reply without what the shared parts say. The last note links
// to those parts.
func (s *Spec) ownTexts() (notes []string, returns string) {
	notes = slices.Clone(s.Notes)
	returns = s.Returns
	var links []string
	for i := range shared {
		isUsed := false
		for _, note := range shared[i].notes {
			isUsed = isUsed || slices.Contains(notes, note) || strings.Contains(returns, note)
			notes = slices.DeleteFunc(notes, func(own string) bool { return own == note })
			returns = strings.Replace(returns, note, "", 1)
		}
		if isUsed {
			links = append(links, shared[i].link())
		}
	}
	if s.Returns == returnsSubscription {
		returns = "The id of the subscription."
	}
	if len(links) > 0 {
		notes = append(notes, "See also "+strings.Join(links, ", ")+".")
	}
	return notes, returns
}

func (s *Spec) markdown(b *strings.Builder) {
	fmt.Fprintf(b, "### %s\n\n%s\n\n", s.Name, wrap(s.Summary))
	if s.Usage != "" {
		fmt.Fprintf(b, "```text\n%s\n```\n\n", wrapUsage(s.usageLine()))
	}
	markdownArgs(b, ownArgs(s.Args))
	notes, returns := s.ownTexts()
	for _, note := range notes {
		b.WriteString(wrap(note) + "\n\n")
	}
	if outcome := markdownNeeds(s) + markdownErrors(s.Errors); outcome != "" {
		b.WriteString(wrap(strings.TrimSpace(outcome)) + "\n\n")
	}
	if len(s.Examples) > 0 && s.Usage != "" {
		fmt.Fprintf(b, "**Examples:**\n\n```text\n%s\n```\n\n", strings.Join(s.Examples, "\n"))
	}
	if returns != "" {
		b.WriteString(wrap("**Returns:** "+returns) + "\n\n")
	}
}

// markdownNeeds names the rights that a command or its subcommands need, unless a login is enough.
func markdownNeeds(s *Spec) string {
	var needs []string
	if s.Right != NeedsLogin {
		needs = append(needs, s.Right.String())
	}
	subcommands := make(map[Right][]string)
	for _, sub := range slices.Sorted(maps.Keys(s.SubRights)) {
		right := s.SubRights[sub]
		subcommands[right] = append(subcommands[right], sub)
	}
	for _, right := range slices.Sorted(maps.Keys(subcommands)) {
		needs = append(needs, fmt.Sprintf("%s for %s", right, strings.Join(subcommands[right], ", ")))
	}
	if len(needs) == 0 {
		return ""
	}
	return "**Needs:** " + strings.Join(needs, "; ") + "."
}

// anyErrors are the codes that the reference does not repeat for each command.
var anyErrors = []Code{Syntax, InvalidArg}

// markdownErrors names the codes of a command. The codes of all writes, or of all reads, count as one.
func markdownErrors(codes []Code) string {
	without := func(codes, others []Code) []Code {
		return slices.DeleteFunc(slices.Clone(codes), func(c Code) bool { return slices.Contains(others, c) })
	}
	codes = without(codes, anyErrors)
	switch {
	case len(without(recordErrors, codes)) == 0:
		codes = append(without(codes, recordErrors), "[write errors](#errors)")
	case len(without(readErrors, codes)) == 0:
		codes = append(without(codes, readErrors), "[read errors](#errors)")
	case len(codes) == 0:
		return ""
	}
	return " **Errors:** " + joinCodes(codes) + "."
}

func joinCodes(codes []Code) string {
	names := make([]string, len(codes))
	for i, c := range codes {
		names[i] = string(c)
	}
	return strings.Join(names, ", ")
}

// wrapUsage breaks a usage line before optional arguments, so that it needs no scrolling.
func wrapUsage(line string) string {
	const width = 88
	parts := strings.Split(line, " [")
	text := parts[0]
	for _, part := range parts[1:] {
		if len(text)-strings.LastIndex(text, "\n")+len(part) >= width {
			text += "\n   "
		}
		text += " [" + part
	}
	return text
}

// wrap breaks each line of a text, which is a paragraph or an item of a list, into the lines of a page.
func wrap(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = wording.Wrap(line, 118)
	}
	return strings.Join(lines, "\n")
}

// usageLine is the command's name and arguments.
func (s *Spec) usageLine() string { return strings.TrimSpace(s.Name + " " + s.Usage) }

// markdownArgs writes a list of arguments as a paragraph, if there are any.
func markdownArgs(b *strings.Builder, args []Arg) {
	if len(args) > 0 {
		markdownArgItems(b, args, "")
		b.WriteString("\n")
	}
}

func markdownArgItems(b *strings.Builder, args []Arg, indent string) {
	for i := range args {
		a := &args[i]
		about := strings.ReplaceAll(a.About, "<", `\<`) // Markdown would take <version> for a tag and hide it.
		label := strings.TrimSpace(a.Token + " " + a.Name)
		if a.Type == "pure-token" {
			label = a.Token
		}
		line := fmt.Sprintf("%s- `%s`: %s", indent, label, about)
		b.WriteString(wrap(line) + "\n")
		markdownArgItems(b, a.Args, indent+"    ")
	}
}

func markdownCodes(b *strings.Builder) {
	b.WriteString("## Errors\n\n" +
		wrap("An error is one line that begins with a code. Any command may get "+joinCodes(anyErrors)+
			", NOAUTH, NOPERM and DENIED. The **read errors** are "+joinCodes(readErrors)+". The **write errors** are "+
			joinCodes(recordErrors)+".") +
		"\n\n" +
		wrap("In the table's column *outcome*, *not done* means that this attempt has changed nothing and never will. An "+
			"earlier attempt with the same EVENT_ID may still succeed. *Unknown* means that the append may have succeeded, "+
			"or may still succeed, so retry it only with the same EVENT_ID.\n\n"+
			"If a client sends bytes that are not valid RESP, the node answers its earlier commands, sends `ERR Protocol "+
			"error: ...`, and closes the connection.") +
		"\n\n| code | outcome | meaning |\n|---|---|---|\n")
	for _, c := range Codes {
		fmt.Fprintf(b, "| `%s` | %s | %s |\n", c.Code, c.Outcome, c.Meaning)
	}
	b.WriteString("\nThe text after the code may change, except for " +
		"[the parts that clients parse](../internals/error-texts.md).\n")
}
