package jsondata

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"time"
)

// Difference returns the first part in which two results of a reader differ, as in "data.Lines[].Cents", or "". The
// path quotes nothing but the type's own names.
func Difference[T any](a, b T) string {
	// The quicker comparison looks at all memory, which other goroutines may change in a type with its own encoder.
	if s, err := shapeFor(reflect.TypeFor[T]()); err == nil && s.isLossless && reflect.DeepEqual(&a, &b) {
		return ""
	}
	if path, differs := differenceEitherWay(reflect.ValueOf(&a).Elem(), reflect.ValueOf(&b).Elem()); differs {
		return "data" + path
	}
	return ""
}

// IsSameJSON reports whether two texts differ at most in their spelling, and in the order of fields.
func IsSameJSON(a, b []byte) bool {
	return bytes.Equal(a, b) || reflect.DeepEqual(treeOf(a), treeOf(b))
}

// HasSameParts is [IsSameJSON] without regard to the order of elements, which a set does not keep.
func HasSameParts(a, b []byte) bool { return unorderedText(treeOf(a)) == unorderedText(treeOf(b)) }

func unorderedText(tree any) string {
	var parts []string
	switch tree := tree.(type) {
	case []any:
		for _, element := range tree {
			parts = append(parts, unorderedText(element))
		}
	case map[string]any:
		for name, value := range tree {
			parts = append(parts, strconv.Quote(name)+unorderedText(value))
		}
	default:
		parts = []string{strconv.Quote(fmt.Sprint(tree))}
	}
	slices.Sort(parts)
	return fmt.Sprintf("%T%v", tree, parts)
}

func differenceEitherWay(a, b reflect.Value) (path string, differs bool) {
	path, differs = newComparison(nil).compare(a, b)
	if !differs {
		return newComparison(nil).compare(b, a)
	}
	return path, differs
}

// A comparison finds the first part of some data that a copy lacks.
type comparison struct {
	followed map[visit]bool // pointers and maps, because a decoder may link a value to its parent
	unstored []string       // the names of struct fields that may differ
}

func newComparison(unstored []string) comparison { return comparison{map[visit]bool{}, unstored} }

type visit struct {
	a, b uintptr
	of   reflect.Type
}

// compare takes addressable values.
func (c comparison) compare(a, b reflect.Value) (path string, differs bool) {
	path, differs = c.compareParts(a, b)
	return path, differs && !isUnset(a) && !saysEqual(pointerTo(a), pointerTo(b))
}

// isUnset reports whether a value is nil or the empty text, so that a default may come back in its place. A program may
// mean false and 0, which omitempty leaves out all the same.
func isUnset(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Func, reflect.Interface, reflect.Map, reflect.Pointer, reflect.Slice, reflect.String:
		return v.IsZero()
	}
	return false
}

func (c comparison) compareParts(a, b reflect.Value) (path string, differs bool) {
	switch a.Kind() {
	case reflect.Struct:
		return c.compareFields(a, b)
	case reflect.Slice, reflect.Array:
		if a.Type() == reflect.TypeFor[json.RawMessage]() {
			return "", a.Len() > 0 && (b.Len() == 0 || !IsSameJSON(a.Bytes(), b.Bytes()))
		}
		if a.Len() != b.Len() {
			return "", true
		}
		if a.Type().Elem().Kind() == reflect.Uint8 { // such as a UUID
			return "", !bytes.Equal(a.Bytes(), b.Bytes())
		}
		for i := 0; i < a.Len() && !differs; i++ {
			path, differs = c.compare(a.Index(i), b.Index(i))
		}
		return "[]" + path, differs
	case reflect.Map:
		return c.compareMaps(pointerTo(a).Elem(), pointerTo(b).Elem())
	case reflect.Pointer, reflect.Interface:
		return c.compareTargets(pointerTo(a).Elem(), pointerTo(b).Elem())
	case reflect.Func:
		return "", b.IsNil()
	}
	return "", !a.Equal(b)
}

// compareFields does not look into memory that other goroutines may change: that of a type with a lock and an encoder,
// and that behind a field with the tag "-".
func (c comparison) compareFields(a, b reflect.Value) (path string, differs bool) {
	record := recordOf(a.Type())
	if record.isTime { // its fields have the monotonic clock, which JSON leaves out
		return "", !isSameTime(*(*time.Time)(a.Addr().UnsafePointer()), *(*time.Time)(b.Addr().UnsafePointer()))
	}
	for i, field := range record.fields {
		switch {
		case slices.Contains(c.unstored, field.name):
		case field.isLeftOut:
			path, differs = "", !a.Field(i).IsZero() && b.Field(i).IsZero()
		default:
			path, differs = c.compare(a.Field(i), b.Field(i))
		}
		if differs {
			return "." + field.name + path, true
		}
	}
	return "", false
}

