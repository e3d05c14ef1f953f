package e2e

import (
	"runtime"
	"strings"
	"testing"
)

// TestEverySystem kills a server, and erases an event after the restart. It uses no signal or shell, which Windows
// lacks.
func TestEverySystem(t *testing.T) {
	t.Parallel()
	s := start(t, "", oneBucket...)
	id := tellSecret(t, dial(t, s.addr))
	s.Kill()
	s = s.restart(t)
	c := dial(t, s.addr)
	position := erase(t, c, id)
	awaitDeleted(t, c, position, "NOW")
	s.Kill()
	wantSecretIn(t, s.dir, position)
	if warns := strings.Contains(s.log.String(), "not for production"); warns != (runtime.GOOS == "windows") {
		t.Errorf("on %s, the server warns of production use: %v", runtime.GOOS, warns)
	}
}
