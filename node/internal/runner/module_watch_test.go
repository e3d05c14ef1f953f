package runner

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"sierradb/core/actor"
	"sierradb/internal/base/guard"
	"sierradb/node/replica"
)

type hangHooks struct {
	actor.NoHooks
	commands chan string
}

func (h hangHooks) Observe(fact any) {
	if hang, is := fact.(*guard.Hang); is {
		h.commands <- hang.Command
	}
}

func TestRunner_ModuleThatHangsHoldsUpNoReader(t *testing.T) {
	f := func(isReading bool, delay time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			r, goOn := newOneTurnEach(t), make(chan struct{})
			defer close(goOn)
			hangs := make(chan string, 8)
			r.hooks = hangHooks{commands: hangs}
			r.read(20, func(turn actor.ReadTurn) {
				turn.(guard.Watch).EnterModule("STUCK", isReading)
				<-goOn
				turn.(guard.Watch).LeaveModule()
			})
			<-time.After(delay)
			other := r.read(20, func(turn actor.ReadTurn) {
				for range 10 {
					turn.(guard.Watch).EnterModule("SLOW", isReading)
					<-time.After(time.Second)
					turn.(guard.Watch).LeaveModule()
				}
			})
			if !slices.Contains(other.kinds, replica.LookupReply) {
				t.Errorf("another reader still waits after %v", delay)
			}
			<-time.After(time.Minute)
			if n := len(hangs); n != 1 || <-hangs != "STUCK" {
				t.Errorf("%d commands are reported, want only STUCK", n)
			}
		})
	}
	f(false, 0)
	f(true, 2*watchEvery)
}
