package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A language is a client library with a program that reads all events from an address. The program prints how many
// there were, and the seconds of processor time that it took for them.
type language struct {
	name  string
	flag  string // in --clients, and its folder in clients
	tools []string
	// commands returns what builds the library, and then the program. They run in that folder; scratch is an empty one.
	commands func(scratch string) [][]string
}

var languages = []language{
	{"Python", "python", []string{"python3"}, func(scratch string) [][]string {
		python := filepath.Join(scratch, "bin", "python")
		return [][]string{
			{"python3", "-m", "venv", scratch}, {python, "-m", "pip", "install", "--quiet", "."},
			{python, "bench/rebuild.py"},
		}
	}},
	{"TypeScript", "typescript", []string{"npm", "node"}, func(string) [][]string {
		return [][]string{{"npm", "install", "--no-audit", "--no-fund", "--no-package-lock"}, {"node", "bench/rebuild.mjs"}}
	}},
	{"Java", "java", []string{"mvn", "java"}, func(string) [][]string {
		path := strings.Join([]string{"target/classes", "target/lib/*"}, string(filepath.ListSeparator))
		return [][]string{{"mvn", "-q", "package", "-DskipTests"}, {"java", "-cp", path, "bench/Rebuild.java"}}
	}},
}

// missingTool returns a program that the client needs and that is not installed, or "". It says so on standard error.
func (b *bench) missingTool(l language) string {
	for _, tool := range l.tools {
		if _, err := exec.LookPath(tool); err != nil {
			fmt.Fprintf(b.stderr, "bench: no %s in PATH: %s is not measured\n", tool, l.name)
			return tool
		}
	}
	return ""
}

// runClient builds a client, runs the command that program makes of the language's own, and returns its last line.
func (b *bench) runClient(ctx context.Context, l language, program func(command []string) []string) (string, error) {
	root, err := outputOf(exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}"))
	if err != nil {
		return "", err
	}
	scratch, err := os.MkdirTemp(b.dir, l.flag)
	if err != nil {
		return "", err
	}
	commands, out := l.commands(scratch), ""
	commands[len(commands)-1] = program(commands[len(commands)-1])
	for _, words := range commands {
		cmd := exec.CommandContext(ctx, words[0], words[1:]...)
		cmd.Dir = filepath.Join(root, "clients", l.flag)
		if out, err = outputOf(cmd); err != nil {
			return "", err
		}
	}
	return out[strings.LastIndexByte(out, '\n')+1:], nil // warnings may precede it
}

// languageCost returns the microseconds that a client takes for an event, or why they can't be measured.
func (r *rebuild) languageCost(ctx context.Context, l language, s *server) (string, error) {
	if tool := r.missingTool(l); tool != "" {
		return "not measured: no " + tool, nil
	}
	result, err := r.runClient(ctx, l, func(command []string) []string { return append(command, s.addr) })
	if err != nil {
		return "", err
	}
	var events int
	var cpu float64
	if _, err := fmt.Sscan(result, &events, &cpu); err != nil {
		return "", fmt.Errorf("its program has printed %q, expected two numbers", result)
	}
	return fmt.Sprintf("%.2f", perUnit(seconds(cpu), float64(events))), r.checkCount(events)
}