// A record is what a comparison needs to know of a struct type.
type record struct {
	isTime bool
	fields []recordField // none if the type has a lock and an encoder
}

type recordField struct {
	name      string
	isLeftOut bool // by the tag "-"
}

// records has a *record for each reflect.Type, because reflection on fields takes longer than comparing them.
var records sync.Map

func recordOf(t reflect.Type) *record {
	if known, ok := records.Load(t); ok {
		return known.(*record)
	}
	r := &record{isTime: t.ConvertibleTo(timeType)}
	if !hasLock(t) || !encodesItself(t) {
		for f := range t.Fields() {
			r.fields = append(r.fields, recordField{f.Name, f.Tag.Get("json") == "-"})
		}
	}
	records.Store(t, r)
	return r
}

func (c comparison) compareMaps(a, b reflect.Value) (path string, differs bool) {
	if a.Len() != b.Len() || !c.isNew(a, b) {
		return "", a.Len() != b.Len()
	}
	for key, value := range a.Seq2() {
		other := b.MapIndex(key)
		if !other.IsValid() {
			return "[]", true
		}
		if path, differs := c.compare(addressable(value), addressable(other)); differs {
			return "[]" + path, true
		}
	}
	return "", false
}

func (c comparison) compareTargets(a, b reflect.Value) (path string, differs bool) {
	switch {
	case a.IsNil() || a.Kind() == reflect.Pointer && !c.isNew(a, b):
		return "", false
	case b.IsNil() && isPlainScalar(a.Elem()): // a program uses a pointer to tell false, 0 and "" from no value
		return "", true
	case b.IsNil() || a.Elem().Type() != b.Elem().Type():
		return "", !a.Elem().IsZero()
	}
	return c.compare(addressable(a.Elem()), addressable(b.Elem()))
}

// isPlainScalar reports whether a value is a bool, a number or a text without an encoder, which might write null.
func isPlainScalar(v reflect.Value) bool {
	isNumber := v.CanInt() || v.CanUint() || v.CanFloat()
	return (isNumber || v.Kind() == reflect.Bool || v.Kind() == reflect.String) && !encodesItself(v.Type())
}

func (c comparison) isNew(a, b reflect.Value) bool {
	v := visit{a.Pointer(), b.Pointer(), a.Type()}
	isNew := v.a != v.b && !c.followed[v] // other goroutines may change a table that both values share
	c.followed[v] = true
	return isNew
}

func isSameTime(a, b time.Time) bool {
	_, offset := a.Zone()
	_, other := b.Zone()
	return a.Equal(b) && (offset == other || a.IsZero()) // omitzero leaves out the zero time of any zone
}

// saysEqual asks the method Equal or Cmp of two pointers, since a type such as a decimal has several forms of a value.
// It asks only a type with its own JSON, but no time, whose Equal ignores the offset.
func saysEqual(a, b reflect.Value) bool {
	if t := a.Type().Elem(); t == timeType || !isCustom(t) {
		return false
	}
	defer func() { _ = recover() }() // such a method may not expect a zero value, whose pointers are nil
	for yes, method := range map[any]reflect.Value{true: a.MethodByName("Equal"), 0: a.MethodByName("Cmp")} {
		for _, other := range []reflect.Value{b, b.Elem()} {
			if method.IsValid() && method.Type() == reflect.FuncOf(
				[]reflect.Type{other.Type()}, []reflect.Type{reflect.TypeOf(yes)}, false) {
				return method.Call([]reflect.Value{other})[0].Interface() == yes
			}
		}
	}
	return false
}

func hasLock(record reflect.Type) bool {
	for f := range record.Fields() {
		t := withoutPointer(f.Type)
		if t == reflect.TypeFor[sync.Mutex]() || t == reflect.TypeFor[sync.RWMutex]() {
			return true
		}
	}
	return false
}

// pointerTo also gives access to an unexported field.
func pointerTo(v reflect.Value) reflect.Value {
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer())
}

func addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v
	}
	place := reflect.New(v.Type()).Elem()
	place.Set(v)
	return place
}
