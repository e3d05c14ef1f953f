package tools

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"
	"github.com/spf13/pflag"

	"sierradb/internal/recovery/backup"
)

// revisionFlags are the flags with which a restore undoes deletions, or ends at an earlier moment.
type revisionFlags struct {
	mode  string // the flag that says which of these is done; "": none
	undo  *backup.Undo
	until *backup.Until
	older []string

	time    int64
	before  uuid.UUID
	prefix  string
	emptied bool
}

func (f *revisionFlags) define(fs *pflag.FlagSet) {
	setTime := func(text string) error {
		t, err := parseZonedTime(text)
		f.time = t.UnixMilli()
		return err
	}
	fs.Var(&singleFlag{set: setTime}, "until", "restore the database as it was at `TIME`")
	fs.Var(&singleFlag{set: f.setBefore}, "before", "restore it as it was just before `EVENT_ID`")
	fs.Var(&singleFlag{set: setTime}, "undo-since", "undo the trims, expiries and retention policies from `TIME` on")
	fs.Var(&singleFlag{set: f.setPrefix}, "undo-prefix", "undo them for the streams with `PREFIX`, or '*' for all")
	fs.BoolVar(&f.emptied, "undo-emptied", false, "also undo trims that have emptied a stream")
	fs.StringArrayVar(&f.older, "undo-from", nil,
		"take compacted events from the archive or backup `OLDER`; may be repeated")
}

func (f *revisionFlags) setBefore(text string) (err error) {
	if f.before, err = uuid.Parse(strings.TrimSpace(text)); err != nil {
		return errors.New("the event_id of an event is expected, which is a UUID; --until takes a time")
	}
	return nil
}

// allStreams is the value of --undo-prefix that stands for the empty prefix, which an unset variable would give, too.
const allStreams = "*"

func (f *revisionFlags) setPrefix(text string) error {
	if text == "" {
		return errors.New("it is empty: is a variable not set? For all streams, give '*'")
	}
	if text != allStreams {
		f.prefix = text
	}
	return nil
}

// check refuses flags that don't go together, and sets undo or until.
func (f *revisionFlags) check(fs *pflag.FlagSet) error {
	for _, name := range []string{"until", "before", "undo-since"} {
		if !fs.Changed(name) {
			continue
		}
		if f.mode != "" {
			return fmt.Errorf("%s and --%s can't be combined: choose one of them", f.mode, name)
		}
		f.mode = "--" + name
	}
	undoes := fs.Changed("undo-since")
	switch {
	case undoes && !fs.Changed("undo-prefix"):
		return errors.New("--undo-since needs --undo-prefix: name the prefix of the streams, or '*' for all streams")
	case !undoes && (fs.Changed("undo-prefix") || f.emptied):
		return errors.New("--undo-prefix and --undo-emptied need --undo-since")
	case f.mode == "" && len(f.older) > 0:
		return errors.New("--undo-from needs --undo-since, --until or --before")
	case slices.Contains(f.older, ""):
		return errors.New("--undo-from is empty: is a variable not set?")
	case undoes:
		f.undo = &backup.Undo{Since: f.time, Prefix: f.prefix, Emptied: f.emptied}
	case fs.Changed("until"):
		f.until = &backup.Until{Time: f.time}
	case fs.Changed("before"):
		f.until = &backup.Until{Before: &f.before}
	}
	return nil
}

// A singleFlag may be given only once, since a value that is ignored would change what is restored.
type singleFlag struct {
	set   func(string) error
	given bool
}

func (*singleFlag) String() string { return "" }
func (*singleFlag) Type() string   { return "value" }

func (f *singleFlag) Set(text string) error {
	if f.given {
		return errors.New("the flag can be given only once")
	}
	f.given = true
	return f.set(text)
}
