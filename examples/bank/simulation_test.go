package main

import (
	"fmt"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/sim"
	"sierradb/sim/simtest"
)

func TestSimulation(t *testing.T) {
	simtest.Run(t, sim.Scenario{
		Commands: allCommands(), Next: nextCommand, Check: checkAccounts, Retries: true, FailOnWarnings: true,
	}, 10)
}

// nextCommand uses only two accounts, so that clients often compete for one.
func nextCommand(r *actor.Rand) []string {
	account, amount := fmt.Sprint("account-", r.Intn(2)), fmt.Sprint(r.Range(1, 100))
	id := fmt.Sprintf("00000000-0000-4000-8000-%012x", r.Uint64n(1<<48))
	if r.Chance(1, 3) {
		return []string{"EAPPEND", account, "Deposited", "PAYLOAD", amount, "EVENT_ID", id}
	}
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
	done, unknown := map[string]bool{}, map[string]bool{}
	for _, call := range h.Calls {
		id := call.Words[len(call.Words)-1]
		if done[id] && strings.HasPrefix(call.Reply.Text(), "OVERDRAWN") {
			return fmt.Errorf("%v was done, but its retry is refused", call.Words)
		}
		done[id] = done[id] || call.Outcome == sim.Done
		unknown[id] = unknown[id] || call.Outcome == sim.Unknown
	}
	for _, call := range h.Calls {
		if id := call.Words[len(call.Words)-1]; stored[id] != done[id] && (done[id] || !unknown[id]) {
			return fmt.Errorf("%v was answered %v, but stored is %v", call.Words, call.Reply, stored[id])
		}
	}
	return nil
}
