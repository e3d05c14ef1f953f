package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"sierradb/internal/base/shell"
)

// A restore writes the store into a new data directory on the same disk, and so needs space for two stores. Its proof
// that the new store has every event holds only while no old node takes appends. So it first locks each old directory
// with a file, and the systemd unit refuses to start while that file exists. The stage decided is recorded before
// anything is installed, so cancel never has to install the old files again, and can skip a dead machine.
//
// Two runs must not restore one cluster at once, but a lock could be left behind by a run that dies. Instead, a run
// replaces the plan on each machine by compare-and-set, and each operation names the plan that it belongs to. So an
// earlier run can do nothing more once a later one has stored its plan, not even by a call that arrives late.
//
// The number of a run is above those of all plans that it finds, and at least the present time. The time matters after
// a lost site: a run at the new site can't see the plans on the lost machines, but must be the newer one if they
// return.

// A stage says how far a restore has come.
//
//	begun ──> decided ──> finished
//	  └─────> cancelled
type stage int

const (
	none stage = iota
	// begun: nodes may be locked in Old. No node has New as its directory, so New may be deleted, and Old may run again.
	// A repeat starts over, and so proves again that nothing is lost.
	begun
	// decided: all nodes are locked in Old, and the first one has the new cluster in New. There is no way back.
	decided
	finished
	cancelled
)

// A plan is the state of the last restore. Each machine has it in a file, whose first line is its token. A run replaces
// a plan only if that is still the one which it has seen, and writes to all machines before it acts on the new stage.
type plan struct {
	Run   int64  `json:"run"` // grows each time that a restore begins or a cancel takes it over
	ID    string `json:"id"`  // tells apart two runs with the same number
	Stage stage  `json:"stage"`

	Old        string   `json:"old"`
	New        string   `json:"new"`
	Source     string   `json:"source"`
	Flags      []string `json:"flags"` // of "sierradb restore"
	NoProof    bool     `json:"no_proof"`
	WasRunning bool     `json:"was_running"`

	// These are known once the plan is decided. The factor may be known earlier.
	First      string `json:"first"`
	Buckets    int    `json:"buckets"`
	Partitions int    `json:"partitions"`
	Factor     int    `json:"factor"`
}

func (p plan) token() string {
	if p.Stage == none {
		return ""
	}
	return fmt.Sprintf("%d-%s-%d", p.Run, p.ID, p.Stage)
}

func (p plan) isOpen() bool { return p.Stage == begun || p.Stage == decided }

func (p plan) isAfter(other plan) bool {
	return cmp.Or(cmp.Compare(p.Run, other.Run), cmp.Compare(p.Stage, other.Stage)) > 0
}

// dir returns the only directory in which nodes may run at this stage.
func (p plan) dir() string {
	switch p.Stage {
	case none:
		return "none"
	case decided, finished:
		return p.New
	}
	return p.Old
}

// settings returns what a decided plan changes in node.toml.
func (p plan) settings() map[string]string {
	return map[string]string{
		"dir": p.New, "bucket.count": strconv.Itoa(p.Buckets), "partition.count": strconv.Itoa(p.Partitions),
		"replication.factor": strconv.Itoa(p.Factor),
	}
}

// command returns the command line that repeats the restore.
func (p plan) command() string {
	words := []string{"sierradb cluster restore", p.New}
	if p.NoProof {
		words = append(words, "--no-proof")
	}
	for _, flag := range p.Flags {
		words = append(words, shell.Word(flag))
	}
	return strings.Join(words, " ")
}

func (p plan) unfinished() error {
	if p.Stage == decided {
		return fmt.Errorf("the restore to %s is unfinished, and it is too late to cancel it. Finish it with: %s", p.New,
			p.command())
	}
	return fmt.Errorf("the restore to %s is unfinished, so nodes may be stopped. Run 'sierradb cluster cancel' to go "+
		"back to %s, or repeat: %s", p.New, p.Old, p.command())
}

// note writes a plan to machines, up to the first error.
func (o *Operator) note(p plan, machines ...*machine) error {
	fields, err := json.Marshal(p)
	if err != nil {
		return err
	}
	installable := "" // the script install reads this line
	if p.isOpen() {
		installable = p.dir()
	}
	for _, m := range machines {
		if m.plan.token() == p.token() {
			continue
		}
		if err := o.do(m, "note", p.token(), installable, string(fields)); err != nil {
			return err
		}
		m.plan = p
	}
	return nil
}

// mayDiscard reports whether a directory was made by this restore while that could still be cancelled.
func (p plan) mayDiscard(dir string) bool { return p.isOpen() && p.New == dir }
