// Package logging writes the log of a node in production. Actors don't log: they pass facts to their hooks, and the
// [EventLogger] decides which facts an operator should know, in which words, and how often.
package logging

import (
	"cmp"
	"errors"
	"log/slog"
	"path"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/index"
	"sierradb/core/journal"
	"sierradb/core/status"
	"sierradb/internal/base/guard"
	"sierradb/internal/base/mail"
	"sierradb/internal/recovery/archive"
	"sierradb/node/internal/archiver"
	"sierradb/node/internal/idle"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// Meter is the part of node.Meter that the logger calls.
type Meter interface {
	Served(*fact.Served)
	ArchiveLost()
	Expired()
	LeaderChanged()
	Repaired()
	Trimmed(events uint64)
}

// EventLogger is the Hooks of production: it logs what actors observe and an operator
// should know. Safe for concurrent use.
type EventLogger struct {
	actor.NoHooks
	log     *slog.Logger
	meter   Meter         // may be nil
	ballast int64         // see New
	served  atomic.Uint64 // commands that were answered
	removed chan struct{} // closed when a map says that this node is
	remove  sync.Once
	accepts chan struct{} // has a value once a bucket is added to accepted

	mistakes  sync.Map // has each guard.Warning that was logged
	summaries summaries

	mu      sync.Mutex // guards the fields below
	corrupt map[corruptPlace]bool
	latest  map[string]time.Time // when corruption of a file was logged
	// accepted are the buckets for whose repair an operator has accepted a loss.
	accepted map[event.BucketID]bool

	indexesLogged int64 // the size of the indexes at the last warning about it
	deletionsFull bool  // as it was last reported

	faults map[string]time.Time // when a fault of a module was logged, by its command
	full   map[string]time.Time // when a full group was logged, by its name

	archiveFailedAt time.Time // when a failure of the archive was logged; zero if its end was logged since
	archiveWarnedAt map[status.ArchiveWarning]time.Time

	loginsSince    time.Time // when the present loginsEvery began
	logins         int       // refused since then
	loginsUnlogged int       // refused since the last line
}

type corruptPlace struct {
	file   string
	offset int64
}

// corruptMax is how many corrupt places are remembered. Beyond it all may be logged once
// more.
const corruptMax = 1 << 12

// headroom is what the limit of the Go runtime leaves free: that counts neither the program's own file, nor the large
// events that are allocated while it collects.
const headroom = 64 << 20

// corruptEvery is how long nothing is logged of other corrupt places in the same file: of a large corrupt range, each
// read finds another part.
const corruptEvery = 10 * time.Second

// New returns a logger. meter may be nil. ballast is how many bytes the node allocates and never touches: the logger
// adds them when it sets the memory limit of the Go runtime.
func New(log *slog.Logger, meter Meter, ballast int64) *EventLogger {
	return &EventLogger{log: log, meter: meter, ballast: ballast,
		summaries: summaries{log: log, recent: make(map[routine]*routineWork)},
		removed:   make(chan struct{}), accepts: make(chan struct{}, 1),
		accepted: make(map[event.BucketID]bool), faults: make(map[string]time.Time),
		archiveWarnedAt: make(map[status.ArchiveWarning]time.Time),
		corrupt:         make(map[corruptPlace]bool), latest: make(map[string]time.Time)}
}

// Observe logs a fact. The most frequent ones, which are not logged, come first.
func (j *EventLogger) Observe(observed any) {
	switch f := observed.(type) {
	case *fact.Applied, *idle.Outcome:
	case *fact.Served:
		j.served.Add(1)
		if j.meter != nil {
			j.meter.Served(f)
		}
	case *fact.LoginRefused:
		j.loginRefused(f, time.Now())
	case *fact.ModuleFault:
		j.moduleFault(f, time.Now())
	case *mail.Dropped:
		j.log.Error("an internal request was lost, so some work may never end: restart the node, and report this bug",
			"from", f.From.String(), "to", f.To.String(), "kind", f.Kind)
	case *guard.Hang:
		if j.isFaultDue(f.Command+" hangs", time.Now()) {
			j.log.Error("a command module hangs: its connection and a graceful shutdown wait for it", "command", f.Command)
		}
	case *guard.Warning:
		j.likelyMistake(*f)
	case *archiver.Leaving:
		j.archiveLeft(f)
	case *archive.Unfinished:
		j.archiveUnfinished(f)
	case *archive.Lost:
		if j.meter != nil {
			j.meter.ArchiveLost()
		}
	case *status.ArchiveState:
		j.archiveChanged(f, time.Now())
	case *journal.Begun:
		j.log.Info("buckets share a journal until the next graceful shutdown")
	case *fact.FormatRaised:
		j.log.Warn("the data directory has a newer format now: releases that don't read it can no longer open the store",
			"format", f.Format)
	case *journal.Failed:
		j.log.Warn("the journal has failed: each bucket syncs its own log until the next restart", "error", f.Err)
	case *fact.ClientKilled:
		j.log.Info("connection killed", "id", f.Client.ID, "user", f.Client.User, "remote", f.Client.Address,
			"by_user", f.By.User, "by_remote", f.By.Address)
	case *fact.DeletionRecorded:
		j.log.Info("deletion", "command", f.Command, "stream", strings.Clone(f.Stream), "what", f.What, "user", f.User,
			committedAt(f.Committed))
	case *fact.MadeFinal:
		j.log.Warn("EDELETED with BACKUP has made all trims up to the position final, also those of a wrong retention "+
			"policy: to remove only erased events from the archive, send ERASED instead", "position", f.Position)
	case *fact.GroupChanged:
		j.log.Info("consumer group", "command", f.Command, "group", strings.Clone(f.Group), "what", f.What, "user", f.User)
	case *fact.ClientsDenied:
		if f.Err != nil {
			j.log.Error("no clients are served", "error", f.Err)
		} else {
			j.log.Warn("clients are served again, and need no password: no node has users any more")
		}
	case *fact.Leading:
		if f.Reason != "" {
			j.log.Info("this node leads the bucket now", "bucket", f.Bucket, "term", f.Term, "reason", f.Reason)
			if j.meter != nil {
				j.meter.LeaderChanged()
			}
		}
	case *fact.Forming:
		if f.Replacing {
			j.log.Info("waiting for a node of the cluster to admit this replacement")
		} else {
			j.log.Info("waiting for the other nodes of a new cluster", "missing", f.Missing, "refused", f.Refused)
		}
	case *fact.Repairing:
		j.log.Warn("bucket is corrupt: repairing it from other replicas", "bucket", f.Bucket, "read_mib", f.Bytes>>20)
	case *fact.IndexUpgraded:
		j.log.Info("an index file of an older format has been rebuilt", "bucket", f.Bucket, "files_left", f.Left)
	case *fact.Reading:
		j.log.Info("reading the whole log of a bucket, because index files are missing or the log is corrupt",
			"bucket", f.Bucket, "read_mib", f.Bytes>>20)
	case *fact.Scrubbed:
		j.summaries.add(routine{message: "the scrub has checked all files of buckets"}, f.Bucket)
	case *fact.Repaired:
		j.repaired(f)
	case *bucket.Rebuilt:
		j.repaired(&fact.Repaired{Bucket: f.Bucket, What: f.What})
	case *replica.Divergence:
		j.divergence(f)
	case *fact.Amnesia:
		j.amnesia(f)
	case *fact.Waiting:
		j.waiting(f)
	case *fact.LossAccepted:
		j.lossAccepted(f)
	case *fact.Leaderless:
		j.leaderless(f)
	case *fact.ClockOff:
		if f.Over {
			j.log.Info("the clocks of the nodes agree again", "node", f.Node)
		} else {
			j.log.Warn("the clock of another node differs: event timestamps may be wrong; synchronize the clocks with NTP",
				"node", f.Node, "ahead", time.Duration(f.Ahead).Round(time.Second).String())
		}
	case *fact.Joined:
		j.log.Info("this node has caught up with the others, and votes in all buckets")
	case *fact.NodeReplaced:
		j.log.Info("a permanently lost node has been replaced", "node", f.Node)
	case *fact.Halted:
		if f.Replaced {
			j.log.Error("this node was replaced by another one: stop it, its data directory is not used any more",
				"bucket", f.Bucket)
			return
		}
		j.log.Error("bucket is read-only until the server restarts", "bucket", f.Bucket, "reason", f.Reason)
	case *fact.Shortage:
		j.shortage(f)
	case *fact.MemoryShort:
		j.memoryShort(f)
	case *fact.MemoryNeeded:
		debug.SetMemoryLimit(f.Bytes + j.ballast - min(headroom, f.Bytes/5))
		j.memoryOutgrown(f)
	case *fact.Unreadable:
		j.unreadable(f)
	default:
		j.placement(observed)
	}
}

// Served returns how many commands the node has answered.
func (j *EventLogger) Served() uint64 { return j.served.Load() }

func (j *EventLogger) repaired(f *fact.Repaired) {
	j.log.Warn("bucket repair finished", "bucket", f.Bucket, "what", f.What)
	if j.meter != nil && !f.Failed {
		j.meter.Repaired()
	}
}

// shortage logs the beginning and the end of a shortage. The messages are constant, so that
// alerts can look for them.
func (j *EventLogger) shortage(f *fact.Shortage) {
	switch {
	case f.Err == nil:
		j.log.Info("bucket has enough space and files again", "bucket", f.Bucket)
	case errors.Is(f.Err, vfs.ErrOpenFiles) && f.Alone:
		j.log.Error("too many open files: bucket refuses appends that need a new file, reads continue (see ulimit -n)",
			"bucket", f.Bucket)
	case errors.Is(f.Err, vfs.ErrOpenFiles):
		j.log.Error("too many open files: this node may lack new events of the bucket, and needs others to serve "+
			"them (see ulimit -n)", "bucket", f.Bucket)
	case errors.Is(f.Err, vfs.ErrNoMemory):
		j.log.Error("out of memory: the system has none left for files, and appends to the bucket wait or are refused",
			"bucket", f.Bucket)
	case !f.Alone:
		j.log.Error("disk is full: this node may lack new events of the bucket, and needs others to serve them",
			"bucket", f.Bucket)
	default:
		j.log.Error("disk is full: bucket refuses appends, reads continue", "bucket", f.Bucket)
	}
}

// leaderless logs the beginning and the end of a time in which requests wait for a leader.
func (j *EventLogger) leaderless(f *fact.Leaderless) {
	if f.Buckets == 0 {
		j.log.Info("all buckets have a leader again")
		return
	}
	reason := cmp.Or(f.Reason, "an election has not ended")
	j.log.Error("buckets have no leader: they take no requests", "buckets", f.Buckets, "reason", reason)
}

// At most loginsMax refused logins are logged in loginsEvery, since anybody can cause them.
const (
	loginsMax   = 10
	loginsEvery = 10 * time.Second
)

func (j *EventLogger) loginRefused(f *fact.LoginRefused, now time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if now.Sub(j.loginsSince) >= loginsEvery {
		j.loginsSince, j.logins = now, 0
	}
	j.logins++
	if j.logins > loginsMax {
		j.loginsUnlogged++
		return
	}
	j.log.Warn("login refused", "user", cmp.Or(f.User, "(no such user)"), "remote", f.Address,
		"not_logged", j.loginsUnlogged)
	j.loginsUnlogged = 0
}

// faultEvery is how long no further fault of the same module is logged, since clients can repeat the command.
const faultEvery = 10 * time.Second

// moduleFault is called from the session's Step, so the stack shows where the module has panicked.
func (j *EventLogger) moduleFault(f *fact.ModuleFault, now time.Time) {
	if j.isFaultDue(f.Command, now) {
		j.log.Error("a command module has failed", "command", f.Command, "cause", f.Cause, "stack", string(debug.Stack()))
	}
}

// isFaultDue reports whether a fault should be logged now, and if so counts it as logged.
func (j *EventLogger) isFaultDue(fault string, now time.Time) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if latest, ok := j.faults[fault]; ok && now.Sub(latest) < faultEvery {
		return false
	}
	j.faults[fault] = now
	return true
}

