// This file uses go-redis, which is slow to compile.

//go:build !short

package e2e

import (
	"os"
	"strings"
	"testing"

	"sierradb/internal/heavy"
)

func TestStatus_ShowsARejectedUsersFile(t *testing.T) {
	heavy.Skip(t)
	const valid = "default admin=yes\n"
	users := writeConfig(t, valid)
	s := start(t, t.TempDir(), "--users", users)
	for _, file := range []string{"default admin=perhaps\n", valid} {
		if err := os.WriteFile(users, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		eventually(t, "status says whether the file is rejected", func() bool {
			code, status, _ := runTool(t, "status", s.addr)
			return code == 0 && strings.Contains(status, "node 0 has rejected its users file") == (file != valid)
		})
	}
}
