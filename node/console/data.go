package console

import (
	"bytes"
	"encoding/json"
	"fmt"
	"html/template"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	jsonMax     = 1 << 20
	depthMax    = 32 // indents grow with the square of the depth
	indentedMax = 4 << 20
	colouredMax = 64 << 10 // of indented JSON
	previewMax  = 160
)

// So many bytes of each format are on one page.
const (
	jsonPart = 512 << 10
	textPart = 16 << 10
	hexPart  = 4 << 10
)

// data is the payload or the metadata of an event, or as much of it as fits on a page.
type data struct {
	Name, Format   string
	Size           int
	From, To, End  int // in the bytes that are shown, which for JSON include its indents
	HTML           template.HTML
	Note           string
	Previous, Next string
	event          string // its link
}

func parseData(q *query, name string) data {
	from, _ := q.number(name + "-from")
	return data{Name: name, Format: q.oneOf(name, data{}.Formats()...), From: int(min(from, 1<<30))}
}

func (data) Formats() []string { return []string{"json", "text", "hex"} }

func (d data) Link(format string, from int) string {
	return link(d.event, d.Name, format, d.Name+"-from", from) + "#" + d.Name
}

// Download links to all bytes as a file.
func (d data) Download() string {
	return link("download"+strings.TrimPrefix(d.event, "event"), "part", d.Name)
}

func (d *data) show(b []byte, event string) {
	d.event = event
	d.Size = len(b)
	b = d.chooseFormat(b)
	step := map[string]int{"json": jsonPart, "text": textPart, "hex": hexPart}[d.Format]
	d.End = len(b)
	d.From = min(d.From, d.End)
	d.To = min(d.From+step, d.End)
	switch {
	case d.Format == "hex":
		d.HTML = dump(b[d.From:d.To], d.From)
	case d.Format == "json" && d.From == 0 && d.End <= colouredMax:
		d.HTML = colour(string(b))
	default:
		d.HTML = template.HTML(markup(string(b[runeStart(b, d.From):runeStart(b, d.To)]), "\n\t"))
	}
	if d.From > 0 {
		d.Previous = d.Link(d.Format, max(0, d.From-step))
	}
	if d.To < d.End {
		d.Next = d.Link(d.Format, d.To)
	}
}

// chooseFormat replaces a Format that is missing or does not fit, and returns the bytes to show.
func (d *data) chooseFormat(b []byte) []byte {
	if d.Format != "" && d.Format != "json" {
		return b
	}
	if indented, ok := indent(b); ok {
		d.Format = "json"
		return indented
	}
	if json.Valid(b) {
		d.Note = "This JSON is too long or too deep to be indented. You can download it."
	} else if d.Format == "json" {
		d.Note = "This is not valid JSON."
	}
	d.Format = "text"
	if !isText(b[:runeStart(b, textPart)]) {
		d.Format = "hex"
	}
	return b
}

// runeStart returns where b can be cut, at or shortly before i, without dividing a character.
func runeStart(b []byte, i int) int {
	for at := i; i < len(b) && at >= 0 && at > i-utf8.UTFMax; at-- {
		if utf8.RuneStart(b[at]) {
			return at
		}
	}
	return min(i, len(b))
}

func isText(b []byte) bool { return utf8.Valid(b) && bytes.IndexByte(b, 0) < 0 }

// preview returns the beginning of a payload for one line.
func preview(b []byte) string {
	head := b[:runeStart(b, previewMax)]
	text := strings.Join(strings.Fields(unescape(string(head))), " ")
	if !isText(head) {
		head = head[:min(len(head), previewMax/4)]
		text = fmt.Sprintf("% x", head)
	}
	if len(head) < len(b) {
		text += "…"
	}
	return text
}

// jsonToken matches the names and values in valid JSON. Only punctuation and blanks are between them.
var jsonToken = regexp.MustCompile(`"(?:[^"\\]|\\.)*":?|[-+.\w]+`)

// escapes matches the escape of one character in JSON, which may be a surrogate pair.
var escapes = regexp.MustCompile(`\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}|\\u[[:xdigit:]]{4}|\\.`)

// unescape writes letters as themselves, since many encoders of JSON write all but ASCII as \u.
func unescape(text string) string {
	return escapes.ReplaceAllStringFunc(text, func(escape string) string {
		var s string
		stays := func(c rune) bool { return c < utf8.RuneSelf || c == utf8.RuneError || !unicode.IsPrint(c) }
		if json.Unmarshal([]byte(`"`+escape+`"`), &s) != nil || strings.ContainsFunc(s, stays) {
			return escape
		}
		return s
	})
}

// indent returns JSON with indents and legible letters, unless it is beyond the limits. Numbers and the order of names
// stay.
func indent(b []byte) (_ []byte, ok bool) {
	if len(b) > jsonMax || !json.Valid(b) {
		return nil, false
	}
	depth, size := 0, len(b)
	for _, c := range jsonToken.ReplaceAll(b, nil) {
		depth += oneIf(c == '[' || c == '{') - oneIf(c == ']' || c == '}')
		size += oneIf(c > ' ') * (1 + 2*depth) // each sign may begin a line
		if depth > depthMax || size > indentedMax {
			return nil, false
		}
	}
	var out bytes.Buffer
	if json.Indent(&out, bytes.TrimSpace(b), "", "  ") != nil {
		return nil, false
	}
	return []byte(unescape(out.String())), true
}

// colour returns valid JSON as HTML.
func colour(indented string) template.HTML {
	return template.HTML(jsonToken.ReplaceAllStringFunc(indented, func(token string) string {
		class := "literal"
		if strings.HasSuffix(token, ":") {
			class = "name"
		} else if token[0] == '"' {
			class = "string"
		}
		return `<span class="` + class + `">` + markup(token, "") + "</span>"
	}))
}

// dump is hex.Dump for bytes that begin at an offset.
func dump(b []byte, offset int) template.HTML {
	var out strings.Builder
	for line := range slices.Chunk(b, 16) {
		ascii := slices.Clone(line)
		for i, c := range ascii {
			if c < ' ' || c > '~' {
				ascii[i] = '.'
			}
		}
		fmt.Fprintf(&out, "<span class=\"dim\">%08x</span>  % -47x  %s\n", offset, line, markup(string(ascii), ""))
		offset += len(line)
	}
	return template.HTML(out.String())
}
