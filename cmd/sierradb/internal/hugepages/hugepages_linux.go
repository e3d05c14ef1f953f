package hugepages

import (
	"context"
	"encoding/binary"
	"io/fs"
	"os"
	"runtime/metrics"
	"slices"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	settingsDir = "/sys/kernel/mm/transparent_hugepage"
	// pagemapFile has an entry for each small page. mincore would be simpler, but systemd's usual filter forbids it.
	pagemapFile = "/proc/self/pagemap"
	entrySize   = 8
	// ownPage are the bits of an entry whose page is present, and is not the shared page of zeros.
	ownPage = 1<<63 | 1<<56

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
	// stepBytes is how much a server has to allocate for the next step to be worth its cost.
	stepBytes = 4 << 20
)

// Prepare returns a function that collapses the small pages of the heap and the program into huge ones until its
// context ends. That function returns early if the system does not need or allow huge pages.
//
// A process must call Prepare before it changes its user, because Linux then gives pagemapFile to root.
func Prepare() func(context.Context) {
	if isOnRequest(os.DirFS(settingsDir)) {
		if pagemap, err := os.Open(pagemapFile); err == nil {
			return func(ctx context.Context) { maintain(ctx, pagemap) }
		}
	}
	return func(context.Context) {}
}

func maintain(ctx context.Context, pagemap *os.File) {
	defer pagemap.Close()
	h := heap{pagemap: pagemap, start: heapStart}
	maps, _ := os.ReadFile(mapsFile) // without either, the program keeps its small pages
	file, _ := os.Executable()
	code := findProgram(string(maps), file)
	pause := pauseMin
	var allocatedBefore uint64
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		allocated := readMetric("/gc/heap/allocs:bytes")
		if allocated-allocatedBefore < stepBytes {
			continue
		}
		allocatedBefore = allocated
		h.size = heapSize()
		began := time.Now()
		if err := h.step(collapse); err == unix.EINVAL { // Linux is older than 6.1, or huge pages are turned off
			return
		}
		if h.isAllowed {
			code.step(collapse)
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

// heapSize returns how far behind heapStart the heap ends at the latest. The runtime skips a random part of its first
// arena.
func heapSize() uintptr { return arenaSize + uintptr(readMetric("/memory/classes/total:bytes")) }

func readMetric(name string) uint64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// heap is a range of addresses, which need not all be mapped.
type heap struct {
	pagemap     *os.File
	start, size uintptr
	offset      uintptr // at which the next step begins
	added       int     // bytes that the steps have brought into memory
	isAllowed   bool    // a collapse has succeeded; GODEBUG=disablethp=1 prevents that only for the heap
}

// step collapses those of the next huge pages that are nearly all in memory already. It ends with the first error.
func (h *heap) step(collapse func(page uintptr) error) error {
	for range min(stepPages, h.size/hugePage) {
		if h.offset >= h.size {
			h.offset = 0
		}
		page := h.start + h.offset
		h.offset += hugePage
		absent, err := h.absentBytes(page)
		if err != nil {
			return err
		}
		if absent > min(absentMax, addedMax-h.added) {
			continue
		}
		if err := collapse(page); err != nil {
			return err
		}
		h.added += absent
		h.isAllowed = true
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
func (h *heap) absentBytes(page uintptr) (absent int, err error) {
	var entries [hugePage / smallPage * entrySize]byte
	if _, err := h.pagemap.ReadAt(entries[:], int64(page/smallPage*entrySize)); err != nil {
		return 0, err
	}
	for entry := range slices.Chunk(entries[:], entrySize) {
		if binary.NativeEndian.Uint64(entry)&ownPage != ownPage {
			absent += smallPage
		}
	}
	return absent, nil
}
