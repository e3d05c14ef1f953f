package world

import (
	"slices"

	"sierradb/core/access"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/rights"
)

// UsersFiles has the files of users that the operator gives one machine, and the visitors who try their rights there.
type UsersFiles struct {
	*checker.Run
	m *Machine

	Files        []rights.File     // all that the operator gave it, in order; none before the phase
	FileInUse    int               // the node has said that it uses this one; it may use the next already
	FileAtAppend map[int]int       // by the number of an append: FileInUse when that was sent
	LacksFile    bool              // this life was started without its file
	Visitors     []*Visitor        // of this life
	Counted      map[[2]string]int // by command and code: what the metrics were told; nil while nobody compares
}

// Visit connects a visitor.
func (uf *UsersFiles) Visit() *Visitor {
	v := &Visitor{
		Line: uf.m.openLine(), since: uf.FileInUse, logins: []rights.Login{rights.Anonymous},
		subs: make(map[string]*Order),
	}
	uf.Visitors = append(uf.Visitors, v)
	return v
}

// File returns the latest file of users that the machine was given.
func (uf *UsersFiles) File() rights.File { return uf.Files[len(uf.Files)-1] }

// users returns what the node reads in its file, or nil if it has none.
func (uf *UsersFiles) users() *access.Users {
	if len(uf.Files) == 0 || uf.LacksFile {
		return nil
	}
	users, err := access.Parse(uf.File().String())
	if err != nil {
		uf.m.World.Violate(model.Violated("D10 rights", "a file of users is refused: %v\n%s", err, uf.File()))
		return access.Everybody
	}
	return users
}

// GiveFile changes the users of a node, and waits until that says that it uses them.
func (uf *UsersFiles) GiveFile(f rights.File) {
	m, w := uf.m, uf.m.World
	m.Logf("the users change")
	uf.Files = append(uf.Files, f)
	users := uf.users()
	m.Node.SetUsers(users)
	w.RunUntil(uf.Sched.Now()+ServeMax, func() bool { return m.Node.Policy().Users == users })
	uf.FileInUse = len(uf.Files) - 1
}

// explains reports whether one of the machine's files, from some one on, gives a verdict.
func (uf *UsersFiles) explains(verdict string, since int, l rights.Login, needs rights.Rights) bool {
	return slices.ContainsFunc(uf.Files[since:], func(f rights.File) bool { return f.Verdict(l, needs) == verdict })
}
