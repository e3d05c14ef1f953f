package cluster

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"sierradb/cmd/sierradb/internal/setup"
)

// A fakeMachine does what operations.sh and the script install do. TestOperations holds it to the former.
type fakeMachine struct {
	host                         string
	isDead, isRunning, isEnabled bool
	lacksDisk                    bool
	isFull                       bool // no replica moves to it
	failsCheck                   bool // of "sierradb config --check"

	files           installation
	plan            string
	program, staged string
	release         string                       // that it has started
	behind          map[string]map[string]string // the files that an installation has not reached, with their settings
	dirs            map[string]*fakeDir
}

// An installation is the content of a fake script install.
type installation struct {
	Settings  map[string]string
	Users     string
	Revisions setup.Revisions
}

type fakeDir struct {
	store    *fakeStore
	index    int // of its node in the store
	isLocked bool
	hasRest  bool // of a restore or a deletion that was cut short
}

func (m *fakeMachine) dir() string { return m.files.Settings["dir"] }

func (m *fakeMachine) at(path string) *fakeDir {
	if m.dirs[path] == nil {
		m.dirs[path] = new(fakeDir)
	}
	return m.dirs[path]
}

func (m *fakeMachine) own() *fakeDir { return m.at(m.dir()) }

func (m *fakeMachine) planLine(n int) string { return strings.Split(m.plan+"\n\n", "\n")[n] }

// These files follow the settings of the server, in the order in which the script install writes them.
const (
	dropIn           = "10-setup.conf"
	recordedSettings = ".installed/sierradb.toml"
	recordedDir      = ".installed/dir"
)

func (m *fakeMachine) settingsIn(file string) map[string]string {
	if settings, isBehind := m.behind[file]; isBehind {
		return settings
	}
	return m.files.Settings
}

func (m *fakeMachine) mayStart() bool {
	return m.dir() != "" && !m.at(m.settingsIn(dropIn)["dir"]).isLocked
}

// dirOf is the function current of operations.sh.
func (w *fakeSite) dirOf(m *fakeMachine) string {
	recorded := m.settingsIn(recordedDir)["dir"]
	if d := m.at(recorded); d.store != nil && !d.isLocked || w.has("only the recorded directory counts") {
		return recorded
	}
	return m.dir()
}

func (w *fakeSite) look(m *fakeMachine) string {
	lines := []string{
		"state inactive", "dir " + w.dirOf(m), "program sierradb " + m.program + " (go)",
		"checksum " + setup.Checksum([]byte(m.program)) + " sierradb",
		"checksum " + setup.Checksum([]byte(m.files.Users)) + " users",
		"checksum " + m.files.Revisions.Files["cluster.secret"] + " cluster.secret",
	}
	if m.isRunning {
		lines[0] = "state active"
	}
	if m.lacksDisk {
		lines = append(lines, "unmounted")
	}
	for _, path := range slices.Sorted(maps.Keys(m.dirs)) {
		d := m.dirs[path]
		for word, holds := range map[string]bool{"store": d.store != nil, "locked": d.isLocked, "used": *d != fakeDir{}} {
			if holds {
				lines = append(lines, word+" "+path)
			}
		}
	}
	files := map[string]string{"restore": m.plan, "users": m.files.Users, "revisions": m.files.Revisions.String()}
	if recorded := m.settingsIn(recordedSettings); recorded != nil {
		settings, _ := json.Marshal(recorded)
		files["sierradb.toml"] = string(settings)
	}
	for name, text := range files {
		lines = append(lines, name+" "+base64.StdEncoding.EncodeToString([]byte(text)))
	}
	return strings.Join(lines, "\n")
}

const fakeStoreKiB = 100 << 10

// operate runs an operation on a machine, or only its first half. It reports whether that has succeeded.
func (w *fakeSite) operate(m *fakeMachine, c call, isHalf bool) (output string, ok bool) {
	if c.operation != "look" && c.operation != "peek" && c.token != m.planLine(0) && !w.has("no token is checked") {
		return "", false
	}
	defer w.observe()
	switch c.operation {
	case "look", "peek":
		return w.look(m), true
	case "room":
		free, taken := 10*fakeStoreKiB, 0
		if m.isFull {
			free = fakeStoreKiB * 11 / 10
		}
		if m.at(c.args[0]).store != nil {
			taken = fakeStoreKiB
		}
		return fmt.Sprintln(11*fakeStoreKiB, free, taken, 0), true
	case "download":
		return m.program, true
	case "upload":
		if !isHalf {
			m.staged = string(c.input)
		}
	case "install":
		return w.install(m, c, isHalf)
	case "service":
		return "", w.service(m, c.args[0])
	case "note":
		if !isHalf {
			m.plan = strings.Join(c.args, "\n") + "\n"
		}
	case "lock":
		m.at(c.args[0]).isLocked = true
		m.isRunning = m.isRunning && isHalf
	case "unlock":
		m.at(c.args[0]).isLocked = false
	case "tool":
		return w.tool(m, c, isHalf)
	case "discard":
		d := m.at(c.args[0])
		if c.args[0] == w.dirOf(m) || d.isLocked {
			return "", false
		}
		w.check(d.store == nil || !d.store.hasServed, "a store that has served is discarded on %s", m.host)
		*d = fakeDir{hasRest: isHalf && *d != fakeDir{}}
	case "delete":
		d := m.at(c.args[0])
		if isInside(w.dirOf(m), c.args[0]) || !d.isLocked {
			return "", false
		}
		w.check(d.store == nil || d.store != w.current, "the current store is deleted on %s", m.host)
		*d = fakeDir{isLocked: isHalf}
	default:
		panic("no operation is called " + c.operation)
	}
	return "", true
}

