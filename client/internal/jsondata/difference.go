package jsondata

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"sync"
	"time"
)

// A Difference is a part of some data that its copy lacks. Its path quotes nothing but the type's own names.
type Difference struct {
	Path string
	// isLoss is false if the program may intend the difference: the field has the tag "-", omitzero leaves it out, or
	// its type has its own encoder or decoder.
	isLoss bool
}

func (d *Difference) Error() string {
	return "data" + d.Path + " does not come back from JSON as it is"
}

// A comparison has the pointers and maps that it has followed, because a decoder may link a value to its parent.
type comparison struct{ seen map[visit]bool }

type visit struct {
	a, b uintptr
	of   reflect.Type
}

// compare returns a loss if there is one, and otherwise any difference, or nil. Both values must be addressable.
func (c *comparison) compare(a, b reflect.Value) *Difference {
	switch a.Type() {
	case reflect.TypeFor[time.Time]():
		return compareTimes(*pointerTo(a).Interface().(*time.Time), *pointerTo(b).Interface().(*time.Time))
	case reflect.TypeFor[json.RawMessage](): // JSON changes only its spelling, if it stores it at all
		return lossUnless(b.Len() > 0 || a.Len() == 0 || string(a.Bytes()) == "null")
	case reflect.TypeFor[json.Number]():
		return lossUnless(b.Len() > 0 || a.Len() == 0)
	}
	d := c.compareParts(a, b)
	if d == nil || !decodesItself(a.Type()) && !encodesItself(a.Type()) {
		return d
	}
	if saysEqual(pointerTo(a), pointerTo(b)) {
		return nil
	}
	if b.IsZero() && !comesBackZero(a) || !a.IsZero() && isMask(b) { // JSON has not stored the value at all
		return &Difference{isLoss: true}
	}
	return &Difference{Path: d.Path}
}

func (c *comparison) compareParts(a, b reflect.Value) (found *Difference) {
	switch a.Kind() {
	case reflect.Struct:
		if a.CanConvert(reflect.TypeFor[time.Time]()) { // its fields have the monotonic clock, which JSON leaves out
			return compareTimes(*(*time.Time)(a.Addr().UnsafePointer()), *(*time.Time)(b.Addr().UnsafePointer()))
		}
		if hasLock(a) && encodesItself(a.Type()) { // only its own methods may read it
			return nil
		}
		for i := range a.NumField() {
			if d := c.compareField(a, b, i); d != nil {
				found = worse(found, d, "."+a.Type().Field(i).Name)
			}
		}
		return found
	case reflect.Slice, reflect.Array:
		if a.Len() != b.Len() {
			return &Difference{isLoss: a.Len() > 0}
		}
		if a.Kind() == reflect.Slice && a.Type().Elem().Kind() == reflect.Uint8 && bytes.Equal(a.Bytes(), b.Bytes()) {
			return nil
		}
		for i := range a.Len() {
			found = worse(found, c.compare(a.Index(i), b.Index(i)), "[]")
		}
		return found
	case reflect.Map:
		return c.compareMaps(pointerTo(a).Elem(), pointerTo(b).Elem())
	case reflect.Pointer, reflect.Interface:
		return c.compareTargets(pointerTo(a).Elem(), pointerTo(b).Elem())
	case reflect.Func:
		return lossUnless(a.IsNil() == b.IsNil())
	}
	if a.Equal(b) {
		return nil
	}
	return &Difference{isLoss: !a.IsZero()}
}

// compareField does not look into a field with the tag "-", which may lead to memory that other goroutines change.
func (c *comparison) compareField(a, b reflect.Value, i int) *Difference {
	if tag := a.Type().Field(i).Tag.Get("json"); tag != "-" {
		d := c.compare(a.Field(i), b.Field(i))
		if d != nil && d.isLoss && strings.Contains(tag, ",omitzero") && saysZero(a.Field(i)) {
			d.isLoss = false
		}
		return d
	}
	if a.Field(i).IsZero() || !b.Field(i).IsZero() { // a decoder has restored the field
		return nil
	}
	return new(Difference)
}

