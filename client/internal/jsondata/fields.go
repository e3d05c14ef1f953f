package jsondata

import (
	"bytes"
	"maps"
	"strings"
)

// HasAllFields reports whether valid JSON has each field that another has, at the same place and in any case.
func HasAllFields(text, other []byte) bool {
	if bytes.Equal(text, other) {
		return true
	}
	paths := pathsIn(text)
	before := len(paths)
	maps.Copy(paths, pathsIn(other))
	return len(paths) == before
}

// pathsIn gives the elements of a list one path, because the order of a set may vary.
func pathsIn(text []byte) map[string]bool {
	paths, s := make(map[string]bool), scanner{text: text}
	var visit func(path string)
	visit = func(path string) {
		paths[path] = true
		first := s.peek()
		if first != '{' && first != '[' {
			s.value()
			return
		}
		s.enter()
		for s.more() {
			if first == '{' {
				visit(path + "." + strings.ToLower(string(s.key())))
			} else {
				visit(path)
			}
		}
	}
	visit("")
	return paths
}
