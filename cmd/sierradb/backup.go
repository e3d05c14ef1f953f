package main

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/backup"
	"sierradb/core/event"
	"sierradb/core/inspect"
	"sierradb/vfs"
)

var backupTool = tool{
	name: "backup",
	about: `Copy a database, also while a server uses it. Everything that was acknowledged
before the backup began is in it.

Usage:
  sierradb backup --dir DIR OUT
`,
	notes: `
If OUT holds an older backup of this database, only what is new is copied. If the
backup is interrupted, the older one is still whole. OUT is a database itself:
'sierradb verify' checks it, 'sierradb restore' copies it to where a server can
use it.
`,
	args:  []string{"OUT"},
	flags: dirFlag,
	run:   func(c *toolCall) (int, error) { return copyStore(c, c.dir, c.args[0], backup.Options{}) },
}

var restoreTool = tool{
	name: "restore",
	about: `Make a new database from a backup. It gets a node id of its own.

Usage:
  sierradb restore OUT NEWDIR
`,
	notes: `
NEWDIR must be missing or empty. From the backup of a node of a cluster comes a database of
one node, from which a cluster can grow again.
`,
	args: []string{"OUT", "NEWDIR"},
	run: func(c *toolCall) (int, error) {
		return copyStore(c, c.args[0], c.args[1], backup.Options{Node: core.NewNode(actor.NewRand(rand.Uint64()))})
	},
}

// copied is the result of backup and restore as JSON.
type copied struct {
	Buckets []copiedBucket `json:"buckets"`
	Bytes   int64          `json:"bytes"`
	Damage  []copiedDamage `json:"damage"`
}

type copiedDamage struct {
	jsonDamage
	Right bool `json:"right_in_copy"`
}

type copiedBucket struct {
	Bucket  event.BucketID `json:"bucket_id"`
	Entries uint64         `json:"entries"`
	Copied  int            `json:"segments_copied"`
	Kept    int            `json:"segments_kept"`
	Error   string         `json:"error,omitempty"`
}

// copyStore copies the store in one directory to another one.
func copyStore(c *toolCall, from, to string, o backup.Options) (int, error) {
	source, id, err := openStore(from)
	if err != nil {
		return 0, err
	}
	if total, err := inspect.Size(source, id); err == nil {
		c.meter.expect(total)
	}
	if inside, err := isInside(to, from); err != nil || inside {
		return 0, cmp.Or(err, errors.New("a database can't be copied into itself"))
	}
	made := missingDirs(to)
	target, err := vfs.OpenOS(to)
	if err != nil {
		return 0, err
	}
	if err := ownAs(made, from); err != nil {
		return 0, err
	}
	o.Progress = c.meter.add
	b, err := backup.New(source, target, o)
	if err != nil {
		return 0, storeError(to, err)
	}
	lock, err := lockStore(to, target, c.name) // a server may use it, since it is a database
	if err != nil {
		return 0, err
	}
	defer lock.Close()
	for more := true; more; {
		if more, err = b.Step(); err != nil {
			return 0, err
		}
	}
	return reportCopy(c, b, to)
}

func reportCopy(c *toolCall, b *backup.Copy, to string) (int, error) {
	result := copied{Bytes: b.Bytes, Damage: []copiedDamage{}}
	var lines []string
	var entries uint64
	copies, kept, failed := 0, 0, 0
	for i := range b.Buckets {
		k := &b.Buckets[i]
		one := copiedBucket{Bucket: k.ID, Entries: k.Entries, Copied: k.Copied, Kept: k.Kept}
		if k.Err != nil {
			one.Error = k.Err.Error()
			failed++
		}
		for _, d := range k.Damage {
			result.Damage = append(result.Damage, copiedDamage{damageAsJSON([]inspect.Damage{d.Damage})[0], d.Right})
			if d.Right {
				lines = append(lines, describeDamage(&d.Damage)+"; the copy is right there")
			} else {
				lines = append(lines, describeDamage(&d.Damage)+"; copied as it is")
			}
		}
		entries, copies, kept = entries+k.Entries, copies+k.Copied, kept+k.Kept
		result.Buckets = append(result.Buckets, one)
	}
	code := exitOK
	if len(lines) > 0 || failed > 0 {
		code = exitDamage
	}
	if c.json {
		return code, c.printJSON(result)
	}
	for _, line := range lines {
		c.printf("%s", line)
	}
	for _, k := range result.Buckets {
		if k.Error != "" {
			c.printf("bucket %d was not copied: %s", k.Bucket, k.Error)
		}
	}
	c.printf("%s: %s in %s copied (%s), %s kept",
		to, plural(entries, "entry", "entries"), plural(copies, "segment"), bytesText(b.Bytes), plural(kept, "segment"))
	return code, nil
}

// missingDirs returns those directories of a path that don't exist, the outermost first.
func missingDirs(path string) []string {
	var missing []string
	for path, err := filepath.Abs(path); err == nil && path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Lstat(path); err == nil {
			break
		}
		missing = append([]string{path}, missing...)
	}
	return missing
}

// isInside reports whether a path, which need not exist, names a directory or something in it.
func isInside(path, dir string) (bool, error) {
	outer, err := os.Stat(dir)
	if err != nil {
		return false, err
	}
	for path, err = filepath.Abs(path); err == nil; path = filepath.Dir(path) {
		if f, err := os.Stat(path); err == nil && os.SameFile(f, outer) {
			return true, nil
		}
		if path == filepath.Dir(path) {
			break
		}
	}
	return false, err
}

// plural formats a number with a noun. The plural is given if it is not made with an s.
func plural[N int | uint64](n N, noun string, other ...string) string {
	switch {
	case n == 1:
		return "1 " + noun
	case len(other) > 0:
		return fmt.Sprintf("%d %s", n, other[0])
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
