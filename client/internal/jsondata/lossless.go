package jsondata

import (
	"cmp"
	"reflect"
	"strings"
	"time"

	"github.com/google/uuid"
)

var timeType = reflect.TypeFor[time.Time]()

// A lossProof shows from a declaration that JSON stores all values of a type whole, apart from the seconds of a time's
// offset. It has the types that it has begun with, because a type may contain itself.
type lossProof map[reflect.Type]bool

func (p lossProof) isLossless(t reflect.Type) bool {
	if p[t] {
		return true
	}
	p[t] = true
	switch kind := t.Kind(); {
	case t == timeType || t == reflect.TypeFor[uuid.UUID]():
		return true
	case kind != reflect.Pointer && isCustom(t):
		return false
	case kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Array:
		return p.isLossless(t.Elem())
	case kind == reflect.Map:
		return t.Key() != timeType && p.isLossless(t.Key()) && p.isLossless(t.Elem())
	case kind == reflect.Struct:
		return p.hasLosslessFields(t, map[string]bool{})
	}
	return true
}

// hasLosslessFields takes the names of the fields so far, of which an embedded struct may repeat one.
func (p lossProof) hasLosslessFields(t reflect.Type, names map[string]bool) bool {
	for f := range t.Fields() {
		tag := f.Tag.Get("json")
		given, options, _ := strings.Cut(tag, ",")
		if f.Anonymous && given == "" {
			if f.Type.Kind() != reflect.Struct || isCustom(f.Type) || !p.hasLosslessFields(f.Type, names) {
				return false
			}
			continue
		}
		name := cmp.Or(given, f.Name)
		_, definesZero := reflect.PointerTo(withoutPointer(f.Type)).MethodByName("IsZero")
		mayOmitValue := strings.Contains(options, "omitzero") && definesZero && f.Type != timeType
		if tag == "-" || !f.IsExported() || names[name] || mayOmitValue || !p.isLossless(f.Type) {
			return false
		}
		names[name] = true
	}
	return true
}

// hasOffsetWithSeconds looks for such a time in an addressable value of a lossless type. Many zones had such an offset
// before 1920.
func hasOffsetWithSeconds(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer:
		return !v.IsNil() && hasOffsetWithSeconds(v.Elem())
	case reflect.Struct:
		if v.Type() == timeType {
			_, offset := v.Addr().Interface().(*time.Time).Zone()
			return offset%60 != 0
		}
		for i := range v.NumField() {
			if hasOffsetWithSeconds(v.Field(i)) {
				return true
			}
		}
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && v.Index(i).Kind() != reflect.Uint8; i++ {
			if hasOffsetWithSeconds(v.Index(i)) {
				return true
			}
		}
	case reflect.Map:
		for _, value := range v.Seq2() {
			if hasOffsetWithSeconds(addressable(value)) {
				return true
			}
		}
	}
	return false
}
