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
	jsonMax    = 64 << 10
	depthMax   = 32 // indents grow with the square of the depth
	markupMax  = 512 << 10
	textMax    = 16 << 10
	hexMax     = 4 << 10
	previewMax = 160
)

// data is the payload or the metadata of an event, or as much of it as fits on a page.
type data struct {
	Name, Format   string
	From, To, Size int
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

func (d *data) show(b []byte, event string) {
	d.event = event
	d.Size = len(b)
	d.From = min(d.From, len(b))
	if d.Format == "" || d.Format == "json" {
		var ok bool
		if d.HTML, ok = indent(b); ok {
			d.Format = "json"
			return
		}
		if json.Valid(b) {
			d.Note = "This JSON is too long or too deep to be indented."
		} else if d.Format == "json" {
			d.Note = "This is not valid JSON."
		}
		d.Format = "text"
		if !isText(b[:runeStart(b, textMax)]) {
			d.Format = "hex"
		}
	}
	step := textMax
	if d.Format == "hex" {
		step = hexMax
	}
	d.To = min(d.From+step, len(b))
	if d.Format == "hex" {
		d.HTML = dump(b[d.From:d.To], d.From)
	} else {
		d.HTML = template.HTML(markup(string(b[runeStart(b, d.From):runeStart(b, d.To)]), "\n\t"))
	}
	if d.From > 0 {
		d.Previous = d.Link(d.Format, max(0, d.From-step))
	}
	if d.To < len(b) {
		d.Next = d.Link(d.Format, d.To)
	}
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

// escapes matches a run of \u in JSON, or another escape, whose second character begins none.
var escapes = regexp.MustCompile(`(?:\\u[[:xdigit:]]{4})+|\\.`)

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

// indent returns JSON with indents and colours, unless it is beyond the limits. Numbers and the order of names stay.
func indent(b []byte) (_ template.HTML, ok bool) {
	if len(b) > jsonMax || !json.Valid(b) {
		return "", false
	}
	depth := 0
	for _, c := range jsonToken.ReplaceAll(b, nil) {
		depth += oneIf(c == '[' || c == '{') - oneIf(c == ']' || c == '}')
		if depth > depthMax {
			return "", false
		}
	}
	var out bytes.Buffer
	if json.Indent(&out, bytes.TrimSpace(b), "", "  ") != nil || out.Len() > markupMax {
		return "", false
	}
	html := jsonToken.ReplaceAllStringFunc(out.String(), func(token string) string {
		class := "literal"
		if strings.HasSuffix(token, ":") {
			class = "name"
		} else if token[0] == '"' {
			class = "string"
		}
		return `<span class="` + class + `">` + markup(unescape(token), "") + "</span>"
	})
	return template.HTML(html), len(html) <= markupMax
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
