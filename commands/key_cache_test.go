package commands

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"sierradb/core/route"
)

func TestKeyCache_ChangesNoKey(t *testing.T) {
	c := new(keyCache)
	tags := []string{"user-bb933bf21b74", "user-c6844c95a1a6"} // these have the same length and checksum
	for n := range 2 * cachedTagMax {                          // each begins with the one before
		tags = append(tags, strings.Repeat("x", n))
	}
	for n := range 3 * len(c) { // so many that they replace each other
		tags = append(tags, fmt.Sprint("order-", n))
	}
	var sessions sync.WaitGroup
	for range 4 {
		sessions.Go(func() {
			for _, tag := range tags {
				first, again := c.keyOf([]byte(tag)), c.keyOf([]byte(tag))
				if want := route.KeyOf(tag); first != want || again != want {
					t.Errorf("the key of %q is %s and then %s, want %s", tag, first, again, want)
					return
				}
			}
		})
	}
	sessions.Wait()
}

func TestKeyCache_WaitsForNobody(t *testing.T) {
	c := new(keyCache)
	for i := range c {
		c[i].mu.Lock()
	}
	if got, want := c.keyOf([]byte("order-9")), route.KeyOf("order-9"); got != want {
		t.Errorf("the key is %s while its slot is in use, want %s", got, want)
	}
}

func TestDefaultKeyOf_NoAllocation(t *testing.T) {
	var a Args
	streams := []string{"order-9", "invoice-{9}", strings.Repeat("x", 2*cachedTagMax)}
	allocations := testing.AllocsPerRun(100, func() {
		for _, stream := range streams {
			if got, want := a.defaultKeyOf(stream), route.HomeOf(stream); got != want {
				t.Fatalf("the key of %q is %s, want %s", stream, got, want)
			}
		}
	})
	if allocations > 0 {
		t.Errorf("three streams in turn allocate %.0f times, want 0", allocations)
	}
}
