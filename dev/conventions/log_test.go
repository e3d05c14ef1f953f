package conventions_test

import (
	"fmt"
	"go/scanner"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Operators search their logs for the messages that the manual quotes, so each of those must be in the server's source.
var (
	// logSection is where monitoring.md lists the messages. Code in it is a message if messageShape matches.
	logSection   = regexp.MustCompile(`(?s)\n## Log\n.*`)
	codeSpan     = regexp.MustCompile("`([^`]+)`")
	messageShape = regexp.MustCompile(`^(\.\.\. )?[a-z]\S*( [^-\s]\S*)+$`)
	// loggedInProse finds a message that another page quotes.
	loggedInProse = regexp.MustCompile("\\b(?:logs|log says|log names after)\\s+`([^`]+)`")
	// variablePart is what a quote leaves out, or where the source has a formatting verb.
	variablePart = regexp.MustCompile(`\.\.\.|\b(\d+|N|M|FILE)\b`)
)

// quotedMessages returns the log messages that a page quotes.
func quotedMessages(name, text string) (messages []string) {
	add := func(pattern *regexp.Regexp, in string) {
		for _, m := range pattern.FindAllStringSubmatch(in, -1) {
			if message := strings.Join(strings.Fields(m[1]), " "); pattern != codeSpan || messageShape.MatchString(message) {
				messages = append(messages, message)
			}
		}
	}
	add(loggedInProse, text)
	if path.Base(name) == "monitoring.md" {
		add(codeSpan, logSection.FindString(text))
	}
	return messages
}

// stringLiterals returns the strings of a Go file. Literals that are joined by + count as one.
func stringLiterals(source string) (texts []string) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), []byte(source), nil, 0)
	var last, beforeLast token.Token
	for _, tok, literal := s.Scan(); tok != token.EOF; _, tok, literal = s.Scan() {
		if tok == token.STRING {
			text, _ := strconv.Unquote(literal) // the compiler refuses what is not well-formed
			if last == token.ADD && beforeLast == token.STRING {
				texts[len(texts)-1] += text
			} else {
				texts = append(texts, text)
			}
		}
		last, beforeLast = tok, last
	}
	return texts
}

// messageFaults reports the messages of a page that none of the texts contains.
func messageFaults(name, page string, texts []string) (faults []string) {
	for _, message := range quotedMessages(name, page) {
		parts := variablePart.Split(message, -1)
		for i := range parts {
			parts[i] = regexp.QuoteMeta(strings.TrimSpace(parts[i]))
		}
		if !slices.ContainsFunc(texts, regexp.MustCompile(strings.Join(parts, ".*")).MatchString) {
			faults = append(faults, fmt.Sprintf("%s quotes the log message %q, which the server does not have", name, message))
		}
	}
	return faults
}

func TestConventions_PagesQuoteLogMessagesThatExist(t *testing.T) {
	files := textFiles(t)
	var texts []string
	for _, f := range files {
		server := within(f.name, "core/...") || within(f.name, "node/...") || within(f.name, "cmd/sierradb/cli/...")
		if server && path.Ext(f.name) == ".go" && !strings.HasSuffix(f.name, "_test.go") {
			texts = append(texts, stringLiterals(f.text)...)
		}
	}
	quoted := 0
	for _, f := range files {
		if path.Ext(f.name) != ".md" {
			continue
		}
		quoted += len(quotedMessages(f.name, f.text))
		for _, fault := range messageFaults(f.name, f.text, texts) {
			t.Error(fault)
		}
	}
	if quoted < 12 {
		t.Fatalf("found %d messages: this test does not see the manual's tables", quoted)
	}
}

func TestMessageFaults(t *testing.T) {
	texts := stringLiterals(`log.Warn("disk is " + "full: reads continue", "bucket", b); Sprintf("node %d was stopped", n)`)
	f := func(name, page string, parts ...string) {
		t.Helper()
		wantFault(t, page, messageFaults(name, page, texts), parts...)
	}
	f("monitoring.md", "`any text`\n## Log\n| `disk is full ...` | Raise `ulimit -n`. |\n| `node 2 was stopped` | |")
	f("monitoring.md", "\n## Log\n| `disk is empty` | |", `"disk is empty"`)
	f("cluster.md", "The node logs\n`disk is\nfull`, and `any text`.")
	f("cluster.md", "The node logs `node 2 was started`.", "cluster.md", `"node 2 was started"`)
}
