package archive

import (
	"testing"

	"sierradb/core/actor"
)

func TestJoinSize(t *testing.T) {
	j := joinSize{o: &Options{Interval: actor.Second, PieceBytes: 640}, bytes: 640}
	want := func(now actor.Instant, bytes int64, warns bool) {
		t.Helper()
		j.grow(now)
		if j.bytes != bytes || (j.warning() != nil) != warns {
			t.Fatalf("got %+v, expected %d bytes; a warning: %t", j, bytes, warns)
		}
	}
	j.note(0, 100, 2*actor.Second, nil)
	want(0, 320, false)
	j.note(0, 100, 2*actor.Second, nil)
	want(0, 50, true)
	j.note(0, 12, 2*actor.Second, nil)
	want(growAfter-1, 10, true)
	want(growAfter, 20, true)
	want(2*growAfter-1, 20, true)
	for range growAfterJoins {
		j.note(growAfter, 20, actor.Second, nil)
	}
	want(growAfter, 40, false)
	want(growAfter, 40, false)
	j.note(growAfter, 40, 0, ErrRefused)
	want(growAfter, 20, false)
	if j.isQuick {
		t.Error("a join that has failed counts as quick")
	}
}
