package cmdline

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// typographic are the quotes that word processors and wikis make of those on the keyboard.
const typographic = "“”„‟‘’‚‛«»‹›"

func isQuote(r rune) bool { return strings.ContainsRune(`"'`+typographic, r) }

// WithoutQuotes removes blanks and quotes around a value. They come from files with variables: "docker --env-file"
// keeps quotes, and a file from Windows leaves a carriage return. And they come from pages with typographic quotes,
// which no shell removes.
func WithoutQuotes(s string) string {
	for {
		s = strings.TrimSpace(s)
		first, n := utf8.DecodeRuneInString(s)
		last, m := utf8.DecodeLastRuneInString(s)
		if len(s) < n+m || !isQuote(first) || !isQuote(last) || first != last && n == 1 && m == 1 {
			return s
		}
		s = s[n : len(s)-m]
	}
}

// variable is what a shell would have replaced.
var variable = regexp.MustCompile(`\$(\w+|\{[^}]*\}|\([^)]*\))|%[A-Z_]{3,}%|` + "`[^`]*`")

// drive is how a path of Windows begins.
var drive = regexp.MustCompile(`^[A-Za-z]:\\`)

// remote is how scp and rsync write a path of another machine.
var remote = regexp.MustCompile(`^([\w.-]+@)?[\w.-]{2,}:[/~]`)

// RemoteWarning returns a warning for a new path that looks like one of another machine, and "" for any other path.
func RemoteWarning(path string) string {
	if _, err := os.Lstat(path); err == nil || !remote.MatchString(path) {
		return ""
	}
	return fmt.Sprintf("%s is a path on this machine, not HOST:PATH: mount the other machine's disk, or write ./ "+
		"before a local path", path)
}

func isInvisible(r rune) bool { return unicode.Is(unicode.Cf, r) }

// MeantPath returns the path that somebody means who writes s. Otherwise quotes, blanks or a ~ that no shell has
// replaced would name a new directory, in which an empty database is made. What exists under exactly this name is
// meant.
func MeantPath(s string) (string, error) {
	if _, err := os.Lstat(s); err == nil {
		return s, nil
	}
	s = WithoutQuotes(s)
	if _, err := os.Lstat(s); err == nil || s == "" {
		return s, nil
	}
	if s == "~" || strings.HasPrefix(s, "~/") {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("~ is the home directory, which is not known: %w", err)
		}
		return filepath.Join(home, s[1:]), nil
	}
	first, _ := utf8.DecodeRuneInString(s)
	last, _ := utf8.DecodeLastRuneInString(s)
	switch name := variable.FindString(s); {
	case isQuote(first), strings.ContainsRune(typographic, last):
		return "", errors.New("it has a quote at one end: write the path without quotes")
	case s[0] == '~':
		return "", errors.New("no shell has expanded the ~: write the whole path")
	case name != "":
		return "", fmt.Errorf("no shell has expanded %s: write the whole path", Clip(name))
	case s[0] == '-':
		return "", errors.New("it begins like a flag: is the path missing? If it is the name, write ./ before it")
	case strings.Contains(s, " # "):
		return "", errors.New("a comment has become a part of it: give that a line of its own")
	case drive.MatchString(s) && !filepath.IsAbs(s):
		return "", errors.New("this system has no drives: write the path as it is here")
	case isInvisible(first), isInvisible(last):
		return "", errors.New("it has an invisible character at one end: type the path again")
	case strings.HasPrefix(s, "s3://"):
		return "", errors.New("a path is expected, not a URL: S3 holds only the archive, which a server writes with " +
			"backup.to, and which restore, verify and repair --from read")
	case strings.Contains(s, "://"):
		return "", errors.New("a path is expected, not a URL")
	case strings.ContainsFunc(s, unicode.IsControl):
		return "", errors.New(`it contains a control character; in TOML, a path with backslashes has single quotes: 'C:\new'`)
	}
	return s, nil
}
