package jsondata

import (
	"bytes"
	"strconv"
)

// A RoundedError names the field whose float can't hold a stored number.
type RoundedError struct {
	Field     string // empty outside any struct
	IsFloat64 bool
}

func (e *RoundedError) Error() string {
	part := "the data"
	if e.Field != "" {
		part = "the field " + e.Field
	}
	if e.IsFloat64 {
		return part + " is a whole number with more digits than a float64 can hold: declare an int64 or a json.Number"
	}
	return part + " has more digits than a float32 can hold: declare a float64"
}

func fitsFloat32(number []byte) bool {
	return len(number) <= 7 && !bytes.ContainsAny(number, "eE") || fitsFloat(number, 32)
}

// fitsFloat64 refuses only whole numbers, which may be ids or amounts. A fraction with more digits is the result of a
// calculation, and no other float could hold it.
func fitsFloat64(number []byte) bool {
	return len(number) <= 15 || bytes.ContainsAny(number, ".eE") || fitsFloat(number, 64)
}

// fitsFloat reports whether the nearest float of a size gives a number back. Not every writer prints the fewest digits,
// so 0.100000001 counts as well as 0.1. The option "string" puts the number in quotes.
func fitsFloat(number []byte, bits int) bool {
	number = bytes.Trim(number, `"`)
	rounded, _ := strconv.ParseFloat(string(number), bits)
	var storedRoom, printedRoom, textRoom [32]byte
	stored := appendDigits(storedRoom[:0], number)
	hasStoredDigits := func(precision int) bool {
		printed := strconv.AppendFloat(textRoom[:0], rounded, 'e', precision, bits)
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
