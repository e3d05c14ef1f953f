package setup

import (
	"fmt"
	"testing"
)

func TestCopy_Differences(t *testing.T) {
	c := Copy{keys: "plain", Files: Checksums{
		"users": "u", keysFile: "with CRLF", "peer.crt": "shared", "db1/peer.crt": "own", "db1/" + zoneFile: "z",
		"db2/node.key": "k",
	}}
	f := func(host string, has Checksums, want string) {
		t.Helper()
		if got := fmt.Sprint(c.Differences(host, has)); got != want {
			t.Errorf("%s has %v: the differences are %s, want %s", host, has, got, want)
		}
	}
	f("db1", Checksums{"users": "u", keysFile: "plain", "peer.crt": "own", "by hand": "h"}, "[]")
	f("db1", Checksums{"users": "old", keysFile: "old", "peer.crt": "shared"}, "[archive.env db1/peer.crt users]")
	f("db2", Checksums{"users": "u", keysFile: "plain", "peer.crt": "shared"}, "[db2/node.key]")
}
