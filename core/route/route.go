// Package route maps a stream to its partition key, the key to a partition, and the partition
// to a bucket. Servers and clients must compute the same result, and stored events could not
// be found again if it changed. The package therefore depends on nothing else here, and its
// tests compare it with published vectors.
//
// Streams with the same key in braces, such as order-{3} and invoice-{3}, share a partition, as keys do in Redis
// Cluster. An explicit partition key does the same, but each later command has to name it, too, since the partition of
// a command depends only on its own arguments. The error WRONGKEY reveals a key that was left out. It is no guarantee:
// two appends that begin streams with one id and different keys at the same time may both succeed.
package route

import (
	"crypto/sha1"

	"github.com/google/uuid"
)

type (
	// PartitionID names a partition: 0 to the partition count minus 1.
	PartitionID uint16
	// BucketID names a bucket: 0 to the bucket count minus 1.
	BucketID uint16
)

// Namespace is the UUID namespace in which partition keys are derived from stream ids:
// uuid5(NAMESPACE_DNS, "sierradb.tqwewe.com").
var Namespace = uuid.MustParse("219bd637-e279-53e9-9e2b-eabe5d9120cc")

// streamMax is the length in bytes up to which KeyOf does not allocate: the longest stream id
// that a node accepts.
const streamMax = 255

// HomeOf returns the partition key of a stream for which none was given: the KeyOf its tag. It is called for every
// append and read, so it does not allocate for valid stream ids.
func HomeOf[S ~string | ~[]byte](stream S) uuid.UUID { return KeyOf(TagOf(stream)) }

// TagOf returns the part of a stream id that decides where the stream lives: what stands between its first "{" and the
// next "}". If there is nothing, it is the whole id. That is the rule of Redis Cluster.
func TagOf[S ~string | ~[]byte](stream S) S {
	for i := range len(stream) {
		if stream[i] != '{' {
			continue
		}
		for j := i + 1; j < len(stream); j++ {
			if stream[j] == '}' && j > i+1 {
				return stream[i+1 : j]
			} else if stream[j] == '}' {
				break
			}
		}
		break
	}
	return stream
}

// KeyOf returns uuid5(Namespace, name), the version 5 UUID of RFC 9562, section 5.5.
func KeyOf[S ~string | ~[]byte](name S) uuid.UUID {
	if len(name) > streamMax {
		return uuid.NewSHA1(Namespace, []byte(name))
	}
	var b [len(Namespace) + streamMax]byte
	n := copy(b[:], Namespace[:])
	n += copy(b[n:], name)
	sum := sha1.Sum(b[:n])
	id := uuid.UUID(sum[:16])
	id[6] = id[6]&0x0f | 0x50 // version 5
	id[8] = id[8]&0x3f | 0x80 // the variant of RFC 9562
	return id
}

// HashOf returns the 16 bits of a key that select its partition: those after the variant,
// which are bits 61 to 46 counted from the lowest.
func HashOf(key uuid.UUID) uint16 {
	return uint16(key[8]&0x3f)<<10 | uint16(key[9])<<2 | uint16(key[10])>>6
}

// PartitionOf returns the partition of a key among count partitions.
func PartitionOf(key uuid.UUID, count int) PartitionID {
	return PartitionID(int(HashOf(key)) % count)
}

// BucketOf returns the bucket that stores a partition, among count buckets.
func BucketOf(p PartitionID, count int) BucketID { return BucketID(int(p) % count) }
