package cmdline

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"

	"sierradb/internal/base/spelling"
)

// NewFlagSet returns a set that prints nothing by itself, and keeps its flags in the order of their definition.
func NewFlagSet(command string) *pflag.FlagSet {
	fs := pflag.NewFlagSet(command, pflag.ContinueOnError)
	fs.SetOutput(io.Discard)
	fs.Usage = func() {}
	fs.SortFlags = false
	return fs
}

// FlagHelp returns the part of a help that lists the flags.
func FlagHelp(fs *pflag.FlagSet) string {
	fs.VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" {
			f.Value = struct{ pflag.Value }{f.Value} // without IsBoolFlag, pflag adds no "[=true|false]"
		}
	})
	return fs.FlagUsagesWrapped(Columns)
}

// BadUsage reports an invalid command line of a command such as "sierradb tail", and returns the exit code.
func BadUsage(stderr io.Writer, command, text string) int {
	fmt.Fprintf(stderr, "%s: %s\nRun '%[1]s --help' for usage.\n", command, HideKeys(strings.TrimSpace(text)))
	return ExitUsage
}

// ParseFlags parses args. Its errors say what may be meant. The value of a flag --set must be a [Setter].
func ParseFlags(fs *pflag.FlagSet, args []string) error {
	for _, arg := range args {
		if arg == "--" {
			break
		}
		name, _, _ := strings.Cut(strings.TrimPrefix(arg, "-"), "=")
		if len(name) > 1 && arg[0] == '-' && fs.Lookup(name) != nil { // pflag would take -dir for -d with the value "ir"
			return fmt.Errorf("-%s: flags with long names have two dashes: --%s", name, name)
		}
	}
	if err := fs.Parse(args); err != nil {
		return usageError(fs, err)
	}
	return nil
}

// A Setter is the value of a flag --set, which takes settings by their names.
type Setter interface {
	// NearestKey returns the name of the setting that was probably meant, or "".
	NearestKey(name string) string
}

// usageError adds a suggestion to an error of pflag.
func usageError(fs *pflag.FlagSet, err error) error {
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) || unknown.GetSpecifiedShortnames() != "" {
		return err
	}
	name := unknown.GetSpecifiedName()
	var flags []string
	fs.VisitAll(func(f *pflag.Flag) { flags = append(flags, f.Name) })
	if near := Nearest(name, flags); near != "" {
		return errors.New(err.Error() + DidYouMean("--"+near))
	}
	if set := fs.Lookup("set"); set != nil {
		if k := set.Value.(Setter).NearestKey(strings.ReplaceAll(name, "-", "_")); k != "" {
			return errors.New(err.Error() + "; there is --set " + k + "=...")
		}
	}
	return err
}

// Nearest returns the candidate that is most similar to a misspelled name, the first of
// several, or "" if none is similar enough.
func Nearest(name string, candidates []string) string {
	best, bestDistance := "", len(name)+1
	for _, c := range candidates {
		n := spelling.EditDistance(name, c, 1)
		if n < bestDistance && n <= max(2, min(len(name), len(c))/3) {
			best, bestDistance = c, n
		}
	}
	return best
}

// DidYouMean is the end of an error about an unknown name.
func DidYouMean(candidate string) string {
	if candidate == "" {
		return ""
	}
	return "; did you mean " + candidate + "?"
}
