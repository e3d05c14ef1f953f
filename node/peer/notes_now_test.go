package peer

import (
	"errors"
	"testing"

	"github.com/google/uuid"

	"sierradb/vfs"
)

// Two nodes refuse a copy at once. The second refusal ends the process while the first one has yet to write the mark.
func TestChangeNotesNow_WritesTheSameChangeOfAnotherGoroutine(t *testing.T) {
	files := vfs.NewMem(vfs.MemOptions{})
	start := func() *Transport {
		process := new(Transport)
		process.o.Files = files
		process.self.Cluster = uuid.UUID{1}
		return process
	}
	mark := func(next *notes) bool {
		isNew := next.Outdated == ""
		next.Outdated = "its original is still running"
		return isNew
	}
	refused := start()
	refused.changeNotes(func(_ uuid.UUID, next *notes) bool { return mark(next) })
	refused.changeNotesNow(mark)
	if err := start().readNotes(); !errors.Is(err, ErrCopy) {
		t.Errorf("the next start has the error %v, want %v", err, ErrCopy)
	}
}
