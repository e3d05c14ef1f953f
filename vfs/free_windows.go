package vfs

import "golang.org/x/sys/windows"

func diskSpace(dir string) (free, size uint64, err error) {
	name, err := windows.UTF16PtrFromString(dir)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(name, &free, &size, nil)
	}
	return free, size, err
}

func freeSpace(dir string) (uint64, error) {
	free, _, err := diskSpace(dir)
	return free, err
}

func (o *osFS) diskSize() uint64 {
	_, size, _ := diskSpace(o.root) // 0 means unknown
	return size
}
