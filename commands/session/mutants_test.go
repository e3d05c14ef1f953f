package session

import (
	"testing"

	"sierradb/internal/testkit/modeltest"
	"sierradb/sim/mutants"
)

// TestMutants_Machine plants the bugs of this package.
func TestMutants_Machine(t *testing.T) {
	for _, bug := range []string{
		"read-overtakes-write", "append-overtakes-read", "refusal-overtakes", "quit-drops", "credit-leak",
		"reply-reused", "protocol-of-now", "option-survives", "split-crlf",
	} {
		t.Run(bug, func(t *testing.T) {
			mutants.Plant(t, bug)
			modeltest.FindsBug(t, 30, startMachine)
		})
	}
}
