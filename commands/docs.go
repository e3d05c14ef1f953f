package commands

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Markdown prints the reference of a set's commands and the table of error codes.
// docs/reference/commands.md is the one of Builtin.
func Markdown(set *Set) string {
	var b strings.Builder
	b.WriteString("# Commands\n\n" +
		"This page is generated from the commands' Specs by `go test ./commands -run TestDocs -update`.\n" +
		"[concepts.md](../concepts.md) defines the terms.\n\n" +
		wrap("Command names and keywords are case-insensitive. Options may come in any order, each at most once. "+
			"A UUID may be written with hyphens, as 32 digits, in braces or as a URN. Numbers are decimal, "+
			"with or without a leading +. In a usage line, brackets mark what is optional, and ... what may be repeated.") +
		"\n\n" +
		wrap("**Since** names the first version of which every release has a command or an option. Three releases "+
			"report 0.1.0, and the last of them, 1d05653, already has much of what is marked \"Since 0.2.0\": "+
			"see [Versions](../operating/upgrading.md#versions).") +
		"\n\n" +
		markdownReplies)
	b.WriteString("## What several commands share\n\n")
	for _, part := range shared {
		fmt.Fprintf(&b, "### %s\n\n", part.title)
		for _, note := range part.notes {
			if note == returnsSubscription {
				note = "**Reply:** " + note
			}
			if len(part.notes) > 1 {
				note = "- " + note
			}
			b.WriteString(wrap(note) + "\n")
		}
		b.WriteString("\n")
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

// markdownReplies explains how replies look to a client.
const markdownReplies = `## Replies

A connection starts in RESP2, the older Redis protocol. HELLO 3 switches it to RESP3, which has more types; most
client libraries have a setting for that.

| what | RESP3 | RESP2 |
|---|---|---|
| map | map | array of alternating names and values |
| true, false | boolean | 1, 0 |
| null | null | null bulk string |
| number, text, list, error | number, string, array, error | the same |

In both protocols, the names in a map come in the order given below. Payload and metadata are returned byte for byte.

To read replies in a terminal, run redis-cli with -3 (RESP3) and, if you like, --json:

    $ redis-cli -p 9090 -3 --json ESCAN orders - + COUNT 1
    {"has_more":false,"events":[{"event_id":"01a203e9-c6ed-7062-b05f-faeff8de93e2", ... "payload":"{\"n\":1}"}]}

When its output is a pipe, redis-cli without ` + "`--json`" +
	` prints both null and the empty string as an empty line. They
mean different things: EGET returns null for an unknown id, and ESVER for a stream without events (the first event has
version 0). A scan that finds nothing returns a map with an empty list. An event without a payload has an empty
payload.

**Pipelines** send several commands at once and then read the replies in order. Their appends are separate
transactions, and they must not begin with [MULTI](#multi), which some libraries add by default. If the client writes a
whole pipeline before it reads, keep the pipeline below 10,000 commands and its replies below 1 MB. The server stops
reading commands while too many replies are unread, so both sides would otherwise block until a timeout.

**Give each event an EVENT_ID.** [Many client libraries](../guides/clients.md#redis-libraries) send a command again
when its reply is lost. An event without an id is then stored each time.

`

// shared are notes that stand once in the reference, and not with each command.
var shared = []struct {
	title string
	notes []string
}{
	{"Events", []string{returnsEvent}},
	{"Tags", []string{noteTags}},
	{"Retries", []string{noteRetry}},
	{"Waiting for a reader", []string{noteAppended}},
	{"Pages", []string{notePages, noteBackwards}},
	{"Reads that wait", []string{noteBlock}},
	{"Filters", notesFilter},
	{"From a time on", []string{noteTime}},
	{"Subscriptions", append(notesSubscription[:len(notesSubscription):len(notesSubscription)], returnsSubscription)},
}

func (s *Spec) markdown(b *strings.Builder) {
	fmt.Fprintf(b, "### %s\n\n%s\n\n", s.Name, wrap(s.Summary))
	if s.Usage != "" {
		fmt.Fprintf(b, "    %s\n\n", s.usageLine())
	}
	if len(s.Args) > 0 {
		markdownArgs(b, s.Args, "")
		b.WriteString("\n")
	}
	returns, notes := s.Returns, s.Notes
	var more []string
	for _, part := range shared {
		own := slices.DeleteFunc(slices.Clone(notes), func(note string) bool { return slices.Contains(part.notes, note) })
		if len(own) < len(notes) || strings.Contains(returns, part.notes[len(part.notes)-1]) {
			more = append(more, fmt.Sprintf("[%s](#%s)",
				strings.ToLower(part.title), strings.ReplaceAll(strings.ToLower(part.title), " ", "-")))
		}
		if last := part.notes[len(part.notes)-1]; returns != last {
			returns = strings.Replace(returns, " "+last, "", 1)
		} else {
			returns = "The id of the subscription."
		}
		notes = own
	}
	for _, note := range notes {
		b.WriteString(wrap(note) + "\n\n")
	}
	if s.Since != firstVersion { // .ci/compat reads these paragraphs
		fmt.Fprintf(b, "**Since %s.**\n\n", s.Since)
	}
	for _, c := range s.History {
		b.WriteString(wrap("**Since "+c.Version+":** "+c.What) + "\n\n")
	}
	if len(more) > 0 {
		returns += " See " + strings.Join(more, ", ") + "."
	}
	codes := make([]string, len(s.Errors))
	for i, c := range s.Errors {
		codes[i] = string(c)
	}
	needs := s.Right.String()
	for _, sub := range slices.Sorted(maps.Keys(s.SubRights)) {
		needs += fmt.Sprintf("; %s: %s", sub, s.SubRights[sub])
	}
	outcome := "**Returns:** " + returns + " **Needs:** " + needs + ". **Errors:** " + strings.Join(codes, ", ") + "."
	b.WriteString(wrap(outcome) + markdownExamples(s) + "\n\n")
}

// markdownExamples continues a paragraph with a line of examples, or with a block if they are too long for a line.
func markdownExamples(s *Spec) string {
	if len(s.Examples) == 0 || s.Usage == "" {
		return ""
	}
	if line := "**Example:** `" + strings.Join(s.Examples, "` or `") + "`"; len(line) <= markdownWidth {
		return "\n" + line
	}
	return "\n\n    " + strings.Join(s.Examples, "\n    ")
}

const markdownWidth = 118

// wrap breaks a paragraph, or an item of a list, into lines of at most markdownWidth bytes.
func wrap(text string) string {
	item := strings.TrimLeft(text, " ")
	lead := text[:len(text)-len(item)]
	hang := lead
	if strings.HasPrefix(item, "- ") {
		hang += "  "
	}
	var b strings.Builder
	b.WriteString(lead)
	length := len(lead)
	for i, word := range strings.Fields(item) {
		if i > 0 && length+1+len(word) > markdownWidth && len(word) > 1 { // a lone - or + would begin a list
			b.WriteString("\n" + hang)
			length = len(hang)
		} else if i > 0 {
			b.WriteByte(' ')
			length++
		}
		b.WriteString(word)
		length += len(word)
	}
	return b.String()
}

// usageLine is the command's name and arguments.
func (s *Spec) usageLine() string { return strings.TrimSpace(s.Name + " " + s.Usage) }

func markdownArgs(b *strings.Builder, args []Arg, indent string) {
	for i := range args {
		a := &args[i]
		about := strings.ReplaceAll(a.About, "<", `\<`) // Markdown would take <version> for a tag and hide it.
		label := strings.TrimSpace(a.Token + " " + a.Name)
		if a.Type == "pure-token" {
			label = a.Token
		}
		line := fmt.Sprintf("%s- `%s`: %s", indent, label, about)
		b.WriteString(wrap(line) + "\n")
		markdownArgs(b, a.Args, indent+"  ")
	}
}

func markdownCodes(b *strings.Builder) {
	b.WriteString("## Errors\n\n" +
		wrap("An error is one line that begins with a code. *Not done* means that this attempt changed "+
			"nothing and never will. (An earlier attempt with the same EVENT_ID, whose outcome was unknown, "+
			"may have succeeded or may "+
			"still succeed.) *Unknown* means that the append may have succeeded, or may still succeed. "+
			"Retrying is safe only with the "+
			"same EVENT_ID: the events are then appended once. Bytes that are not valid RESP are answered with "+
			"`ERR Protocol error: ...`, after the replies to earlier commands, and the connection is closed.") +
		"\n\n| code | outcome | meaning |\n|---|---|---|\n")
	for _, c := range Codes {
		fmt.Fprintf(b, "| `%s` | %s | %s |\n", c.Code, c.Outcome, c.Meaning)
	}
}
