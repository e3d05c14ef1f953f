package main

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

func TestGoroutinesEnd_TellsALateGoroutineFromALeak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Other tests have goroutines too, so these are too many to be overlooked.
		const many = 1000
		before := runtime.NumGoroutine()
		gate := make(chan struct{})
		for range many {
			go func() { <-gate }()
		}
		if goroutinesEnd(before + many/2) {
			t.Error("goroutines that never end are not noticed")
		}
		time.AfterFunc(time.Second, func() { close(gate) })
		if !goroutinesEnd(before + many/2) {
			t.Error("goroutines that end after a second count as a leak")
		}
	})
}
