package e2e

import (
	"path/filepath"
	"testing"
)

func TestReleasedTypes_TypeScript(t *testing.T) {
	modules := filepath.Join(clientTool(t, "TYPESCRIPT"), "node_modules")
	compareWithReleases(t, []string{"WithoutCodec"}, func(root string) []string {
		bundle := filepath.Join(t.TempDir(), "sierradb.cjs")
		compile(t, modules+"/.bin/esbuild", root+"/clients/typescript/src/index.ts", "--bundle", "--platform=node",
			"--packages=external", "--outfile="+bundle)
		return []string{"env", "NODE_PATH=" + modules, "node", releasedPrograms + "released.cjs", bundle}
	})
}
