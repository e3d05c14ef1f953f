package tools

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"sierradb/core/event"
)

// timeLayouts are those of RFC 3339, of ISO 8601 without separators, and of databases. A time without a zone is in UTC;
// seconds may have a fraction.
var timeLayouts = []string{
	time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07", "2006-01-02T15:04:05", "2006-01-02T15:04Z07:00",
	"2006-01-02T15:04", time.DateOnly, "20060102T150405Z0700", "20060102T150405",
}

var (
	// spacedZone is a zone behind a blank, as SQL Server, Oracle and BigQuery write it. Go adds a name to the offset.
	spacedZone = regexp.MustCompile(` (?:UTC|GMT|Z|([+-][0-9:]+)(?: [A-Z]+)?)$`)
	leapSecond = regexp.MustCompile(`(:59):60(?:[.,][0-9]+)?`)
)

// parseTime reads a time as text, or in milliseconds since 1970. A number that would be a time before 1973 is more
// likely one of seconds.
func parseTime(text string) (time.Time, error) {
	if strings.Contains(text, "T") { // the usual case needs no regular expression, and makes no error on its way
		if t, err := time.Parse(time.RFC3339, text); err == nil && t.UnixMilli() >= 0 {
			return t, nil
		}
	}
	whole, fraction, _ := strings.Cut(text, ".") // a fraction is cut off, as that of a time in text
	n, err := strconv.ParseInt(whole, 10, 64)
	if err == nil && n >= 1e11 && n <= event.TimestampMax && strings.Trim(fraction, "0123456789") == "" {
		// As milliseconds, a date with its seconds would be beyond the year 2500, but one with its minutes is in 1976.
		if t, ok := compactDate(whole + "00"); ok {
			return time.Time{}, fmt.Errorf("%s may be a date or milliseconds: write %s or %s", text,
				t.Format(time.RFC3339), time.UnixMilli(n).UTC().Format(time.RFC3339Nano))
		}
		if _, ok := compactDate(whole); ok {
			return time.Parse(compactLayout, strings.TrimSuffix(text, ".")) // here the fraction is one of a second
		}
		if n >= 19e12 && n < 21e12 { // beyond the year 2570 as milliseconds
			return time.Time{}, fmt.Errorf("%s looks like a date, but is none since 1970", text)
		}
		return time.UnixMilli(n), nil
	}
	plain := leapSecond.ReplaceAllString(spacedZone.ReplaceAllString(strings.ToUpper(text), "$1"), "$1:59.999")
	for _, layout := range timeLayouts {
		if t, err := time.Parse(layout, strings.Replace(plain, " ", "T", 1)); err == nil && t.UnixMilli() >= 0 {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf("expected a time since 1970 such as 2026-03-01T14:30:00Z, or its milliseconds "+
		"(not seconds), got %.60q", text)
}

// endsInZone matches the end of a time of day with its zone, in capitals.
var endsInZone = regexp.MustCompile(`(:[0-9]{2}|T[0-9]{6})([.,][0-9]+)? ?(Z|UTC|GMT|[+-][0-9:]+( [A-Z]+)?)$`)

// parseZonedTime is parseTime for a time that decides which data is kept, where a guessed zone would be hours off.
func parseZonedTime(text string) (time.Time, error) {
	t, err := parseTime(text)
	whole, _, _ := strings.Cut(text, ".")
	isMillis := strconv.FormatInt(t.UnixMilli(), 10) == whole
	if err == nil && !isMillis && !endsInZone.MatchString(strings.ToUpper(text)) {
		const layout = "2006-01-02T15:04:05.999"
		err = fmt.Errorf("the time has no zone: write %sZ for UTC, or add an offset as in %[1]s+01:00", t.Format(layout))
	}
	return t, err
}

const compactLayout = "20060102150405"

// compactDate reads 14 digits as a date and a time of these years.
func compactDate(digits string) (time.Time, bool) {
	if len(digits) != len(compactLayout) {
		return time.Time{}, false
	}
	t, err := time.Parse(compactLayout, digits)
	return t, err == nil && t.Year() >= 1970 && t.Year() < 2100
}