// likelyMistake logs each warning once, since a correct program may cause it with every append.
func (j *EventLogger) likelyMistake(w guard.Warning) {
	if _, logged := j.mistakes.LoadOrStore(w, true); !logged {
		j.log.Warn("a request probably has a mistake", "caller", w.Caller, "cause", w.Cause)
	}
}

// memoryShort logs the beginning and the end of a time in which clients wait for memory.
func (j *EventLogger) memoryShort(f *fact.MemoryShort) {
	if f.Over {
		j.log.Info("clients no longer wait for memory", "budget", f.Budget, "lent", f.Lent)
		return
	}
	j.log.Warn("clients wait for memory", "budget", f.Budget, "lent", f.Lent, "waiting", f.Waiting)
}

// memoryOutgrown warns when the indexes take half of the limit, and again whenever they have grown by a quarter. They
// grow with the store, and no append is refused for that, so only the operator can make room. It also reports
// that deletions have reached their limit, since a retention policy has no client that could be told.
func (j *EventLogger) memoryOutgrown(f *fact.MemoryNeeded) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if f.DeletionsNeed > 0 && !j.deletionsFull {
		j.log.Error("deletions have used up their share of memory, and no further stream is trimmed: raise limits.memory",
			"above", f.DeletionsNeed)
	}
	j.deletionsFull = f.DeletionsNeed > 0
	if f.Limit == 0 || f.Indexes <= max(f.Limit/2, j.indexesLogged+j.indexesLogged/4) {
		return
	}
	j.indexesLogged = f.Indexes
	j.log.Warn("indexes and deletions take more than half of limits.memory: raise the setting",
		"bytes", f.Indexes, "limit", f.Limit)
}

