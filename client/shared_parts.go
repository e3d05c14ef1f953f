package client

import (
	"cmp"
	"encoding"
	"reflect"
	"slices"
)

// sharedParts counts the pointers, maps and slices in a state that lead to the same memory as another one. That
// includes a pointer to an element of a slice, and slices that overlap.
func sharedParts(state any) (count int) {
	w := memoryWalk{seen: make(map[memoryPart]bool)}
	w.visit(reflect.ValueOf(state))
	slices.SortFunc(w.parts, func(a, b memoryPart) int { return cmp.Compare(a.start, b.start) })
	var end uintptr
	for _, part := range w.parts {
		if part.start < end {
			count++
		}
		end = max(end, part.start+part.size)
	}
	return count
}

// A memoryPart is what a pointer, a map or a slice leads to.
type memoryPart struct {
	start, size uintptr
	of          reflect.Type
}

type memoryWalk struct {
	parts []memoryPart
	seen  map[memoryPart]bool
}

func (w *memoryWalk) visit(v reflect.Value) {
	// A value with a text form, such as a time or a decimal, shares only memory that never changes.
	if !v.IsValid() || v.Kind() == reflect.Struct && v.Type().Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return
	}
	switch v.Kind() {
	case reflect.Interface:
		w.visit(v.Elem())
	case reflect.Pointer:
		if w.add(v, v.Type().Elem().Size()) {
			w.visit(v.Elem())
		}
	case reflect.Map:
		if w.add(v, 1) {
			w.visitElements(v)
		}
	case reflect.Slice:
		if w.add(v, uintptr(v.Len())*v.Type().Elem().Size()) {
			w.visitElements(v)
		}
	case reflect.Array:
		w.visitElements(v)
	case reflect.Struct:
		for i := range v.NumField() {
			w.visit(v.Field(i))
		}
	}
}

func (w *memoryWalk) visitElements(v reflect.Value) {
	for _, element := range v.Seq2() {
		w.visit(element)
	}
}

// add notes the memory that v leads to, and reports whether its content is still to be visited.
func (w *memoryWalk) add(v reflect.Value, size uintptr) bool {
	if v.IsNil() || size == 0 {
		return false
	}
	part := memoryPart{v.Pointer(), size, v.Type()}
	isNew := !w.seen[part]
	w.seen[part] = true
	w.parts = append(w.parts, part)
	return isNew
}
