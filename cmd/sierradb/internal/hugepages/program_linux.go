package hugepages

import (
	"fmt"
	"slices"
	"strings"
)

const mapsFile = "/proc/self/maps"

// programTries is how often a page of the program is tried. Linux can't collapse it before it has reached the disk, as
// it may not have right after an installation.
const programTries = 60

// program has the huge pages of the server's code and constants that are not collapsed yet. They belong to the page
// cache, so the kernel can reclaim them.
type program struct {
	pages []uintptr
	tries int
}

// findProgram returns the huge pages that lie wholly in read-only mappings of a file, given the text of mapsFile.
func findProgram(maps, file string) (p program) {
	for line := range strings.Lines(maps) {
		var start, end uintptr
		var rights string
		_, err := fmt.Sscanf(line, "%x-%x %s", &start, &end, &rights)
		if err != nil || file == "" || !strings.HasPrefix(rights, "r-") || !strings.HasSuffix(line, " "+file+"\n") {
			continue
		}
		for page := (start + hugePage - 1) &^ (hugePage - 1); page+hugePage <= end; page += hugePage {
			p.pages = append(p.pages, page)
		}
	}
	return p
}

// step collapses the pages, and keeps those that have failed. The error does not tell whether a refusal is final.
func (p *program) step(collapse func(page uintptr) error) {
	p.tries++
	p.pages = slices.DeleteFunc(p.pages, func(page uintptr) bool {
		return collapse(page) == nil || p.tries == programTries
	})
}
