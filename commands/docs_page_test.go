package commands_test

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	. "sierradb/commands"
)

// docs/reference/commands.md is what Markdown prints, with an index, a section for each subcommand, and the fields and
// replies of testdata/replies.md.in. A test of cmd/sierradb/cli compares that file with a real server.
func TestDocs_Commands(t *testing.T) {
	const path = "../docs/reference/commands.md"
	got := withReplies(t, withSubcommands(t, withIndex(Markdown(Builtin()))))
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	diffLines(t, path, got, string(want))
}

// The reference of a program's own commands is not split, and must lose nothing.
func TestMarkdown_OwnCommand(t *testing.T) {
	var set Set
	set.Add(Module{New: Ping.New, Spec: Spec{
		Name: "APP.PAY", Group: "bank", Usage: "<account>", Summary: "Pay.", Notes: []string{"A note."},
		Returns: "The balance.", Examples: []string{"APP.PAY a"}, Errors: []Code{NotFound},
	}})
	page := Markdown(&set)
	for _, part := range []string{"APP.PAY <account>", "A note.", "admin=yes", "NOTFOUND.", "APP.PAY a", "The balance."} {
		if !strings.Contains(page, part) {
			t.Errorf("the page lacks %q", part)
		}
	}
}

func linkTo(heading string) string {
	return fmt.Sprintf("[%s](#%s)", heading, strings.ToLower(strings.ReplaceAll(heading, " ", "-")))
}

func withIndex(page string) string {
	const next = "## Replies\n"
	index := "| group | commands |\n|---|---|"
	group := ""
	for _, m := range Builtin().All() {
		if m.Spec.Group != group {
			group = m.Spec.Group
			index += "\n| " + group + " | " + linkTo(m.Spec.Name) + " |"
		} else {
			index = strings.TrimSuffix(index, " |") + ", " + linkTo(m.Spec.Name) + " |"
		}
	}
	const notation = "A line that begins with `>` is a command that a server has answered as shown below it, in JSON. " +
		"A word such as `$receipt` stands for that field of an earlier reply."
	return strings.Replace(page, next, index+"\n\n"+next+"\n"+Wrap(notation)+"\n", 1)
}

func printed(s *Spec) string {
	var b strings.Builder
	s.Markdown(&b)
	return b.String()
}

// withSubcommands gives each subcommand a section, with the notes that begin with its name.
func withSubcommands(t *testing.T, page string) string {
	for _, m := range Builtin().All() {
		whole := &m.Spec
		if len(whole.Args) == 0 || whole.Args[0].Name != "subcommand" || whole.Flags&Refused != 0 {
			continue
		}
		rest := Spec{Name: whole.Name, Summary: whole.Summary, Notes: slices.Clone(whole.Notes), Errors: whole.Errors}
		rest.Right = NeedsLogin // each subcommand says what it needs
		var links []string
		sections := ""
		for _, forms := range subcommandsOf(whole.Usage) {
			sub := subcommandSpec(t, whole, forms)
			rest.Notes = slices.DeleteFunc(rest.Notes, func(n string) bool {
				return n == sub.Summary || slices.Contains(sub.Notes, n)
			})
			links = append(links, strings.Replace(linkTo(sub.Name), whole.Name+" ", "", 1))
			sections += "#" + printed(&sub)
		}
		rest.Notes = append(rest.Notes, "**Subcommands:** "+strings.Join(links, ", ")+".")
		page = strings.Replace(page, printed(whole), printed(&rest)+sections, 1)
	}
	return page
}

// subcommandsOf splits a usage at the bars outside of brackets. Neighbors with the same first word stay together.
func subcommandsOf(usage string) (all [][]string) {
	if first, others, _ := strings.Cut(usage, " | "); strings.HasSuffix(first, "]") && first[0] == '[' {
		usage = strings.Trim(first, "[]") + " | " + others // [A] | B
	} else if first[0] == '[' {
		usage = usage[1 : len(usage)-1] // [A | B]
	}
	form, last := "", ""
	for part := range strings.SplitSeq(usage, " | ") {
		form += part
		if strings.Count(form, "[")+strings.Count(form, "(") > strings.Count(form, "]")+strings.Count(form, ")") {
			form += " | "
			continue
		}
		if name := strings.Fields(form)[0]; name != last {
			all, last = append(all, nil), name
		}
		all[len(all)-1] = append(all[len(all)-1], form)
		form = ""
	}
	return all
}

