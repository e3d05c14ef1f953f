package upgrade

import (
	"path/filepath"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

func TestReleasedTypes_TypeScript(t *testing.T) {
	modules := filepath.Join(e2e.ClientTool(t, "TYPESCRIPT"), "node_modules")
	compareWithReleases(t, []string{"WithoutCodec"}, func(root string) []string {
		bundle := filepath.Join(t.TempDir(), "sierradb.cjs")
		e2e.Compile(t, modules+"/.bin/esbuild", root+"/clients/typescript/src/index.ts", "--bundle", "--platform=node",
			"--packages=external", "--outfile="+bundle)
		return []string{"env", "NODE_PATH=" + modules, "node", releasedPrograms + "released.cjs", bundle}
	})
}
