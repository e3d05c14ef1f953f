package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/internal/setup"
)

// A fakeSite has machines, their stores and archives, and clients. It checks the invariants after each operation.
type fakeSite struct {
	machines []*fakeMachine
	archives map[string]*fakeStore
	current  *fakeStore // the last one that has begun to serve

	acknowledged int
	mayLose      bool      // the operator has given --no-proof
	settlesAt    time.Time // when a restarted node has caught up
	isUnaskable  bool      // the operator does not reach the client port
	cutAfter     int       // so many writes of an installation, if that is cut short; 0 for two
	trimmedKiB   int       // of events that only the archives still have

	bug        string
	violations []string

	calling   sync.Mutex // for the calls of status
	calls     []call
	intercept func(c call, do func(isHalf bool) error) error // gets each call in its place, if it is set
	output    strings.Builder
}

// A fakeStore is one cluster. Each of its nodes has all events, or no replica at all.
type fakeStore struct {
	events, archived int
	buckets, factor  int
	members          []*fakeMember // nil before create-cluster
	hasServed        bool
}

type fakeMember struct {
	host                 string
	isDrained, isRemoved bool
	isEmpty              bool // its disk has been too full for replicas
}

// A call is one use of the [World].
type call struct {
	host, operation, token string
	args                   []string
	input                  []byte
}

func (c call) String() string {
	return fmt.Sprintf("%s %s %.40s", c.host, c.operation, strings.Join(c.args, " "))
}

func (w *fakeSite) has(bug string) bool { return w.bug == bug }

func (w *fakeSite) check(holds bool, format string, args ...any) {
	if !holds {
		w.violations = append(w.violations, fmt.Sprintf(format, args...))
	}
}

func (w *fakeSite) machine(host string) *fakeMachine {
	return w.machines[slices.IndexFunc(w.machines, func(m *fakeMachine) bool { return m.host == host })]
}

func (m *fakeMachine) serves() *fakeStore {
	if m.isDead || !m.isRunning {
		return nil
	}
	return m.own().store
}

func (w *fakeSite) isUp(s *fakeStore, index int) bool {
	m := w.machine(s.members[index].host)
	return m.serves() == s && m.own().index == index
}

// count returns how many members of a store hold replicas, and how many of those are up.
func (w *fakeSite) count(s *fakeStore) (all, up int) {
	for i, n := range s.members {
		if n.isDrained || n.isEmpty {
			continue
		}
		all++
		if w.isUp(s, i) {
			up++
		}
	}
	return all, up
}

func (w *fakeSite) hasQuorum(s *fakeStore) bool {
	all, up := w.count(s)
	return 2*up > all
}

func (w *fakeSite) isSettled(s *fakeStore) bool {
	for i, n := range s.members {
		if !n.isDrained && !w.isUp(s, i) {
			return false
		}
	}
	return !time.Now().Before(w.settlesAt)
}

// observe notes which store serves, and lets empty nodes join it.
func (w *fakeSite) observe() {
	for _, m := range w.machines {
		s := m.serves()
		if s != nil && s.members != nil && s.members[m.own().index].isRemoved {
			m.isRunning = false
		}
		if s == nil || !w.hasQuorum(s) || s == w.current {
			continue
		}
		w.check(!s.hasServed, "a replaced store serves again on %s", m.host)
		w.check(w.mayLose || s.events == w.acknowledged, "a store with %d of %d events serves", s.events, w.acknowledged)
		w.check(w.mayLose || w.current == nil || s.factor == w.current.factor, "the replication factor has changed")
		s.hasServed = true
		w.current = s
		w.archives[w.archiveOf(s)] = s
	}
	for _, m := range w.machines {
		if s := w.current; s != nil && w.hasQuorum(s) && !m.isDead && m.isRunning && m.own().store == nil {
			*m.own() = fakeDir{store: s, index: len(s.members)}
			s.members = append(s.members, &fakeMember{host: m.host, isEmpty: true})
		}
		if s := m.serves(); s != nil && s.members != nil && w.hasQuorum(s) && !m.isFull {
			s.members[m.own().index].isEmpty = false
		}
	}
}

func (w *fakeSite) archiveOf(s *fakeStore) string { return fmt.Sprintf("s3://events/%p", s) }

// appendEvents lets clients try each node. The archive gets their events only at the next question.
func (w *fakeSite) appendEvents() {
	for _, m := range w.machines {
		if s := m.serves(); s != nil && w.hasQuorum(s) {
			w.check(s == w.current, "two stores take appends")
			s.events++
			w.acknowledged++
		}
	}
}

func (w *fakeSite) reboot() {
	for _, m := range w.machines {
		m.isRunning = m.isEnabled && (m.mayStart() || w.has("a locked node starts at its boot"))
	}
	w.observe()
}

var errSilent = errors.New("does not answer")