func (c *comparison) compareMaps(a, b reflect.Value) (found *Difference) {
	if a.Len() != b.Len() {
		return &Difference{isLoss: a.Len() > 0}
	}
	if a.Len() == 0 || !c.isNew(a, b) {
		return nil
	}
	for key, value := range a.Seq2() {
		if other := b.MapIndex(key); other.IsValid() {
			found = worse(found, c.compare(addressable(value), addressable(other)), "[]")
		} else {
			found = worse(found, &Difference{isLoss: !decodesItself(key.Type())}, "[]")
		}
	}
	return found
}

func (c *comparison) compareTargets(a, b reflect.Value) *Difference {
	switch {
	case a.IsNil() && b.IsNil():
		return nil
	case a.IsNil():
		return new(Difference) // an encoder has filled in a default
	case b.IsNil():
		return &Difference{isLoss: hasContent(a)}
	case a.Elem().Type() != b.Elem().Type():
		return &Difference{isLoss: true}
	case a.Kind() == reflect.Pointer && !c.isNew(a, b):
		return nil
	}
	return c.compare(addressable(a.Elem()), addressable(b.Elem()))
}

// hasContent is false for the pointers that JSON can't tell from nil: one to null, and an embedded one whose fields are
// all left out.
func hasContent(pointer reflect.Value) bool {
	text, err := json.Marshal(pointer.Interface())
	return err == nil && string(text) != "null" && string(text) != "{}"
}

func (c *comparison) isNew(a, b reflect.Value) bool {
	if c.seen == nil {
		c.seen = make(map[visit]bool)
	}
	v := visit{a.Pointer(), b.Pointer(), a.Type()}
	isNew := v.a != v.b && !c.seen[v] // other goroutines may change a table that both values share
	c.seen[v] = true
	return isNew
}

func compareTimes(a, b time.Time) *Difference {
	_, offset := a.Zone()
	_, other := b.Zone()
	if a.Equal(b) && (offset == other || a.IsZero()) { // omitzero leaves out the zero time of any zone
		return nil
	}
	return &Difference{isLoss: b.IsZero()}
}

// saysEqual asks the method Equal or Cmp of two pointers, since a type such as a decimal has several forms of a value.
func saysEqual(a, b reflect.Value) bool {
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

// saysZero asks the method IsZero, as omitzero does. The value must not be a nil pointer.
func saysZero(v reflect.Value) bool {
	pointer := pointerTo(v)
	if v.Kind() == reflect.Pointer {
		pointer = pointer.Elem()
	}
	value, hasMethod := pointer.Interface().(interface{ IsZero() bool })
	return hasMethod && value.IsZero()
}

func comesBackZero(v reflect.Value) bool {
	decoded := reflect.New(v.Type())
	text, err := json.Marshal(pointerTo(v).Interface())
	return err == nil && json.Unmarshal(text, decoded.Interface()) == nil && decoded.Elem().IsZero()
}

// isMask reports whether a decoded text is what its type also writes for the empty text, such as "***".
func isMask(v reflect.Value) bool {
	if v.Kind() != reflect.String || v.IsZero() || decodesItself(v.Type()) {
		return false
	}
	var mask string
	text, err := json.Marshal(reflect.New(v.Type()).Interface())
	return err == nil && json.Unmarshal(text, &mask) == nil && mask == v.String()
}

func hasLock(record reflect.Value) bool {
	for i := range record.NumField() {
		t := withoutPointer(record.Field(i).Type())
		if t == reflect.TypeFor[sync.Mutex]() || t == reflect.TypeFor[sync.RWMutex]() {
			return true
		}
	}
	return false
}

// worse takes a further difference, and the step of the path that leads to it.
func worse(found, d *Difference, step string) *Difference {
	if d == nil || found != nil && (found.isLoss || !d.isLoss) {
		return found
	}
	return &Difference{step + d.Path, d.isLoss}
}

func lossUnless(isSame bool) *Difference {
	if isSame {
		return nil
	}
	return &Difference{isLoss: true}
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
