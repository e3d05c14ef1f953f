package e2e

import "testing"

func TestReleasedTypes_Python(t *testing.T) {
	python := clientTool(t, "PYTHON")
	compareWithReleases(t, []string{"WithoutZone"}, func(root string) []string {
		return []string{"env", "PYTHONPATH=" + root + "/clients/python/src", python, "-B", releasedPrograms + "released.py"}
	})
}
