package tools

import (
	"fmt"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core"
	"sierradb/internal/recovery/completeness"
	"sierradb/vfs"
)

// printEnds prints the line of a directory for "sierradb create-cluster --ends".
func (c *statsCall) printEnds(fs vfs.FS, id core.Identity) (int, error) {
	plain, err := openDir(c.dir) // fs is only for reading, and a test of the lock needs more
	if err != nil {
		return 0, err
	}
	if isServed(plain) {
		return 0, fmt.Errorf("a server runs on %s, so its logs may still grow: stop all nodes first", c.dir)
	}
	if c.journalCorruption != nil { // the last events may be missing, and a line would say that there were none
		return cmdline.ExitCorruption, nil
	}
	d, err := completeness.Read(fs, id)
	if err != nil {
		return 0, storeError(c.dir, err)
	}
	return cmdline.ExitOK, c.printJSON(d)
}
