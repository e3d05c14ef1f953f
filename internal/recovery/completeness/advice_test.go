package completeness

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/uuid"
)

// An operator has to find the two lines among those of many nodes.
func TestParse_NamesBothLines(t *testing.T) {
	stranger := dir(5, 1, 1, 1)
	stranger.Cluster = uuid.UUID{9}
	for want, last := range map[string]Directory{
		"lines 2 and 4 are of": stranger, "lines 3 and 4 are both": dir(1, 1, 1, 1),
	} {
		text := "\n"
		for _, d := range []Directory{dir(0, 1, 1, 1), dir(1, 1, 1, 1), last} {
			line, _ := json.Marshal(d)
			text += string(line) + "\n"
		}
		if _, err := Parse([]byte(text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
