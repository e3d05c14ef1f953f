package cli

import (
	"strings"

	"sierradb/cmd/sierradb/internal/cmdline"
)

// nearestKey returns the name of the key that was probably meant, or "". Besides misspelled
// names it recognises "segment.size", which is incomplete, "client_address", whose section is
// missing, and "server.client_address", whose section is wrong.
func nearestKey(name string) string {
	if originalAdvice(name) != "" {
		return ""
	}
	var names []string
	for i := range keys {
		names = append(names, keys[i].name)
	}
	if k := cmdline.Nearest(strings.ToLower(name), names); k != "" {
		return k
	}
	for _, full := range names {
		if name != "" && strings.HasPrefix(full, name) {
			return full
		}
	}
	last := strings.ToLower(name[strings.LastIndexByte(name, '.')+1:])
	for _, full := range names {
		if _, after, _ := strings.Cut(full, "."); after == last && last != "" {
			return full
		}
	}
	return ""
}

// unknownKey is the text of an error about an unknown key.
func unknownKey(shown, name string) string {
	if advice := originalAdvice(name); advice != "" {
		return "unknown key " + shown + "; " + advice
	}
	if near := nearestKey(name); near != "" {
		return "unknown key " + shown + cmdline.DidYouMean(near)
	}
	return "unknown key " + shown + "; 'sierradb help config' lists all keys"
}
