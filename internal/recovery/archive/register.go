package archive

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"sierradb/internal/base/codec"
	"sierradb/vfs"
)

// A register is a small object whose value changes. A target with a retention lock refuses to replace an object, so a
// value that is refused there becomes a new object in a folder, under the next serial number. The value with the
// highest serial number counts.
type register[T any] struct {
	name   string
	magic  string
	layout func(*T, *codec.Coder)
	serial func(*T) *uint64

	numbered T // the last value that was read from the folder
}

// FolderSuffix makes the name of the folder with the later values from that of a lease or a claim.
const FolderSuffix = ".d/"

// registerMax is the most bytes of a value, uncompressed.
const registerMax = 4096

func numberedName(serial uint64) string { return fmt.Sprintf("%020d", serial) }

// read returns the present value. If that is corrupt, the result still has the serial number that a write must follow.
func (r *register[T]) read(store Store) (T, error) {
	value, err := r.fetch(store, r.name)
	if isOutage(err) {
		return value, err
	}
	if *r.serial(&r.numbered) > *r.serial(&value) {
		value, err = r.numbered, nil
	}
	last, listErr := r.lastSerial(store, *r.serial(&value))
	if listErr != nil {
		return value, listErr
	}
	if last == *r.serial(&value) {
		return value, err
	}
	value, err = r.fetch(store, r.name+FolderSuffix+numberedName(last))
	*r.serial(&value) = last
	if err == nil {
		r.numbered = value
	}
	return value, err
}

// lastSerial lists the folder only if it has the successor of a value, because a listing costs as much as many reads.
func (r *register[T]) lastSerial(store Store, known uint64) (uint64, error) {
	folder, last := r.name+FolderSuffix, known
	switch _, err := r.fetch(store, folder+numberedName(known+1)); {
	case isOutage(err):
		return 0, err
	case err == nil: // the listing may lag
		last++
	case !IsCorrupt(err):
		return known, nil
	}
	names, err := listAfter(store, folder, numberedName(known))
	for _, name := range names {
		if serial, err := strconv.ParseUint(name, 10, 64); err == nil {
			last = max(last, serial)
		}
	}
	return last, err
}

// write stores a value, and says whether that went into the folder, in which case it has set the serial number.
func (r *register[T]) write(store Store, value *T) (isNumbered bool, err error) {
	err = r.put(store, r.name, value)
	if !errors.Is(err, ErrRefused) {
		return false, err
	}
	present, err := r.read(store)
	if isOutage(err) {
		return false, err
	}
	*r.serial(value) = *r.serial(&present) + 1
	err = r.put(store, r.name+FolderSuffix+numberedName(*r.serial(value)), value)
	return err == nil, err
}

func (r *register[T]) put(store Store, name string, value *T) error {
	c := codec.Writer([]byte(r.magic))
	r.layout(value, c)
	return store.Put(name, compress(c.Out, nil))
}

// fetch passes over the fields that a later version adds at the end.
func (r *register[T]) fetch(store Store, name string) (T, error) {
	return fetch(store, name, func(object []byte) (none T, _ error) {
		plain, err := decompress(object, registerMax)
		if err != nil {
			return none, err
		}
		rest, hasMagic := bytes.CutPrefix(plain, []byte(r.magic))
		c := codec.Reader(rest)
		var value T
		r.layout(&value, c)
		if !hasMagic || c.Bad {
			return none, errors.New("it is not what its name says")
		}
		return value, nil
	})
}

// isOutage says whether a read has failed without telling anything about its object.
func isOutage(err error) bool {
	return err != nil && !errors.Is(err, vfs.ErrNotExist) && !isFlaw(asFlaw(err))
}
