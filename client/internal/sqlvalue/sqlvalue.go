// Package sqlvalue fixes the values of an SQL statement that is sent later.
package sqlvalue

import (
	"database/sql/driver"
	"net/netip"
	"reflect"
	"slices"
	"time"
)

// depthMax ends the copying of a value that contains itself.
const depthMax = 32

// immutable are the types that share memory between their copies, but never change it.
var immutable = []reflect.Type{
	reflect.TypeFor[time.Time](), reflect.TypeFor[netip.Addr](), reflect.TypeFor[netip.Prefix](),
}

// Fix returns values that a driver stores as it would store the given ones now. It reports false if a later change of
// some value could still affect the result.
func Fix(values []any) (fixed []any, areFixed bool) {
	fixed = slices.Clone(values)
	for i, value := range values {
		copied, isFixed := fix(value)
		if !isFixed {
			return fixed, false
		}
		fixed[i] = copied
	}
	return fixed, true
}

func fix(value any) (_ any, isFixed bool) {
	switch value := value.(type) {
	case nil, string, bool, int, int32, int64, uint64, float64, time.Time:
		return value, true
	case driver.Valuer:
		if v := reflect.ValueOf(value); v.Kind() == reflect.Pointer && v.IsNil() {
			return value, true // its method may panic, and the driver knows whether to call it
		}
		stored, err := value.Value()
		if err != nil {
			return nil, false // the driver reports that
		}
		return copyOf(stored)
	}
	return copyOf(value)
}

func copyOf(value any) (_ any, isFixed bool) {
	isFixed = detach(reflect.ValueOf(&value).Elem(), 0)
	return value, isFixed
}

// detach replaces all memory to which an addressable value refers by a copy, and reports whether that was possible.
func detach(v reflect.Value, depth int) bool {
	switch {
	case isFlat(v.Type()) || v.IsZero():
		return true
	case depth == depthMax || !v.CanSet():
		return false
	}
	switch v.Kind() {
	case reflect.Interface:
		target, ok := detached(v.Elem(), depth)
		v.Set(target)
		return ok
	case reflect.Pointer:
		target, ok := detached(v.Elem(), depth)
		v.Set(target.Addr())
		return ok
	case reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		return isFlat(v.Type().Elem()) || detachParts(v.Len(), v.Index, depth)
	case reflect.Array:
		return detachParts(v.Len(), v.Index, depth)
	case reflect.Struct:
		return detachParts(v.NumField(), v.Field, depth)
	case reflect.Map:
		return isFlat(v.Type().Key()) && detachMap(v, depth)
	}
	return false
}

// detached returns an addressable copy.
func detached(v reflect.Value, depth int) (reflect.Value, bool) {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	return copied, detach(copied, depth+1)
}

func detachParts(count int, part func(int) reflect.Value, depth int) bool {
	for i := range count {
		if !detach(part(i), depth+1) {
			return false
		}
	}
	return true
}

func detachMap(v reflect.Value, depth int) bool {
	copied := reflect.MakeMapWithSize(v.Type(), v.Len())
	for key, value := range v.Seq2() {
		element, ok := detached(value, depth)
		if !ok {
			return false
		}
		copied.SetMapIndex(key, element)
	}
	v.Set(copied)
	return true
}

// isFlat reports whether an assignment copies all of a value that can change.
func isFlat(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Array:
		return isFlat(t.Elem())
	case reflect.Struct:
		if slices.Contains(immutable, t) {
			return true
		}
		for field := range t.Fields() {
			if !isFlat(field.Type) {
				return false
			}
		}
	case reflect.Chan, reflect.Func, reflect.Interface, reflect.Map, reflect.Pointer, reflect.Slice, reflect.UnsafePointer:
		return false
	}
	return true
}
