package jsondata

import (
	"bytes"
	"strconv"
)

// A RoundedError names the field whose float32 can't hold a stored number. The name is empty outside any struct.
type RoundedError struct{ Field string }

func (e *RoundedError) Error() string {
	part := "the data"
	if e.Field != "" {
		part = "the field " + e.Field
	}
	return part + " has more digits than a float32 can hold: declare a float64"
}

// fitsFloat32 reports whether the nearest float32 gives a number back. Not every writer prints the fewest digits, so
// 0.100000001 counts as well as 0.1. The option "string" puts the number in quotes.
func fitsFloat32(number []byte) bool {
	if len(number) <= 7 && !bytes.ContainsAny(number, "eE") {
		return true
	}
	number = bytes.Trim(number, `"`)
	rounded, _ := strconv.ParseFloat(string(number), 32)
	var storedRoom, printedRoom, textRoom [32]byte
	stored := appendDigits(storedRoom[:0], number)
	hasStoredDigits := func(precision int) bool {
		printed := strconv.AppendFloat(textRoom[:0], rounded, 'e', precision, 32)
		return bytes.Equal(stored, appendDigits(printedRoom[:0], printed))
	}
	return hasStoredDigits(-1) || hasStoredDigits(len(stored)-1)
}

// appendDigits appends the significant digits of a number to an empty slice.
func appendDigits(digits, number []byte) []byte {
	for _, b := range number {
		if b == 'e' || b == 'E' {
			break
		}
		if b >= '0' && b <= '9' {
			digits = append(digits, b)
		}
	}
	return bytes.Trim(digits, "0")
}
