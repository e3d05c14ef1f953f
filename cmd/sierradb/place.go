package main

import (
	"fmt"
	"os"
	"path/filepath"
)

// absDir is the directory of the database, for people.
func (c *Config) absDir() string {
	if dir, err := filepath.Abs(c.Dir); err == nil {
		return dir
	}
	return c.Dir
}

// misplaced says that a new database would be made, because the server was started in another working directory than
// before.
func (c *Config) misplaced() string {
	beside := filepath.Join(filepath.Dir(c.File), c.Dir)
	if c.File == "" || filepath.IsAbs(c.Dir) || c.Replaces || hasStore(c.Dir) || !hasStore(beside) {
		return ""
	}
	return fmt.Sprintf("there is no database in %s, but one beside %s, in %s: "+
		"a path is relative to the working directory; "+
		"give all of it with --dir, or in the file", c.absDir(), c.File, beside)
}

func hasStore(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "store.state"))
	return err == nil
}
