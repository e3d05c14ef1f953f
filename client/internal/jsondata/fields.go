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

// pathsIn has the texts of the values at each path: nothing for null, and only a brace for an object. It gives the
// elements of a list one path, because the order of a set may vary.
func pathsIn(text []byte) map[string][]byte {
	paths, s := make(map[string][]byte), scanner{text: text}
	var visit func(path string)
	visit = func(path string) {
		switch s.peek() {
		case '{':
			paths[path] = append(paths[path], '{')
			for s.enter(); s.more(); {
				visit(path + "." + strings.ToLower(string(s.key())))
			}
		case '[':
			paths[path] = append(paths[path], ""...) // the path exists even if the list is empty
			for s.enter(); s.more(); {
				visit(path)
			}
		default:
			paths[path] = append(paths[path], bytes.TrimPrefix(s.value(), []byte("null"))...)
		}
	}
	visit("")
	return paths
}
