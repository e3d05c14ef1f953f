// Package setup writes the directory from which an operator runs a cluster: its secrets, its settings, and the scripts
// that install them on the machines. It logs in to no machine. A run derives everything else from the files that are
// there, and replaces no secret or key, so it can be repeated.
//
// The directory also keeps the program that the nodes run, because a routine renewal of certificates would otherwise
// install whichever release is on the operator's machine. Each script makes all of its checks before it replaces a
// file. It refuses to drop a setting that somebody has added on the machine, to replace the secret unless the old one
// stays configured, and to move a node to another data directory unless a restore has locked the old one.
//
// All machines get the same settings, apart from their zones and what a drop-in file for systemd adds. Replacing the
// certificate authority takes the operator three steps, because only the operator knows when all clients trust the new
// one.
package setup

import (
	"bytes"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/core/access"
)

// A Request says what a run adds to a directory.
type Request struct {
	Dir      string
	Nodes    []Node
	Names    []string // further hosts by which clients reach the nodes
	Settings []Setting
	Program  []byte // replaces the program of the nodes, unless it is nil
	Now      time.Time

	// Installed has the revisions of some nodes. The run refuses a copy that is older, unless Force is set.
	Installed map[string]Revisions
	Force     bool

	// ReadSettings checks a configuration file as the server does, and returns the values that it sets, by key.
	ReadSettings func(name string, text []byte) (map[string]string, error)
}

// A Report says what a run has done.
type Report struct {
	Cluster
	Files    Checksums // of what the nodes get
	Written  []string  // relative to the directory
	Warnings []string
}

// A run is one call of [Run].
type run struct {
	Request
	*directory
	// isInUse says that nodes may have been installed from the directory. A missing secret is then lost, and not new.
	isInUse  bool
	settings map[string]string
	nodes    []string

	program   string    // its checksum
	before    Checksums // see noteFiles
	revisions Revisions
}

// Run brings a directory up to date. It writes nothing unless it has found no fault.
func Run(request Request) (Report, error) {
	r := &run{Request: request, directory: &directory{root: request.Dir}}
	for _, step := range []func() error{
		r.inspect, r.createAuthority, r.updateSettings, r.createSecrets, r.checkNames, r.noteFiles, r.updateZones,
		r.updateCertificates, r.updateRevisions, r.findFaults, r.writeScripts,
	} {
		err := step()
		if r.readErr != nil { // the step has taken that file for a missing one
			return Report{}, r.readErr
		}
		if err != nil {
			return Report{}, err
		}
	}
	written, err := r.commit()
	return Report{Cluster: r.cluster(), Files: r.revisions.Files, Written: written, Warnings: r.warnings}, err
}

// inspect refuses a directory that has another purpose, or that has lost its settings.
func (r *run) inspect() error {
	entries, err := os.ReadDir(r.root)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	r.isInUse = len(r.nodeFolders()) > 0 || r.has(settingsFile) && r.has(offeredFile)
	if r.isInUse && !r.has(settingsFile) {
		return r.lost(settingsFile)
	}
	isVisible := func(e os.DirEntry) bool { return !strings.HasPrefix(e.Name(), ".") && e.Name() != "lost+found" }
	own := []string{settingsFile, authorityKey, authorityCertificate, secretFile, keysFile}
	if slices.ContainsFunc(entries, isVisible) && !slices.ContainsFunc(own, r.has) {
		return fmt.Errorf("%s has other files, and none of a cluster: name a new or empty directory", r.root)
	}
	return nil
}

// nodeFolders returns the nodes that have got a certificate or a key, including those that have left the cluster.
func (r *run) nodeFolders() (nodes []string) {
	entries, _ := os.ReadDir(r.root) // inspect reports the error
	for _, e := range entries {
		if e.IsDir() && (r.has(path.Join(e.Name(), nodeCertificate)) || r.has(path.Join(e.Name(), nodeKey))) {
			nodes = append(nodes, e.Name())
		}
	}
	return nodes
}

func (r *run) lost(name string) error {
	return fmt.Errorf("%s is missing, and a new one would not fit the nodes: bring it back from your copy of the "+
		"directory, or from %s on a node", r.path(name), machineFolder)
}

const (
	secretFile = "cluster.secret"
	usersFile  = "users"
	keysFile   = "archive.env"

	ignoredFile = ".gitignore"
)

// firstUsers are the users of a new cluster.
var firstUsers = []struct{ name, rights string }{
	{"admin", "read=* write=* admin=yes"},
	{"app", "read=* write=*"},
	{"monitor", ""},
}

const firstKeys = `# The keys for an archive in S3. Put a value into single quotes if it has blanks or signs such as $.
AWS_ACCESS_KEY_ID=
AWS_SECRET_ACCESS_KEY=
`

// firstIgnored also has the revisions. With them, a clone that has older secrets would pass for a current copy.
const firstIgnored = `# Git does not get the secrets, so it has no full copy of this directory.
*.key
*.password
*.secret
/archive.env
/*/install
/program
/drill
/.checked
/.revisions
`

func (r *run) createSecrets() error {
	if r.isInUse {
		for _, name := range []string{secretFile, usersFile} {
			if r.isNamedBySettings(name) && !r.has(name) {
				return r.lost(name)
			}
		}
		return r.checkSecrets()
	}
	if !r.has(secretFile) {
		secret := make([]byte, 32)
		rand.Read(secret)
		r.create(secretFile, []byte(hex.EncodeToString(secret)+"\n"))
	}
	if !r.has(usersFile) {
		r.createUsers()
	}
	if !r.has(keysFile) {
		r.create(keysFile, []byte(firstKeys))
	}
	if !r.has(ignoredFile) {
		r.create(ignoredFile, []byte(firstIgnored))
	}
	return r.checkSecrets()
}

func (r *run) createUsers() {
	var users strings.Builder
	for _, user := range firstUsers {
		name := user.name + ".password"
		if !r.has(name) {
			r.create(name, []byte(rand.Text())) // as "sierradb password" writes it
		}
		hash := access.HashOf(strings.TrimSpace(r.text(name)))
		fmt.Fprintln(&users, strings.TrimSpace(fmt.Sprintf("%-7s %s %s", user.name, hash, user.rights)))
	}
	r.create(usersFile, []byte(users.String()))
}

// variableLine matches the lines of archive.env that systemd takes. It would copy any other line to its log.
var variableLine = regexp.MustCompile(`^\s*([#;]|[A-Za-z_]\w*\s*=|$)`)

// checkSecrets finds the mistakes of an editor, and takes the files from other users, to whom a copy may have opened
// them.
func (r *run) checkSecrets() error {
	if r.has(usersFile) {
		if _, err := textfile.ParseUsers(r.path(usersFile), r.read(usersFile)); err != nil {
			return err
		}
	}
	secret, err := textfile.Decode(r.read(secretFile)) // a secret need not be a text
	if err == nil && r.has(secretFile) && len(bytes.TrimSpace(secret)) == 0 {
		return fmt.Errorf("%s is empty: bring it back from your copy of the directory", r.path(secretFile))
	}
	for i, line := range strings.Split(r.text(keysFile), "\n") {
		if !variableLine.MatchString(line) {
			return fmt.Errorf("%s:%d: expected NAME=VALUE, without export", r.path(keysFile), i+1)
		}
	}
	r.protect(authorityKey, secretFile, usersFile, keysFile)
	entries, _ := os.ReadDir(r.root) // inspect reports the error
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".password") {
			r.protect(e.Name())
		}
	}
	return nil
}
