package vfs

import "strconv"

// Boot identifies the page cache that holds the unsynced writes of fs: it changes when the machine restarts or the
// volume is mounted again. A process that finds the same value as an earlier one sees all that the earlier one wrote.
// It is "" if the system can't tell, and for a [Pool].
func Boot(fs FS) string {
	if b, ok := fs.(interface{ Boot() string }); ok {
		return b.Boot()
	}
	return ""
}

// Boot is for the function [Boot]. Each power cut changes it.
func (m *Mem) Boot() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return strconv.FormatUint(m.powerCuts, 10)
}

// Boot is for the function [Boot].
func (f *faultFS) Boot() string { return Boot(f.fs) }