// unreadable logs each corrupt place at most once, and other read errors each time.
func (j *EventLogger) unreadable(f *fact.Unreadable) {
	var d *event.CorruptionError
	if !errors.As(f.Err, &d) {
		j.log.Error("read failed", "error", f.Err)
		return
	}
	if j.isNews(corruptPlace{d.File, d.Offset}, time.Now()) {
		j.log.Error("stored data is corrupt", "file", d.File, "offset", d.Offset, "reason", d.Reason)
	}
}

// Found returns the corrupt places of logs that were logged. Index files are made anew.
func (j *EventLogger) Found() (places []event.CorruptionError) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for at := range j.corrupt {
		if path.Ext(at.file) != index.Ext {
			places = append(places, event.CorruptionError{File: at.file, Offset: at.offset})
		}
	}
	return places
}

// isNews says whether a corrupt place is to be logged, and takes it for logged then.
func (j *EventLogger) isNews(at corruptPlace, now time.Time) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if latest, ok := j.latest[at.file]; j.corrupt[at] || ok && now.Sub(latest) < corruptEvery {
		return false
	}
	if len(j.corrupt) >= corruptMax {
		clear(j.corrupt)
		clear(j.latest)
	}
	j.corrupt[at], j.latest[at.file] = true, now
	return true
}
