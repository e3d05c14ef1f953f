package cli

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"sierradb/core/access"
)

func TestUnchangedUsersAreNotParsedAgain(t *testing.T) {
	var text []byte
	for i := range 1000 {
		text = fmt.Appendf(text, "u%d %s read=*\n", i, access.HashOf("p"))
	}
	c := new(config)
	c.Auth.Users = filepath.Join(t.TempDir(), "users")
	if err := os.WriteFile(c.Auth.Users, text, 0o600); err != nil {
		t.Fatal(err)
	}
	k, err := loadCredentials(c, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	reload := func() { err = k.reloadUsers(time.Now(), func(*access.Users) { t.Error("the users have changed") }) }
	reload()
	parsed := k.seen.users
	reload()
	if err != nil || k.seen.users != parsed {
		t.Errorf("the same bytes were parsed again: %v", err)
	}
}
