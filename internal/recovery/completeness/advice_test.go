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

// A log without a change needs no checksum. Incomplete ends prove nothing at all.
func TestAreExact(t *testing.T) {
	for _, c := range []struct {
		change uint64
		crc    uint32
		voters []uint32
		want   bool
	}{{0, 0, []uint32{0}, true}, {1, 7, []uint32{0}, true}, {1, 0, []uint32{0}, false}, {1, 7, []uint32{0, 1}, false}} {
		d := dir(0, 1, 1, 1, c.voters)
		d.Replicas[0].LastChange, d.Replicas[0].LastChangeCRC = c.change, c.crc
		if AreExact([]Directory{d}) != c.want {
			t.Errorf("%+v: got %t", c, !c.want)
		}
	}
}
