package cli

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
)

// slowClients is a server whose clients never take their last replies.
type slowClients struct{ server }

func (slowClients) Shutdown(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestStop_ReportsOnlyAWaitThatHasRunOut(t *testing.T) {
	for _, hasSecondSignal := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := newStage()
			run := &serverRun{
				log: s.logger(), deps: dependencies{now: s.now, drain: drainMax}, db: s, srv: slowClients{s},
				signals: s.signals, stopSignal: syscall.SIGTERM,
			}
			if hasSecondSignal {
				s.signals <- syscall.SIGTERM
			}
			run.stop()
			synctest.Wait()
			if strings.Contains(s.log.String(), "waited=5s") == hasSecondSignal {
				t.Errorf("with a second signal: %t, the log is:\n%s", hasSecondSignal, &s.log)
			}
		})
	}
}
