package main

import (
	"fmt"
	"testing"

	"sierradb/core/actor"
	"sierradb/sim"
	"sierradb/sim/simtest"
)

func TestSimulation(t *testing.T) {
	simtest.Run(t, sim.Scenario{Commands: allCommands(), Next: nextCommand, Check: checkAccounts}, 10)
}

// nextCommand uses only two accounts, so that clients often compete for one.
func nextCommand(r *actor.Rand) []string {
	account, amount := fmt.Sprint("account-", r.Intn(2)), fmt.Sprint(r.Range(1, 100))
	if r.Chance(1, 3) {
		return []string{"EAPPEND", account, "Deposited", "PAYLOAD", amount}
	}
	id := fmt.Sprintf("00000000-0000-4000-8000-%012x", r.Uint64n(1<<48))
	return []string{"BANK.WITHDRAW", account, amount, id}
}

func checkAccounts(h *sim.History) error {
	balances, stored := map[string]int{}, map[string]bool{}
	for _, ev := range h.Events {
		stored[ev.ID.String()] = true
		balances[ev.Stream] += change(&ev)
		if balances[ev.Stream] < 0 {
			return fmt.Errorf("%s is overdrawn at version %d", ev.Stream, ev.Version)
		}
	}
	for _, call := range h.Calls {
		if call.Words[0] != "BANK.WITHDRAW" || call.Outcome == sim.Unknown {
			continue
		}
		if is := stored[call.Words[3]]; is != (call.Outcome == sim.Done) {
			return fmt.Errorf("%v was answered %v, but stored is %v", call.Words, call.Reply, is)
		}
	}
	return nil
}
