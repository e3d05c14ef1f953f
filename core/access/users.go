// Package access says who may do what: it has the users of a node with their passwords and rights, and reads the file
// that names them. The values that the package returns are immutable, so all sessions share them.
package access

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
)

// DefaultName is the user of a client that gives a password and no name, or neither.
const DefaultName = "default"

// Hash is what is kept of a password. Passwords are long and random, so a fast hash is enough.
type Hash [sha256.Size]byte

// HashOf returns the hash of a password.
func HashOf(password string) Hash { return sha256.Sum256([]byte(password)) }

// String returns the hash as it stands in a file of users.
func (h Hash) String() string { return "#" + hex.EncodeToString(h[:]) }

// Pattern is the name of a stream, or all names with the same beginning.
type Pattern struct {
	Text   string
	Prefix bool
}

// AllStreams matches every name.
var AllStreams = Pattern{Prefix: true}

// String returns the pattern for people to read.
func (p Pattern) String() string {
	text := p.Text
	if quoted := strconv.Quote(text); strings.ContainsAny(quoted, ` ,*\`) || p == (Pattern{}) {
		text = quoted
	}
	if p.Prefix {
		return text + "*"
	}
	return text
}

// Streams are the streams that a right is for.
type Streams []Pattern

// Cover reports whether each stream that p matches is one of s.
func (s Streams) Cover(p Pattern) bool {
	for _, own := range s {
		if own == p || own.Prefix && strings.HasPrefix(p.Text, own.Text) {
			return true
		}
	}
	return false
}

// Overlap reports whether some stream that p matches is one of s.
func (s Streams) Overlap(p Pattern) bool {
	return s.Cover(p) || slices.ContainsFunc(s, Streams{p}.Cover)
}

func (s Streams) coverAll(other Streams) bool {
	return !slices.ContainsFunc(other, func(p Pattern) bool { return !s.Cover(p) })
}

// String returns the patterns with commas between them.
func (s Streams) String() string {
	texts := make([]string, len(s))
	for i, p := range s {
		texts[i] = p.String()
	}
	return strings.Join(texts, ",")
}

// User is a line of the file.
type User struct {
	Name        string
	Read, Write Streams
	Admin       bool
	// Groups limits the user to consumer groups with these names. nil is no limit, and the empty name matches none.
	Groups Streams
	// Delete has the streams whose events the user may delete. An Admin may delete in all: see [User.Deletable].
	Delete Streams
	// Inspect has the names of further consumer groups, which the user may look at but not use.
	Inspect Streams
	// Connections limits the user's connections to each node, and Rate its work in a second there. 0 is no limit.
	Connections, Rate int

	hashes []Hash // none: the user is the default one, and needs no password
}

// OnlyReads says whether the user's line allows no change: it has no write=, delete=, groups= or admin=yes. In a store
// of format 8, such a user may only inspect groups.
func (u *User) OnlyReads() bool { return u.Groups == nil && len(u.Write)+len(u.Deletable()) == 0 }

// MayUseGroup says whether groups= allows a group. The user must be allowed to read its streams, too. See also
// [User.OnlyReads].
func (u *User) MayUseGroup(name string) bool { return u.groups().Cover(Pattern{Text: name}) }

// MayInspectGroup says whether groups= or inspect= allows the commands that only look at a group. The user must be
// allowed to read its streams, too.
func (u *User) MayInspectGroup(name string) bool {
	return u.MayUseGroup(name) || u.Inspect.Cover(Pattern{Text: name})
}

// isMonitor says whether the user has no right to any stream, and so exists for monitoring.
func (u *User) isMonitor() bool { return len(u.Read)+len(u.Write)+len(u.Delete) == 0 }

// SeesUser says whether the metrics may show the name, the work and the consumers of a user. An admin, a user for
// monitoring and a user who may read all streams see everybody. Any other user sees only itself, and nil sees nobody.
func (u *User) SeesUser(name string) bool {
	return u != nil && (name == u.Name || u.Admin || u.isMonitor() || u.Read.Cover(AllStreams))
}

// SeesGroup says whether the metrics may show a group to the user: if it may inspect the group. A user for monitoring
// need not be allowed to read the group's streams.
func (u *User) SeesGroup(name, prefix string) bool {
	return u.MayInspectGroup(name) && (u.isMonitor() || u.Read.Cover(Pattern{Text: prefix, Prefix: true}))
}

// SeesReaders says whether the user may list the readers of all users, with the events and errors at which they are
// stuck. That is so for an admin, and for a user who may read all streams and inspect all groups.
func (u *User) SeesReaders() bool {
	return u.Admin || u.Read.Cover(AllStreams) && (u.groups().Cover(AllStreams) || u.Inspect.Cover(AllStreams))
}

// Deletable returns the streams in which the user may delete, by delete= or as an Admin.
func (u *User) Deletable() Streams {
	if u.Admin {
		return Streams{AllStreams}
	}
	return u.Delete
}

func (u *User) groups() Streams {
	if u.Groups == nil {
		return Streams{AllStreams}
	}
	return u.Groups
}

// Users are all who may use a node.
type Users struct {
	byName   map[string]*User
	digest   string
	warnings []error
}

// Everybody are the users of a node without a file: the default user needs no password and may do everything.
var Everybody = &Users{byName: map[string]*User{
	DefaultName: {Name: DefaultName, Read: Streams{AllStreams}, Write: Streams{AllStreams}, Admin: true},
}}

// Digest tells files of users apart. That of [Everybody] is empty.
func (u *Users) Digest() string { return u.digest }

// Warnings returns a [*SyntaxError] for each place of the file that is valid, but probably a mistake.
func (u *Users) Warnings() []error { return slices.Clone(u.warnings) }

// Has reports whether there is a user of that name.
func (u *Users) Has(name string) bool { return u.byName[name] != nil }

// Readers returns the names of the users who may read streams and only that, in order: see [User.OnlyReads].
func (u *Users) Readers() (names []string) {
	for name, user := range u.byName { //det:ok sorted below
		if user.OnlyReads() && len(user.Read) > 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Changed returns the names of those who were added, removed or changed since an earlier file, in order.
func (u *Users) Changed(earlier *Users) (names []string) {
	for _, users := range []*Users{u, earlier} {
		for name := range users.byName { //det:ok sorted below
			a, b := u.byName[name], earlier.byName[name]
			if a == nil || b == nil || !slices.Equal(a.hashes, b.hashes) || !a.mayAllOf(b) || !b.mayAllOf(a) ||
				a.Connections != b.Connections || a.Rate != b.Rate {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (u *User) mayAllOf(other *User) bool {
	return u.Read.coverAll(other.Read) && u.Write.coverAll(other.Write) && (u.Admin || !other.Admin) &&
		u.Deletable().coverAll(other.Delete) && slices.Concat(u.groups(), u.Inspect).coverAll(other.Inspect) &&
		u.mayUseGroupsOf(other)
}

// mayUseGroupsOf is true only if it is so in every format of the store.
func (u *User) mayUseGroupsOf(other *User) bool {
	usable := u.groups()
	if u.OnlyReads() && !other.OnlyReads() {
		usable = nil
	}
	return !slices.ContainsFunc(other.groups(), func(p Pattern) bool { return p != Pattern{} && !usable.Cover(p) })
}

// Login is a user together with the password that was shown. The zero Login is nobody, who has no rights.
type Login struct {
	User *User
	hash Hash
}

// Anonymous returns who a client is before it logs in: the default user if that needs no password, else nobody.
func (u *Users) Anonymous() Login { return u.login(DefaultName, Hash{}) }

// Login returns nobody unless there is such a user with such a password.
func (u *Users) Login(name, password string) Login { return u.login(name, HashOf(password)) }

func (u *Users) login(name string, hash Hash) Login {
	user := u.byName[name]
	if user == nil {
		return Login{}
	}
	if len(user.hashes) == 0 {
		return Login{User: user}
	}
	for _, own := range user.hashes {
		if subtle.ConstantTimeCompare(own[:], hash[:]) == 1 && hash != (Hash{}) {
			return Login{User: user, hash: hash}
		}
	}
	return Login{}
}

// Renew carries a login over from earlier users. It reports false if the password or any of the rights is gone.
func (u *Users) Renew(l Login) (Login, bool) {
	if l.User == nil {
		return u.Anonymous(), true
	}
	now := u.login(l.User.Name, l.hash)
	return now, now.User != nil && now.User.mayAllOf(l.User)
}
