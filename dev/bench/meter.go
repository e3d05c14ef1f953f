package main

import (
	"context"
	"time"
)

// A meter measures the time and the processor time of some processes since its start.
type meter struct {
	pids  []int
	began time.Time
	used  time.Duration
}

func startMeter(pids ...int) meter {
	return meter{pids: pids, began: time.Now(), used: cpuTime(pids...)}
}

// sample returns a sample of the work since the start.
func (m meter) sample(count uint64) *sample {
	return &sample{count: count, elapsed: time.Since(m.began), cpu: cpuBetween(m.used, cpuTime(m.pids...))}
}

// cpuTime returns the processor time that some processes have used since they started, or -1 if that is unknown.
func cpuTime(pids ...int) (sum time.Duration) {
	for _, pid := range pids {
		used, ok := processClock(pid)
		if !ok {
			return -1
		}
		sum += used
	}
	return sum
}

// cpuBetween returns the difference between two results of cpuTime.
func cpuBetween(from, to time.Duration) time.Duration {
	if from < 0 || to < from {
		return -1
	}
	return to - from
}

// awaitIdle waits until some nodes have used little processor time during one step, but for no longer than a limit.
func awaitIdle(ctx context.Context, nodes []*server, step, limit time.Duration) {
	for end := time.Now().Add(limit); ctx.Err() == nil && time.Now().Before(end); {
		m := startMeter(pids(nodes)...)
		wait(ctx, step)
		if m.sample(0).cpu < time.Duration(len(nodes))*step/10 {
			return
		}
	}
}
