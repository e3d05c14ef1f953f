// Package rights draws files of users, and says a second time what they allow. It shares no code with core/access: its
// world has a few streams, and a table says which of them each pattern covers.
package rights

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"sierradb/core/actor"
)

// Targets is a set of what a request can ask for.
type Targets uint8

// The targets: one for each of Streams, then two lists of streams, then whatever names no stream.
const (
	streamA Targets = 1 << iota
	streamAB
	streamB
	streamStar
	ListA // the streams that begin with {u}a
	ListU // the streams that begin with {u}
	Anything
	everything = 2*Anything - 1
)

// Streams live together, so that a transaction can have any of them. Stream i is the target 1 << i.
var Streams = []string{"{u}a", "{u}ab", "{u}b, c", "{u}a*"}

var patterns = []struct {
	text   string
	covers Targets
}{
	{`{u}a`, streamA},
	{`{u}ab`, streamAB},
	{`"{u}b, c"`, streamB},
	{`"{u}a\*"`, streamStar},
	{`{u}a*`, streamA | streamAB | streamStar | ListA},
	{`"{u}"*`, Anything - 1},
	{`*`, everything},
}

// Groups is a set of consumer groups.
type Groups uint8

// The groups: those named of-a and of-all, and all others.
const (
	GroupOfA Groups = 1 << iota
	GroupOfAll
	OtherGroups
	allGroups = 2*OtherGroups - 1
)

var groupPatterns = []struct {
	text   string
	covers Groups
}{
	{"of-a", GroupOfA},
	{"of-all", GroupOfAll},
	{"*", allGroups},
}

// Rights are what a user has, or what a command needs.
type Rights struct {
	Read, Write, Delete Targets
	Use, Inspect        Groups
	UseUpgraded         Groups // what is left of Use in a store of format 8
	Admin               bool
	DeletesSome         bool // in whichever streams
	SeesReaders         bool
}

// Cover reports whether r are all of other, or more.
func (r Rights) Cover(other Rights) bool {
	hasStreams := other.Read&^r.Read == 0 && other.Write&^r.Write == 0 && other.Delete&^r.Delete == 0
	hasGroups := other.Use&^r.Use == 0 && other.Inspect&^r.Inspect == 0 && other.UseUpgraded&^r.UseUpgraded == 0
	return hasStreams && hasGroups && (r.Admin || !other.Admin) && (r.DeletesSome || !other.DeletesSome) &&
		(r.SeesReaders || !other.SeesReaders)
}

// Login is what a client has shown.
type Login struct{ Name, Password string }

// Anonymous has shown nothing. The others are in every file. Root may do everything. Clerk may read everything and
// inspect all groups, and may delete in the second of Streams. Batch may read and write everything. Auditor has only
// the right to read everything.
var (
	Anonymous = Login{Name: "default"}
	Root      = Login{"root", "root's"}
	Clerk     = Login{"clerk", "clerk's"}
	Batch     = Login{"batch", "batch's"}
	Auditor   = Login{"auditor", "auditor's"}
)

var (
	names     = [...]string{"default", "app", "desk"}
	passwords = []string{"one", "two", "three"}
)

// DrawLogin returns a login that some files have.
func DrawLogin(r *actor.Rand) Login {
	return Login{names[r.Intn(len(names))], passwords[r.Intn(len(passwords))]}
}

// File is a file of users. The zero File has only Root, Clerk, Auditor and Batch.
type File struct {
	users [len(names)]user

	Connections, Rate int // the limits of Batch; 0: none
}

type user struct {
	exists          bool
	passwords       []string
	read, write     []int // of patterns
	delete          []int // of patterns
	groups, inspect []int // at most one of groupPatterns
	admin           bool
}

// Changed returns the file with one thing about one user drawn anew.
func (f File) Changed(r *actor.Rand) File {
	some := func() []int { return []int{r.Intn(len(patterns)), r.Intn(len(patterns))}[:min(2, r.Intn(4))] }
	someGroups := func() []int { return []int{r.Intn(len(groupPatterns))}[:min(1, r.Intn(3))] }
	i := r.Intn(len(names))
	switch u, what := &f.users[i], r.Intn(8); {
	case !u.exists:
		*u = user{exists: true, passwords: passwords[:2], read: some(), write: some(), delete: some()}
	case what == 0:
		*u = user{}
	case what == 1:
		u.read = some()
	case what == 2:
		u.write = some()
	case what == 3:
		u.admin = !u.admin
	case what == 6:
		u.delete = some()
	case what == 7:
		u.groups = someGroups()
		u.inspect = someGroups()
	case what == 4 && names[i] == Anonymous.Name:
		u.passwords = nil
	default:
		u.passwords = passwords[r.Intn(2):][:1+r.Intn(2)]
	}
	return f
}

