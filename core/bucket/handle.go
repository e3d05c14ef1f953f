package bucket

import (
	"sierradb/core/segment"
	"sierradb/vfs"
)

// handle is the file of a segment with its reader. It takes several times the memory of a logFile, so a segment from
// the inventory gets one only when it is needed. Work that visits all segments borrows the handle, and gives it back.
type handle struct {
	file      vfs.File // nil: the file is lost, and all of its entries with it
	reader    *segment.Reader
	borrowers int32
	isKept    bool // positions may refer to the reader, so the handle stays until the bucket is closed
}

func (s *logFile) newHandle(f vfs.File) *handle {
	reader := segment.NewReader(f, s.name(), s.number, s.seed)
	reader.Judge, reader.Timeline = s.bucket.deletions.current, s.bucket.deletions.current
	reader.Corrects = &s.bucket.deletions.current.HasTimeline
	reader.Outlines = s.bucket.opts.Outlines
	reader.Terms = s.bucket.sharedTerms
	return &handle{file: f, reader: reader}
}

func (s *logFile) ensureHandle() *handle {
	if s.handle == nil {
		s.handle = s.newHandle(s.newUnopened())
	}
	return s.handle
}

// keep returns a handle that is valid as long as the bucket is open.
func (s *logFile) keep() *handle {
	s.ensureHandle().isKept = true
	return s.handle
}

// borrow returns a handle that is valid until the caller calls giveBack.
func (s *logFile) borrow() *handle {
	s.ensureHandle().borrowers++
	return s.handle
}

func (s *logFile) giveBack() {
	s.handle.borrowers--
	if s.handle.borrowers == 0 && !s.handle.isKept {
		_ = s.close() // borrowers only read
		s.handle = nil
	}
}

func (s *logFile) file() vfs.File { return s.keep().file }

func (s *logFile) reader() *segment.Reader { return s.keep().reader }

func (s *logFile) isLost() bool { return s.handle != nil && s.handle.file == nil }

// fileInUse returns the segment's file, or nil if it is lost or has no handle.
func (s *logFile) fileInUse() vfs.File {
	if s.handle == nil {
		return nil
	}
	return s.handle.file
}

func (s *logFile) close() error {
	if f := s.fileInUse(); f != nil {
		return f.Close()
	}
	return nil
}
