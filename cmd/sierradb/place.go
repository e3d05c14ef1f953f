package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// absDir is the directory of the database, for people.
func (c *Config) absDir() string {
	if dir, err := filepath.Abs(c.Dir); err == nil {
		return dir
	}
	return c.Dir
}

// misplaced says that a new database would be made in a place that hardly anybody means.
func (c *Config) misplaced() string {
	beside := filepath.Join(filepath.Dir(c.File), c.Dir)
	switch {
	case c.Replaces || hasStore(c.Dir):
		return ""
	case c.File != "" && !filepath.IsAbs(c.Dir) && hasStore(beside): // it was started in another working directory
		return fmt.Sprintf("there is no database in %s, but one beside %s, in %s: "+
			"a path is relative to the working directory; "+
			"give all of it with --dir, or in the file", c.absDir(), c.File, beside)
	case len(c.Unread) > 0 && !c.isSet("dir"):
		return fmt.Sprintf("there is no database in %s, and %s: if a new one is meant there, say so with --dir",
			c.absDir(), c.Unread[0])
	}
	return cmp.Or(unfinished(c.Dir), nested(c.Dir), holding(c.Dir))
}

// unread says what looks like a source of settings, and is none. file is the one that was read.
func unread(in *invocation, file string, env []string) (sources []string) {
	if in.emptyFile && file == "" {
		sources = append(sources, "--config names no file")
	}
	if entries, err := os.ReadDir("."); err == nil && file == "" {
		for _, e := range entries {
			if name := strings.TrimSuffix(strings.ToLower(e.Name()), ".txt"); name == defaultFile {
				sources = append(sources, fmt.Sprintf("%s is not read, only %s", e.Name(), defaultFile))
			}
		}
	}
	for _, v := range env {
		name, _, _ := strings.Cut(v, "=")
		upper := strings.ToUpper(name)
		if name != upper && slices.ContainsFunc(keys, func(k key) bool { return k.env() == upper }) {
			sources = append(sources, fmt.Sprintf("the variable %s is not read, only %s", name, upper))
		}
	}
	return sources
}

// nested says that a new database would lie in another one.
func nested(dir string) string {
	for above, err := filepath.Abs(dir); err == nil && above != filepath.Dir(above); {
		if above = filepath.Dir(above); hasStore(above) {
			return fmt.Sprintf("%s lies in the database %s: a new one needs a directory outside of it", dir, above)
		}
	}
	return ""
}

// holding says that a directory without a database has one in it.
func holding(dir string) string {
	entries, _ := os.ReadDir(dir) // whoever opens it says what is wrong with it
	for _, e := range entries {
		if inner := filepath.Join(dir, e.Name()); hasStore(inner) && lockedLastBy(inner) != "backup" {
			return fmt.Sprintf("there is no database in %s, but one in %s: name that one or, for a new one, "+
				"a directory that holds no other", dir, inner)
		}
	}
	return ""
}

// unfinished says that a tool has not come to the end of a copy. It writes store.state last.
func unfinished(dir string) string {
	_, err := os.Stat(filepath.Join(dir, "buckets"))
	if tool := lockedLastBy(dir); err == nil && !hasStore(dir) && (tool == "backup" || tool == "restore") {
		return fmt.Sprintf("%s has no store.state, which 'sierradb %s' writes last: unless that still runs, it was "+
			"interrupted, and has to begin again in an empty directory", dir, tool)
	}
	return ""
}

// lockedLastBy returns the name of the tool that had a directory last, "" if that was none.
func lockedLastBy(dir string) string {
	owner, _ := os.ReadFile(filepath.Join(dir, "LOCK"))
	for _, name := range subcommands {
		if strings.HasPrefix(string(owner), "sierradb "+name+",") {
			return name
		}
	}
	return ""
}

func hasStore(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "store.state"))
	return err == nil
}
