package plan

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"sierradb/core/actor"
)

// The text of a plan is made for reading and editing. Each line begins with a word
// that says what it is:
//
//	# A retry meets its original while the first sync is in flight.
//	seed 17
//	mode swarm
//	knob Buckets=2
//	fault power Class=power-loss At=12.5ms Cut=loses-all
//	scripted
//	request 0 1.5ms EAPPEND orders e0.0 PAYLOAD "\x00\xff"
//	finds no-dedup "D4 once"
//
// After the line "scripted" come the requests of the clients, each with its client
// and the earliest time. Without it the clients draw their requests from the seed,
// except those that a line "skip CLIENT NUMBER" names. Knobs that are not named are
// zero. "finds BUG PROPERTY" says that the plan finds this planted bug because it
// breaks that property; without a planted bug no plan may break any. "profile NAME" only
// says where the knobs and faults came from.

// Text returns the plan as text. [Parse] reads it back.
func (p *Plan) Text() []byte {
	var b strings.Builder
	for _, line := range p.Comment {
		b.WriteString(strings.TrimRight("# "+line, " ") + "\n")
	}
	fmt.Fprintf(&b, "seed %d\nmode %s\n", p.Seed, p.Mode)
	if p.Profile != "" {
		fmt.Fprintf(&b, "profile %s\n", p.Profile)
	}
	for _, f := range p.Finds {
		fmt.Fprintf(&b, "finds %s %s\n", word(string(f.Bug)), word(f.Property))
	}
	for _, name := range p.Off {
		fmt.Fprintf(&b, "off %s\n", word(name))
	}
	for _, pair := range knobPairs(&p.Knobs) {
		fmt.Fprintf(&b, "knob %s\n", pair)
	}
	for i := range p.Faults {
		f := p.Faults[i]
		kind := f.Kind
		f.Kind = ""
		fmt.Fprintf(&b, "fault %s\n", strings.Join(append([]string{string(kind)}, knobPairs(&f)...), " "))
	}
	for _, s := range p.Skip {
		fmt.Fprintf(&b, "skip %d %d\n", s.Client, s.N)
	}
	if p.Script != nil {
		b.WriteString("scripted\n")
	}
	for i := range p.Script {
		b.WriteString(p.Script[i].String() + "\n")
	}
	return []byte(b.String())
}

// Parse reads a plan from text. The error names the line.
func Parse(text []byte) (*Plan, error) {
	p := new(Plan)
	for i, line := range strings.Split(string(text), "\n") {
		if err := p.parseLine(strings.TrimSpace(line)); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return p, nil
}

func (p *Plan) parseLine(line string) error {
	if line == "" {
		return nil
	}
	if comment, ok := strings.CutPrefix(line, "#"); ok {
		p.Comment = append(p.Comment, strings.TrimSpace(comment))
		return nil
	}
	words, err := split(line)
	if err != nil {
		return err
	}
	what, args := words[0], words[1:]
	if line == "scripted" {
		p.Script = []Request{}
		return nil
	}
	need := map[string]int{"seed": 1, "mode": 1, "knob": 1, "fault": 1, "skip": 2, "off": 1,
		"profile": 1, "request": 3, "finds": 2}[what]
	if need == 0 {
		return fmt.Errorf("a line begins with seed, mode, profile, knob, fault, skip, scripted, request, finds or #, "+
			"not with %q", what)
	}
	if len(args) < need {
		return fmt.Errorf("%s needs %d words after it", what, need)
	}
	switch what {
	case "seed":
		p.Seed, err = strconv.ParseUint(args[0], 10, 64)
	case "mode":
		p.Mode = args[0]
	case "profile":
		p.Profile = args[0]
	case "knob":
		err = setFields(&p.Knobs, args)
	case "fault":
		f := Fault{Kind: FaultKind(args[0])}
		err = setFields(&f, args[1:])
		p.Faults = append(p.Faults, f)
	case "skip":
		var s RequestID
		_, err = fmt.Sscan(strings.Join(args, " "), &s.Client, &s.N)
		p.Skip = append(p.Skip, s)
	case "off":
		p.Off = append(p.Off, args[0])
	case "request":
		if p.Script == nil {
			return fmt.Errorf("requests must follow the line %q", "scripted")
		}
		var r Request
		r, err = parseRequest(args)
		p.Script = append(p.Script, r)
	case "finds":
		p.Finds = append(p.Finds, Finding{Bug: args[0], Property: args[1]})
	}
	return err
}

// knobPairs returns the fields of a struct that are not zero, as Name=value.
func knobPairs(of any) (out []string) {
	v := reflect.ValueOf(of).Elem()
	for i := range v.NumField() {
		if f := v.Field(i); !f.IsZero() {
			out = append(out, v.Type().Field(i).Name+"="+formatField(f))
		}
	}
	return out
}

func formatField(f reflect.Value) string {
	switch v := f.Interface().(type) {
	case actor.Instant:
		return time.Duration(v).String()
	case []int:
		return strings.Trim(strings.ReplaceAll(fmt.Sprint(v), " ", ","), "[]")
	case string:
		return word(v)
	}
	return fmt.Sprint(f.Interface())
}

// setFields sets fields of a struct from pairs of the form Name=value.
func setFields(to any, pairs []string) error {
	v := reflect.ValueOf(to).Elem()
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		f := v.FieldByName(name)
		if !ok || !f.IsValid() {
			return fmt.Errorf("%q is not Name=value of %s", pair, v.Type().Name())
		}
		if err := setField(f, value); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func setField(f reflect.Value, value string) error {
	switch p := f.Addr().Interface().(type) {
	case *actor.Instant:
		d, err := time.ParseDuration(value)
		*p = actor.Instant(d)
		return err
	case *[]int:
		for n := range strings.SplitSeq(value, ",") {
			i, err := strconv.Atoi(n)
			if err != nil {
				return err
			}
			*p = append(*p, i)
		}
		return nil
	}
	switch f.Kind() {
	case reflect.String:
		f.SetString(value)
	case reflect.Bool:
		yes, err := strconv.ParseBool(value)
		f.SetBool(yes)
		return err
	default:
		n, err := strconv.ParseInt(value, 10, 64)
		f.SetInt(n)
		return err
	}
	return nil
}

// word quotes a word if need be, so that split finds it again.
func word(s string) string {
	for _, c := range []byte(s) {
		isPrintable := c > ' ' && c <= '~'
		if !isPrintable || c == '"' || c == '#' {
			return strconv.Quote(s)
		}
	}
	if s == "" {
		return `""`
	}
	return s
}

// split cuts a line into words. A word may be quoted as in Go, also after "Name=".
func split(line string) (words []string, err error) {
	for line = strings.TrimLeft(line, " \t"); line != ""; line = strings.TrimLeft(line, " \t") {
		var w string
		at := strings.IndexAny(line, " \t\"")
		if at < 0 {
			at = len(line)
		}
		w = line[:at]
		line = line[at:]
		if strings.HasPrefix(line, `"`) {
			quoted, err := strconv.QuotedPrefix(line)
			if err != nil {
				return nil, fmt.Errorf("a quoted word does not end: %.40s", line)
			}
			s, err := strconv.Unquote(quoted)
			if err != nil {
				return nil, err
			}
			w += s
			line = line[len(quoted):]
		}
		words = append(words, w)
	}
	return words, nil
}
