package cli

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sierradb/cmd/sierradb/internal/datadir"
)

// absDir is the directory of the database, for people.
func (c *config) absDir() string {
	if dir, err := filepath.Abs(c.Dir); err == nil {
		return dir
	}
	return c.Dir
}

// misplaced says that a new database would be made in a place that hardly anybody means.
func (c *config) misplaced() string {
	beside := filepath.Join(filepath.Dir(c.File), c.Dir)
	switch {
	case c.Replaces || datadir.HasStore(c.Dir):
		return ""
	case c.File != "" && !filepath.IsAbs(c.Dir) && datadir.HasStore(beside): // it was started in another working directory
		return fmt.Sprintf("there is no database in %s, but one beside %s, in %s: "+
			"a path is relative to the working directory; "+
			"give all of it with --dir, or in the file", c.absDir(), c.File, beside)
	case len(c.Unread) > 0 && !c.isSet("dir"):
		return fmt.Sprintf("there is no database in %s, and %s: if a new one is meant there, say so with --dir",
			c.absDir(), c.Unread[0])
	}
	return cmp.Or(datadir.OnlyAnArchive(c.Dir), datadir.Unfinished(c.Dir), datadir.AmongBuckets(c.Dir))
}

// noteUnread warns of what looks like a source of settings, and is none. To read it might move a database that has been
// in the default place for years. It returns a problem where the server would lack a protection that was meant.
func (c *config) noteUnread(env []string) (problems []problem) {
	if c.File == "" {
		c.Unread = unreadFiles()
		if target, err := os.Readlink(defaultFile); err == nil {
			problems = append(problems, problem{origin{source: byFile, name: defaultFile},
				fmt.Sprintf("it is a link to %s, which does not exist: bring that file back, or delete the link", target)})
		}
	}
	for _, v := range env {
		name, _, _ := strings.Cut(v, "=")
		meant := strings.ToUpper(strings.Trim(name, "\ufeff \t")) // as in the first line of a file, or an indented one
		i := slices.IndexFunc(keys, func(k key) bool { return k.env() == meant })
		if i < 0 || name == meant {
			continue
		}
		switch k, text := &keys[i], fmt.Sprintf("the variable %q is not read, only %s", name, meant); {
		case k.name == "dir":
			c.Unread = append(c.Unread, text)
		case k.protects && *k.field(c).(*string) == "":
			problems = append(problems, problem{origin{source: byEnv, name: meant}, text + ": rename it, or unset it"})
		default:
			c.Warnings = append(c.Warnings, text)
		}
	}
	c.Warnings = append(c.Warnings, c.Unread...)
	return problems
}

// unreadFiles says what in the working directory may be meant as the default file, which is not there.
func unreadFiles() (texts []string) {
	entries, _ := os.ReadDir(".") // nothing is meant that can't be seen
	for _, e := range entries {
		if strings.TrimSuffix(strings.ToLower(e.Name()), ".txt") == defaultFile {
			texts = append(texts, fmt.Sprintf("%s is not read, only %s", e.Name(), defaultFile))
		}
	}
	return texts
}

// doubtful says why a server may have been meant to use another directory.
func doubtful(dir string) string {
	if datadir.LockedLastBy(dir) == "backup" {
		return fmt.Sprintf("%s is a backup: once it has taken an append, no later backup can go there. "+
			"'sierradb restore' makes a database of its own from it", dir)
	}
	entries, _ := os.ReadDir(dir) // whoever opens it says what is wrong with it
	for _, e := range entries {
		if inner := filepath.Join(dir, e.Name()); datadir.HasStore(inner) && !datadir.HasStore(dir) {
			return fmt.Sprintf("there is no database in %s, but one in %s, which is not used", dir, inner)
		}
	}
	return ""
}
