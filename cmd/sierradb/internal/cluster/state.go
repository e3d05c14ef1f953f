package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"sierradb/client"
	"sierradb/internal/health"
)

// State is what the procedures need of a reply to ECLUSTER STATE.
type State struct {
	Address string // at which the node was asked
	Self    int    // the index of that node
	Members []Member
	Factor  int

	IsSettled bool     // as for "sierradb status --wait"
	Verdict   string   // for messages
	Lacking   int      // buckets that lack replicas, which a settled cluster may have
	Blocked   []string // why moves are blocked, each with its remedy

	HasArchive   bool
	Archive      string // its location; "" while unknown
	ArchiveWorks bool
	ArchiveAge   time.Duration
}

// A Member is a node as the cluster knows it.
type Member struct {
	Index    int
	ID       string
	Host     string // at which clients reach it
	Release  string // that it runs
	IsUp     bool
	IsActive bool // it is not being drained
}

func (s State) member(is func(Member) bool) (Member, bool) {
	if i := slices.IndexFunc(s.Members, is); i >= 0 {
		return s.Members[i], true
	}
	return Member{}, false
}

func (s State) upCount() int {
	return len(slices.DeleteFunc(slices.Clone(s.Members), func(n Member) bool { return !n.IsUp }))
}

// askEvery is the pause between two questions while a procedure waits.
const askEvery = 250 * time.Millisecond

// ask returns the state as the first of some machines tells it that answers at one of some ports.
func (o *Operator) ask(machines []*machine, ports []string) (State, error) {
	var failure error
	for _, port := range ports {
		for _, m := range machines {
			address := net.JoinHostPort(m.host, port)
			state, err := o.State(address)
			if err == nil {
				state.Address = address
				return state, nil
			}
			if failure == nil || errors.Is(err, client.ErrLoading) {
				failure = fmt.Errorf("%s: %w", address, err)
			}
		}
	}
	return State{}, cmp.Or(failure, errors.New("no node runs"))
}

// askRunning refuses if nodes run and none can be asked. Its state has no members if no node serves yet.
func (o *Operator) askRunning(machines []*machine) (state State, err error) {
	machines = slices.DeleteFunc(slices.Clone(machines), func(m *machine) bool { return !m.isRunning })
	if len(machines) == 0 {
		return State{}, nil
	}
	for range 8 { // a node that systemd has just started needs a moment
		if state, err = o.ask(machines, o.Cluster.ClientPorts); err == nil || errors.Is(err, client.ErrLoading) {
			return state, nil
		}
		time.Sleep(askEvery)
	}
	return state, fmt.Errorf("the server runs on %s, but can't be asked: %w. Nothing has been changed. This command "+
		"needs the client port and admin.password. If the servers are broken, see their logs, or stop each with "+
		"'sierradb cluster on NODE systemctl stop sierradb'", hostsOf(machines), err)
}

// A wait that lasts tellAfter is explained, and again whenever its reason changes, but at most once in tellEvery.
const (
	tellAfter = time.Second
	tellEvery = 5 * time.Second
)

// await calls check until it returns nil, for at most some time. The errors of check say what to do.
func (o *Operator) await(limit time.Duration, check func() error) error {
	began := time.Now()
	for told, tellAt := "", tellAfter; ; time.Sleep(askEvery) {
		err := check()
		switch waited := time.Since(began); {
		case err == nil:
			return nil
		case waited >= limit:
			return fmt.Errorf("after waiting for %v: %w", limit, err)
		case waited >= tellAt && err.Error() != told:
			o.printf("waiting up to %v: %v", limit, err)
			if told == "" {
				o.printf("if this lasts, see 'sierradb cluster status' and 'sierradb cluster on NODE journalctl -u sierradb'")
			}
			told = err.Error()
			tellAt = waited + tellEvery
		}
	}
}

var errUnsettled = errors.New("does not find the cluster healthy")

// checkSettled returns nil if a machine finds the cluster settled.
func (o *Operator) checkSettled(m *machine, ports []string) error {
	state, err := o.ask([]*machine{m}, ports)
	return cmp.Or(err, state.checkSettled(m.host))
}

func (s State) checkSettled(host string) error {
	if s.IsSettled {
		return nil
	}
	return fmt.Errorf("%s %w: %s", host, errUnsettled, s.explain())
}

// explain returns why the cluster is not settled, and the remedies that are known.
func (s State) explain() string {
	clauses := append([]string{s.Verdict}, s.Blocked...)
	if n, found := s.member(func(n Member) bool { return n.IsActive && !n.IsUp }); found {
		clauses = append(clauses, fmt.Sprintf("if node %d is lost for good, as after a dead disk, interrupt this command, "+
			"and run 'sierradb cluster retire %[1]d'", n.Index))
	}
	if strings.Contains(s.Verdict, health.ReplicaFailed) {
		clauses = append(clauses, "if that disk is dead, interrupt this command, and see Replace a node in "+
			"docs/operating/cluster.md")
	}
	return strings.Join(clauses, "; ")
}

// awaitSettled waits until each machine finds the cluster settled. A node knows only of those that have joined.
func (o *Operator) awaitSettled(ports []string, machines ...*machine) error {
	for _, m := range machines {
		if err := o.await(o.Patience, func() error { return o.checkSettled(m, ports) }); err != nil {
			return err
		}
	}
	return nil
}

// awaitPoint waits until the archive works, and has all that was acknowledged before the call.
func (o *Operator) awaitPoint(machines []*machine, isEnough func(State) bool) error {
	interval, err := time.ParseDuration(o.Cluster.Settings["backup.interval_ms"])
	if err != nil {
		return err
	}
	began := time.Now()
	return o.await(2*interval+time.Minute, func() error {
		waited := time.Since(began)
		state, err := o.ask(machines, o.Cluster.ClientPorts)
		if err == nil && (state.ArchiveAge >= waited || !state.HasArchive || !isEnough(state)) {
			return errors.New("the archive has yet to show that it works and has the latest events")
		}
		return err
	})
}
