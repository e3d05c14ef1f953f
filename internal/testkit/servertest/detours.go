package servertest

// DetoursVariable tells a server where it dials in place of other addresses: address=proxy, with commas.
const DetoursVariable = "CHAOS_DETOURS"

// Detours makes a server dial proxies. No setting does that: nodes tell each other where they listen, and go there.
var Detours = Patch{
	File:  "node/peer/dial.go",
	Edits: map[string]string{`Dial(ctx, "tcp", to.address)`: `Dial(ctx, "tcp", detour(to.address))`},
	Source: `package peer

import (
	"os"
	"strings"
)

func detour(address string) string {
	for pair := range strings.SplitSeq(os.Getenv("` + DetoursVariable + `"), ",") {
		if proxy, ok := strings.CutPrefix(pair, address+"="); ok {
			return proxy
		}
	}
	return address
}
`}
