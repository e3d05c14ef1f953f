package bucket_test

import (
	"bytes"
	"testing"

	"sierradb/core/segment"
	"sierradb/vfs"
)

// TestUseBuffer wants the frames to be made in the memory that was given, whatever is in it.
func TestUseBuffer(t *testing.T) {
	_, _, log := written(t, 1, 1, 300, true)
	b := open(t, vfs.NewMem(vfs.MemOptions{}))
	must(t, b.SaveState(segment.State{Term: 1, Vote: 1}, true))
	buf := bytes.Repeat([]byte{0xff}, 1<<16)
	b.UseBuffer(buf)
	must(t, b.Append(log[:1]))
	if buf[0] == 0xff || !bytes.Contains(buf, log[0].Data) {
		t.Error("the frame was made in other memory")
	}
	got, err := b.Entries(nil, 1, 2, 1<<20)
	must(t, err)
	if !bytes.Equal(got[0].Data, log[0].Data) {
		t.Error("the entry is not read as it was written")
	}
}
