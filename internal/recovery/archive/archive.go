// Package archive is the continuous backup: it keeps the logs of all buckets in an object store, a few seconds behind.
//
// The logs are in two kinds of objects, which never change once they are written. A [Piece] has some committed frames
// of one segment. A [Point] says where each log ends at one cut (contract D15), so a restore needs only the last point
// and the pieces up to its ends. docs/internals/format.md specifies both. An [Origin] and beats tell
// the directories of one store apart, and a [Fence] keeps a copy of the store out of a directory that is in use.
//
// The leader of each bucket has a [Shipper], which writes, joins and purges the bucket's pieces. The leader of bucket 0
// also has the [PointWriter]. In each round, that sends an [Ask] with a tick to all nodes, collects the [Progress] of
// each bucket, and writes a point once the pieces reach the cut. Neither of them waits for the store: they return a
// [Job], which runs beside its actor, and which they take back afterwards.
package archive

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// Store is an object store, such as a bucket of S3. Names have slashes between their parts. The methods may be called
// from several goroutines. Each returns within a bounded time, and its error never shows a secret.
type Store interface {
	// Put stores an object whole or not at all, durably, in place of any other with its name. After an error the object
	// may still appear.
	Put(name string, data []byte) error
	// Get returns an object, or an error that wraps vfs.ErrNotExist. An object above [SizeMax] is a [CorruptError].
	Get(name string) ([]byte, error)
	// List returns the names directly below a directory, which is "" or ends with a slash, in any order. The names of
	// directories end with a slash. A directory without objects has no names, and that is no error. What is left of an
	// unfinished Put must have a name that ends with vfs.TempSuffix.
	List(dir string) ([]string, error)
	// Delete removes an object. It is no error if there is none.
	Delete(name string) error
	// Within returns the same store, whose Put gives up once a time has passed from now on. Without such a deadline, a
	// deposed leader could store content at any time after its deletion was proved.
	Within(limit actor.Instant) Store
}

// An Inspector is a [Store] that can tell more about its objects. The result of its Within is one, too.
type Inspector interface {
	// ListCold is List, and also returns those of the names whose storage class can't be read at once.
	ListCold(dir string) (names, cold []string, err error)
	// ListAfter is List, but may leave out the names up to one, to save requests.
	ListAfter(dir, after string) ([]string, error)
	// Probe fails as Get would, but reads only one byte.
	Probe(name string) error
	// HasVersions says whether any answer so far has shown that the store keeps old versions of deleted objects.
	HasVersions() bool
	// OldVersions returns up to limit old versions of the objects whose names begin with a prefix, and match. It fails
	// if it can't rule out further ones. matches may be called by another goroutine.
	OldVersions(prefix string, matches func(name string) bool, limit int) ([]Version, error)
	// VersionedDirectories returns at least those directories at the top of the store that have old versions.
	VersionedDirectories() ([]string, error)
	// DeleteVersions deletes some results of OldVersions for good, as far as the store allows that.
	DeleteVersions([]Version) error
	// Expiry returns a warning if recent answers have announced that a rule of the store will delete objects, or "".
	Expiry() string
}

// listAfter is [Inspector.ListAfter] for any store.
func listAfter(store Store, dir, after string) ([]string, error) {
	if inspector, inspects := store.(Inspector); inspects {
		return inspector.ListAfter(dir, after)
	}
	return store.List(dir)
}

// ErrRefused matches the errors of a store that last until an operator acts, such as a missing right or a cold object.
var ErrRefused = errors.New("the object store refuses the request")

// Options are the same for the shippers and the point writer of a node.
type Options struct {
	Node       uint32
	Cluster    uuid.UUID
	Salt       uint64
	Buckets    int
	Partitions int
	Identity   func(segment.StoreFormat) []byte // returns the store.state of a point
	Host       string                           // the name of the machine, for the origin

	// OnOwnHistory is not nil for a server on a copy of a data directory, whose original may still write the archive. It
	// begins another history before it ships anything, and then calls this function beside its actor.
	OnOwnHistory func()

	Interval   actor.Instant // from one round to the next
	Undo       actor.Instant // for so long, at least, the archive keeps the content that a deletion has removed
	PieceBytes int64         // the most bytes of frames in a piece, unless it has a single frame
	Memory     int64         // for the jobs that run at one time

	// NewPause returns what a job calls for each step of its work, and which may make it wait. Without pauses, the work of
	// a whole interval would hold up appends in one burst. nil: jobs never pause.
	NewPause func() func(bytes int)
	// Now is a monotonic clock with which jobs time their requests. nil: all requests count as quick.
	Now func() actor.Instant

	// The simulator shortens these times. With 0 they have their usual values.
	PutMax     actor.Instant // see [Options.PutLimit]
	ListEvery  actor.Instant // how often the objects are listed while nothing is wrong, so that a lost one is noticed
	CheckEvery actor.Instant // how often the points are checked, and a piece that could not be read
	ProbeEvery actor.Instant // how often a fence looks at the target
	// AnswerGrace is how much longer than three probes the holder of a lease may take to answer a claim.
	AnswerGrace actor.Instant

	Limits Limits // the simulator lowers them
}

