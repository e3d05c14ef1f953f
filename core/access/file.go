package access

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// SyntaxError is a mistake in a file of users. It never quotes the file, where a password may stand by mistake.
type SyntaxError struct {
	Line, Column int // from 1
	Text         string
}

func (e *SyntaxError) Error() string { return fmt.Sprintf("%d:%d: %s", e.Line, e.Column, e.Text) }

const (
	nameMax = 64
	// hashesMax lets an old and a new password work side by side.
	hashesMax = 2
	limitMax  = 1_000_000_000
)

// Parse reads a file of users, which has a line for each:
//
//	# a comment
//	app    #<sha256>  read=order-*,prices,"a, b"*  write=order-*  groups=billing,mail-*
//	desk   #<sha256>  read=order-*  delete=order-*  inspect=*
//	batch  #<sha256>  write=import-*  connections=8  rate=5000
//	admin  #<sha256> #<sha256>  read=*  write=*  admin=yes
//
// A file without a user may be half written, so that is a mistake. The error is a [*SyntaxError].
func Parse(text string) (*Users, error) {
	sum := sha256.Sum256([]byte(text))
	users := &Users{byName: make(map[string]*User), digest: hex.EncodeToString(sum[:8])}
	var l line
	for text := range strings.Lines(text) {
		l = line{number: l.number + 1, text: strings.TrimSuffix(text, "\n")}
		l.skipBlanks()
		if l.rest() == "" || l.rest()[0] == '#' {
			continue
		}
		begin := l.at
		u, err := l.user()
		if err != nil {
			return nil, err
		}
		if users.Has(u.Name) {
			return nil, l.mistake(begin, "an earlier line has this user; a second hash belongs on that line")
		}
		users.byName[u.Name] = u
		users.warnings = append(users.warnings, l.warnings...)
	}
	if len(users.byName) == 0 {
		return nil, &SyntaxError{1, 1, "expected at least one user"}
	}
	return users, nil
}

// ValidName reports whether a user may be called so. Names stand in URLs, logs and labels without quotes.
func ValidName(name string) bool {
	return name != "" && len(name) <= nameMax && !strings.ContainsFunc(name, func(c rune) bool {
		return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune("-_.@", c)
	})
}

// line is a line of the file, of which text[:at] is read.
type line struct {
	number int
	text   string
	at     int

	warnings []error
}

func (l *line) rest() string { return l.text[l.at:] }

func (l *line) mistake(at int, text string) error {
	return &SyntaxError{l.number, 1 + utf8.RuneCountInString(l.text[:at]), text}
}

func (l *line) skipBlanks() {
	l.at = len(l.text) - len(strings.TrimLeftFunc(l.rest(), unicode.IsSpace))
}

// word reads up to a blank or one of stops.
func (l *line) word(stops string) string {
	word := l.rest()
	n := strings.IndexFunc(word, func(c rune) bool { return unicode.IsSpace(c) || strings.ContainsRune(stops, c) })
	if n >= 0 {
		word = word[:n]
	}
	l.at += len(word)
	return word
}

// accept reads a sign if it comes next.
func (l *line) accept(sign string) bool {
	found := strings.HasPrefix(l.rest(), sign)
	if found {
		l.at += len(sign)
	}
	return found
}

// strayHash is a hash behind a blank. As a comment, it would leave the default user without a password.
var strayHash = regexp.MustCompile(`^\s*[[:xdigit:]]{64}`)

const expectedHash = "expected # and 64 hexadecimal digits, the hash that `sierradb password` prints"

func (l *line) user() (*User, error) {
	begin := l.at
	u := &User{Name: l.word("")}
	if !ValidName(u.Name) {
		return nil, l.mistake(begin, "expected a name of up to 64 letters, digits and - _ . @")
	}
	var rights []string
	for l.skipBlanks(); l.rest() != ""; l.skipBlanks() {
		at := l.at
		var err error
		switch word := strings.ToLower(l.word("=")); {
		case word == "#" && len(u.hashes)+len(rights) > 0 && !strayHash.MatchString(l.rest()):
			l.at = len(l.text)
		case strings.HasPrefix(word, "#"):
			err = l.hash(u, at, word[1:])
		case slices.Contains(rights, word) && (word == "connections" || word == "rate"):
			err = l.mistake(at, "this limit is given twice")
		case slices.Contains(rights, word):
			err = l.mistake(at, "this right is given twice; write all of its streams with commas between them")
		default:
			rights, err = append(rights, word), l.right(u, at, word)
		}
		if err != nil {
			return nil, err
		}
	}
	if len(u.hashes) == 0 && u.Name != DefaultName {
		return nil, l.mistake(begin+len(u.Name), expectedHash)
	}
	if u.Inspect != nil && u.Groups == nil { // without a limit on groups, inspect= would have no effect
		u.Groups = Streams{{}}
	}
	return u, nil
}

