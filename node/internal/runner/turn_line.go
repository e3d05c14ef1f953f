package runner

import (
	"slices"
	"sync"
)

// turnLine gives out a number of turns, in the order of arrival unless it is crowded. A read may need hundreds of
// turns. If a crowd of such reads shared them evenly, all would time out, and their retries would keep the crowd. So
// most turns then go to one recent read until that ends, and the others keep each session moving.
type turnLine struct {
	isForLongReads bool // else the order of arrival always holds

	mu      sync.Mutex
	free    int
	waiting []*ticket
	given   int    // turns that went to waiting sessions
	reads   uint64 // the last number of a waitingRead
}

// ticket is the place of a session in a line. The session resets its read whenever it has written to its client.
type ticket struct {
	granted chan struct{}
	read    waitingRead
}

type waitingRead struct {
	number    uint64 // by its second wait; 0 before that, so that reads of one turn keep their order
	waits     int
	preferred int // turns that it has got out of order
}

const (
	// crowdMin is from how many waiting sessions on a line is crowded.
	crowdMin = 4
	// inOrderEvery says that one of so many turns goes to the first session of a crowded line.
	inOrderEvery = 3
)

func (l *turnLine) take(t *ticket) {
	l.mu.Lock()
	if l.free > 0 {
		l.free--
		l.mu.Unlock()
		return
	}
	if t.granted == nil {
		t.granted = make(chan struct{}, 1)
	}
	if l.isForLongReads {
		t.read.waits++
		if t.read.waits == 2 {
			l.reads++
			t.read.number = l.reads
		}
	}
	l.waiting = append(l.waiting, t)
	l.mu.Unlock()
	<-t.granted
}

func (l *turnLine) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) == 0 {
		l.free++
		return
	}
	i := l.next()
	l.waiting[i].granted <- struct{}{}
	l.waiting = slices.Delete(l.waiting, i, i+1)
}

// next returns the index of the session that gets a turn.
func (l *turnLine) next() (best int) {
	l.given++
	if !l.isForLongReads || len(l.waiting) < crowdMin || l.given%inOrderEvery == 0 {
		return 0
	}
	for i, t := range l.waiting {
		if b := l.waiting[best].read; t.read.preferred > b.preferred || b.preferred == 0 && t.read.number > b.number {
			best = i
		}
	}
	if read := &l.waiting[best].read; read.number > 0 {
		read.preferred++
	}
	return best
}
