package event

// StoreFormat is the version of a store's files, and of the rules that its commands follow.
type StoreFormat uint8

// The formats in which a store runs. Package segment has the older ones, which are only read.
const (
	Format7 StoreFormat = 7 // own transactions that name their format
	Format8 StoreFormat = 8 // the refusals that a program for format 7 may meet, and commit times from the first event on

	FormatNewest = Format8 // that of a new store
)
