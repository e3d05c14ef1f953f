package tools

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"sierradb/internal/base/wording"
)

// meter shows how far a tool is: on a terminal a line that is rewritten, elsewhere a line now
// and then. Its methods may be called by several goroutines.
type meter struct {
	mu       sync.Mutex
	w        io.Writer
	name     string
	terminal bool
	now      func() time.Time
	began    time.Time
	shownAt  time.Time
	shown    bool // there is a line on the terminal
	done     int64
	total    int64  // 0: not known
	detail   string // what is shown beside the bytes if their total is not known
}

// How often progress is shown.
const (
	terminalEvery = 200 * time.Millisecond
	linesEvery    = 10 * time.Second
)

func newMeter(w io.Writer, name string) *meter {
	m := &meter{w: w, name: name, now: time.Now}
	if f, ok := w.(*os.File); ok {
		st, err := f.Stat()
		m.terminal = err == nil && st.Mode()&os.ModeCharDevice != 0
	}
	m.expect(0)
	return m
}

// expect begins something that takes total bytes.
func (m *meter) expect(total int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done = 0
	m.total = total
	m.began = m.now()
	m.shownAt = m.began
}

// estimate corrects the total.
func (m *meter) estimate(total int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.total = total
}

// describe sets what is shown beside the bytes.
func (m *meter) describe(detail string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.detail = ", " + detail
}

// add counts n more bytes.
func (m *meter) add(n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done += n
	every := linesEvery
	if m.terminal {
		every = terminalEvery
	}
	now := m.now()
	if now.Sub(m.shownAt) < every {
		return
	}
	m.shownAt = now
	if m.terminal {
		fmt.Fprintf(m.w, "\r\x1b[K%s", m.line(now))
		m.shown = true
		return
	}
	fmt.Fprintln(m.w, m.line(now))
}

// line is what is shown: "verify: 45 %, 1.2 GiB of 2.7 GiB, 850 MiB/s, 2 s left".
func (m *meter) line(now time.Time) string {
	rate := float64(m.done) / max(now.Sub(m.began).Seconds(), 0.001)
	if m.total <= 0 || rate <= 0 {
		return fmt.Sprintf("%s: %s, %s/s%s", m.name, wording.Size(m.done), wording.Size(int64(rate)), m.detail)
	}
	done := min(m.done, m.total)
	left := time.Duration(float64(m.total-done) / rate * float64(time.Second)).Round(time.Second)
	return fmt.Sprintf("%s: %d %%, %s of %s, %s/s, %s left",
		m.name, 100*done/m.total, wording.Size(done), wording.Size(m.total), wording.Size(int64(rate)), left)
}

// clear removes the line from the terminal.
func (m *meter) clear() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.shown {
		fmt.Fprint(m.w, "\r\x1b[K")
		m.shown = false
	}
}
