package console

import (
	"bytes"
	"fmt"
	"html"
	"html/template"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"sierradb/internal/base/wording"
	"sierradb/internal/health"
)

// A frame is a page with what stands around it.
type frame struct {
	Name, User string
	Cluster    string // its name, or ""
	Root       string // the relative address of the first page, beside which all others are
	Live       bool
	Page       page
	Query      *query // from which the form is filled
	Mistake    string // in what was typed; it is shown in place of the content
}

// templates are parsed when the first page is asked for, so that no tool pays for them at its start.
var templates = sync.OnceValue(func() map[string]*template.Template {
	funcs := template.FuncMap{
		"text": text, "plain": plain, "link": link, "number": number, "count": count, "span": span,
		"sentence": sentence, "stateWord": stateWord, "host": health.HostOf, "isID": isID,
		"lines": lines, "name": eventName,
		"size": wording.Size[int], "size64": wording.Size[int64],
	}
	all := make(map[string]*template.Template)
	const names = "overview streams stream latest search event related consumers groups group cluster " +
		"failure lookup login"
	for name := range strings.FieldsSeq(names) {
		t := template.New(name).Funcs(funcs)
		own := "templates/" + name + ".html"
		all[name] = template.Must(t.ParseFS(files, "templates/layout.html", "templates/consumer.html",
			"templates/remedies.html", "templates/verdict.html", own))
	}
	return all
})

func (f frame) execute(part string) ([]byte, error) {
	var out bytes.Buffer
	err := templates()[f.Name].ExecuteTemplate(&out, part, f)
	return out.Bytes(), err
}

// respond sends a page that has nothing to load.
func (f frame) respond(w http.ResponseWriter, status int) {
	html, err := f.execute("layout")
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	respond(w, status, html)
}

// reveal writes as escapes, between before and after, what would be invisible, turn the text around or is no UTF-8,
// but for the characters in keep.
func reveal(s, keep, before, after string) string {
	var out strings.Builder
	for s != "" {
		r, n := utf8.DecodeRuneInString(s)
		hidden := !unicode.IsPrint(r) || unicode.Is(unicode.Other_Default_Ignorable_Code_Point, r)
		if r == utf8.RuneError && n == 1 || hidden && !strings.ContainsRune(keep, r) {
			out.WriteString(before + strings.Trim(strconv.QuoteToASCII(s[:n]), `"`) + after)
		} else {
			out.WriteString(s[:n])
		}
		s = s[n:]
	}
	return out.String()
}

// plain makes the text of a user legible where there can be no markup.
func plain(s string) string { return reveal(s, "", "", "") }

// markup returns the text of a user as HTML.
func markup(s, keep string) string {
	return strings.ReplaceAll(reveal(html.EscapeString(s), keep, "<mark>", "</mark>"), "</mark><mark>", "")
}

// text is markup for one line. Its direction does not affect what stands around it, and blanks at its ends show.
func text(v any) template.HTML {
	const blank = `<mark>\x20</mark>`
	s := markup(fmt.Sprint(v), "")
	if rest, ok := strings.CutPrefix(s, " "); ok {
		s = blank + rest
	}
	if rest, ok := strings.CutSuffix(s, " "); ok {
		s = rest + blank
	}
	return template.HTML(`<bdi dir="ltr">` + s + "</bdi>")
}

// lines is markup for a text that may have several lines, such as a traceback.
func lines(s string) template.HTML {
	return template.HTML(`<bdi dir="ltr">` + markup(strings.ReplaceAll(s, "\r\n", "\n"), "\n\t") + "</bdi>")
}

// wordEnd matches where a word ends within a name such as Shop.OrderPlaced. It matches within no tag and no entity.
var wordEnd = regexp.MustCompile(`[a-z0-9][A-Z]|[._][[:alpha:]]`)

// eventName is text for a name that a narrow column may break between its words.
func eventName(name string) template.HTML {
	return template.HTML(wordEnd.ReplaceAllStringFunc(string(text(name)), func(end string) string {
		return end[:1] + "<wbr>" + end[1:]
	}))
}

// number puts commas into an integer that is not negative.
func number(n any) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

func count(n any, noun string) string {
	if s := number(n); s != "1" {
		return s + " " + noun + "s"
	}
	return "1 " + noun
}

// sentence makes one of a clause that begins with an ASCII letter.
func sentence(clause string) string {
	return strings.ToUpper(clause[:1]) + strings.TrimSuffix(clause[1:], ".") + "."
}

// span rounds a time down to one unit, which stays on the line of its number.
func span(d time.Duration) string {
	switch {
	case d < time.Second:
		return "<\u00a01\u00a0s"
	case d < 2*time.Minute:
		return fmt.Sprintf("%d\u00a0s", d/time.Second)
	case d < 2*time.Hour:
		return fmt.Sprintf("%d\u00a0min", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%d\u00a0h", d/time.Hour)
	}
	return fmt.Sprintf("%d\u00a0days", d/(24*time.Hour))
}
