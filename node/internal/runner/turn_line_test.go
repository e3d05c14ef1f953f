package runner

import (
	"slices"
	"testing"
	"testing/synctest"
)

func TestTurnLine_CrowdLetsARecentReadEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reads, turnsEach = 2 * crowdMin, 20
		l := &turnLine{isForLongReads: true}
		got := make(chan int)
		for read := range reads {
			go func() {
				var own ticket
				for range turnsEach {
					l.take(&own)
					got <- read
				}
			}()
			synctest.Wait()
		}
		var turns [reads]int
		for given := range reads * turnsEach {
			if given == 2*turnsEach && (slices.Max(turns[:]) != turnsEach || slices.Min(turns[:]) == 0) {
				t.Errorf("the reads have had %v turns, want all for one, and some for each", turns)
			}
			l.release()
			turns[<-got]++
			synctest.Wait()
		}
	})
}
