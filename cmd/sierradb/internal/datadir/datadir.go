// Package datadir tells what a directory holds and who owns it, without opening a database. The server and the tools
// use it to refuse a directory that was named by mistake, and to say what to do.
package datadir

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"sierradb/internal/base/bounded"
	"sierradb/internal/recovery/archive"
)

// HasStore reports whether a directory holds a database or a backup.
func HasStore(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "store.state"))
	return err == nil
}

// HasBuckets reports whether a directory has had a database, even if its store.state is lost.
func HasBuckets(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "buckets"))
	return err == nil
}

// IsArchive reports whether a directory is one that backup.to has named, or one of the archives in that.
func IsArchive(dir string) bool {
	if HasStore(dir) || HasBuckets(dir) {
		return false
	}
	entries, _ := os.ReadDir(dir) // whoever opens it says what is wrong with it
	has := func(name string) bool {
		return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() == name })
	}
	isNamedSo := func(name string) bool {
		_, isArchive := archive.ParseDirectory(name + "/")
		return isArchive
	}
	return has("log") && (has("points") || isNamedSo(filepath.Base(dir))) ||
		slices.ContainsFunc(entries, func(e os.DirEntry) bool { return isNamedSo(e.Name()) })
}

// OnlyAnArchive says that a directory is an archive where a database or a backup is expected.
func OnlyAnArchive(dir string) string {
	if !IsArchive(dir) {
		return ""
	}
	return dir + " is an archive of backup.to: 'sierradb restore' makes a database from it, and only verify and " +
		"repair --from read it, too"
}

// lockMax is the size of the largest file LOCK that is read. The server and the tools write one line.
const lockMax = 64 << 10

// lockOwner returns the text with which a directory was last locked, or "" if that can't be read.
func lockOwner(dir string) string {
	owner, _ := bounded.ReadFile(filepath.Join(dir, "LOCK"), lockMax)
	return string(owner)
}

// IsDatabase reports whether a directory has a store that a server has used last, or that a restore has made.
func IsDatabase(dir string) bool {
	owner := lockOwner(dir)
	return HasStore(dir) && (strings.HasPrefix(owner, "process ") || LockedLastBy(dir) == "restore")
}

// Nearby returns a store that lies directly in a directory, or up to two levels above it, or "".
func Nearby(dir string) string {
	var candidates []string
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		candidates = append(candidates, filepath.Join(dir, e.Name()))
	}
	candidates = append(candidates, filepath.Join(dir, ".."), filepath.Join(dir, "..", ".."))
	if i := slices.IndexFunc(candidates, HasStore); i >= 0 {
		return candidates[i]
	}
	return ""
}

// AmongBuckets says that a new database would lie where another one keeps its events.
func AmongBuckets(dir string) string {
	for at, err := filepath.Abs(dir); err == nil && at != filepath.Dir(at); at = filepath.Dir(at) {
		if filepath.Base(at) == "buckets" && HasStore(filepath.Dir(at)) {
			return fmt.Sprintf("%s lies among the buckets of the database %s: name that one, or a place outside of them",
				dir, filepath.Dir(at))
		}
	}
	return ""
}

// Resumable says that a directory has the work of a restore from an archive. It does not go by the text of the lock,
// which a power cut may lose.
func Resumable(dir string) string {
	has := func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	}
	hasOnlySpool := has("restore.tmp") && has("LOCK") && !HasBuckets(dir)
	if HasStore(dir) || !has("restore.state") && !hasOnlySpool {
		return ""
	}
	return dir + " has a restore that still runs or was interrupted: the same 'sierradb restore' resumes it, if " +
		"nothing else was put there"
}

// Unfinished says that a tool may not have finished copying a store.
func Unfinished(dir string) string {
	if text := Resumable(dir); text != "" {
		return text
	}
	tool := LockedLastBy(dir)
	again := map[string]string{"backup": "run it again", "restore": "run it again with an empty directory"}[tool]
	if again == "" || HasStore(dir) || tool == "backup" && !HasBuckets(dir) {
		return ""
	}
	return fmt.Sprintf("%s has no store.state, which 'sierradb %s' writes last: if that was interrupted, %s; "+
		"if the file was lost later, 'sierradb repair --from' takes it from a backup", dir, tool, again)
}

// sinceMark precedes the time in the text of a tool's lock.
const sinceMark = ", since "

// ToolOwner returns the text with which a tool of this process locks a directory. It stays in the file afterwards.
func ToolOwner(tool string, now time.Time) string {
	return fmt.Sprintf("sierradb %s, pid %d%s%s", tool, os.Getpid(), sinceMark, now.UTC().Format(time.RFC3339))
}

// BackupTime returns when the last backup to a directory began, or the zero time if the directory does not say.
func BackupTime(dir string) time.Time {
	owner := lockOwner(dir)
	_, text, _ := strings.Cut(owner, sinceMark)
	began, err := time.Parse(time.RFC3339, strings.TrimSpace(text))
	if err != nil || LockedLastBy(dir) != "backup" {
		return time.Time{}
	}
	return began
}

// LockedLastBy returns "backup" or "restore" if that tool was the last to lock a directory, and else "".
func LockedLastBy(dir string) string {
	owner := lockOwner(dir)
	for _, name := range []string{"backup", "restore"} {
		if strings.HasPrefix(owner, "sierradb "+name+",") {
			return name
		}
	}
	return ""
}
