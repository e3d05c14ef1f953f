package upgrade

import (
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

func TestReleasedTypes_Python(t *testing.T) {
	python := e2e.ClientTool(t, "PYTHON")
	compareWithReleases(t, []string{"WithoutZone"}, func(root string) []string {
		return []string{"env", "PYTHONPATH=" + root + "/clients/python/src", python, "-B",
			releasedPrograms + "released.py"}
	})
}
