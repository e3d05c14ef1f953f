package clients

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/slowtest"
)

const guidesFolder = "../../../../docs/guides/"

var outputOfTabs = regexp.MustCompile("(?s)<!-- end -->\n.*?```text\n(.*?)```")

// TestGuides runs the program from which the guides quote their tabs, in each language, over TLS and with the rights
// that the guides name. It must print what the pages show after the tabs.
func TestGuides(t *testing.T) {
	slowtest.Skip(t)
	python := e2e.ClientTool(t, "PYTHON")
	var want strings.Builder
	for _, page := range []string{"clients.md", "consumer-groups.md", "tags.md", "deletion-and-retention.md", "once.md"} {
		shown := outputOfTabs.FindStringSubmatch(e2e.ReadPage(t, guidesFolder+page))
		if shown == nil {
			t.Fatalf("%s shows no output after its tabs", page)
		}
		want.WriteString(shown[1])
	}
	f := func(language string, command func(*testing.T) []string) {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			line := command(t)
			s := e2e.StartGuarded(t, "app # read=* write=order-*,{school}*,customer-* delete=customer-*")
			cmd := exec.CommandContext(t.Context(), line[0], append(line[1:], "rediss://"+s.Host)...)
			cmd.Dir, cmd.Env = filepath.Dir(s.CA), servertest.Environ()
			e2e.PutText(t, filepath.Join(cmd.Dir, "app.password"), e2e.Password+"\n")
			var log e2e.LogBuffer
			cmd.Stderr = &log
			if got, err := cmd.Output(); err != nil || string(got) != want.String() {
				t.Errorf("the program prints\n%s%s%v\nbut the guides show\n%s", got, log.String(), err, &want)
			}
		})
	}
	f("go", func(t *testing.T) []string {
		program := filepath.Join(t.TempDir(), "guides")
		e2e.Compile(t, "go", "build", "-o", program, "sierradb/client/examples/guides")
		return []string{program}
	})
	f("python", func(t *testing.T) []string {
		program, err := filepath.Abs("../../../../clients/python/examples/guides.py")
		if err != nil {
			t.Fatal(err)
		}
		return []string{python, "-B", program}
	})
	f("typescript", func(t *testing.T) []string {
		return []string{"node", filepath.Join(e2e.ClientTool(t, "TYPESCRIPT"), "dist/examples/guides.js")}
	})
	f("java", func(t *testing.T) []string {
		return compileJava(t, javaSources+"test/java/sierradb/examples/Guides.java", "sierradb.examples.Guides")
	})
}

var typedWord = regexp.MustCompile(`'[^']*'|<[^>]*>|\S+`)

// TestGroupsGuide sends the plain commands of the pages on consumer groups over one connection.
func TestGroupsGuide(t *testing.T) {
	slowtest.Skip(t)
	c := e2e.Dial(t, e2e.Start(t, "").Addr)
	c.Must(t, "EGROUP", "CREATE", "mail", "PREFIX", "order-", "EVENTS", "Placed", "FROM", "0")
	const id = "3f2b8c1e-5d0b-4a53-9f0e-2f1d6a7b9c44"
	c.Must(t, "EAPPEND", "order-1", "Placed", "EVENT_ID", id)
	values := map[string]string{"<the event's id>": id, "<the time>": "1767225600000"}
	_, plain, _ := strings.Cut(e2e.ReadPage(t, guidesFolder+"redis-libraries.md"), "## Work in a consumer group")
	plain, _, _ = strings.Cut(plain, "\n## ")
	guide := e2e.ReadPage(t, guidesFolder+"consumer-groups.md")
	operating := e2e.ReadPage(t, guidesFolder+"../operating/consumer-groups.md")
	for _, block := range e2e.BlocksOf(guide + operating + plain) {
		if block[1] != "redis" {
			continue
		}
		for line := range strings.Lines(block[2]) {
			words := typedWord.FindAllString(line, -1)
			for i, word := range words {
				words[i] = strings.Trim(word, "'")
				if value, ok := values[word]; ok {
					words[i] = value
				}
			}
			if events, _ := c.Must(t, words...).Get("events"); len(events.Elems) > 0 {
				receipt, _ := events.Elems[0].Get("receipt")
				values["<the receipt>"] = receipt.Text()
			}
		}
	}
	if lag, ok := c.Must(t, "EGROUP", "STATE", "billing").Get("lag"); !ok || lag.Int != 0 || len(values) != 3 {
		t.Errorf("the group has a lag of %d after the commands, which have used %v", lag.Int, values)
	}
}

// TestImportGuide moves a store as the page says, while the old store deletes an event.
func TestImportGuide(t *testing.T) {
	slowtest.Skip(t)
	e2e.NeedPrograms(t, "bash", "jq")
	from, to, sh := e2e.Start(t, ""), e2e.Start(t, ""), e2e.StartShell(t)
	page := e2e.ReadPage(t, guidesFolder+"import-export.md")
	addresses := strings.NewReplacer("old:9090", from.Addr, "new:9090", to.Addr)
	steps := e2e.ReadSteps(t, page)
	run := func(text string) string { return sh.Run(t, addresses.Replace(e2e.StepWith(t, steps, text).Script)) }
	const id = "3f2b8c1e-5d0b-4a53-9f0e-2f1d6a7b9c44"
	old := e2e.Dial(t, from.Addr)
	old.Must(t, "EAPPEND", "order-1", "Placed")
	old.Must(t, "EAPPEND", "order-1", "Paid", "EVENT_ID", id)
	run("> events.jsonl")
	run("sierradb import")
	old.Must(t, "ETRIM", "order-1", "MAXLEN", "1")
	old.Must(t, "EAPPEND", "order-1", "Shipped")
	run("> rest.jsonl")
	run("> deleted.jsonl")
	if got := sh.Run(t, "jq -r '.stream, .before' deleted.jsonl\n"); got != "order-1\n"+id+"\n" {
		t.Errorf("the deletions to repeat are %q", got)
	}
	target := e2e.Dial(t, to.Addr)
	target.Must(t, "ETRIM", "order-1", "MAXLEN", "1")
	run("new:9090 rest.jsonl")
	if version := target.Must(t, "ESVER", "order-1"); version.Int != 2 {
		t.Errorf("after the second import, the stream has version %d", version.Int)
	}
	run("> events.jsonl")
	if got := run("gaps"); got != "order-1\n" {
		t.Errorf("the streams with deleted events are %q", got)
	}
	sh.Run(t, "sierradb import --address "+to.Addr+" - <<'END'\n"+e2e.Fenced(t, page, "json")+"END\n")
}
