package conventions_test

import (
	"strings"
	"testing"
)

// TestConventions_PagesOfReleasedMessagesStay: released programs send their users to these pages, and name these
// headings.
func TestConventions_PagesOfReleasedMessagesStay(t *testing.T) {
	for page, texts := range map[string][]string{
		"operations.md":                   {"#most-nodes-are-lost", "backups of a cluster"},
		"security.md":                     {"operating/security.md"},
		"guides/import-export.md":         nil,
		"guides/testing.md":               nil,
		"operating/more-buckets.md":       nil,
		"operating/production.md":         nil,
		"operating/security.md":           {"# Change the authority\n"},
		"operating/troubleshooting.md":    {"# A slow store\n", "# Stalled moves and erasures\n"},
		"operating/backup-and-restore.md": {"# Backups of a cluster\n", "# Most nodes are lost\n", "`backup.to`, its keys"},
		"operating/failures.md": {"# A bucket waits for a node\n", "# A copy of a node\n", "# A replica has diverged\n",
			"# Corruption\n", "# Replace a node\n", "damage"},
		"reference/limits.md": {"# Memory\n"},
	} {
		content := readText(t, "docs/"+page)
		for _, text := range texts {
			if !strings.Contains(content, text) {
				t.Errorf("docs/%s lacks %q", page, text)
			}
		}
	}
}
