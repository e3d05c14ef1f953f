package commands

import (
	"testing"

	"github.com/google/uuid"

	"sierradb/commands/internal/encode"
)

func TestAppendUUID_EachByteInEachPlace(t *testing.T) {
	id := uuid.MustParse("0199c82c-c1b5-76ad-a1ec-ddd3f9fa738a")
	for at := range id {
		for range 256 {
			id[at]++
			if got := string(encode.AppendUUID([]byte("+"), id)); got != "+"+id.String() {
				t.Fatalf("%s is written as %s", id, got)
			}
		}
	}
}
