package clients

import (
	"path/filepath"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

var sagaLanguages = []string{"go", "typescript", "python", "java"}

const javaSources = "../../../../clients/java/src/"

func buildSagaPrograms(t *testing.T) e2e.SagaPrograms {
	const root = "../../../../"
	python, out := e2e.ClientTool(t, "PYTHON"), filepath.Join(t.TempDir(), "saga")
	e2e.Compile(t, "go", "-C", root+"client/clientotel", "build", "-o", out, "./examples/saga")
	return e2e.SagaPrograms{
		"go":         {out},
		"typescript": {"node", filepath.Join(e2e.ClientTool(t, "TYPESCRIPT"), "dist/examples/saga-main.js")},
		"python":     {python, "-B", root + "clients/python/examples/saga_main.py"},
		"java": compileJava(t, javaSources+"test/java/sierradb/examples/SagaMain.java",
			"sierradb.examples.SagaMain"),
	}
}

// compileJava compiles a program with the client, and returns its command.
func compileJava(t *testing.T, file, class string, moreLibraries ...string) []string {
	out, jdk, libraries := t.TempDir(), e2e.ClientTool(t, "JDK"),
		filepath.Join(e2e.ClientTool(t, "JAVA_LIBRARIES"), "*")
	for _, path := range moreLibraries {
		libraries += ":" + path
	}
	e2e.Compile(t, jdk+"/bin/javac", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-proc:none", "-encoding",
		"UTF-8",
		"-cp", libraries, "-sourcepath", javaSources+"main/java:"+javaSources+"test/java", "-d", out, file)
	return []string{jdk + "/bin/java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", out + ":" + libraries,
		class}
}
