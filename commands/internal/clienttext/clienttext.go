// Package clienttext compares and quotes the words of clients, for the commands and for the session.
package clienttext

import (
	"strconv"
	"strings"
)

func UpperCase(c byte) byte {
	if c >= 'a' && c <= 'z' {
		return c - 'a' + 'A'
	}
	return c
}

// IsWord reports whether b equals word, which is in upper case, ignoring case.
func IsWord(b []byte, word string) bool {
	if len(b) != len(word) {
		return false
	}
	for i, c := range b {
		if UpperCase(c) != word[i] {
			return false
		}
	}
	return true
}

// JoinOr joins words for an error: "A, B or C".
func JoinOr(k []string) string {
	if len(k) < 2 {
		return strings.Join(k, "")
	}
	return strings.Join(k[:len(k)-1], ", ") + " or " + k[len(k)-1]
}

// ErrorTextMax is the longest error reply, in bytes. It may name a position.
const ErrorTextMax = 8 << 10

// ErrorLine returns an error as one line of printable ASCII. The reply is a simple error, which
// ends at the first line break.
func ErrorLine(err error) string {
	text := err.Error()
	if len(text) > ErrorTextMax {
		text = text[:ErrorTextMax] + "..."
	}
	return Printable(text)
}

// Printable returns a text as one line of printable ASCII.
func Printable(text string) string {
	for i := 0; i < len(text); i++ {
		if text[i] < ' ' || text[i] >= 0x7f {
			quoted := strconv.Quote(text)
			quoted = strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`)
			return strings.ReplaceAll(quoted, `\\`, `\`)
		}
	}
	return text
}

// QuoteMax is how much of an argument an error shows, in bytes.
const QuoteMax = 48

// Quote shows client input in an error: shortened, in quotes, with unprintable bytes escaped.
func Quote(b []byte) string {
	if len(b) > QuoteMax {
		return strconv.Quote(string(b[:QuoteMax])) + "..."
	}
	return strconv.Quote(string(b))
}

// UseEMAppend is what to tell those who look for the transactions of Redis.
const UseEMAppend = "there are no transactions as in Redis; EMAPPEND appends several events as one"
