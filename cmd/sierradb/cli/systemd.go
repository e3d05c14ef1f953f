package cli

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/coreos/go-systemd/v22/journal"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/actor"
	"sierradb/node"
	"sierradb/node/peer"
)

// exitNoRestart is EX_CONFIG of sysexits.h, which the unit names in RestartPreventExitStatus.
const exitNoRestart = 78

// systemdNotifier returns how to send a state to systemd, or nil unless a unit of Type=notify has started the process.
func systemdNotifier() func(state string) error {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return nil
	}
	return func(state string) error {
		_, err := daemon.SdNotify(false, state)
		return err
	}
}

// notifyReady says that the node has done all that it can do alone, so that "systemctl start" returns. If a start
// waited for the other nodes, an operator who starts one after the other would wait for ever.
func (s *serverRun) notifyReady(status string) { s.notify(daemon.SdNotifyReady + "\nSTATUS=" + status) }

// statusEvery is how often the status for systemd is checked.
const statusEvery = time.Second

// watchStatus sends the status for systemd at once, and then whenever it changes. It agrees with /readyz. The caller
// does the notifying, so that no status follows the one that says that the server stops.
func (s *serverRun) watchStatus(ctx context.Context) <-chan string {
	if s.deps.notify == nil {
		return nil
	}
	statuses := make(chan string)
	go func() {
		for last, tick := "", time.Tick(statusEvery); ctx.Err() == nil; {
			status := "ready for clients"
			if why := s.srv.NotReady(ctx); why != "" {
				status = "waiting: " + why
			}
			if status != last {
				select {
				case statuses <- status:
					last = status
				case <-ctx.Done():
				}
			}
			select {
			case <-tick:
			case <-ctx.Done():
			}
		}
	}()
	return statuses
}

// watchdogPeriod returns the unit's WatchdogSec, or 0.
func watchdogPeriod() time.Duration {
	period, _ := daemon.SdWatchdogEnabled(false) // systemd sets no variable that can't be parsed
	return period
}

// answerWatchdog says what /healthz says: that the process runs. A restart cures neither a lost quorum nor a hung disk.
func (s *serverRun) answerWatchdog(ctx context.Context) {
	for tick := time.Tick(s.deps.watchdog / 3); tick != nil; {
		select {
		case <-tick:
			s.notify(daemon.SdNotifyWatchdog)
		case <-ctx.Done():
			return
		}
	}
}

// notifyingOfWait makes a node with node.count ready once it listens, if it can't go on without the other nodes.
func (s *serverRun) notifyingOfWait(connect node.Connect) node.Connect {
	if _, id, err := readIdentity(s.c.Dir); s.c.Node.Count == 1 || err == nil && id.Formed() {
		return connect
	}
	return func(self node.Self, inbox interface{ Post(actor.ID, actor.Event) }) (node.Network, error) {
		n, err := connect(self, inbox)
		if err == nil {
			s.notifyReady("waiting for the other nodes")
		}
		return n, err
	}
}

func (s *serverRun) notifyStopping() { s.notify(daemon.SdNotifyStopping + "\nSTATUS=stopping") }

func (s *serverRun) notify(state string) {
	if s.deps.notify == nil {
		return
	}
	if err := s.deps.notify(state); err != nil {
		s.log.Warn("systemd can't be notified", "error", err)
	}
}

// exitCodeFor returns the exit code after an error of the directory. It tells systemd if no restart can help. Other
// supervisors and units without Type=notify get the usual code, which their scripts may expect.
func (s *serverRun) exitCodeFor(err error) int {
	if s.deps.notify != nil && (errors.Is(err, peer.ErrCopy) || isRemoved(s.c.Dir)) {
		return exitNoRestart
	}
	return cmdline.ExitError
}

// isJournal reports whether w is a standard error that systemd has connected to its journal.
func isJournal(w io.Writer) bool {
	is, _ := journal.StderrIsJournalStream() // a variable that can't be parsed names no journal
	return is && w == io.Writer(os.Stderr)
}

// priorityWriter begins each line with its syslog priority, which the journal strips. Each Write must be one line.
type priorityWriter struct{ to io.Writer }

// Write implements [io.Writer].
func (w priorityWriter) Write(line []byte) (int, error) {
	prefix := []byte{'<', '0' + byte(priorityOf(line)), '>'}
	n, err := w.to.Write(append(prefix, line...))
	return max(n-len(prefix), 0), err
}

// priorityOf reads the level of a line of the log, as text or as JSON. Only the time comes before the level.
func priorityOf(line []byte) journal.Priority {
	_, rest, _ := bytes.Cut(line, []byte("level"))
	switch rest := bytes.TrimLeft(rest, `=":`); {
	case bytes.HasPrefix(rest, []byte("DEBUG")):
		return journal.PriDebug
	case bytes.HasPrefix(rest, []byte("INFO")):
		return journal.PriInfo
	case bytes.HasPrefix(rest, []byte("WARN")):
		return journal.PriWarning
	}
	return journal.PriErr
}
