//go:build unix

package node

import (
	"fmt"
	"syscall"
	"testing"
	"time"
)

func processorTime(b *testing.B) time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		b.Fatal(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// BenchmarkAppend_IdleGroups measures the processor time of single appends that no group selects: without groups, with
// 1,000 groups of all kinds, and with a waiting worker for each of them.
func BenchmarkAppend_IdleGroups(b *testing.B) {
	const groups, streams = 1000, 1000
	db, err := Open(b.TempDir(), Options{Buckets: 4, Partitions: 256})
	if err != nil {
		b.Fatal(err)
	}
	defer db.Close()
	c := connect(b, db)
	appendOne := func(i int) {
		c.do("EAPPEND", fmt.Sprint("order-", i%streams), "Placed", "TAG", "shop", "PAYLOAD", "0123456789")
	}
	appendSingly := func(b *testing.B) {
		for i := range streams { // meanwhile, the workers begin to wait
			appendOne(i)
		}
		before := processorTime(b)
		for i := 0; b.Loop(); i++ {
			appendOne(i)
		}
		b.ReportMetric(float64((processorTime(b)-before).Microseconds())/float64(b.N), "cpu-µs/append")
	}
	b.Run("none", appendSingly)

	kinds := []string{
		"PREFIX tenant%d-", "EVENTS Name%d", "PREFIX order- TAG tag%d", "PREFIX tenant%d- AFTER 60000",
		"EVENTS Name%d AFTER DUE",
	}
	for i := range groups {
		c.want("", fmt.Sprintf("EGROUP CREATE g%d FROM LATEST "+kinds[i%len(kinds)], i, i))
		if i%7 == 0 {
			c.want("", fmt.Sprint("EGROUP PAUSE g", i))
		}
	}
	for i := range groups { // a group that nobody has asked for a minute is not even loaded
		c.want("", fmt.Sprintf("EGREAD g%d worker", i))
	}
	b.Run("loaded", appendSingly)

	for i := range groups {
		connect(b, db).send("EGREAD", fmt.Sprint("g", i), "worker", "BLOCK", "0")
	}
	b.Run("waiting", appendSingly)
}
