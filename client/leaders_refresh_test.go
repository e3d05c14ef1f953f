package client

import (
	"encoding/json"
	"os"
	"testing"
)

func TestWayToNode_SharedCases(t *testing.T) {
	text, err := os.ReadFile("../clients/cases/reported-addresses.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct {
		Name, Dialed, Remote, Reported, Other string
		Verified, Allowed                     bool
	}
	if err := json.Unmarshal(text, &cases); err != nil || len(cases) == 0 {
		t.Fatalf("there are %d cases: %v", len(cases), err)
	}
	for _, c := range cases {
		way := wayToNode{isVerified: c.Verified, dialed: c.Dialed, remote: c.Remote, reported: c.Reported}
		if got := way.allows(c.Other); got != c.Allowed {
			t.Errorf("%s: the address is allowed: %t", c.Name, got)
		}
	}
}
