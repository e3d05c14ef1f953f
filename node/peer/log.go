package peer

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

const (
	logEvery  = time.Second // at most one line of a kind
	logRepeat = time.Minute // the same warning again
)

// limitedLog is a logger for what others can cause: it writes at most one line a second of each
// kind, and repeats a warning only after a minute.
type limitedLog struct {
	logger *slog.Logger

	mu    sync.Mutex
	kinds map[string]*loggedKind // by message, or by message and node
}

type loggedKind struct {
	reason  string
	at      time.Time
	dropped int // lines since then

	// Of a connection, whose reason is the message:
	next  string // the last change
	args  []any
	waits bool // a timer will log it
}

// warn logs what an operator should look at. The message is the kind of the line.
func (l *limitedLog) warn(message, reason string, args ...any) {
	l.write(slog.LevelWarn, message, message, reason, logRepeat, args)
}

// warnNode is as warn, but each node has kinds of its own.
func (l *limitedLog) warnNode(node uint32, message, reason string, args ...any) {
	l.write(slog.LevelWarn, fmt.Sprint(message, node), message, reason, logRepeat, append(args, "node", node))
}

// connection logs that the connection to a node is there or not any more. Of several changes within a second only the
// last counts, so that the last word is always true.
func (l *limitedLog) connection(node uint32, message, reason string, args ...any) {
	args = append(args, "node", node)
	if reason != "" {
		args = append(args, "reason", reason)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.kind(fmt.Sprint("connection", node))
	k.next, k.args = message, args
	if wait := logEvery - time.Since(k.at); wait > 0 {
		if !k.waits {
			k.waits = true
			time.AfterFunc(wait, func() {
				l.mu.Lock()
				defer l.mu.Unlock()
				k.waits = false
				l.change(k)
			})
		}
		return
	}
	l.change(k)
}

// change logs the last change of a connection, unless all is as it was.
func (l *limitedLog) change(k *loggedKind) {
	if k.next != k.reason {
		k.reason, k.at = k.next, time.Now()
		l.logger.Info(k.next, k.args...)
	}
}

// kind returns what is known of a kind of lines. The caller holds mu.
func (l *limitedLog) kind(name string) *loggedKind {
	if l.kinds == nil {
		l.kinds = make(map[string]*loggedKind)
	}
	k := l.kinds[name]
	if k == nil {
		k = new(loggedKind)
		l.kinds[name] = k
	}
	return k
}

func (l *limitedLog) write(level slog.Level, kind, message, reason string, repeat time.Duration, args []any) {
	dropped, ok := l.admit(kind, reason, repeat, time.Now())
	if !ok {
		return
	}
	if reason != "" {
		args = append(args, "reason", reason)
	}
	if dropped > 0 {
		args = append(args, "lines_left_out", dropped)
	}
	l.logger.Log(context.Background(), level, message, args...)
}

// admit reports whether a line may be written, and how many of its kind were left out before.
func (l *limitedLog) admit(kind, reason string, repeat time.Duration, now time.Time) (dropped int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.kind(kind)
	if since := now.Sub(k.at); since < logEvery || since < repeat && reason == k.reason {
		k.dropped++
		return 0, false
	}
	dropped = k.dropped
	*k = loggedKind{reason: reason, at: now}
	return dropped, true
}
