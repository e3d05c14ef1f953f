package commands_test

import (
	"strings"
	"testing"

	. "sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/status"
)

// redis-py 5 splits a value at its commas, and fails if a part has no equals sign.
func TestInfo_ReasonHasNoComma(t *testing.T) {
	fields := StoreFields([]status.BucketState{{Bucket: 3, Err: sessiontest.Failures["damage"]}}, 0)
	last := fields[len(fields)-1]
	parts := strings.Split(last[1], ",")
	if last[0] != "bucket3" || len(parts) != 2 || !strings.HasPrefix(parts[1], "reason=") ||
		!strings.Contains(parts[1], "expected 12345678") {
		t.Errorf("got %q", last)
	}
}
