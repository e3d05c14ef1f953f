package client

import (
	"time"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
)

// A fieldReader reads the fields of a map. It keeps the first error: a field that is missing or
// has the wrong type.
type fieldReader struct {
	v   Value
	err error
}

func (r *fieldReader) fail(what string) {
	if r.err == nil {
		r.err = unexpected(what, r.v)
	}
}

func (r *fieldReader) get(name string) Value {
	v, ok := r.v.Get(name)
	if !ok {
		r.fail("a map with " + name)
	}
	return v
}

func (r *fieldReader) uuid(name string) uuid.UUID {
	v := r.get(name)
	id, ok := uuidFrom(&v)
	if !ok {
		r.fail("a UUID as " + name)
	}
	return id
}

func (r *fieldReader) count(name string) uint64 {
	v := r.get(name)
	n, ok := countFrom(&v)
	if !ok {
		r.fail("a number as " + name)
	}
	return n
}

// countIfAny reads a field that a reply may lack.
func (r *fieldReader) countIfAny(name string) uint64 {
	if _, has := r.v.Get(name); !has {
		return 0
	}
	return r.count(name)
}

func (r *fieldReader) text(name string) string {
	v := r.get(name)
	if !isText(&v) {
		r.fail("a text as " + name)
	}
	return v.Text()
}

func (r *fieldReader) texts(name string) []string {
	v := r.get(name)
	texts, ok := textsFrom(&v)
	if !ok {
		r.fail("a list of texts as " + name)
	}
	return texts
}

// textIfAny reads a field that may be null, or that a reply may lack.
func (r *fieldReader) textIfAny(name string) string {
	if v, has := r.v.Get(name); !has || v.IsNull() {
		return ""
	}
	return r.text(name)
}

func (r *fieldReader) time(name string) time.Time {
	v := r.get(name)
	if v.Kind != resp3.KindInt {
		r.fail("a number as " + name)
	}
	return time.UnixMilli(v.Int).UTC()
}

func (r *fieldReader) countOrNull(name string) uint64 {
	if v := r.get(name); v.IsNull() {
		return 0
	}
	return r.count(name)
}

func (r *fieldReader) flag(name string) bool {
	v := r.get(name)
	flag, ok := v.Bool()
	if !ok {
		r.fail("true or false as " + name)
	}
	return flag
}
