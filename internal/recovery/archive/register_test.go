package archive

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"sierradb/vfs"
)

// A tracedStore notes each request, such as "get NAME".
type tracedStore struct {
	Store
	objects  map[string][]byte
	requests []string

	isLocked, refusesGets bool
}

func newTracedStore() *tracedStore { return &tracedStore{objects: make(map[string][]byte)} }

func (s *tracedStore) Put(name string, data []byte) error {
	if _, exists := s.objects[name]; exists && s.isLocked {
		return ErrRefused
	}
	s.requests = append(s.requests, "put "+name)
	s.objects[name] = data
	return nil
}

func (s *tracedStore) Get(name string) ([]byte, error) {
	s.requests = append(s.requests, "get "+name)
	data, exists := s.objects[name]
	switch {
	case s.refusesGets:
		return nil, ErrRefused
	case !exists:
		return nil, vfs.ErrNotExist
	}
	return data, nil
}

func (s *tracedStore) List(dir string) (names []string, _ error) {
	s.requests = append(s.requests, "list "+dir)
	for name := range s.objects {
		if rest, isBelow := strings.CutPrefix(name, dir); isBelow {
			names = append(names, strings.SplitAfter(rest, "/")[0])
		}
	}
	return names, nil
}

// count returns how many requests begin with a text.
func (s *tracedStore) count(prefix string) int {
	return len(slices.DeleteFunc(slices.Clone(s.requests), func(r string) bool { return !strings.HasPrefix(r, prefix) }))
}

// Under a retention lock, a reader gets the last value, and lists the folder only if that has a new one.
func TestRegister_UnderALock(t *testing.T) {
	store, reader := newTracedStore(), claimRegister("d/")
	store.isLocked = true
	write := func(id, serial uint64) {
		t.Helper()
		writer, value := claimRegister("d/"), claim{id: id, serial: 1}
		if isNumbered, err := writer.write(store, &value); err != nil || value.serial != serial || isNumbered != (id > 1) {
			t.Fatalf("the value is stored as %+v, numbered: %t, with the error %v", value, isNumbered, err)
		}
	}
	read := func(want claim, isCorrupt bool, listings int) {
		t.Helper()
		store.requests = nil
		got, err := reader.read(store)
		if got != want || IsCorrupt(err) != isCorrupt || (err != nil) != isCorrupt || store.count("list") != listings {
			t.Errorf("got %+v and %v after %q, want %+v", got, err, store.requests, want)
		}
	}
	write(1, 1)
	read(claim{1, 1}, false, 0)
	write(2, 2)
	write(3, 3)
	read(claim{3, 3}, false, 1)
	read(claim{3, 3}, false, 0)
	store.objects[reader.name+FolderSuffix+numberedName(4)] = []byte("corrupt")
	read(claim{serial: 4}, true, 1)
	read(claim{serial: 4}, true, 1)
	write(5, 5)
	read(claim{5, 5}, false, 1)
	delete(store.objects, reader.name)
	read(claim{5, 5}, false, 0)
}

// Other releases read these bytes, and may add fields at their end.
func TestLease_Format(t *testing.T) {
	lease := Lease{
		IsReleased: true, holder: Holder{Since: 1, ID: 2}, host: "h", serial: 3, answered: claim{4, 5},
		wait: 6, timeout: 7,
	}
	store, leases := newTracedStore(), leaseRegister("d/")
	const stored = "SIERRALS\x01\x02\x01h\x03\x04\x05\x06\x07\x01\x01"
	err := leases.put(store, leases.name, &lease)
	if plain, _ := decompress(store.objects[".lease-d"], registerMax); err != nil || !bytes.Equal(plain, []byte(stored)) {
		t.Errorf("the lease is stored as %q, with the error %v", plain, err)
	}
	old := lease
	old.isOld = true
	for plain, want := range map[string]Lease{
		stored: lease, stored + "\x09": lease, stored[:len(stored)-1]: old, stored[:len(stored)-2]: {}, stored[8:]: {},
	} {
		store.objects[leases.name] = compress([]byte(plain), nil)
		got, err := FetchLease(store, "d/")
		if got != want || IsCorrupt(err) != (want == Lease{}) {
			t.Errorf("%q is read as %+v, with the error %v", plain, got, err)
		}
	}
}