// PieceBytes is the usual value of Options.PieceBytes.
const PieceBytes = 8 << 20

// SpareBytes is the memory that shipping jobs may take beyond Options.Memory, if upkeep has left them no room.
const SpareBytes = 3 << 20

// PutLimit is how long after the start of its job a Put must have ended, for an interval between rounds.
func PutLimit(interval actor.Instant) actor.Instant { return max(12*interval, 10*actor.Second) }

// PutLimit returns that time for these options.
func (o *Options) PutLimit() actor.Instant { return cmp.Or(o.PutMax, PutLimit(o.Interval)) }

// QueueLimit is how long after its leader's read index a job may still be started.
func (o *Options) QueueLimit() actor.Instant { return o.PutLimit() / 2 }

// SettleTime is how long after a change of leader, or after a failed Put, an object may still appear. A store has half
// of PutLimit, from the deadline of a request, to show its outcome in listings.
func SettleTime(interval actor.Instant) actor.Instant { return 2 * PutLimit(interval) }

func (o *Options) settleTime() actor.Instant { return 2 * o.PutLimit() }

func (o *Options) listEvery() actor.Instant { return cmp.Or(o.ListEvery, 3600*actor.Second) }

func (o *Options) checkEvery() actor.Instant { return cmp.Or(o.CheckEvery, 60*actor.Second) }

// liveFor is how long after its last point or beat the server of another directory counts as running.
func (o *Options) liveFor() actor.Instant { return 5 * o.checkEvery() }

func (o *Options) newPause() func(bytes int) {
	if o.NewPause == nil {
		return nil
	}
	return o.NewPause()
}

// timed returns how long a call has taken.
func (o *Options) timed(call func()) actor.Instant {
	if o.Now == nil {
		call()
		return 0
	}
	began := o.Now()
	call()
	return o.Now() - began
}

// deletesMax is how many objects one job deletes.
const deletesMax = 16

func (o *Options) seed(b event.BucketID, number uint64) uint32 {
	return segment.Seed(o.Salt, b, number)
}

// Directory returns where a cluster keeps one history of its logs. The first history has the number 0.
func Directory(cluster uuid.UUID, history uint64) string {
	return fmt.Sprintf("%s-%016x/", cluster, history)
}

// ParseDirectory returns the cluster whose archive a directory has, or false if the name is not that of an archive.
func ParseDirectory(name string) (cluster uuid.UUID, ok bool) {
	const idSize = 36
	if len(name) < idSize {
		return cluster, false
	}
	cluster, err := uuid.Parse(name[:idSize])
	var history uint64
	_, scanErr := fmt.Sscanf(name[idSize:], "-%x/", &history)
	return cluster, err == nil && scanErr == nil && Directory(cluster, history) == name
}

// LogDirectory returns the directory with the pieces of a bucket.
func LogDirectory(dir string, b event.BucketID) string { return fmt.Sprintf("%slog/%05d/", dir, b) }

// PointDirectory returns the directory with the points.
func PointDirectory(dir string) string { return dir + "points/" }

// A CorruptError says that an object is not what its name says.
type CorruptError struct {
	Object string
	Reason string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("the object %s is corrupt: %s", e.Object, e.Reason)
}

// IsCorrupt says whether an error is a [CorruptError].
func IsCorrupt(err error) bool {
	_, is := errors.AsType[*CorruptError](err)
	return is
}

// fetch gets an object and decodes it. It gets a corrupt one again, because the fault may be that of the way here.
func fetch[T any](store Store, name string, decode func([]byte) (T, error)) (value T, err error) {
	for range 2 {
		var data []byte
		data, err = store.Get(name)
		if err != nil {
			return value, err
		}
		value, err = decode(data)
		if err == nil {
			return value, nil
		}
	}
	return value, &CorruptError{Object: name, Reason: err.Error()}
}

// textMax is the most bytes of an error that other nodes are told. It leaves room for the target, the cause, and the
// message of an object store behind them.
const textMax = 1000

// TextOf returns what other nodes are told of an error of this node, or "" for nil.
func (o *Options) TextOf(err error) string {
	if err == nil {
		return ""
	}
	text := fmt.Sprintf("node %d: %v", o.Node, err)
	return strings.ToValidUTF8(text[:min(len(text), textMax)], "")
}
