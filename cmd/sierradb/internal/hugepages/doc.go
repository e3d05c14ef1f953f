// Package hugepages has Linux put the heap and the code of a server into transparent huge pages. A server with many
// buckets touches more small pages in each round than the processor can keep addresses for (decision 0141).
package hugepages
