package runner

import (
	"sync"
	"time"

	"sierradb/internal/base/guard"
)

// A watch looks at a session every watchEvery while that runs modules. It reports a call that it has found hangsAfter
// times in a row.
const watchEvery, hangsAfter = 250 * time.Millisecond, 12

// moduleWatch keeps a command module that hangs from holding up other sessions, and reports it. An event loop needs no
// help, since it goes on without any task that takes long.
type moduleWatch struct {
	mu        sync.Mutex // guards the fields below, and the session's turns while isReading
	depth     int        // of the calls of module code that have not returned
	command   string     // of the outermost one, as are the next two fields
	isReading bool
	looks     int // that have found it
	isArmed   bool
}

var _ guard.Watch = (*pageTurn)(nil)

// EnterModule implements [guard.Watch].
func (t *pageTurn) EnterModule(command string, isReading bool) {
	m := &t.modules
	m.mu.Lock()
	defer m.mu.Unlock()
	m.depth++
	if m.depth > 1 {
		return
	}
	m.command = command
	m.isReading = isReading
	m.looks = 0
	if !isReading {
		t.releaseAll()
	}
	if !m.isArmed {
		m.isArmed = true
		time.AfterFunc(watchEvery, t.lookAtModule)
	}
}

// LeaveModule implements [guard.Watch].
func (t *pageTurn) LeaveModule() {
	t.modules.mu.Lock()
	defer t.modules.mu.Unlock()
	t.modules.depth--
}

func (t *pageTurn) lookAtModule() {
	m := &t.modules
	m.mu.Lock()
	defer m.mu.Unlock()
	m.isArmed = m.depth > 0
	if !m.isArmed {
		return
	}
	m.looks++
	if m.isReading && m.looks == 2 { // the first look may find a call that has only just begun
		t.releaseAll()
	}
	if m.looks == hangsAfter {
		t.w.runner.hooks.Observe(&guard.Hang{Command: m.command})
		m.isArmed = false
		return
	}
	time.AfterFunc(watchEvery, t.lookAtModule)
}

// releaseAll gives up all that other readers may wait for.
func (t *pageTurn) releaseAll() {
	t.releaseTurn()
	t.releaseBuffers()
	t.w.frame.end()
}
