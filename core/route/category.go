package route

import "strings"

// CategoryOf returns a stream id or a prefix up to and including its first - or }, or "" if it has neither.
func CategoryOf(id string) string {
	if dash := strings.IndexByte(id, '-'); dash >= 0 {
		if brace := strings.IndexByte(id[:dash], '}'); brace < 0 {
			return id[:dash+1]
		}
	}
	return id[:strings.IndexByte(id, '}')+1]
}
