package cli

import (
	"bytes"
	"io"
	"log/slog"
)

// levels maps the values of log.level.
var levels = map[string]slog.Level{
	"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "error": slog.LevelError,
}

// newLogger returns a logger that writes to w as configured.
func newLogger(c *config, w io.Writer) *slog.Logger {
	o := &slog.HandlerOptions{Level: levels[c.Log.Level]}
	w = c.withPriorities(w)
	if c.Log.Format == "json" {
		return slog.New(slog.NewJSONHandler(w, o))
	}
	return slog.New(slog.NewTextHandler(w, o))
}

// withPriorities returns a writer that adds the priority to each line if the log goes to the journal.
func (c *config) withPriorities(w io.Writer) io.Writer {
	if c.ToJournal {
		return priorityWriter{w}
	}
	return w
}

// newCommandLogger returns the logger of a subcommand that does not serve. It prints only warnings and errors.
func newCommandLogger(w io.Writer) *slog.Logger {
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// missingLines returns how the log says that lines are missing.
func missingLines(c *config) func(lines int) []byte {
	return func(lines int) []byte {
		var b bytes.Buffer
		newLogger(c, &b).Error("lines of the log are missing here: nobody read it, or it could not be written",
			"lines", lines)
		return b.Bytes()
	}
}
