package vfs

import "strings"

// poolNames finds the files of a [Pool] by their name, since a store may hold tens of thousands of segments.
type poolNames struct {
	first map[string]*poolFile // poolFile.namesake leads to the others
	below map[string]int       // by directory: how many files are in it, at any depth
}

func (n *poolNames) add(f *poolFile) {
	if n.first == nil {
		n.first, n.below = make(map[string]*poolFile), make(map[string]int)
	}
	f.namesake = n.first[f.name]
	n.first[f.name] = f
	n.count(f.name, 1)
}

func (n *poolNames) remove(f *poolFile) {
	first := n.first[f.name]
	link := &first
	for *link != f {
		link = &(*link).namesake
	}
	*link = f.namesake
	f.namesake = nil
	if first == nil {
		delete(n.first, f.name)
	} else {
		n.first[f.name] = first
	}
	n.count(f.name, -1)
}

// count changes the counts of all directories above a file.
func (n *poolNames) count(name string, by int) {
	for end := strings.LastIndexByte(name, '/'); end >= 0; end = strings.LastIndexByte(name, '/') {
		name = name[:end]
		n.below[name] += by
		if n.below[name] == 0 {
			delete(n.below, name)
		}
	}
}

// with returns the files that have a name.
func (n *poolNames) with(name string) (files []*poolFile) {
	for f := n.first[name]; f != nil; f = f.namesake {
		files = append(files, f)
	}
	return files
}
