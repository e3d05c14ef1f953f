package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/internal/heavy"
)

// decideStream does the step decide_stream of the shared cases.
func (s *caseStep) decideStream(t *testing.T, db *client.Client, key uuid.UUID) (any, error) {
	var seen []uint64
	stream := client.StreamID{ID: string(*s.Stream), PartitionKey: key}
	placed, _, err := db.DecideStream(t.Context(), stream, func(history []client.Event) ([]client.NewEvent, error) {
		if len(seen) < len(s.Rivals) {
			if _, err := s.db.Append(t.Context(), s.Rivals[len(seen)].toAppend()); err != nil {
				return nil, err
			}
		}
		seen = append(seen, uint64(len(history)))
		if s.Count > 0 && len(history) >= s.Count {
			return nil, nil
		}
		return s.toAppend(), nil
	})
	return map[string][]uint64{"seen": seen, "versions": versionsOf(placed)}, err
}

func TestCases_IDs(t *testing.T) {
	type idCase struct {
		Cause, Gives uuid.UUID
		Purpose      string
	}
	for _, c := range readCases[idCase](t, "ids.json") {
		if got := client.IDFrom(c.Cause, c.Purpose); got != c.Gives {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestCases_Recipes(t *testing.T) {
	heavy.Skip(t)
	want, err := os.ReadFile("../../../clients/cases/recipes.txt")
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "recipes")
	if err := build(program, "sierradb/client/examples/recipes"); err != nil {
		t.Fatal(err)
	}
	got, err := exec.CommandContext(t.Context(), program, "-address", start(t, "").addr).CombinedOutput()
	if err != nil || string(got) != string(want) {
		t.Errorf("the program prints\n%s%v\nwant\n%s", got, err, want)
	}
}