// perform passes a call through the planted bug and the injected fault.
func (w *fakeSite) perform(c call, do func(isHalf bool) error) error {
	w.calls = append(w.calls, c)
	alive := func(isHalf bool) error {
		if c.host != "" && w.machine(c.host).isDead {
			return errSilent
		}
		return do(isHalf)
	}
	if w.intercept != nil {
		return w.intercept(c, alive)
	}
	return alive(false)
}

// A fakeCopy is one copy of the cluster's directory, and the [World] of whoever works with it.
type fakeCopy struct {
	*fakeSite
	installation
	program string
	secret  string
	known   []string
	refuses bool // to confirm

	handoverEnds time.Time // until then, the nodes do not find the cluster settled
}

func (d *fakeCopy) clone() *fakeCopy {
	other := *d
	other.Settings = maps.Clone(d.Settings)
	return &other
}

func (d *fakeCopy) Run(host, operation, token string, args []string, input []byte) (output string, _ error) {
	if operation == "peek" {
		d.calling.Lock()
		defer d.calling.Unlock()
	}
	c := call{host, operation, token, args, input}
	if !d.plant(&c) {
		return "", nil
	}
	err := d.perform(c, func(isHalf bool) error {
		var ok bool
		if output, ok = d.operate(d.machine(host), c, isHalf); !ok {
			return errRefused
		}
		return nil
	})
	if err != nil {
		return "", err
	}
	return output, nil
}

// send calls do with the store of a node that answers at its client port.
func (d *fakeCopy) send(address, command string, do func(*fakeMachine, *fakeStore) error) error {
	host, _, _ := net.SplitHostPort(address)
	return d.perform(call{host: host, operation: command}, func(bool) error {
		switch m := d.machine(host); {
		case d.isUnaskable || !m.isRunning:
			return errors.New("connection refused")
		case m.serves() == nil:
			return client.ErrLoading
		default:
			return do(m, m.serves())
		}
	})
}

func (d *fakeCopy) State(address string) (state State, _ error) {
	err := d.send(address, "STATE", func(m *fakeMachine, s *fakeStore) error {
		state = State{
			Self: m.own().index, Factor: s.factor, IsSettled: d.isSettled(s) || d.has("roll does not wait"),
			Verdict: "degraded", HasArchive: true, Archive: d.archiveOf(s), ArchiveAge: time.Hour,
		}
		if time.Now().Before(d.handoverEnds) {
			state.IsSettled = false
		}
		if d.hasQuorum(s) {
			s.archived = s.events
			state.ArchiveWorks = true
			state.ArchiveAge = 0
		}
		for i, n := range s.members {
			if !n.isRemoved {
				state.Members = append(state.Members, Member{
					i, fmt.Sprintf("%p", n), n.host, d.machine(n.host).release, d.isUp(s, i), !n.isDrained,
				})
			}
			if n.isEmpty && !n.isDrained {
				state.Lacking = s.buckets
				state.Blocked = []string{"other disks would be too full; make room"}
			}
		}
		return nil
	})
	return state, err
}

func (d *fakeCopy) Events(address string, _ int) (events int64, _ error) {
	err := d.send(address, "EPSEQ", func(_ *fakeMachine, s *fakeStore) error {
		events = int64(s.events)
		return nil
	})
	return events, err
}

// Lacks knows the one event storedID.
func (d *fakeCopy) Lacks(address, id string) bool {
	return d.send(address, "EGET", func(*fakeMachine, *fakeStore) error { return nil }) == nil && id != storedID
}

// The archives also have trimmedID, but not unknownID.
const (
	storedID  = "550e8400-e29b-41d4-a716-446655440000"
	trimmedID = "550e8400-e29b-41d4-a716-446655440001"
	unknownID = "550e8400-e29b-41d4-a716-446655440002"
)

func (d *fakeCopy) Change(address, subcommand string, index int) error {
	return d.send(address, subcommand, func(_ *fakeMachine, s *fakeStore) error {
		if index >= len(s.members) || !d.hasQuorum(s) || subcommand == "REMOVE" && !s.members[index].isDrained {
			return client.ErrInvalidArg
		}
		s.members[index].isDrained = true
		s.members[index].isRemoved = s.members[index].isRemoved || subcommand == "REMOVE"
		d.observe()
		return nil
	})
}

func (d *fakeCopy) checksums() setup.Checksums {
	sums := setup.SettingsChecksums(d.Settings)
	sums["users"] = setup.Checksum([]byte(d.Users))
	sums["cluster.secret"] = setup.Checksum([]byte(d.secret))
	if d.program != "" {
		sums[setup.ProgramFile] = setup.Checksum([]byte(d.program))
	}
	return sums
}

func (d *fakeCopy) cluster() setup.Cluster {
	return setup.Cluster{
		Nodes: strings.Split(d.Settings["cluster.join"], ","), Known: d.known, ClientPorts: []string{"9090"},
		Settings: maps.Clone(d.Settings), Users: d.Users,
	}
}

