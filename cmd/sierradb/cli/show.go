package cli

import (
	"fmt"
	"io"
	"os"
	"strings"

	"sierradb/cmd/sierradb/internal/cmdline"
)

// showConfig prints all settings. If the output goes to the file that they come from, the shell has emptied it before
// this program could read it. named says that --config names the file, so that it was there before.
func showConfig(c *config, named bool, stdout, stderr io.Writer) int {
	for _, w := range c.Warnings {
		fmt.Fprintln(stderr, "warning:", w)
	}
	switch size, same := isOutput(c.File, stdout); {
	case same && size > 0:
		fmt.Fprintf(stderr, "sierradb config: nothing is added to %s, from which the settings come: write to another file\n",
			c.File)
		return cmdline.ExitError
	case same && named:
		// Without this line, the next start would take the defaults, and make a new database.
		fmt.Fprintln(stdout, `dir = ""  # The output of "sierradb config" went to the file that it reads: put the settings back.`)
		fmt.Fprintf(stderr,
			"sierradb config: the shell has emptied %s before it could be read, since the output goes there: "+
				"put its settings back, and write to another file\n", c.File)
		return cmdline.ExitError
	case same: // no error: a first file is made this way, and looks the same
		fmt.Fprintf(stderr, "warning: if %s had settings before, they are lost: the output goes there, so the shell has "+
			"emptied it before it could be read. It gets the defaults, with flags and variables. "+
			"To keep the settings of a file, write to another file and rename that\n", c.File)
	}
	out := &cmdline.Output{To: stdout}
	writeConfig(out, c)
	if out.Err != nil {
		fmt.Fprintln(stderr, "sierradb config:", out.Err)
		return cmdline.ExitError
	}
	return cmdline.ExitOK
}

// isOutput reports whether w writes to the file with a name, and the size of that.
func isOutput(name string, w io.Writer) (size int64, same bool) {
	f, ok := w.(*os.File)
	if !ok || name == "" {
		return 0, false
	}
	out, err := f.Stat()
	if err != nil || !out.Mode().IsRegular() {
		return 0, false
	}
	in, err := os.Stat(name)
	return out.Size(), err == nil && os.SameFile(in, out)
}

// writeConfig prints the value of every key and its origin, as a TOML file that sets the same
// values.
func writeConfig(w io.Writer, c *config) {
	nameWidth, valueWidth := 0, 0
	for i := range keys {
		nameWidth = max(nameWidth, len(keys[i].name))
		if n := len(keys[i].valueText(c)); n <= 24 {
			valueWidth = max(valueWidth, n)
		}
	}
	for i := range keys {
		k := &keys[i]
		if i > 0 && k.section() != keys[i-1].section() {
			fmt.Fprintln(w)
		}
		fmt.Fprintf(w, "%-*s = %-*s  # %s\n", nameWidth, k.name, valueWidth, k.valueText(c), strings.Join(k.remarks(c), ", "))
	}
}

// remarks returns the comments after a value.
func (k *key) remarks(c *config) []string {
	var said []string
	if bytes, ok := k.field(c).(*int64); ok {
		said = append(said, sizeText(*bytes))
	}
	said = append(said, strings.Map(printable, c.originOf(k.name).String()))
	if k.unused {
		said = append(said, "does nothing in this version")
	}
	return said
}

// printable replaces control characters, so that a strange file name can't end the comment that
// it is in.
func printable(r rune) rune {
	if r < ' ' || r == 0x7f {
		return '?'
	}
	return r
}
