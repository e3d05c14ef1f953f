package hugepages

import (
	"os"
	"slices"
	"testing"
	"testing/fstest"
	"unsafe"

	"golang.org/x/sys/unix"
)

// mapPages maps memory for one huge page for each number, and touches all of that page except so many bytes.
func mapPages(t *testing.T, absent ...int) heap {
	t.Helper()
	pagemap, err := os.Open(pagemapFile)
	if err != nil || os.Getpagesize() != smallPage {
		t.Skip("the server asks for no huge pages on this system")
	}
	t.Cleanup(func() { pagemap.Close() })
	memory, err := unix.Mmap(-1, 0, (len(absent)+1)*hugePage, unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Munmap(memory) })
	unix.Madvise(memory, unix.MADV_NOHUGEPAGE) // it fails only where there are no huge pages
	aligned := memory[-addressOf(memory)%hugePage:]
	for page, bytes := range absent {
		for at := bytes; at < hugePage; at += smallPage {
			aligned[page*hugePage+at] = 1
		}
	}
	return heap{pagemap: pagemap, start: addressOf(aligned), size: uintptr(len(absent) * hugePage)}
}

func addressOf(memory []byte) uintptr { return uintptr(unsafe.Pointer(&memory[0])) }

// collapsedByStep returns the numbers of the pages that a step tries to collapse, if each try ends with result.
func collapsedByStep(t *testing.T, h *heap, result error) (pages []int) {
	t.Helper()
	err := h.step(func(page uintptr) error {
		pages = append(pages, int((page-h.start)/hugePage))
		return result
	})
	if err != result {
		t.Fatalf("the step returns %v, want %v", err, result)
	}
	return pages
}

func TestStep_LeavesSparsePagesAlone(t *testing.T) {
	h := mapPages(t, 0, hugePage, absentMax+smallPage, absentMax)
	if got := collapsedByStep(t, &h, nil); !slices.Equal(got, []int{0, 3}) {
		t.Fatalf("collapsed pages %v, want 0 and 3", got)
	}
}

func TestStep_AddsLimitedMemory(t *testing.T) {
	const allowed = addedMax / absentMax
	absent := append(slices.Repeat([]int{absentMax}, allowed), smallPage, 0)
	h := mapPages(t, absent...)
	if got := collapsedByStep(t, &h, nil); len(got) != allowed+1 || slices.Contains(got, allowed) {
		t.Fatalf("collapsed pages %v, want all but page %d", got, allowed)
	}
}

// A failed collapse has made the kernel search for memory in vain, so the next try has to wait.
func TestStep_EndsWithAnErrorAndGoesOnBehindIt(t *testing.T) {
	h := mapPages(t, smallPage, 0)
	for want := range 2 {
		if got := collapsedByStep(t, &h, unix.ENOMEM); !slices.Equal(got, []int{want}) || h.added != 0 {
			t.Fatalf("tried pages %v and counted %d bytes, want page %d and no bytes", got, h.added, want)
		}
	}
}

func TestStep_BeginsAgainAtTheEndOfTheHeap(t *testing.T) {
	h := mapPages(t, 0, 0)
	h.offset = hugePage
	if got := collapsedByStep(t, &h, nil); !slices.Equal(got, []int{1, 0}) {
		t.Fatalf("collapsed pages %v, want 1 and 0", got)
	}
}

var allocation []byte

// The Go runtime does not promise the layout of its heap, so this test notices when a release changes it.
func TestHeapStart_LeadsToLaterArenas(t *testing.T) {
	allocation = make([]byte, 2*arenaSize)
	if last := addressOf(allocation[len(allocation)-1:]); last-heapStart >= heapSize() {
		t.Fatalf("the heap has %#x bytes from %#x on, but an allocation ends at %#x", heapSize(), heapStart, last)
	}
}

func TestIsOnRequest(t *testing.T) {
	for _, c := range []struct {
		mode, size string
		want       bool
	}{
		{"always [madvise] never\n", "2097152\n", true},
		{"[always] madvise never\n", "2097152\n", false},
		{"always madvise [never]\n", "2097152\n", false},
		{"always [madvise] never\n", "536870912\n", false},
	} {
		settings := fstest.MapFS{"enabled": {Data: []byte(c.mode)}, "hpage_pmd_size": {Data: []byte(c.size)}}
		if got := isOnRequest(settings); got != c.want {
			t.Errorf("%q with pages of %q: got %v", c.mode, c.size, got)
		}
	}
	if isOnRequest(fstest.MapFS{}) {
		t.Error("the server asks a kernel without huge pages")
	}
}
