package setup

import (
	"cmp"
	"maps"
	"path"
	"slices"
)

// A Copy is what one copy of the directory has now, including the edits that no run of setup has seen.
type Copy struct {
	Revisions Revisions
	Files     Checksums
	keys      string // the checksum of archive.env as a node gets it, with plain line ends
}

// ReadCopy changes nothing.
func ReadCopy(request Request) (Copy, error) {
	r := &run{Request: request, directory: &directory{root: request.Dir}}
	err := cmp.Or(r.updateSettings(), r.noteFiles())
	c := Copy{ParseRevisions(r.text(revisionsFile)), r.before, Checksum([]byte(r.text(keysFile)))}
	return c, cmp.Or(r.readErr, err)
}

// Differences returns the files that a push would change on a machine, by their names in the directory. The machine has
// its files without the folder of the node.
func (c Copy) Differences(host string, has Checksums) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.Files)), func(name string) bool {
		folder, base := path.Split(name)
		isForHost := folder == host+"/" || folder == "" && c.Files[path.Join(host, base)] == ""
		return !isForHost || base == zoneFile || has[base] == c.Files[name] || name == keysFile && has[base] == c.keys
	})
}
