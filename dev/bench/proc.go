package main

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
)

var ownPID = os.Getpid()

// ownMemory is the field of a process's status that leaves out mapped files, which are the page cache's.
const ownMemory = "RssAnon"

// machine describes the machine in one line, with other programs that are measured.
func machine(dir string, others ...string) string {
	parts := []string{fmt.Sprintf("%d cores", runtime.NumCPU()), runtime.GOOS + "/" + runtime.GOARCH, runtime.Version()}
	return strings.Join(append(append(parts, others...), "data on "+fileSystem(dir)), ", ")
}

var versionPattern = regexp.MustCompile(`v=(\S+)`)

// redisVersion returns name and version of a redis-server binary.
func redisVersion(path string) string {
	out, err := exec.Command(path, "--version").Output()
	if m := versionPattern.FindSubmatch(out); err == nil && m != nil {
		return "redis-server " + string(m[1])
	}
	return "redis-server of an unknown version"
}

// fileSystem returns the type of the file system that contains dir.
func fileSystem(dir string) string {
	info, err := os.ReadFile("/proc/self/mountinfo")
	abs, absErr := filepath.Abs(dir)
	if err != nil || absErr != nil {
		return "an unknown file system"
	}
	return parseMounts(string(info), abs)
}

// parseMounts returns the type of the mount with the longest path that contains dir; if there
// are several, the last one, which hides the others. The format is that of
// proc_pid_mountinfo(5): the path is the fifth field, and the type follows a "-".
func parseMounts(info, dir string) string {
	kind, longest := "an unknown file system", -1
	for line := range strings.Lines(info) {
		before, after, ok := strings.Cut(line, " - ")
		fields, rest := strings.Fields(before), strings.Fields(after)
		if !ok || len(fields) < 5 || len(rest) < 1 {
			continue
		}
		at := fields[4]
		if under := at == "/" || dir == at || strings.HasPrefix(dir, at+"/"); under && len(at) >= longest {
			kind, longest = rest[0], len(at)
		}
	}
	return kind
}

// readProc returns the content of a file in /proc, or "" if it can't be read.
func readProc(path string) string {
	b, _ := os.ReadFile(path)
	return string(b)
}

// numberAfter returns the number in the line that begins with a name, or NaN if there is none.
func numberAfter(text, name string) float64 {
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) == 2 && fields[0] == name {
			if n, err := strconv.ParseFloat(fields[1], 64); err == nil {
				return n
			}
		}
	}
	return math.NaN()
}
