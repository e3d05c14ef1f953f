package jsondata

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
)

// A shape is what the JSON of a type must have, and encoding/json does not check.
type shape struct {
	kind       reflect.Kind // Struct, Map, Slice or Array; Invalid: the value has no parts to check
	basic      reflect.Kind // of a value without parts that does not decode itself
	fields     []field      // of a struct
	element    *shape       // of the other three kinds, and what a pointer leads to
	length     int          // of an array
	isPlain    bool         // see the function isPlain
	custom     reflect.Type // of a value that decodes itself, or of a struct that encodes itself
	isPointer  bool
	isOptional bool   // null stands for a value of the type, so a field may also be missing
	empty      string // what replaces the null that encoding/json writes for a nil slice or map

	hasMethodsOfV1 bool // of a custom type: it has no method of encoding/json/v2, which would come first

	// These are set only in the shape of the whole type.
	isLossless bool // see lossProof
	hasTimes   bool
	isAllPlain bool // each of its structs is plain

	renamed map[string]string // of the whole type, too: see [Codec.StoredName]
}

type field struct {
	name       string
	goName     string
	shape      *shape
	isOptional bool
}

// shapes has a shapeResult for each reflect.Type.
var shapes sync.Map

type shapeResult struct {
	shape *shape
	err   error
}

func shapeFor(t reflect.Type) (*shape, error) {
	known, ok := shapes.Load(t)
	if !ok {
		var result shapeResult
		parts := shapeBuilder{}
		result.shape, result.err = parts.shapeOf(t)
		result.shape.isLossless = lossProof{}.isLossless(t)
		result.shape.hasTimes = parts[timeType] != nil
		result.shape.isAllPlain = parts.areAllPlain()
		result.shape.renamed = parts.renamed()
		known, _ = shapes.LoadOrStore(t, &result)
	}
	result := known.(*shapeResult)
	return result.shape, result.err
}

// A shapeBuilder has the shapes that are begun, because a type may contain itself.
type shapeBuilder map[reflect.Type]*shape

func (b shapeBuilder) areAllPlain() bool {
	for _, s := range b {
		if s.kind == reflect.Struct && !s.isPlain {
			return false
		}
	}
	return true
}

func (b shapeBuilder) renamed() map[string]string {
	var fields []field
	for _, s := range b {
		if s.custom == nil {
			fields = append(fields, s.fields...)
		}
	}
	renamed := make(map[string]string)
	for _, f := range fields {
		renamed[f.goName] = max(renamed[f.goName], f.name) // the same in each run if several structs have the field
	}
	for _, f := range fields {
		delete(renamed, f.name)
	}
	return renamed
}

func (b shapeBuilder) shapeOf(t reflect.Type) (s *shape, err error) {
	if begun := b[t]; begun != nil {
		return begun, nil
	}
	s = new(shape)
	b[t] = s
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		s.isPointer, s.isOptional = true, true
		s.element, err = b.shapeOf(t.Elem())
	case kind == reflect.Interface:
		err = fmt.Errorf("a value in an %v would come back with another type: use its own type, or json.RawMessage", t)
	case decodesItself(t):
		s.isOptional = isZeroNull(t)
		if t != reflect.TypeFor[json.RawMessage]() { // it keeps all fields
			s.custom = t
		}
		err = checkEmbedding(t)
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && !decodesItself(t.Elem()):
		s.empty = `""`
	case kind == reflect.Slice:
		s.kind, s.empty = kind, "[]"
		s.element, err = b.shapeOf(t.Elem())
	case kind == reflect.Map:
		s.kind, s.empty = kind, "{}"
		s.element, err = b.shapeOf(t.Elem())
	case kind == reflect.Array:
		s.kind, s.length = kind, t.Len()
		s.element, err = b.shapeOf(t.Elem())
	case kind == reflect.Struct:
		s.kind = kind
		s.fields, err = b.fieldsOf(t)
		if encodesItself(t) {
			s.custom = t
		}
		s.isPlain = err == nil && s.custom == nil && isPlain(t, s.fields)
	default:
		s.basic = kind
	}
	s.hasMethodsOfV1 = s.custom != nil && !hasMethodOfV2(t)
	return s, err
}

// isZeroNull is false for an encoder that panics at the zero value, as that of a tagged union may.
func isZeroNull(t reflect.Type) bool {
	defer func() { _ = recover() }()
	zero, _ := json.Marshal(reflect.New(t).Interface())
	return string(zero) == "null"
}

func isCustom(t reflect.Type) bool { return decodesItself(t) || encodesItself(t) }

func decodesItself(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return pointer.Implements(reflect.TypeFor[json.Unmarshaler]()) || isOfV2(pointer.MethodByName("UnmarshalJSONFrom")) ||
		pointer.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

func encodesItself(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return pointer.Implements(reflect.TypeFor[json.Marshaler]()) || isOfV2(pointer.MethodByName("MarshalJSONTo")) ||
		pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

func hasMethodOfV2(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return isOfV2(pointer.MethodByName("MarshalJSONTo")) || isOfV2(pointer.MethodByName("UnmarshalJSONFrom"))
}

// isOfV2 reports whether a method is one of encoding/json/v2, which encoding/json also calls from Go 1.27 on. Go 1.26
// can't import its interfaces.
func isOfV2(method reflect.Method, exists bool) bool {
	return exists && method.Type.NumIn() == 2 && withoutPointer(method.Type.In(1)).PkgPath() == "encoding/json/jsontext"
}

// checkEmbedding refuses a struct that gets its methods for JSON from one of several fields, such as a time.Time.
func checkEmbedding(t reflect.Type) error {
	if t.Kind() != reflect.Struct || t.NumField() == 1 {
		return nil
	}
	for f := range t.Fields() {
		if f.Anonymous && decodesItself(withoutPointer(f.Type)) {
			return fmt.Errorf("JSON would store only the embedded field %s of %v: give that field a name", f.Name, t)
		}
	}
	return nil
}

func withoutPointer(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

// fieldsOf returns the fields of a struct, with those of embedded structs. As in encoding/json, a field hides those of
// the same name that are embedded more deeply.
func (b shapeBuilder) fieldsOf(t reflect.Type) (fields []field, _ error) {
	type embedded struct {
		reflect.Type
		isOptional bool
	}
	queue := []embedded{{Type: t}}
	for i := 0; i < len(queue); i++ {
		for f := range queue[i].Fields() {
			tag := f.Tag.Get("json")
			options := strings.Split(tag, ",")
			name, inner := cmp.Or(options[0], f.Name), withoutPointer(f.Type)
			embedsStruct := f.Anonymous && inner.Kind() == reflect.Struct
			switch {
			case tag == "-" || f.Name == "_":
			case embedsStruct && options[0] == "":
				if !slices.ContainsFunc(queue, func(e embedded) bool { return e.Type == inner }) {
					queue = append(queue, embedded{inner, queue[i].isOptional || inner != f.Type})
				}
			case !f.IsExported() && !embedsStruct:
				return nil, fmt.Errorf("JSON leaves out the field %s of %v: export it", f.Name, t)
			case !slices.ContainsFunc(fields, func(earlier field) bool { return earlier.name == name }):
				s, err := b.shapeOf(f.Type)
				if err != nil {
					return nil, err
				}
				isOmitted := slices.Contains(options[1:], "omitempty") || slices.Contains(options[1:], "omitzero")
				fields = append(fields, field{name, f.Name, s, isOmitted || s.isOptional || queue[i].isOptional})
			}
		}
	}
	return fields, nil
}