// subcommandLabel begins the part of an argument's description that concerns some subcommands.
var subcommandLabel = regexp.MustCompile(`(?:^|\. )([A-Z]+(?:, [A-Z]+)*): `)

func subcommandSpec(t *testing.T, whole *Spec, forms []string) Spec {
	name, usage, _ := strings.Cut(forms[0], " ")
	sub := Spec{Name: whole.Name + " " + name, Usage: usage, Right: whole.Right}
	for _, form := range forms[1:] {
		sub.Usage += "\n" + whole.Name + " " + form
	}
	if right, isOwn := whole.SubRights[name]; isOwn {
		sub.Right = right
	}
	for _, note := range whole.Notes {
		if strings.HasPrefix(note, name+" ") {
			sub.Notes = append(sub.Notes, note)
		}
	}
	if len(sub.Notes) == 0 {
		t.Fatalf("%s needs a note that begins with %s", whole.Name, name)
	}
	sub.Summary, sub.Notes = sub.Notes[0], sub.Notes[1:]
	words := strings.FieldsFunc(sub.Usage, func(r rune) bool { return strings.ContainsRune(" \n[]()|", r) })
	for _, a := range whole.Args {
		if slices.Contains(words, cmp.Or(a.Token, "<"+a.Name+">")) {
			a.About = aboutFor(name, a.About)
			sub.Args = append(sub.Args, a)
		}
	}
	if strings.Contains(sub.Usage, "[OR ...]") {
		sub.Notes = append(sub.Notes, NotesFilter...)
	}
	for _, example := range whole.Examples {
		if strings.HasPrefix(example, sub.Name+" ") {
			sub.Examples = append(sub.Examples, example)
		}
	}
	return sub
}

// aboutFor returns what a description such as "CREATE: ... PARKED, PENDING: ..." says of one subcommand.
func aboutFor(subcommand, about string) string {
	texts := subcommandLabel.Split(about, -1)
	for i, label := range subcommandLabel.FindAllStringSubmatch(about, -1) {
		if slices.Contains(strings.Split(label[1], ", "), subcommand) {
			return texts[i+1]
		}
	}
	return about
}

var (
	anyHeading = regexp.MustCompile(`(?m)^#{2,4} `)
	comment    = regexp.MustCompile(`(?s)<!--.*?-->\n*`)
	lastProse  = regexp.MustCompile(`(?s)(\*\*Returns:\*\*|An event is a map).*`)
)

// withReplies adds each section of testdata/replies.md.in to the page's section with that heading. A section that
// begins with "Returns:" replaces what the Spec says of the reply.
func withReplies(t *testing.T, page string) string {
	file, err := os.ReadFile("testdata/replies.md.in")
	if err != nil {
		t.Fatal(err)
	}
	for _, section := range strings.Split(comment.ReplaceAllString(string(file), ""), "\n### ")[1:] {
		heading, text, _ := strings.Cut(section, "\n\n")
		before, after, isKnown := strings.Cut(page, "### "+heading+"\n")
		if !isKnown {
			t.Fatalf("the page has no section %s", heading)
		}
		end := anyHeading.FindStringIndex(after)[0]
		own := after[:end]
		if lastProse.MatchString(text) {
			own = lastProse.ReplaceAllString(own, "")
		}
		page = before + "### " + heading + "\n" + own + strings.TrimSpace(text) + "\n\n" + after[end:]
	}
	if strings.Contains(page, "docs/reference/commands.md has the fields") {
		t.Error("testdata/replies.md.in lacks the fields that a Spec promises")
	}
	return page
}
