package commands

// Right is what a user needs for a command.
type Right uint8

// The rights. Whichever a command names, it only reaches the streams that its user may read or write.
const (
	NeedsAdmin        Right = iota // admin=yes
	NeedsWrite                     // write= with any stream
	NeedsRead                      // read= with any stream
	NeedsLogin                     // any user
	NeedsNothing                   // also runs before a login
	NeedsDelete                    // delete= with any stream, or admin=yes
	NeedsReadOrDelete              // NeedsRead or NeedsDelete
	NeedsInspectAll                // the rights to read all streams and to inspect all groups, or admin=yes
)

func (r Right) String() string {
	return [...]string{
		"admin=yes", "the right to write", "the right to read", "a login", "nothing", "delete= or admin=yes",
		"the right to read or to delete", "admin=yes or both read=* and inspect=*",
	}[r]
}