// String returns the text of the file.
func (f File) String() string {
	text := fmt.Sprintf("%s #%x read=* write=* admin=yes\n", Root.Name, sha256.Sum256([]byte(Root.Password)))
	text += fmt.Sprintf("%s #%x read=* delete={u}ab inspect=*\n", Clerk.Name, sha256.Sum256([]byte(Clerk.Password)))
	text += fmt.Sprintf("%s #%x read=*\n", Auditor.Name, sha256.Sum256([]byte(Auditor.Password)))
	text += fmt.Sprintf("%s #%x read=* write=*%s%s\n", Batch.Name, sha256.Sum256([]byte(Batch.Password)),
		limitText(" connections=", f.Connections), limitText(" rate=", f.Rate))
	for i, u := range f.users {
		if !u.exists {
			continue
		}
		text += names[i]
		for _, p := range u.passwords {
			text += fmt.Sprintf(" #%x", sha256.Sum256([]byte(p)))
		}
		if u.admin {
			text += " admin=yes"
		}
		text += rightText(" read=", u.read) + rightText(" write=", u.write) + rightText(" delete=", u.delete)
		for _, p := range u.groups {
			text += " groups=" + groupPatterns[p].text
		}
		for _, p := range u.inspect {
			text += " inspect=" + groupPatterns[p].text
		}
		text += "\n"
	}
	return text
}

func limitText(name string, limit int) string {
	if limit == 0 {
		return ""
	}
	return fmt.Sprint(name, limit)
}

func rightText(name string, of []int) string {
	var texts []string
	for _, p := range of {
		texts = append(texts, patterns[p].text)
	}
	if texts == nil {
		return ""
	}
	return name + strings.Join(texts, ",")
}

// Of returns the rights of a login, and whether the file accepts it.
func (f File) Of(l Login) (r Rights, ok bool) {
	r, ok = f.lineOf(l)
	r.SeesReaders = r.Admin || r.Read == everything && r.Inspect == allGroups
	return r, ok
}

// lineOf is Of without SeesReaders, which follows from the other rights.
func (f File) lineOf(l Login) (r Rights, ok bool) {
	if l == Root {
		return Rights{
			Read: everything, Write: everything, Delete: everything, Use: allGroups, Inspect: allGroups, Admin: true,
			DeletesSome: true, UseUpgraded: allGroups,
		}, true
	}
	if l == Batch {
		return Rights{Read: everything, Write: everything, Use: allGroups, UseUpgraded: allGroups, Inspect: allGroups}, true
	}
	if l == Auditor {
		return Rights{Read: everything, Use: allGroups, Inspect: allGroups}, true
	}
	if l == Clerk {
		return Rights{Read: everything, Delete: streamAB, Inspect: allGroups, DeletesSome: true}, true
	}
	u := f.users[slices.Index(names[:], l.Name)]
	for _, p := range u.read {
		r.Read |= patterns[p].covers
	}
	for _, p := range u.write {
		r.Write |= patterns[p].covers
	}
	for _, p := range u.delete {
		r.Delete |= patterns[p].covers
	}
	r.Admin = u.admin
	if r.Admin {
		r.Delete = everything
	}
	r.DeletesSome = r.Delete != 0
	if len(u.groups)+len(u.inspect) == 0 {
		r.Use = allGroups
	}
	for _, p := range u.groups {
		r.Use |= groupPatterns[p].covers
	}
	if len(u.groups) > 0 || r.Write != 0 || r.DeletesSome {
		r.UseUpgraded = r.Use
	}
	r.Inspect = r.Use
	for _, p := range u.inspect {
		r.Inspect |= groupPatterns[p].covers
	}
	return r, u.exists && (u.passwords == nil || slices.Contains(u.passwords, l.Password))
}

// Verdict returns the code of the error for a login that needs some rights, or "".
func (f File) Verdict(l Login, needs Rights) string {
	switch has, ok := f.Of(l); {
	case !ok:
		return "NOAUTH"
	case !has.Cover(needs):
		return "NOPERM"
	}
	return ""
}

// Revokes reports whether a login loses anything when the file follows an earlier one.
func (f File) Revokes(earlier File, l Login) bool {
	had, ok := earlier.Of(l)
	return ok && f.Verdict(l, had) != ""
}
