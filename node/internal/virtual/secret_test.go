package virtual

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"sierradb/core/status"
)

var oldSecret, newSecret = []byte("the old secret of the cluster"), []byte("the new secret of the cluster")

// This follows the description of the setting cluster.old_secret_file.
func TestSecret_ChangesNodeByNode(t *testing.T) {
	eachSeed(t, func(r *run) {
		c := newCluster(r, pick(r, 3, 4))
		c.secret = oldSecret
		c.start().checkServes()
		for _, old := range [][]byte{oldSecret, nil} {
			for _, m := range c.machines {
				m.stop()
				m.secret, m.oldSecret = newSecret, old
				c.boot(m)
				c.checkServes()
				for _, viewer := range c.machines {
					for i, n := range viewer.view() {
						if n.Reason != "" {
							r.Errorf("%s can't dial node %d: %s", viewer.name, i, n.Reason)
						}
					}
				}
			}
		}
	})
}

func TestSecret_RefusedNodeIsNotStopped(t *testing.T) {
	eachSeed(t, func(r *run) {
		c := newCluster(r, 3)
		c.secret = oldSecret
		c.start().checkServes()
		want := func(condition status.Condition, isRefused bool) error {
			n := c.machines[0].view()[2]
			if n.Condition != condition || n.Refused != isRefused || strings.Contains(n.Reason, "secrets") != isRefused {
				return fmt.Errorf("node 2 is %s, refused %t (%s)", n.Condition, n.Refused, n.Reason)
			}
			return nil
		}
		m := c.machines[2]
		m.stop()
		m.secret = newSecret
		m.oldSecret = pick(r, nil, []byte("another wrong secret"))
		m.ip = pick(r, m.ip, c.newIP())
		c.boot(m)
		for range 6 {
			time.Sleep(4 * time.Second)
			r.must(want(status.Lost, true))
		}
		m.stop()
		r.eventually(func() error { return want(status.Stopped, false) })
	})
}
