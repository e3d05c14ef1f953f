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
	if k := nearestName(strings.ToLower(name), names); k != "" {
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

// nearestName is [cmdline.Nearest] for keys and variables. The words with which both names begin don't count, because
// they would make any two keys of a section look alike.
func nearestName(name string, names []string) string {
	near := cmdline.Nearest(name, names)
	shared := 0
	for i := 0; i < min(len(name), len(near)) && name[i] == near[i]; i++ {
		if name[i] == '.' || name[i] == '_' {
			shared = i + 1
		}
	}
	if cmdline.Nearest(name[shared:], []string{near[shared:]}) == "" {
		return ""
	}
	return near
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
