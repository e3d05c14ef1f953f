package leadership

import "testing"

func TestHistory_ReelectedLeaderDoesNotBlameItsOwnNode(t *testing.T) {
	for former, want := range map[uint64]string{1: reasonReelected, 2: "no word from node 1"} {
		h := history{leader: former, term: 3}
		h.noteNew(0, &Status{Self: 1, Term: 5}, 1, uint32(former-1))
		if h.reason != want {
			t.Errorf("after leader %d the reason is %q, want %q", former, h.reason, want)
		}
	}
}
