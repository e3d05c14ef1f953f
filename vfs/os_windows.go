package vfs

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/windows"
)

var errnoAliases = map[syscall.Errno][]error{
	syscall.EADDRINUSE:    {windows.WSAEADDRINUSE},
	syscall.EADDRNOTAVAIL: {windows.WSAEADDRNOTAVAIL},
	syscall.EDQUOT:        {windows.ERROR_DISK_QUOTA_EXCEEDED},
	syscall.EIO:           {windows.ERROR_CRC, windows.ERROR_IO_DEVICE},
	syscall.EMFILE:        {windows.ERROR_TOO_MANY_OPEN_FILES},
	syscall.ENOMEM:        {windows.ERROR_NOT_ENOUGH_MEMORY, windows.ERROR_OUTOFMEMORY},
	syscall.ENOSPC:        {windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL},
	syscall.ENOTEMPTY:     {windows.ERROR_DIR_NOT_EMPTY},
	syscall.EPIPE:         {windows.ERROR_BROKEN_PIPE, windows.ERROR_NO_DATA},
	syscall.EROFS:         {windows.ERROR_WRITE_PROTECT},
}

func openFile(path string, mode int) (*os.File, error) { return openInRoot(path, mode) }

func makeDirs(path string) error { return os.MkdirAll(path, 0o700) }

func (o *osFS) rename(from, to string) error { return withRemedy(renameInRoot(o.root, from, to)) }

func remove(path string) error { return withRemedy(removeInRoot(path)) }

// withRemedy explains the errors with which Windows refuses what Unix allows.
func withRemedy(err error) error {
	for _, cause := range []error{
		windows.ERROR_ACCESS_DENIED, windows.ERROR_SHARING_VIOLATION, windows.ERROR_INVALID_FUNCTION, errStillThere,
	} {
		if errors.Is(err, cause) {
			return fmt.Errorf("%w (on Windows, keep the data on a local NTFS volume, and let no other program, such as a "+
				"virus scanner, open its files)", cause)
		}
	}
	return err
}

// OpenOSDir opens a directory of the operating system so that it can be synced, which needs the right to write.
func OpenOSDir(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDWR|windows.O_FILE_FLAG_BACKUP_SEMANTICS, 0)
}

// syncDir fails on a volume that can't sync a directory, where a power cut could bring an erased file back. It keeps no
// directory open, because Windows could not remove that one.
func (*osFS) syncDir(path string) error {
	if info, err := os.Stat(path); err == nil && !info.IsDir() {
		return errNotDir
	}
	d, err := OpenOSDir(path)
	if err == nil {
		err = errors.Join(d.Sync(), d.Close())
	}
	return withRemedy(err)
}

// isUnlinked reports whether a file has no name any more.
func isUnlinked(f *os.File) (bool, error) {
	var info windows.ByHandleFileInformation
	err := control(f, func(h windows.Handle) error { return windows.GetFileInformationByHandle(h, &info) })
	return err == nil && info.NumberOfLinks == 0, err
}
