package runner

import (
	"testing"
	"testing/synctest"
	"time"

	"sierradb/core/actor"
	"sierradb/vfs"
)

func TestBacklog_MessagesOfNodesOvertakeIt(t *testing.T) {
	r := New(vfs.NewMem(vfs.MemOptions{}), actor.NewRand(1), actor.NoHooks{}, func(why string) { t.Error(why) })
	id, session := actor.ID{Role: actor.Replica}, actor.ID{Role: actor.Session, N: 1}
	heartbeat := actor.Event{Kind: actor.Received, Body: []byte{1}}
	var requests uint64
	var heardAfter []uint64
	done := make(chan struct{})
	r.Add(id, stepper(func(_ *actor.Env, ev *actor.Event) {
		switch ev.Kind {
		case pong:
			for n := range uint64(backlogMin) {
				r.Post(id, actor.Event{From: session, Kind: ping, Token: n})
			}
			r.Post(id, heartbeat)
		case actor.Received:
			heardAfter = append(heardAfter, requests)
		case ping:
			if ev.Token != requests {
				t.Errorf("request %d comes in place of %d", ev.Token, requests)
			}
			requests++
			if ev.Token == 0 {
				r.Post(id, actor.Event{From: session, Kind: ping, Token: backlogMin})
				r.Post(id, heartbeat)
			} else if ev.Token == backlogMin {
				close(done)
			}
		}
	}))
	r.Post(id, actor.Event{Kind: pong})
	<-done
	r.Close()
	if len(heardAfter) != 2 || heardAfter[0] != 0 || heardAfter[1] != batchMax || r.mail.bytes.Load() != 0 {
		t.Errorf("the heartbeats come after %v requests, and %d bytes stay counted", heardAfter, r.mail.bytes.Load())
	}
}

func TestBacklog_BeginsWithSlowBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(vfs.NewMem(vfs.MemOptions{}), actor.NewRand(1), actor.NoHooks{}, func(why string) { t.Error(why) })
		defer r.Close()
		id, session := actor.ID{Role: actor.Replica}, actor.ID{Role: actor.Session, N: 1}
		requests := 0
		tickedAfter := make(chan int, 1)
		r.Add(id, stepper(func(_ *actor.Env, ev *actor.Event) {
			switch ev.Kind {
			case pong:
				for range backlogMin / 2 {
					r.Post(id, actor.Event{From: session, Kind: ping})
				}
			case actor.Tick:
				tickedAfter <- requests
			case ping:
				requests++
				if requests == 1 {
					<-time.After(time.Duration(backlogAfter))
					r.Post(id, actor.Event{Kind: actor.Tick})
				}
			}
		}))
		r.Post(id, actor.Event{Kind: pong})
		if n := <-tickedAfter; n != batchMax {
			t.Errorf("the tick comes after %d requests, want one batch", n)
		}
	})
}
