package packed

import (
	"testing"

	"sierradb/vfs"
)

// prefetches fails a test for each read of bytes that the disk was not asked for.
type prefetches struct {
	t     *testing.T
	asked []vfs.Op
}

func (*prefetches) After(vfs.Op) {}

func (p *prefetches) Before(op vfs.Op) vfs.Verdict {
	if op.Kind == vfs.OpPrefetch {
		p.asked = append(p.asked, op)
	}
	isExpected := op.Kind != vfs.OpRead
	for _, a := range p.asked {
		isExpected = isExpected || a.Offset <= op.Offset && op.Offset+int64(op.Size) <= a.Offset+int64(a.Size)
	}
	if !isExpected {
		p.t.Errorf("%v waits for the disk by itself", op)
	}
	return vfs.Verdict{}
}

func TestPrepare_AsksForAllThatAPrefetchWaitsFor(t *testing.T) {
	const size, head, far = (groupBlocks + 2) * blockSize, 100, groupBlocks*blockSize + 5
	disk := &prefetches{t: t}
	fs := vfs.Inject(diskWith(t, pack(t, make([]byte, size), size)), disk)
	PrepareOpen(fs, name, head, size)
	f := open(t, fs)
	_, err := f.ReadAt(make([]byte, head), 0)
	must(t, err)

	disk.asked = nil
	vfs.Prepare(f, far)
	vfs.Prefetch(f, far, head)
	_, err = f.ReadAt(make([]byte, head), far)
	must(t, err)
}
