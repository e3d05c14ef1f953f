package cli

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const toolsHead = `<!-- Printed by "go test ./cmd/sierradb/cli -update" from the help of the tools. -->
# Tools

The tools are subcommands of the server's binary, and ` + "`sierradb help TOOL`" + ` prints the same texts.
[config.md](config.md) has the flags of the server itself, and ` + "`sierradb config`" + `, which prints and checks its
settings. ` + "`sierradb version`" + ` prints the release.

The tools that connect to a server can take their login from environment variables, such as SIERRA_USER. Each flag's
description names its variable, and [the setup for production](../operating/production.md#set-up) sets them for you.
A flag wins over its variable. If you give --tls or --tls-ca, both variables for TLS are ignored.
` + "`status --alive`" + ` ignores all the variables. The server's address has no variable.

`

// exitCodes is the paragraph that the page has once, and not with each tool.
const exitCodes = `Exit codes: 0 on success, 1 after an error, 2 for an invalid command line, 3 if
data is corrupt.`

// toolNames returns all tools in the order of the program's help, so that the page can't lack one.
func toolNames() (names []string) {
	for _, match := range regexp.MustCompile(`(?m)^  sierradb ([a-z][a-z-]*)`).FindAllStringSubmatch(helpHead, -1) {
		names = append(names, match[1])
	}
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		return name == "config" || name == "help" || name == "version" // the head of the page has these
	})
}

// toolsPage returns docs/reference/tools.md.
func toolsPage() string {
	var index, sections strings.Builder
	for _, name := range toolNames() {
		help := strings.TrimSpace(runWith(nil, "help", name).stdout)
		summary, _, _ := strings.Cut(strings.ReplaceAll(help, "\n", " "), ". ")
		fmt.Fprintf(&index, "| [`%s`](#%[1]s) | %s. |\n", name, summary)
		fmt.Fprintf(&sections, "\n## %s\n", name)
		for paragraph := range strings.SplitSeq(help, "\n\n") {
			if paragraph != exitCodes {
				fmt.Fprintf(&sections, "\n%s\n", helpMarkdown(paragraph))
			}
		}
	}
	return toolsHead + "| tool | purpose |\n| --- | --- |\n" + index.String() + "\n" + exitCodes + "\n" + sections.String()
}

// helpMarkdown converts a paragraph of help. Indented lines are aligned in columns, unless they are a list.
func helpMarkdown(paragraph string) string {
	if strings.Contains(paragraph, "\n  ") && !strings.Contains(paragraph, ":\n  - ") {
		return "```text\n" + paragraph + "\n```"
	}
	return strings.NewReplacer(":\n  - ", ":\n\n- ", "\n  ", "\n", "*", `\*`, "<", `\<`).Replace(paragraph)
}
