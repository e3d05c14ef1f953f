package archive

import (
	"errors"

	"github.com/google/uuid"
)

// ErrOtherStore says that a target has archives only of other stores.
var ErrOtherStore = errors.New("backup.to has the archive of another store")

// CheckTarget returns an error if a target can't be listed, or if it has archives only of other stores than that of a
// cluster. With [uuid.Nil], any archive is that of another store.
func CheckTarget(store Store, cluster uuid.UUID) error {
	_, err := otherDirectories(store, &Options{Cluster: cluster}, "")
	return err
}
