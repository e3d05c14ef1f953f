package task

import (
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

func TestResume_RunsUntilThePause(t *testing.T) {
	steps := 0
	k := New(func(k *Task) {
		steps++
		k.Pause()
		steps++
	})
	f := func(wantEnded bool, wantSteps int) {
		t.Helper()
		if got := k.Resume(); got != wantEnded || steps != wantSteps {
			t.Fatalf("Resume() = %v after %d steps, want %v after %d", got, steps, wantEnded, wantSteps)
		}
	}
	f(false, 1)
	f(true, 2)
	f(true, 2)
}

// The bubble fails the test if a goroutine stays behind.
func TestStopAll_RunsOnlyDeferredCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		var all []*Task
		var unwound []int
		for i := range 4 {
			Go(&s, func(k *Task) {
				all = append(all, k)
				defer func() { unwound = append(unwound, i) }()
				func() {
					defer func() { _ = recover() }()
					k.Pause()
				}()
				t.Error("a stopped task went on")
			})
		}
		Add(&s, New(func(*Task) { t.Error("a stopped task began") }))
		all[1].Stop()
		StopAll(&s)
		if want := []int{1, 3, 2, 0}; !slices.Equal(unwound, want) || Count(&s) != 0 {
			t.Fatalf("tasks %v have ended and %d are left, want %v and none", unwound, Count(&s), want)
		}
	})
}

func TestStopAll_InsideATask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		steps := 0
		Go(&s, func(k *Task) {
			StopAll(&s)
			steps++
			k.Pause()
			steps++
		})
		if steps != 1 {
			t.Fatalf("the task took %d steps, want only the one before its pause", steps)
		}
	})
}

func breakInvariant(*Task) { panic("broken") }

func TestResume_PanicKeepsItsStack(t *testing.T) {
	var s Set
	defer func() {
		p := recover()
		value, _ := Cause(p)
		if text := p.(error).Error(); value != "broken" || !strings.Contains(text, "breakInvariant") || Count(&s) != 0 {
			t.Fatalf("%d tasks are left after the panic %v:\n%s", Count(&s), value, text)
		}
	}()
	Go(&s, func(*Task) { Go(&s, breakInvariant) })
}

// So t.Fatal works inside a task.
func TestResume_PassesGoexitOn(t *testing.T) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		New(func(*Task) { runtime.Goexit() }).Resume()
		t.Error("Resume has returned")
	}()
	<-done
}

func TestTask_MovesBetweenLockedThreads(t *testing.T) {
	steps := 0
	k := New(func(k *Task) {
		defer func() { steps++ }()
		for {
			steps++
			k.Pause()
		}
	})
	resume := func() { k.Resume() }
	for _, f := range []func(){resume, resume, k.Stop} {
		done := make(chan struct{})
		go func() {
			defer close(done)
			runtime.LockOSThread()
			f()
		}()
		<-done
	}
	if steps != 3 {
		t.Fatalf("the task took %d steps, want 3", steps)
	}
}

func BenchmarkTask(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		k := New((*Task).Pause)
		k.Resume()
		k.Resume()
	}
}
