package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// Each node of the table scale may run for quotaMicros in each period, which is a tenth of a core.
const quotaMicros, periodMicros = 4_000, 40_000

// newControlGroups makes so many control groups of Linux with that share. They are removed after the servers that are
// started later.
func (b *bench) newControlGroups(count int) (groups []string, err error) {
	root, limits := "/sys/fs/cgroup", [][2]string{{"cpu.max", fmt.Sprint(quotaMicros, periodMicros)}}
	if readProc(root+"/cpu/cpu.cfs_quota_us") != "" { // cgroup v1
		root += "/cpu"
		limits = [][2]string{{"cpu.cfs_period_us", fmt.Sprint(periodMicros)}, {"cpu.cfs_quota_us", fmt.Sprint(quotaMicros)}}
	}
	for range count {
		group, err := os.MkdirTemp(root, "sierradb-bench-")
		if err != nil {
			return nil, err
		}
		b.stops = append(b.stops, func() error { return os.Remove(group) })
		for _, limit := range limits {
			if err := os.WriteFile(filepath.Join(group, limit[0]), []byte(limit[1]), 0); err != nil {
				return nil, err
			}
		}
		groups = append(groups, group)
	}
	return groups, nil
}

// machineTimes returns for how long all cores together have been busy and idle. The time that a hypervisor has given
// to other machines counts as busy.
func machineTimes() (busy, idle time.Duration) {
	const tick = 10 * time.Millisecond
	var user, nice, system, rest, ioWait, irq, softIRQ, stolen time.Duration
	fmt.Sscanf(readProc("/proc/stat"), "cpu %d %d %d %d %d %d %d %d",
		&user, &nice, &system, &rest, &ioWait, &irq, &softIRQ, &stolen)
	return (user + nice + system + irq + softIRQ + stolen) * tick, (rest + ioWait) * tick
}
