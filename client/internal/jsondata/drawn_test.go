package jsondata

import (
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"
)

// masked encodes itself, and does not decode itself.
type masked string

func (masked) MarshalText() ([]byte, error) { return []byte("***"), nil }

// millis rounds on purpose.
type millis struct{ at time.Time }

func (m millis) MarshalJSON() ([]byte, error) { return json.Marshal(m.at.UnixMilli()) }

func (m *millis) UnmarshalJSON(text []byte) error {
	var n int64
	err := json.Unmarshal(text, &n)
	m.at = time.UnixMilli(n).UTC()
	return err
}

// A drawing makes types and values. isSound stays true while they have nothing that JSON may lose.
type drawing struct {
	*rand.Rand
	isSound bool
	names   int
}

func (d *drawing) value(depth int) reflect.Value {
	if depth == 0 || d.IntN(2) == 0 {
		sound := []any{
			int64(1<<62 + 1), "secret", 0.1, true, []byte{1}, 90 * time.Minute, big.NewInt(7), json.RawMessage(`[1]`),
			time.Unix(1775014200, 5).UTC(), millis{time.Unix(1, 0).UTC()},
		}
		leaves := append(sound, masked("secret"), millis{time.Unix(1, 5).UTC()})
		i := d.IntN(len(leaves))
		d.isSound = d.isSound && i < len(sound)
		return reflect.ValueOf(leaves[i])
	}
	if d.IntN(2) == 0 {
		return d.record(depth - 1)
	}
	part := d.value(depth - 1)
	switch d.IntN(3) {
	case 0:
		return addressable(part).Addr()
	case 1:
		return reflect.Append(reflect.Zero(reflect.SliceOf(part.Type())), part)
	}
	byKey := reflect.MakeMap(reflect.MapOf(reflect.TypeFor[string](), part.Type()))
	byKey.SetMapIndex(reflect.ValueOf("secret"), part)
	return byKey
}

func (d *drawing) record(depth int) reflect.Value {
	var fields []reflect.StructField
	var values []reflect.Value
	for range 1 + d.IntN(3) {
		d.names++
		f := reflect.StructField{Name: fmt.Sprint("F", d.names), Anonymous: depth > 0 && d.IntN(3) == 0}
		var v reflect.Value
		if f.Anonymous {
			v = d.record(depth - 1)
		} else {
			v = d.value(depth)
			tags := []string{"", "", "", ",omitempty", ",omitzero", "own" + f.Name, "id", "id,omitempty", "ID", "-"}
			i := d.IntN(len(tags))
			d.isSound = d.isSound && i < 6
			f.Tag = reflect.StructTag(`json:"` + tags[i] + `"`)
		}
		f.Type = v.Type()
		fields, values = append(fields, f), append(values, v)
	}
	record := reflect.New(reflect.StructOf(fields)).Elem()
	for i, v := range values {
		record.Field(i).Set(v)
	}
	return record
}

func TestDrawnTypes_ComeBackOrAreRefused(t *testing.T) {
	outcomes := make(map[string]int)
	for seed := range uint64(3000) {
		d := drawing{Rand: rand.New(rand.NewPCG(seed, 0)), isSound: true}
		data := d.record(3)
		s, err := shapeFor(data.Type())
		if err != nil {
			t.Fatalf("seed %d: the type is refused as such: %v", seed, err)
		}
		payload, unknown, err := s.encode(data, nil, nil)
		read := reflect.New(data.Type())
		switch {
		case d.isSound && (err != nil || unknown != nil):
			t.Fatalf("seed %d: %#v gets the objection %v, %q", seed, data, err, unknown)
		case strings.Contains(fmt.Sprint(err), "secret"):
			t.Fatalf("seed %d: %s quotes the data", seed, err)
		case err != nil:
			outcomes["refused"]++
		default:
			outcomes[fmt.Sprint("lossless ", s.isLossless)]++
			unknownOfReader, err := s.decode(payload, nil, read)
			if err != nil || len(unknownOfReader) != len(unknown) ||
				!reflect.DeepEqual(read.Elem().Interface(), data.Interface()) {
				t.Fatalf("seed %d: %#v is stored as %s, and read as %#v, %v", seed, data, payload, read.Elem(), err)
			}
		}
	}
	if min(outcomes["refused"], outcomes["lossless true"], outcomes["lossless false"]) < 100 {
		t.Errorf("the outcomes are one-sided: %v", outcomes)
	}
}
