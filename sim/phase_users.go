package sim

import (
	"slices"

	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/sim/rights"
)

// Some runs end with a team that takes the store into use. All nodes restart with users. An operator then changes
// their files one by one, while nodes are cut off or restart, and visitors try all kinds of commands.

// usersFiles is what a machine has in that phase.
type usersFiles struct {
	files        []rights.File     // all that the operator gave it, in order; none before the phase
	fileInUse    int               // the node has said that it uses this one; it may use the next already
	fileAtAppend map[int]int       // by the number of an append: fileInUse when that was sent
	lacksFile    bool              // this life was started without its file
	visitors     []*visitor        // of this life
	counted      map[[2]string]int // by command and code: what the metrics were told; nil while nobody compares
}

func (m *machine) file() rights.File { return m.files[len(m.files)-1] }

// users returns what the node reads in its file, or nil if it has none.
func (m *machine) users() *access.Users {
	if len(m.files) == 0 || m.lacksFile {
		return nil
	}
	users, err := access.Parse(m.file().String())
	if err != nil {
		m.w.violate(violated("D10 rights", "a file of users is refused: %v\n%s", err, m.file()))
		return access.Everybody
	}
	return users
}

// runWithUsers runs the phase.
func (w *World) runWithUsers() {
	var file rights.File
	for range 6 {
		file = file.Changed(w.rand)
	}
	for _, m := range w.members {
		m.files, m.fileAtAppend = []rights.File{file}, make(map[int]int)
		m.kill("to get users")
		m.rebootIn(m.downtime())
	}
	if !w.awaitStart() {
		return
	}
	w.counters.Add("runs with users", 1)
	for _, scene := range []func(){w.watchConsumers, w.changeUsers, w.awaitReady, w.startWithoutUsers} {
		if !w.over() {
			scene()
		}
	}
}

func (w *World) anyMachine() *machine { return w.members[w.rand.Intn(len(w.members))] }

// nextMember returns the member that comes n after a machine.
func (w *World) nextMember(m *machine, n int) *machine {
	return w.members[(slices.Index(w.members, m)+n)%len(w.members)]
}

// visitAsRoot connects a visitor who may do everything.
func (m *machine) visitAsRoot() *visitor {
	v := m.visit()
	v.send(logIn(rights.Root))
	return v
}

func (w *World) changeUsers() {
	busiest := w.anyMachine()
	for n := 0; n < 60 && !w.over(); n++ {
		m := choose(w.rand, busiest, busiest, w.anyMachine())
		switch what := w.rand.Intn(40); {
		case what == 0:
			m.kill("while its users change")
			m.files, m.fileInUse = append(m.files, m.file().Changed(w.rand)), len(m.files)
			m.boot()
		case what < 3 && len(w.machines) > 1:
			m.logf("the node is cut off")
			w.net.Isolate(m.index, w.sched.Now()+m.downtime())
		case what < 12:
			m.giveFile(choose(w.rand, m.file(), m.file(), w.anyMachine().file()).Changed(w.rand))
			w.anyMachine().visitAsRoot().send(w.appendVisit(0, 1), w.appendVisit(2, 3))
		case what < 16: // a subscription stays that of the user who began it
			i := w.rand.Intn(len(rights.Streams))
			m.visit().send(logIn(rights.DrawLogin(w.rand)), readVisit(rights.ListA, "ESTREAMS", "PREFIX", "{u}a"),
				readVisit(1<<i, "ESUB", rights.Streams[i]), logIn(rights.Root))
		case what < 24 || len(m.visitors) == 0:
			m.visit().send(logIn(rights.DrawLogin(w.rand)), w.drawVisit(), w.drawVisit())
		default:
			choose(w.rand, m.visitors...).send(w.drawVisit(), w.drawVisit(), w.drawVisit())
		}
		w.pass(choose(w.rand, 0, actor.Millisecond, 50*actor.Millisecond))
	}
	if w.pass(actor.Second); w.over() {
		return
	}
	if m, o := w.anyMachine(), w.anyMachine(); w.rand.Chance(1, 2) {
		m.giveFile(o.file())
	}
	w.awaitDigests()
	w.pass(actor.Second)
	for _, m := range w.members {
		for _, v := range slices.Clone(m.visitors) {
			w.violate(v.checkStillThere())
			v.leave()
		}
	}
}

// giveFile changes the users of a node, and waits until that says that it uses them.
func (m *machine) giveFile(f rights.File) {
	w := m.w
	m.logf("the users change")
	m.files = append(m.files, f)
	users := m.users()
	m.node.SetUsers(users)
	w.runUntil(w.sched.Now()+serveMax, func() bool { return m.node.Policy().Users == users })
	m.fileInUse = len(m.files) - 1
}

// awaitDigests waits until a node knows which nodes have the same users.
func (w *World) awaitDigests() {
	v := w.anyMachine().visitAsRoot()
	for end := w.sched.Now() + serveMax; !w.over(); w.pass(actor.Second / 2) {
		wrong := w.wrongDigest(v.ask(command("ECLUSTER", "STATE")).reply)
		if wrong < 0 {
			return
		}
		if w.sched.Now() > end {
			w.violate(violated("D10 digests", "node %d does not know the users of node %d", v.m.index, wrong))
		}
	}
}

// startWithoutUsers starts a node of a cluster without its file. From its first moment on it must serve no events.
func (w *World) startWithoutUsers() {
	if len(w.machines) == 1 {
		return
	}
	m := w.anyMachine()
	m.kill("to start without users")
	if m.lacksFile = true; w.rand.Chance(1, 4) {
		w.net.Isolate(m.index, w.sched.Now()+undecidedMax+m.downtime())
	}
	m.boot()
	for end := w.sched.Now() + serveMax; !w.over(); w.pass(100 * actor.Millisecond) {
		c := choose(w.rand, w.appendVisit(0), command("ESVER", rights.Streams[0]))
		v := m.visit()
		v.send(c)
		if w.runUntil(end, func() bool { return len(v.waiting) == 0 || v.closed }); c.code() == "DENIED" {
			return
		}
		if w.sched.Now() >= end {
			w.violate(violated("D10 rights", "node %d does not say that it lacks the users of its cluster", m.index))
		}
	}
}
