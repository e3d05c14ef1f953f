// Package hugepages has Linux put the heap and the code of a server into transparent huge pages. A server with many
// buckets touches more small pages in each round than the processor can keep addresses for.
//
// A background goroutine asks the kernel to merge small pages. Marking the heap with MADV_HUGEPAGE would be simpler.
// But a page fault on an event loop could then wait until the kernel has compacted its memory, and the flag would bring
// back memory that the runtime has released, without any limit.
package hugepages
