package core

import (
	"errors"
	"testing"

	"sierradb/core/segment"
	"sierradb/vfs"
)

// An older program confirms entries without a note of their sync, so the notes from before its run prove nothing.
func TestMarks_AreVoidAfterAnOlderProgram(t *testing.T) {
	for _, older := range []bool{false, true} {
		fs, o := vfs.NewMem(vfs.MemOptions{}), journalled(3)
		o.Boot = vfs.Boot(fs)
		b, err := open(t, fs, o).Bucket(0)
		if err == nil {
			err = b.SaveState(segment.State{Term: 1}, true)
		}
		fs.Kill()
		if err == nil && older {
			f := newIdentityFile(fs, nil)
			if err = f.load(o, vfs.Write); err == nil {
				f.id.series = 0 // it writes the slots as far as it knows them
				err = f.save()
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		fs.Kill()
		if b, err = open(t, fs, o).Bucket(0); err != nil || b.HardState().Precaution != older {
			t.Errorf("an older program ran: %t; %v, state %+v", older, err, b.HardState())
		}
	}
}

// A power cut may have taken the last notes, and may have left no trace of that.
func TestMarks_AreVoidAfterAReboot(t *testing.T) {
	for boot, isVoid := range map[string]bool{"first": false, "second": true} {
		fs, o := vfs.NewMem(vfs.MemOptions{}), journalled(3)
		o.Boot = "first"
		b, err := open(t, fs, o).Bucket(0)
		must(t, err)
		must(t, b.SaveState(segment.State{Term: 1}, true))
		fs.Kill()
		o.Boot = boot
		if b, err = open(t, fs, o).Bucket(0); err != nil || b.HardState().Precaution != isVoid {
			t.Errorf("in the %s boot: %v, state %+v", boot, err, b.HardState())
		}
	}
}

// A node that has started alone gets other voters without a restart. The crash of its process must not cost its vote.
func TestMarks_OfANodeThatStartedAlone(t *testing.T) {
	fs, o := vfs.NewMem(vfs.MemOptions{}), settings(1)
	o.Boot = vfs.Boot(fs)
	s := open(t, fs, o)
	b, err := s.Bucket(0)
	must(t, errors.Join(err, s.SaveMap(numbered(1)), b.SaveState(segment.State{Term: 1}, true)))
	must(t, errors.Join(b.Append([]segment.Entry{{Term: 1, Index: 1, Kind: segment.ConfChange}}), b.NoteSynced()))
	fs.Kill()
	if b, err = open(t, fs, o).Bucket(0); err != nil || b.HardState().Amnesia != 0 {
		t.Errorf("%v, state %+v", err, b.HardState())
	}
}
