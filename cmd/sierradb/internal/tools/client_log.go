package tools

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"
)

// A clientLog shows what the clients of a tool log: the errors after which they try again.
type clientLog struct {
	w    io.Writer
	tool string

	mu   sync.Mutex
	last string // the error that was shown last
	when time.Time
}

// repeatAfter is how long the same error is not shown again, however often the connection is retried.
const repeatAfter = 30 * time.Second

// Enabled is a method of [slog.Handler].
func (l *clientLog) Enabled(context.Context, slog.Level) bool { return true }

// WithAttrs is a method of [slog.Handler]. The client does not use it.
func (l *clientLog) WithAttrs([]slog.Attr) slog.Handler { return l }

// WithGroup is a method of [slog.Handler]. The client does not use it.
func (l *clientLog) WithGroup(string) slog.Handler { return l }

// Handle is a method of [slog.Handler].
func (l *clientLog) Handle(_ context.Context, r slog.Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for a := range r.Attrs {
		if a.Key == "error" {
			l.showRetry(a.Value.String())
		}
	}
	return nil
}

func (l *clientLog) showRetry(text string) {
	if text != l.last || time.Since(l.when) > repeatAfter {
		fmt.Fprintf(l.w, "sierradb %s: %s; trying again\n", l.tool, text)
		l.last = text
		l.when = time.Now()
	}
}
