package smoke

import (
	"runtime"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

// TestEverySystem kills a server, and erases an event after the restart. It uses no signal or shell, which Windows
// lacks.
func TestEverySystem(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, "", e2e.OneBucket...)
	id := e2e.TellSecret(t, e2e.Dial(t, s.Addr))
	s.Kill()
	s = s.Restart(t)
	c := e2e.Dial(t, s.Addr)
	position := e2e.Erase(t, c, id)
	e2e.AwaitDeleted(t, c, position, "NOW")
	s.Kill()
	e2e.WantSecretIn(t, s.Dir, position)
	if warns := strings.Contains(s.Log.String(), "not for production"); warns != (runtime.GOOS == "windows") {
		t.Errorf("on %s, the server warns of production use: %v", runtime.GOOS, warns)
	}
}
