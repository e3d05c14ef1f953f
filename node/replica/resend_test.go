package replica

import (
	"testing"

	"sierradb/core/event"
)

func TestForwarding_LargeAppendsAreRepeatedLater(t *testing.T) {
	for size, want := range map[int64]int{200: resendTicks, 2 << 20: 8, 16 << 20: resendTicksMax} {
		f := forwarding{first: 1}
		f.add(request{append: appendTo("s", event.Expected{}), size: size})
		for !f.isResendDue(0) {
			f.quiet++
		}
		if f.quiet != want {
			t.Errorf("an append of %d bytes is repeated after %d ticks, want %d", size, f.quiet, want)
		}
	}
}
