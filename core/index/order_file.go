package index

import (
	"bytes"

	"sierradb/core/deletion"
	"sierradb/core/event"
)

// listStreams appends to dst the streams of a file that are wanted.
func (x *Index) listStreams(dst []event.StreamEnd, f *file, l *listing) ([]event.StreamEnd, error) {
	r, last := &x.finder, &x.listed
	within := appendEscaped([]byte{streamRecord}, l.prefix)
	in := r.Seek(f.records, appendStreamKey(nil, &l.from))
	l.passed = 0
	more, err := in.Next()
	for had, isFirst := len(dst), true; more && len(dst)-had < l.limit; isFirst = false {
		key, value := in.Record()
		if !bytes.HasPrefix(key, within) {
			break
		}
		if err := last.decode(key, value); err != nil {
			return dst, in.Corruption(err.Error())
		}
		r.want(append(r.spare(), last.source...))
		source := r.wanted.Key
		s, flaw := decodeStreamKey(source)
		if flaw != nil {
			return dst, in.Corruption(flaw.Error())
		}
		if !l.goesTo(s) {
			break
		}
		if more, err = in.Next(); err != nil {
			break
		}
		key, _ = in.Record()

		var behind []byte // the stream behind which the list goes on, unless that is the next one
		if more && bytes.HasPrefix(key, source) {
			// The stream is long: go to its last record.
			if last.at, last.first, err = r.lastRun(last.at[:0], f); err != nil {
				break
			}
			behind = source
		}
		dst = append(dst, event.StreamEnd{
			Stream: s.key, Partition: s.partition, Last: event.Version(last.first + uint64(len(last.at)) - 1),
		})
		if l.gone != nil && l.leavesOut(&dst[len(dst)-1], last.at[len(last.at)-1]) {
			dst = dst[:len(dst)-1]
		}
		// A list often begins in the middle of a run. Elsewhere most runs are too short to have a record.
		if l.passed > 0 && (isFirst || l.passed%x.shape.goneRun == 0) {
			end, err := x.endOfGone(f, source)
			if err != nil {
				return dst, err
			}
			if end != nil {
				behind, l.passed = end, 0
			} else if !isFirst {
				f.passedGone += uint64(x.shape.goneRun)
			}
		}
		if behind != nil {
			in = r.Seek(f.records, append(appendNumber(bytes.Clone(behind), numberMax), 0))
			more, err = in.Next()
		}
	}
	return dst, err
}

// UseMoment keeps lists from skipping the streams that were deleted behind a mark, until it is called with 0.
func (x *Index) UseMoment(end deletion.Mark) { x.moment = end }

// endOfGone returns the key of the last stream in the run of streams without events that has a stream, or nil if the
// terms file knows no such run.
func (x *Index) endOfGone(f *file, source []byte) ([]byte, error) {
	if !f.canBePurged() || x.moment != 0 && deletion.MarkOf(f.learned) > x.moment {
		return nil, nil
	}
	r := &x.finder
	r.key = appendGoneKey(r.key[:0], source)
	found, err := r.Ceiling(f.terms, r.key)
	if !found || r.Key[0] != goneRecord || bytes.Compare(r.Value, source) > 0 {
		return nil, err
	}
	return append([]byte{streamRecord}, r.Key[1:]...), nil
}
