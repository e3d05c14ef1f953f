package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/cmd/sierradb/internal/textfile"
	"sierradb/internal/base/bounded"
)

// defaultFile is read if it exists and no other file is given.
const defaultFile = "sierradb.toml"

// fileMax is the largest configuration file, in bytes. A file that sets every key takes a few
// thousand, and the search for the line of a key is not made for large ones.
const fileMax = 64 << 10

// readFile returns the settings in a file, and its name. If path is empty, it reads
// defaultFile; if that doesn't exist, name is "".
func readFile(path string) (name string, entries []entry, problems []problem) {
	name = path
	if name == "" {
		name = defaultFile
	}
	data, err := bounded.ReadFile(name, fileMax)
	if path == "" && errors.Is(err, fs.ErrNotExist) {
		return "", nil, nil
	}
	refuse := func(err error) (string, []entry, []problem) {
		advice := datadir.AccessAdvice(name, err)
		if e := new(fs.PathError); errors.As(err, &e) {
			err = e.Err
		}
		return name, nil, []problem{
			{origin{source: byFile, name: name}, "read the configuration file: " + err.Error() + advice},
		}
	}
	if err != nil {
		return refuse(err)
	}
	text, err := textfile.Decode(data)
	if err != nil {
		return refuse(err)
	}
	entries, problems = parseFile(name, text)
	return name, entries, problems
}

// parseFile returns the settings in a TOML text. It parses the text twice: toml.Unmarshal
// validates it and returns the values, and the low-level parser tells where they are.
func parseFile(name string, data []byte) ([]entry, []problem) {
	values := map[string]any{}
	if err := toml.Unmarshal(data, &values); err != nil {
		return nil, []problem{syntaxProblem(name, data, err)}
	}
	r := &fileReader{name: name, values: values, seen: make(map[string]bool)}
	r.parser.Reset(data)
	for r.parser.NextExpression() {
		r.expression(r.parser.Expression())
	}
	if err := r.parser.Error(); err != nil {
		return nil, []problem{syntaxProblem(name, data, err)}
	}
	return r.entries, r.problems
}

// syntaxProblem adds the position to an error of the TOML parser.
func syntaxProblem(name string, data []byte, err error) problem {
	p := problem{origin{source: byFile, name: name}, strings.TrimPrefix(err.Error(), "toml: ")}
	if e := new(toml.DecodeError); errors.As(err, &e) {
		p.from.line, p.from.column = e.Position()
		p.text = withWholeCharacter(p.text, data, p.from)
		// At the end of the text, the parser's position is after the last line.
		p.from.line = min(p.from.line, 1+strings.Count(string(data), "\n"))
	}
	return p
}

// withWholeCharacter corrects a message of the parser, which takes the first byte of a character for the character.
func withWholeCharacter(text string, data []byte, at origin) string {
	lines := strings.Split(string(data), "\n")
	if at.line < 1 || at.line > len(lines) || at.column < 1 || at.column > len(lines[at.line-1]) {
		return text
	}
	rest := lines[at.line-1][at.column-1:]
	c, size := utf8.DecodeRuneInString(rest)
	if size == 1 {
		return text
	}
	text = strings.Replace(text, fmt.Sprintf("%#U", rest[0]), fmt.Sprintf("%#U", c), 1)
	if unicode.IsSpace(c) {
		text += fmt.Sprintf(" (%U is a no-break or other special space: replace it by a plain one)", c)
	}
	return text
}

// fileReader collects the settings in a file, expression by expression.
type fileReader struct {
	name     string
	parser   unstable.Parser
	values   map[string]any
	table    []string        // path of the current table
	skip     bool            // the current table is unknown: report only those of its keys that belong elsewhere
	seen     map[string]bool // names of the keys so far
	entries  []entry
	problems []problem
}

func (r *fileReader) expression(e *unstable.Node) {
	switch e.Kind {
	case unstable.Table, unstable.ArrayTable:
		path, at := r.path(nil, e.Key())
		r.table = path
		r.skip = e.Kind == unstable.ArrayTable || !isSection(path)
		if e.Kind == unstable.ArrayTable && slices.Equal(path, []string{"nodes"}) {
			r.refuse(at, nodesAdvice)
		} else if r.skip {
			r.value(path, at, at)
		}
	case unstable.KeyValue:
		if !r.skip {
			r.keyValue(r.table, e)
		} else if path, at := r.path(r.table, e.Key()); belongs(path) != "" {
			r.value(path, at, at)
		}
	}
}

// keyValue handles "key = value" in a table.
func (r *fileReader) keyValue(table []string, kv *unstable.Node) {
	path, at := r.path(table, kv.Key())
	v := kv.Value()
	if v.Kind == unstable.InlineTable && isSection(path) {
		for it := v.Children(); it.Next(); {
			if n := it.Node(); n.Kind == unstable.KeyValue {
				r.keyValue(path, n)
			}
		}
		return
	}
	valueAt := at
	if v.Raw.Length > 0 {
		valueAt = r.position(v.Raw)
	}
	r.value(path, at, valueAt)
}

