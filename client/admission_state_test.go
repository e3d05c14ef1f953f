package client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestAdmission_LastsAsLongAsTheBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a admission
		var n conn
		n.load.Store(1000)
		a.note(100, time.Now().Add(-3*time.Second), context.DeadlineExceeded)
		for second := range 20 {
			if a.fits(&n, 3*time.Second) {
				t.Fatalf("after %d seconds without a reply, a call is sent behind the backlog", second)
			}
			<-time.After(time.Second)
		}
		<-time.After(overloadLasts)
		if !a.fits(&n, 3*time.Second) {
			t.Error("an old estimate holds a call back")
		}
	})
}
