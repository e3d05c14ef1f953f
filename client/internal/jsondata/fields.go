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

// pathsIn has the text of each value without parts. It gives the elements of a list one path, because the order
// of a set may vary.
func pathsIn(text []byte) map[string][]byte {
	paths, s := make(map[string][]byte), scanner{text: text}
	var visit func(path string)
	visit = func(path string) {
		paths[path] = nil
		first := s.peek()
		if first != '{' && first != '[' {
			paths[path] = s.value()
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
