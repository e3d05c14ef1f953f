package tools

import (
	"log/slog"
	"os"
	"regexp"
	"testing"

	"sierradb/client"
	"sierradb/node"
)

// An undo from the time in the log covers the deletion, which has just that commit time.
func TestRestore_UndoesFromTheLoggedTime(t *testing.T) {
	for name, c := range map[string]struct {
		command     []any
		line, first string // what the log has, and the first record that is undone
	}{
		"trim":           {[]any{"ETRIM", "order-1", "MAXLEN", 1}, "command=ETRIM", "trim"},
		"policy":         {[]any{"EKEEP", "PREFIX", "order-", "MAXLEN", 1}, "command=EKEEP", "keep"},
		"trim of policy": {[]any{"EKEEP", "PREFIX", "order-", "MAXLEN", 1}, "has trimmed events", "trim"},
		"expiry":         {[]any{"EKEEP", "PREFIX", "order-", "MAXAGE", 1000}, "events expire", "expire"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			log, err := os.Create("log")
			must(t, err)
			defer log.Close()
			var committed []string
			pattern := regexp.MustCompile(c.line + `.* committed=(\S+)`)
			o := node.Options{Buckets: 4, Logger: slog.New(slog.NewTextHandler(log, nil))}
			withOptions(t, "data", o, func(_ string, _ *node.DB, db *client.Client) {
				for range 3 {
					ask(t, db, "EAPPEND", "order-1", "Noted")
				}
				ask(t, db, c.command...)
				pollUntil(t, "the line", func() bool {
					text, _ := os.ReadFile("log")
					committed = pattern.FindStringSubmatch(string(text))
					return committed != nil
				})
				if c.command[0] == "EKEEP" {
					ask(t, db, "EKEEP", "PREFIX", "order-")
				}
			})
			report := succeeds(t, "restore --accept-loss --undo-prefix order- --undo-since "+committed[1]+" data new")
			if !regexp.MustCompile(committed[1] + ` bucket \d: undone: ` + c.first).MatchString(report) {
				t.Errorf("no %s of %s is undone: %s", c.first, committed[1], report)
			}
		})
	}
}
