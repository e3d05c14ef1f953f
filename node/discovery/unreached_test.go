package discovery

import (
	"net"
	"strings"
	"testing"
	"time"

	"sierradb/internal/testkit/porttest"
	"sierradb/internal/testkit/slowtest"
)

func TestUnreached(t *testing.T) {
	var u unreached
	begin := time.Now()
	f := func(after time.Duration, address string, failed, want bool) {
		t.Helper()
		if got := u.note(address, failed, begin.Add(after)); got != want {
			t.Errorf("%s after %s: told %v, want %v", address, after, got, want)
		}
	}
	f(0, "a", true, false)
	f(time.Second, "b", true, false)
	f(3*time.Second, "a", true, true)
	f(3*time.Second, "b", true, false)
	f(10*time.Second, "a", true, false)
	f(63*time.Second, "a", true, true)
	f(64*time.Second, "a", false, false)
	f(65*time.Second, "a", true, false)
	f(68*time.Second, "a", true, true)
}

// TestDirectory_WrongSeeds: the log names each configured address that leads nowhere, with the reason. That an address
// leads back to the node itself is no fault.
func TestDirectory_WrongSeeds(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nobody, unknown := porttest.Closed(t), "node..invalid:7100" // no name server is asked for a malformed name
	itself := ""
	n := startNode(t, 0, 1, func(o *Options) {
		_, port, _ := net.SplitHostPort(o.Self.Peer)
		itself = net.JoinHostPort("localhost", port)
		o.Seeds = []string{nobody, unknown, itself}
	})
	lines := func(address string) (found []string) {
		n.logLock.Lock()
		defer n.logLock.Unlock()
		for line := range strings.Lines(n.log.String()) {
			if strings.Contains(line, `level=WARN msg="node not reached" address=`+address) {
				found = append(found, line)
			}
		}
		return found
	}
	late := time.After(patience)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for len(lines(nobody)) == 0 || len(lines(unknown)) == 0 {
		select {
		case <-tick.C:
		case <-late:
			t.Fatal("the log does not name the addresses")
		}
	}
	if line := lines(nobody)[0]; !strings.Contains(line, nobody+`: connect: connection refused"`) {
		t.Error(line)
	}
	if line := lines(unknown)[0]; !strings.Contains(line, `reason="lookup node..invalid`) {
		t.Error(line)
	}
	if found := lines(itself); len(found) > 0 {
		t.Error(found)
	}
}