func (w *fakeSite) service(m *fakeMachine, verb string) bool {
	m.isEnabled = verb == "enable" || m.isEnabled && verb != "disable"
	if verb == "restart" {
		w.check(w.isSettled(w.current), "%s is restarted while the cluster is not settled", m.host)
		w.settlesAt = time.Now().Add(time.Second)
	}
	if verb == "restart" || !m.isRunning {
		m.release = m.program
	}
	m.isRunning = verb != "disable" && m.mayStart()
	return m.isRunning || verb == "disable"
}

func (w *fakeSite) install(m *fakeMachine, c call, isHalf bool) (string, bool) {
	program := m.program
	if setup.Checksum([]byte(program)) != c.args[0] {
		program = m.staged
	}
	if setup.Checksum([]byte(program)) != c.args[0] {
		return "needs the program\n", true
	}
	var files installation
	json.Unmarshal(c.input, &files)
	dir, has := files.Settings["dir"], m.files.Revisions
	if len(has.IDs) > 0 && !slices.Contains(files.Revisions.IDs, has.IDs[len(has.IDs)-1]) {
		if !maps.Equal(has.Files, files.Revisions.Files) && !w.has("no revision is checked") {
			return "", false
		}
		files.Revisions = has
	}
	old := w.dirOf(m)
	isLeaving := old != "" && old != dir && (m.isRunning || m.at(old).store != nil && !m.at(old).isLocked)
	store := m.at(dir).store
	if isLeaving || m.planLine(1) != "" && m.planLine(1) != dir ||
		store != nil && strconv.Itoa(store.buckets) != files.Settings["bucket.count"] {
		return "", false
	}
	writes := m.writesOf(files, program)
	if isHalf {
		writes = writes[:cmp.Or(w.cutAfter, 2)]
	}
	for _, write := range writes {
		write()
	}
	return m.host + ": changed\n", true
}

// installWrites is the length of the result of writesOf.
const installWrites = 7

// writesOf returns the steps of the function place_all of the script install.
func (m *fakeMachine) writesOf(files installation, program string) []func() {
	return []func(){
		func() { m.files.Revisions = files.Revisions },
		func() { m.files.Users = files.Users },
		func() {
			m.behind = map[string]map[string]string{
				dropIn: m.settingsIn(dropIn), recordedSettings: m.settingsIn(recordedSettings),
				recordedDir: m.settingsIn(recordedDir),
			}
			m.files.Settings = files.Settings
		},
		func() { m.program, m.staged = program, "" },
		func() { delete(m.behind, dropIn) },
		func() { delete(m.behind, recordedSettings) },
		func() { delete(m.behind, recordedDir) },
	}
}

// tool stands in for sierradb-run. The ends of a fake directory have its events as the last entry of bucket 0.
func (w *fakeSite) tool(m *fakeMachine, c call, isHalf bool) (string, bool) {
	flags := make(map[string]string)
	for _, arg := range c.args {
		name, value, _ := strings.Cut(strings.TrimPrefix(arg, "--set="), "=")
		flags[name] = value
	}
	_, isCheck := flags["--check"]
	last := m.at(c.args[len(c.args)-1])
	switch c.args[0] {
	case "config":
		return "", !m.failsCheck
	case "stats":
		s := last.store
		if s == nil || m.isRunning && last == m.own() {
			return "", false
		}
		return fmt.Sprintf(`{"cluster_id":"00000000-0000-0000-0000-000000000001","node":%d,"buckets":%d,"partitions":64,`+
			`"replication_factor":%d,"replicas":[{"last_entry":%d,"voters":[[0]]}]}`+"\n", last.index, s.buckets, s.factor,
			s.events), true
	case "restore":
		source := w.archives[c.args[len(c.args)-2]]
		if source == nil || *last != (fakeDir{}) || flags["--before"] == unknownID {
			return "", false
		}
		count, _ := strconv.Atoi(flags["bucket.count"])
		if _, acceptsLoss := flags["--accept-loss"]; count%source.buckets != 0 && !acceptsLoss {
			return "", false // the groups would be lost
		}
		if isCheck {
			size := (fakeStoreKiB + w.trimmedKiB) << 10
			return fmt.Sprintf(`{"buckets":%d,"partitions":64,"bytes":%d}`, source.buckets, size), true
		}
		last.hasRest = isHalf
		if !isHalf {
			last.store = &fakeStore{events: source.archived, buckets: max(count, source.buckets)}
		}
		return "", true
	}
	s := m.at(flags["dir"]).store
	if s != nil && s.members != nil {
		return "belongs to a cluster already", true
	}
	_, isProved := flags["--ends"]
	if s == nil || isHalf || flags["bucket.count"] != strconv.Itoa(s.buckets) ||
		isProved && !strings.Contains(string(c.input), fmt.Sprintf(`"last_entry":%d,`, s.events)) {
		return "", false
	}
	s.factor, _ = strconv.Atoi(flags["replication.factor"])
	s.members = []*fakeMember{{host: m.host}}
	return "is node 0 of a new cluster", true
}
