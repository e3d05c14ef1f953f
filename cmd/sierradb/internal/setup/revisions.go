package setup

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// The operator keeps copies of the directory, and installing from an outdated one would silently take back later
// changes. So each change of the nodes' files adds a revision, whose id depends on that of the revision before it, as
// in Git. A counter would not detect that two copies have both been changed.
//
// Revisions stay out of Git, because a clone would look current although it has older secrets. No tool merges two
// copies, and the nodes can't supply what a copy lacks: they have neither the passwords nor the certificate authority.
// New machines have no revisions, so after a lost site they accept any copy, even an outdated one.

const (
	revisionsFile = ".revisions"

	// ProgramFile is the build of sierradb that the nodes get.
	ProgramFile = "program"
)

// Revisions are the history of the files that the nodes get. A directory and each node have them, and a node accepts
// only a directory that has its last revision. Checksums alone would not do: after a user has come and gone, the files
// are the same as before, and the copy from the time between would look newer.
type Revisions struct {
	IDs   []string  // the last one is the current revision
	Files Checksums // of the current revision
}

// Checksums have the checksum of each file, by its name in the directory.
type Checksums map[string]string

// Checksum returns what sha256sum prints for a file.
func Checksum(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// ParseRevisions reads the result of [Revisions.String].
func ParseRevisions(text string) Revisions {
	r := Revisions{Files: make(Checksums)}
	for line := range strings.Lines(text) {
		switch words := strings.SplitN(strings.TrimSpace(line), " ", 3); {
		case len(words) == 2 && words[0] == "revision":
			r.IDs = append(r.IDs, words[1])
		case len(words) == 3 && words[0] == "file":
			r.Files[words[2]] = words[1]
		}
	}
	return r
}

// String returns the lines that the script install compares.
func (r Revisions) String() string {
	var text strings.Builder
	for _, id := range r.IDs {
		fmt.Fprintln(&text, "revision", id)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Files)) {
		fmt.Fprintln(&text, "file", r.Files[name], name)
	}
	return text.String()
}

func (r Revisions) last() string {
	if len(r.IDs) == 0 {
		return ""
	}
	return r.IDs[len(r.IDs)-1]
}

// Differences returns the files that an installation of c would change on a node that has other. A directory without a
// program keeps that of the nodes.
func (c Checksums) Differences(other Checksums) []string {
	all := maps.Clone(c)
	maps.Copy(all, other)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool {
		return c[name] == other[name] || name == ProgramFile && c[name] == ""
	})
}

// An OutdatedError says that a node has a revision that the directory has not seen.
type OutdatedError struct {
	Node  string
	Files []string // that differ
}

func (e *OutdatedError) Error() string {
	return fmt.Sprintf("this copy of the directory is outdated: %s has got newer files from another copy. "+
		"These differ: %s", e.Node, strings.Join(e.Files, ", "))
}

// Next returns the revisions of a directory whose files a run changes from before to after. It takes over the revisions
// of each node that has the same files, or with force, of all nodes. It refuses an older copy with an [*OutdatedError].
func (r Revisions) Next(before, after Checksums, nodes map[string]Revisions, force bool) (Revisions, error) {
	hosts := slices.Sorted(maps.Keys(nodes))
	isKnown := func(n Revisions) bool { return len(n.IDs) == 0 || slices.Contains(r.IDs, n.last()) }
	own := []Checksums{r.Files, before, after}
	for _, host := range hosts {
		n := nodes[host]
		if r.isForeign(n, after) {
			return r, fmt.Errorf("%s seems to belong to another cluster, since its %s/%s differs from that of this "+
				"directory: take it out of cluster.join in node.toml. If it has left the other cluster, empty its disk, and "+
				"delete its %[2]s. If it does belong to this one, copy that file here", host, machineFolder, secretFile)
		}
		isSame := func(files Checksums) bool { return len(files) > 0 && len(files.Differences(n.Files)) == 0 }
		if !isKnown(n) && (force || slices.ContainsFunc(own, isSame)) {
			others := slices.DeleteFunc(slices.Clone(r.IDs), func(id string) bool { return slices.Contains(n.IDs, id) })
			r = Revisions{append(others, n.IDs...), n.Files}
		}
	}
	for _, host := range hosts {
		if !isKnown(nodes[host]) {
			return r, &OutdatedError{host, before.Differences(nodes[host].Files)}
		}
	}
	if len(r.IDs) > 0 && len(after.Differences(r.Files)) == 0 {
		return r, nil
	}
	// Two copies that make the same change get the same id.
	id := Checksum([]byte(Revisions{[]string{r.last()}, after}.String()))[:20]
	return Revisions{append(slices.Clone(r.IDs), id), after}, nil
}

// isForeign reports whether a node shares neither a revision nor its secret with a directory that has some files. While
// the secret is being changed, the directory has that of the node under another name.
func (r Revisions) isForeign(node Revisions, files Checksums) bool {
	secret := node.Files[secretFile]
	return secret != "" && files[secretFile] != "" && !slices.Contains(slices.Collect(maps.Values(files)), secret) &&
		!slices.ContainsFunc(node.IDs, func(id string) bool { return slices.Contains(r.IDs, id) })
}

// restoredKeys are the settings that a restore changes. They are no part of a revision, since a copy of the directory
// takes them from the nodes.
var restoredKeys = []string{"dir", "bucket.count", "partition.count", "replication.factor"}

// SettingsChecksums returns the checksum that a revision has for some settings.
func SettingsChecksums(settings map[string]string) Checksums {
	settings = maps.Clone(settings)
	for _, key := range restoredKeys {
		delete(settings, key)
	}
	return Checksums{settingsFile: Checksum(fmt.Appendf(nil, "%q", settings))}
}

// checksums covers the program and all files that a script install takes from the directory.
func (r *run) checksums() Checksums {
	sums := SettingsChecksums(r.settings)
	names := []string{keysFile}
	for _, host := range r.nodes {
		names = append(names, path.Join(host, zoneFile))
		for _, f := range r.namedFiles() {
			names = append(names, r.sourceOf(host, f))
		}
	}
	for _, name := range names {
		if r.has(name) {
			sums[name] = Checksum(r.read(name))
		}
	}
	if r.program != "" {
		sums[ProgramFile] = r.program
	}
	return sums
}

// noteFiles runs before the steps that change files by themselves, such as the renewal of certificates.
func (r *run) noteFiles() error {
	if program := r.read(ProgramFile); program != nil {
		r.program = Checksum(program)
	}
	r.before = r.checksums()
	return nil
}

func (r *run) updateRevisions() (err error) {
	if r.Program != nil {
		r.write(ProgramFile, r.Program)
		r.program = Checksum(r.Program)
	}
	r.revisions, err = ParseRevisions(r.text(revisionsFile)).Next(r.before, r.checksums(), r.Installed, r.Force)
	r.write(revisionsFile, []byte(r.revisions.String()))
	return err
}
