package hugepages

import (
	"context"
	"io/fs"
	"os"
	"runtime/metrics"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	settingsDir = "/sys/kernel/mm/transparent_hugepage"

	smallPage = 4 << 10
	hugePage  = 2 << 20
	// arenaSize is the unit in which the Go runtime reserves addresses for its heap, in ascending order.
	arenaSize = 64 << 20

	// A collapse brings the absent parts of its range into memory, and the Go runtime may have released them to keep its
	// memory limit. So one collapse may add absentMax bytes, and all together addedMax.
	absentMax = hugePage / 4
	addedMax  = 8 << 20

	// stepPages is how many huge pages one step examines.
	stepPages = 64
	// A step is followed by pauseMin, or by pauseFactor times its own duration, because the kernel may have to compact
	// its memory for each page.
	pauseMin    = time.Second
	pauseFactor = 20
	// busyBytes is how much a server has to allocate for the next step to be worth its cost.
	busyBytes = 4 << 20
)

// Maintain collapses the small pages of the heap into huge ones until ctx ends. It returns early if the system does not
// need or allow that.
func Maintain(ctx context.Context) {
	if !isOnRequest(os.DirFS(settingsDir)) {
		return
	}
	h := heap{start: heapStart}
	pause := pauseMin
	var allocatedBefore uint64
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		allocated := allocatedBytes()
		if allocated-allocatedBefore < busyBytes {
			continue
		}
		allocatedBefore = allocated
		began := time.Now()
		if err := h.step(collapse); err == unix.EINVAL { // Linux is older than 6.1, or huge pages are turned off
			return
		}
		pause = max(pauseMin, pauseFactor*time.Since(began))
	}
}

// isOnRequest says whether the system gives huge pages of the usual size only to programs that ask. With "always" the
// heap has them anyway, and MADV_COLLAPSE would ignore an operator's "never".
func isOnRequest(settings fs.FS) bool {
	mode, _ := fs.ReadFile(settings, "enabled") // a kernel without huge pages has neither file
	size, _ := fs.ReadFile(settings, "hpage_pmd_size")
	return strings.Contains(string(mode), "[madvise]") && strings.TrimSpace(string(size)) == "2097152"
}

// heapStart is the address of the heap's first arena, from which the runtime has allocated os.Stdin.
var heapStart = uintptr(unsafe.Pointer(os.Stdin)) &^ (arenaSize - 1)

func allocatedBytes() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// heap is the memory from start up to the first address that is not mapped.
type heap struct {
	start  uintptr
	offset uintptr // at which the next step begins
	added  int     // bytes that the steps have brought into memory
}

// step collapses those of the next huge pages that are nearly all in memory already. It ends with the first error, and
// at the end of the heap.
func (h *heap) step(collapse func(page uintptr) error) error {
	for range stepPages {
		page := h.start + h.offset
		h.offset += hugePage
		absent, isMapped := absentBytes(page)
		if !isMapped {
			h.offset = 0
			return nil
		}
		if absent > min(absentMax, addedMax-h.added) {
			continue
		}
		if err := collapse(page); err != nil {
			return err
		}
		h.added += absent
	}
	return nil
}

func collapse(page uintptr) error {
	if _, _, errno := unix.Syscall(unix.SYS_MADVISE, page, hugePage, unix.MADV_COLLAPSE); errno != 0 {
		return errno
	}
	return nil
}

// absentBytes returns how much of the range of a huge page is not in memory.
func absentBytes(page uintptr) (absent int, isMapped bool) {
	var states [hugePage / smallPage]byte
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, page, hugePage, uintptr(unsafe.Pointer(&states))); errno != 0 {
		return 0, false
	}
	for _, state := range states {
		if state&1 == 0 {
			absent += smallPage
		}
	}
	return absent, true
}
