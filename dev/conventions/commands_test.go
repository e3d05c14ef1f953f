package conventions_test

import (
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A runner is a test or a script that runs shell blocks from the text of a page.
type runner struct {
	file  string
	texts []string // by which it finds its blocks; none if it runs all
}

func runBy(file string, texts ...string) runner { return runner{file, texts} }

const e2e = "cmd/sierradb/e2e/"

// runners has the runners of each page that has shell blocks, by its path from docs.
var runners = map[string][]runner{
	"../client/README.md":         {runBy(".ci/install", "require=sierradb@", "require=sierradb/client/clientotel")},
	"../clients/java/README.md":   {runBy(".ci/install-java", "mvn -f clients", "install-file")},
	"../clients/python/README.md": {runBy(".ci/install", "git+URL", "path/to/bin/release")},
	"../clients/typescript/README.md": {
		runBy(".ci/install", "npm install --prefix", "path/to/bin/release", "git subtree"),
	},
	"guides/embedding.md": {runBy(".ci/install", "go mod init")},
	"guides/import-export.md": {
		runBy(e2e+"clients/guides_test.go", "> events.jsonl", "sierradb import", "gaps", "> rest.jsonl",
			"> deleted.jsonl", "new:9090 rest.jsonl"),
		runBy("clients/python/tests/test_changes.py", "rename.sed > events.jsonl", "rename.sed > rest.jsonl"),
		runBy(e2e+"clients/analysts_test.go", "## Events for analysts"),
	},
	"guides/tenants.md":         {runBy(e2e + "server/manual_test.go")},
	"guides/write-a-command.md": {runBy("examples/bank/page_test.go")},
	"operating/archive.md": {
		runBy(e2e + "server/recovery_pages_test.go"),
		runBy(e2e+"faults/archive_test.go", "aws s3api"),
		runBy(e2e+"faults/production_linux_test.go", "current_archive"),
	},
	"operating/backup-and-restore.md": {
		runBy(e2e + "server/recovery_pages_test.go"),
		runBy(e2e+"server/operating_test.go", "/backup/db1"),
		runBy(e2e+"faults/production_linux_test.go", "cluster restore", "cluster clean"),
		runBy(e2e+"clients/split_linux_test.go", "stats --ends", "create-cluster"),
	},
	"operating/cluster.md": {
		runBy(e2e+"server/operating_test.go", "--node-index", "replace-node"),
		runBy(e2e+"faults/production_linux_test.go", "setup . db4", "retire db4", "retire 0", "cluster roll", "--users"),
	},
	"operating/install.md": {
		runBy(".ci/install", "git clone", "shasum", "RELEASE/server"),
		runBy(".ci/containers", "docker run", "docker compose"),
	},
	"operating/kubernetes.md": {
		runBy(".ci/containers", "sierradb setup", "NEW_VERSION", "sierradb-zones", "sierradb-replace"),
	},
	"operating/monitoring.md": {runBy(e2e + "server/monitoring_page_test.go")},
	"operating/more-buckets.md": {
		runBy(e2e+"faults/production_linux_test.go", "bucket.count=64"),
		runBy(e2e+"testdata/procedures/for_servers.py", "bucket.count=32"),
	},
	"operating/production.md":      {runBy(e2e + "faults/production_linux_test.go")},
	"operating/running.md":         {runBy(e2e + "server/monitoring_page_test.go")},
	"operating/security.md":        {runBy(e2e+"server/login_tools_test.go", "cat > users", "status db1")},
	"operating/troubleshooting.md": {runBy(e2e+"server/operating_test.go", "pprof")},
	"operating/upgrading.md":       {runBy(e2e+"faults/production_linux_test.go", "ECLUSTER UPGRADE")},
}

var headingOrBlock = regexp.MustCompile("(?ms)^(## [^\n]*)$|^ *```(\\w*)\n(.*?)^ *```$")

// commandFaults reports the shell blocks of a page that no runner runs. A text claims the first block that has it, and
// a heading all blocks below it.
func commandFaults(name, page string, runners []runner) (faults []string) {
	var texts []string
	runsAll := false
	for _, r := range runners {
		texts = append(texts, r.texts...)
		runsAll = runsAll || len(r.texts) == 0
	}
	isHeadingClaimed := false
	for _, m := range headingOrBlock.FindAllStringSubmatch(page, -1) {
		heading, language, script := m[1], m[2], m[3]
		firstLine, _, _ := strings.Cut(strings.TrimSpace(script), "\n")
		before := len(texts)
		switch {
		case heading != "":
			texts = slices.DeleteFunc(texts, func(text string) bool { return text == heading })
			isHeadingClaimed = len(texts) < before
		case slices.Contains([]string{"", "bash", "shell", "console"}, language):
			faults = append(faults, fmt.Sprintf("%s: tests run only blocks with the language sh: %s", name, firstLine))
		case language == "sh":
			texts = slices.DeleteFunc(texts, func(text string) bool { return strings.Contains(script, text) })
			if len(texts) == before && !isHeadingClaimed && !runsAll {
				faults = append(faults, fmt.Sprintf("%s: no test in runners runs this block: %s", name, firstLine))
			}
		}
	}
	for _, text := range texts {
		faults = append(faults, fmt.Sprintf("%s: no block has %q", name, text))
	}
	return faults
}

func TestConventions_CommandsOfTheManualAreRun(t *testing.T) {
	guides, _ := filepath.Glob("docs/guides/*.md") // both patterns are valid
	operating, _ := filepath.Glob("docs/operating/*.md")
	readmes := []string{"docs/../client/README.md", "docs/../clients/java/README.md",
		"docs/../clients/python/README.md", "docs/../clients/typescript/README.md"}
	for _, file := range slices.Concat(guides, operating, readmes) {
		name := strings.TrimPrefix(filepath.ToSlash(file), "docs/")
		for _, fault := range commandFaults(name, readText(t, file), runners[name]) {
			t.Error(fault)
		}
	}
	for name, list := range runners {
		readText(t, "docs/"+name)
		for _, r := range list {
			source := readText(t, r.file)
			for _, text := range append([]string{path.Base(name)}, r.texts...) {
				if !strings.Contains(source, strings.TrimPrefix(text, "## ")) {
					t.Errorf("%s is said to run a block of %s, but does not mention %q", r.file, name, text)
				}
			}
		}
	}
}

func TestCommandFaults(t *testing.T) {
	const page = "```sh\nstart\n```\n## Stop\n1. Run:\n\n    ```sh\n    start again\n    ```\n```text\nok\n```\n"
	f := func(page string, r runner, parts ...string) {
		t.Helper()
		wantFault(t, page, commandFaults("x.md", page, []runner{r}), parts...)
	}
	f(page, runBy("x"))
	f(page, runBy("x", "start", "again"))
	f(page, runBy("x", "start", "## Stop"))
	f(page, runBy("x", "start"), "no test in runners", "start again")
	f(page, runBy("x", "start", "again", "ok"), `no block has "ok"`)
	f("```bash\nstart\n```\n", runBy("x"), "only blocks with the language sh")
}
