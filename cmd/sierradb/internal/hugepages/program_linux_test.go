package hugepages

import (
	"maps"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

func TestFindProgram_TakesOnlyWholeReadOnlyPagesOfItsFile(t *testing.T) {
	const text = "00400000-0098b000 r-xp 00000000 fe:00 99   /my tools/sierradb\n" +
		"0098b000-00c00000 r--p 0058b000 fe:00 99   /my tools/sierradb\n" +
		"00c00000-01000000 rw-p 00800000 fe:00 99   /my tools/sierradb\n" +
		"01000000-02000000 r--p 00000000 00:00 0 \n" +
		"02000000-03000000 r--s 00000000 fe:00 77   /data/0000000001.seg\n"
	if got := findProgram(text, "/my tools/sierradb").pages; !slices.Equal(got, []uintptr{0x400000, 0x600000, 0xa00000}) {
		t.Errorf("the pages are %x", got)
	}
	if got := findProgram(text, "").pages; len(got) > 0 {
		t.Errorf("the pages of an unknown file are %x", got)
	}
}

func TestProgram_RepeatsFailuresForAWhile(t *testing.T) {
	results := []error{nil, unix.EINVAL, unix.EAGAIN}
	p := program{pages: []uintptr{0, 1, 2}}
	tries := make(map[uintptr]int)
	for range 2 * programTries {
		p.step(func(page uintptr) error {
			tries[page]++
			return results[page]
		})
	}
	if want := (map[uintptr]int{0: 1, 1: programTries, 2: programTries}); !maps.Equal(tries, want) {
		t.Errorf("the pages were tried %v times, want %v", tries, want)
	}
}
