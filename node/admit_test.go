package node

import (
	"strings"
	"testing"
)

func TestAdmit_RefusesAnOlderProtocol(t *testing.T) {
	const knock = `{"Kind":"join","Node":"550e8400-e29b-41d4-a716-446655440000","Speaks":11}`
	if answer := openFiltered(t, 1).db.admit(t.Context(), []byte(knock)); !strings.Contains(string(answer), "too old") {
		t.Errorf("the answer is %s", answer)
	}
}

// The cluster would keep the index of a node that can't open its store.
func TestAdmit_RefusesAReleaseThatCannotReadTheFormat(t *testing.T) {
	const knock = `{"Kind":"join","Node":"550e8400-e29b-41d4-a716-446655440000","Speaks":12}`
	c := openFiltered(t, 1)
	c.want("", "ECLUSTER UPGRADE")
	if answer := c.db.admit(t.Context(), []byte(knock)); !strings.Contains(string(answer), "can't read format 8") {
		t.Errorf("the answer is %s", answer)
	}
}
