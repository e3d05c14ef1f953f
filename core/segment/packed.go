package segment

import (
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// FormatOfFile returns the format that a store must have before a file from [packed.Open] becomes one of its segments,
// whatever the frames in it need. It is for tools, which keep the format of an old directory.
func FormatOfFile(f vfs.File) StoreFormat {
	p, ok := f.(*packed.File)
	switch {
	case !ok:
		return 0
	case p.Codec() == packed.Zstd:
		return Format6
	}
	return FormatCommitTimes
}

// firstReadAt returns how many bytes are read of a frame at off whose size is not known yet. In a packed file the read
// ends with the block, because most frames do, and each further block has to be decompressed.
func (r *Reader) firstReadAt(off int64) int64 {
	if left := packed.LeftInBlock(off); left > FrameHead && isPacked(*r.file.Load()) {
		return min(left, firstRead)
	}
	return firstRead
}

// isPacked also asks a file that opens on first use.
func isPacked(f vfs.File) bool {
	if lazy, ok := f.(interface{ IsPacked() bool }); ok {
		return lazy.IsPacked()
	}
	return packed.Is(f)
}
