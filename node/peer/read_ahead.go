package peer

// A transfer reads whole files from start to end. If it waited a round trip for each part, the distance between the
// nodes would limit its rate, and the two nodes would work only in turns. So it asks for the next parts early. Their
// answers wait in the buffers of the connection, and need neither a goroutine nor memory here.

const (
	// aheadPart is the size of the parts. The last two are kept, since a scan reads a frame again whose end it lacked.
	aheadPart = 256 << 10
	// aheadMax is how many parts are on their way at most: 800 MiB a second at a round trip of 10 ms.
	aheadMax = 32
)

// readAhead is the parts of one file that a connection has asked for early.
type readAhead struct {
	file    *remoteFile // nil: there are none
	pending int         // questions without an answer; they are for the parts behind the newest
	parts   [2]struct { // the older and the newest
		off  int64
		data []byte
	}
}

// readAhead fills as much of p as reading ahead gives. It leaves the end of the file and all errors to a plain read.
func (f *remoteFile) readAhead(p []byte, off int64) (n int) {
	r, a := f.r, &f.r.ahead
	r.mu.Lock()
	defer r.mu.Unlock()
	if off < f.start || off > f.end {
		f.start, f.end = off, off
	}
	sequential := f.end - f.start
	f.end = max(f.end, off+int64(len(p)))
	if a.file != f {
		if sequential < aheadPart || r.conn == nil || a.pending > 0 {
			return 0
		}
		a.file, a.parts[0].data, a.parts[1].data, a.parts[1].off = f, a.parts[0].data[:0], a.parts[1].data[:0], off
	}
	for {
		for _, part := range a.parts {
			if at := off + int64(n) - part.off; 0 <= at && at < int64(len(part.data)) {
				n += copy(p[n:], part.data[at:])
			}
		}
		// The window grows with what was read, so that little is fetched in vain behind the end of a short log.
		if n == len(p) || off+int64(n) != a.end() || !r.hearNextPart(int(min(aheadMax, 2+sequential/aheadPart*2))) {
			return n
		}
	}
}

// end returns the offset behind the newest part.
func (a *readAhead) end() int64 { return a.parts[1].off + int64(len(a.parts[1].data)) }

// hearNextPart asks for parts until a window of them is on its way, and reads the first. It reports whether that is a
// whole part.
func (r *RemoteFiles) hearNextPart(window int) bool {
	a, next := &r.ahead, r.ahead.end()
	var questions []byte
	for ; a.pending < window; a.pending++ {
		questions = appendQuestion(questions, a.file.part, a.file.name, aheadPart, next+int64(a.pending)*aheadPart)
	}
	q := question{into: a.spare()}
	err := r.send(questions)
	a.pending--
	if err == nil {
		err = r.hear(&q)
	}
	if err != nil {
		r.hangUp()
	}
	if err != nil || q.status != answerDone || len(q.answer) < aheadPart {
		a.file = nil
		return false
	}
	a.parts[0], a.parts[1].off, a.parts[1].data = a.parts[1], next, q.answer
	return true
}

// spare gives up the older part, and returns room for one.
func (a *readAhead) spare() []byte {
	if cap(a.parts[0].data) < aheadPart {
		a.parts[0].data = make([]byte, aheadPart)
	}
	a.parts[0].data = a.parts[0].data[:0]
	return a.parts[0].data[:aheadPart]
}

// endReadAhead discards the parts that are on their way, so that the next answer is that of the next question.
func (r *RemoteFiles) endReadAhead() (err error) {
	a := &r.ahead
	for a.file = nil; a.pending > 0 && err == nil; a.pending-- {
		err = r.hear(&question{into: a.spare()})
	}
	return err
}