// value records the value of the key with the given path, or reports why it is not a setting.
// at is the position of the key.
func (r *fileReader) value(path []string, at, valueAt origin) {
	name := strings.Join(path, ".")
	if k := keyNamed(name); k != nil && !hasDot(path) {
		r.record(k, valueAt)
		return
	}
	if isSection(path) {
		r.refuse(at, fmt.Sprintf("%s is a section with keys such as %s, not a key", name, sectionKeys(path[0])[0]))
		return
	}
	// "dir.x = 1" turns dir, which is a key, into a table.
	if k := keyNamed(strings.Join(path[:len(path)-1], ".")); k != nil && !hasDot(path) {
		r.record(k, at)
		return
	}
	if near := cmdline.Nearest(name, sections()); len(path) == 1 && near != "" && r.skip {
		r.refuse(at, "unknown section "+quoteParts(path)+cmdline.DidYouMean(near))
		return
	}
	if hint := belongs(path); hint != "" {
		r.refuse(at, "unknown key "+quoteParts(path)+"; "+hint)
		return
	}
	r.refuse(at, unknownKey(quoteParts(path), name))
}

// belongs says where a setting has to stand that is in the wrong section. It returns "" for any other path, also if
// the section is only misspelled.
func belongs(path []string) string {
	last, table := path[len(path)-1], path[:len(path)-1]
	name := strings.Join(path, ".")
	if hasDot(path) || keyNamed(name) != nil || originalAdvice(name) != "" ||
		len(table) > 0 && !isSection(table[:1]) && cmdline.Nearest(table[0], sections()) != "" {
		return ""
	}
	if dotted := strings.Replace(last, "_", ".", 1); dotted != last && keyNamed(dotted) != nil {
		return "" // tls_cert may well mean tls.cert, not cluster.tls_cert
	}
	var sections []string
	for i := range keys {
		switch section := keys[i].section(); {
		case keys[i].name == last:
			return last + " belongs at the top, before the first section"
		case keys[i].name != section+"."+last:
		case slices.Contains(table, section): // as in "scan.count" below [log]
			return last + " belongs in [" + section + "]"
		default:
			sections = append(sections, "["+section+"]")
		}
	}
	switch n := len(sections); n {
	case 0:
		return ""
	case 1:
		return last + " belongs in " + sections[0]
	default:
		return last + " belongs in " + strings.Join(sections[:n-1], ", ") + " or " + sections[n-1]
	}
}

// record adds the value of a key, unless the key was seen before.
func (r *fileReader) record(k *key, at origin) {
	if r.seen[k.name] {
		return
	}
	r.seen[k.name] = true
	var value any = r.values
	for part := range strings.SplitSeq(k.name, ".") {
		table, ok := value.(map[string]any)
		if !ok {
			return // its parent is not a table, which is reported there
		}
		value = table[part]
	}
	r.entries = append(r.entries, entry{k, value, at})
}

func (r *fileReader) refuse(at origin, text string) {
	r.problems = append(r.problems, problem{at, text})
}

// path appends the parts of a key to the path of its table. It also returns the position of the
// first part.
func (r *fileReader) path(table []string, it unstable.Iterator) ([]string, origin) {
	path, at := slices.Clone(table), origin{}
	for it.Next() {
		if at.line == 0 {
			at = r.position(it.Node().Raw)
		}
		path = append(path, string(it.Node().Data))
	}
	return path, at
}

func (r *fileReader) position(raw unstable.Range) origin {
	p := r.parser.Shape(raw).Start
	return origin{source: byFile, name: r.name, line: p.Line, column: p.Column}
}

// isSection reports whether a path is a section of keys. The empty path is one too.
func isSection(path []string) bool {
	return len(path) == 0 || len(path) == 1 && len(sectionKeys(path[0])) > 0
}

// sections returns the names of all sections.
func sections() []string {
	var names []string
	for i := range keys {
		names = append(names, keys[i].section())
	}
	return slices.Compact(names)
}

// sectionKeys returns the names of the keys in a section.
func sectionKeys(section string) []string {
	var names []string
	for i := range keys {
		if section != "" && keys[i].section() == section {
			names = append(names, keys[i].name)
		}
	}
	return names
}

// hasDot reports whether a part of a path contains a dot, as in "bucket.count" = 4.
func hasDot(path []string) bool {
	return slices.ContainsFunc(path, func(part string) bool { return strings.Contains(part, ".") })
}

// quoteParts formats a path as it is written in TOML.
func quoteParts(path []string) string {
	parts := slices.Clone(path)
	for i, part := range parts {
		bare := func(c rune) bool {
			return c == '_' || c == '-' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		}
		if part == "" || strings.ContainsFunc(part, func(c rune) bool { return !bare(c) }) {
			parts[i] = tomlString(part)
		}
	}
	return cmdline.Clip(strings.Join(parts, "."))
}