func (l *line) hash(u *User, at int, digits string) error {
	b, err := hex.DecodeString(digits)
	switch {
	case err != nil || len(b) != len(Hash{}):
		return l.mistake(at, expectedHash)
	case Hash(b) == HashOf(""):
		return l.mistake(at, "this is the hash of an empty password")
	case len(u.hashes) == hashesMax:
		return l.mistake(at, "a user has two hashes at most")
	}
	u.hashes = append(u.hashes, Hash(b))
	return nil
}

func (l *line) right(u *User, at int, name string) (err error) {
	switch hasValue := l.accept("="); {
	case hasValue && name == "read":
		u.Read, err = l.streams()
	case hasValue && name == "write":
		u.Write, err = l.streams()
	case hasValue && name == "delete":
		u.Delete, err = l.patterns()
	case hasValue && name == "inspect":
		u.Inspect, err = l.patterns()
	case hasValue && name == "groups":
		if rest, none := strings.CutPrefix(l.rest(), `""`); none && (rest == "" || unicode.IsSpace(rune(rest[0]))) {
			u.Groups, l.at = Streams{{}}, l.at+len(`""`)
		} else {
			u.Groups, err = l.streams()
		}
	case hasValue && name == "connections":
		u.Connections, err = l.limit()
	case hasValue && name == "rate":
		u.Rate, err = l.limit()
	case hasValue && name == "admin":
		value := strings.ToLower(l.word(""))
		u.Admin = value == "yes"
		if !u.Admin && value != "no" {
			err = l.mistake(at, "expected admin=yes or admin=no")
		}
	default:
		err = l.mistake(at, "expected #HASH (never the password itself), read=STREAMS, write=STREAMS, delete=STREAMS, "+
			"groups=NAMES, inspect=NAMES, admin=yes, connections=NUMBER or rate=NUMBER")
	}
	return err
}

// limit refuses 0, which some would take for "none" and others for "no limit".
func (l *line) limit() (int, error) {
	begin := l.at
	n, err := strconv.Atoi(l.word(""))
	if err != nil || n < 1 || n > limitMax {
		return 0, l.mistake(begin, fmt.Sprintf("expected a number from 1 to %d; for no limit, leave it out", limitMax))
	}
	return n, nil
}

// patterns is streams for the rights that people take for switches like admin=. As a name, yes would allow nothing.
func (l *line) patterns() (Streams, error) {
	begin := l.at
	s, err := l.streams()
	if value := strings.ToLower(l.text[begin:l.at]); err == nil && (value == "yes" || value == "no") {
		return nil, l.mistake(begin, `expected names, or * for all: this right is no switch, and such a name needs "quotes"`)
	}
	return s, err
}

// strayKeyword is a right or a limit within a list of names. That is no error, since a server must start with each file
// that an earlier release has accepted.
var strayKeyword = regexp.MustCompile(`(?i)(^|;)(read|write|delete|inspect|groups|connections|rate|admin)=`)

func (l *line) streams() (s Streams, err error) {
	for more := true; more; more = l.accept(",") {
		var p Pattern
		begin := l.at
		if !l.accept(`"`) {
			p.Text = l.word(`,*"'“”„‘’`)
		} else if p.Text, err = l.quoted(); err != nil {
			return nil, err
		}
		p.Prefix = l.accept("*")
		switch end := l.at; {
		case l.word(",") != "":
			return nil, l.mistake(end, `expected a comma or a blank: * may only end a name, and names with signs need "double quotes"`)
		case p == Pattern{}:
			return nil, l.mistake(begin, "expected the name of a stream, or its beginning and *, without a blank before it")
		case l.text[begin] != '"' && strings.ContainsFunc(p.Text, func(c rune) bool { return !unicode.IsPrint(c) }):
			return nil, l.mistake(begin, "this name has an invisible character: type it again, or put it in quotes")
		case strings.ContainsRune(p.Text, utf8.RuneError):
			return nil, l.mistake(begin, "expected UTF-8: save the file in that encoding")
		case l.text[begin] != '"' && strayKeyword.MatchString(p.Text):
			l.warnings = append(l.warnings, l.mistake(begin, "this counts as a name, and sets no right or limit: write a "+
				`blank before it instead of a comma, or put a name in "quotes"`))
		}
		s = append(s, p)
	}
	return s, nil
}

// quoted reads what stands between quotes, where a backslash takes the meaning from the next sign.
func (l *line) quoted() (string, error) {
	begin := l.at - 1
	var text []byte
	for !l.accept(`"`) {
		if strings.HasPrefix(l.rest(), `*"`) {
			return "", l.mistake(l.at, `write * behind the quotes for all names that begin so, or \* for the sign itself`)
		}
		l.accept(`\`)
		if l.rest() == "" {
			return "", l.mistake(begin, "expected a closing quote")
		}
		text = append(text, l.text[l.at])
		l.at++
	}
	return string(text), nil
}
