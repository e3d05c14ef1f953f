package vfs

import (
	"sync"
	"syscall"
)

// OpenOSReserving is [OpenOS] for files that leave the highest reserved descriptors of the process to others, such as
// the connections of a server. An open that would take one of those fails with [ErrOpenFiles].
func OpenOSReserving(root string, reserved int) (FS, error) {
	fs, err := OpenOS(root)
	if err == nil {
		fs.(*osFS).reserve.descriptors = reserved
	}
	return fs, err
}

// A descriptorReserve needs no count of who has which descriptors: the system always gives out the lowest free one.
type descriptorReserve struct {
	descriptors int
	// Close to the reserve, files are opened one at a time, since two would count on one descriptor. Nobody may look for
	// the lowest free one meanwhile, which occupies it for a moment.
	near sync.RWMutex
}

// nearReserve is how close that is: more files than this are hardly opened at the same moment.
const nearReserve = 256

// open calls a function that opens one file, unless that would take a reserved descriptor.
func (r *descriptorReserve) open(open func() error) error {
	if r.descriptors == 0 {
		return open()
	}
	r.near.RLock()
	free, known := freeAbove()
	r.near.RUnlock()
	if !known || free >= r.descriptors+nearReserve {
		return open()
	}
	r.near.Lock()
	defer r.near.Unlock()
	if free, known := freeAbove(); known && free < r.descriptors {
		return syscall.EMFILE
	}
	return open()
}