// Setup has the real rules for revisions. If it is cut short, it has written only the settings.
func (d *fakeCopy) Setup(r setup.Request) (report setup.Report, _ error) {
	err := d.perform(call{operation: "setup"}, func(isHalf bool) (err error) {
		next := d.clone()
		for _, s := range r.Settings {
			next.Settings[s.Key] = strings.Trim(s.Literal, `"`)
		}
		before := next.checksums()
		if r.Program != nil {
			next.program = string(r.Program)
		}
		if d.has("no revision is checked") {
			r.Installed = nil
		}
		if next.Revisions, err = d.Revisions.Next(before, next.checksums(), r.Installed, r.Force); err != nil {
			return err
		}
		d.Settings = next.Settings
		if !isHalf {
			*d = *next
		}
		report = setup.Report{Cluster: d.cluster(), Files: d.Revisions.Files}
		return nil
	})
	return report, err
}

func (d *fakeCopy) ReadCopy() (setup.Copy, error) {
	return setup.Copy{Revisions: d.Revisions, Files: d.checksums()}, nil
}

func (d *fakeCopy) ReadFile(name string) ([]byte, error) {
	switch {
	case name != setup.ProgramFile:
		return json.Marshal(d.installation)
	case d.program == "":
		return nil, fs.ErrNotExist
	}
	return []byte(d.program), nil
}

func (d *fakeCopy) OwnProgram() ([]byte, error) { return []byte("new"), nil }

var errNotConfirmed = errors.New("not confirmed")

func (d *fakeCopy) Confirm() error {
	if d.refuses {
		return errNotConfirmed
	}
	return nil
}

// A verb is a command line.
type verb func(*Operator) error

// errKilled ends a run at once, as Ctrl-C does.
var errKilled = errors.New("killed")

func (d *fakeCopy) run(v verb) (err error) {
	printed := d.output.Len()
	defer func() {
		if r := recover(); r == errKilled {
			err = errKilled
		} else if r != nil {
			panic(r)
		}
		fmt.Fprintln(&d.output, "=>", err)
		d.checkAdvice(d.output.String()[printed:])
	}()
	return v(&Operator{
		World: d, Dir: "production", Cluster: d.cluster(), Patience: 2 * time.Second, Out: &d.output,
		ReadSettings: func(_ string, text []byte) (values map[string]string, err error) {
			err = json.Unmarshal(text, &values)
			return values, err
		},
	})
}

func (d *fakeCopy) must(verbs ...verb) {
	for _, v := range verbs {
		err := d.run(v)
		d.check(err == nil, "a command without a fault has failed: %v", err)
	}
}

const (
	dir1 = "/var/lib/sierradb/1"
	dir2 = "/var/lib/sierradb/2"
	dir3 = "/var/lib/sierradb/3"
)

func push(hosts ...string) verb { return func(o *Operator) error { return o.Push(hosts, nil) } }
func retire(name string) verb   { return func(o *Operator) error { return o.Retire(name) } }
func clean(dir string) verb     { return func(o *Operator) error { return o.Clean(dir) } }
func restore(r Restore) verb    { return func(o *Operator) error { return o.Restore(r) } }

var (
	start  verb = (*Operator).Start
	roll   verb = (*Operator).Roll
	cancel verb = (*Operator).Cancel
	split       = restore(Restore{Dir: dir2, Flags: []string{"--set=bucket.count=8"}, Buckets: 8})
)

// newFakeCluster returns the directory of a running cluster that has events, and the factor 3 from ECLUSTER FACTOR.
func newFakeCluster(hosts ...string) *fakeCopy {
	w := &fakeSite{archives: make(map[string]*fakeStore)}
	for _, host := range hosts {
		w.machines = append(w.machines, &fakeMachine{host: host, dirs: make(map[string]*fakeDir)})
	}
	d := &fakeCopy{fakeSite: w, known: hosts, installation: installation{Users: "admin a\n", Settings: map[string]string{
		"dir": dir1, "bucket.count": "4", "partition.count": "64", "replication.factor": "1",
		"backup.to": "s3://events", "backup.interval_ms": "1s", "cluster.join": strings.Join(hosts, ","),
	}}}
	d.must(push())
	w.machines[0].own().store = &fakeStore{buckets: 4, factor: 3, members: []*fakeMember{{host: hosts[0]}}}
	d.must(start)
	w.appendEvents()
	return d
}

// leaveOut takes a machine out of cluster.join.
func (d *fakeCopy) leaveOut(host string) {
	others := slices.DeleteFunc(d.cluster().Nodes, func(other string) bool { return other == host })
	d.Settings["cluster.join"] = strings.Join(others, ",")
}

// checkHealthy wants all machines of the directory in one settled cluster, without an unfinished restore.
func (d *fakeCopy) checkHealthy() {
	for _, host := range d.cluster().Nodes {
		m := d.machine(host)
		d.check(m.serves() == d.current && m.dir() == d.Settings["dir"], "%s does not serve the cluster's store", host)
		d.check(m.isEnabled && !m.own().isLocked, "%s would not start at its next boot", host)
	}
	d.check(d.isSettled(d.current), "the cluster is not settled")
	d.check(d.mayLose || d.current.events == d.acknowledged, "events are lost")
}
