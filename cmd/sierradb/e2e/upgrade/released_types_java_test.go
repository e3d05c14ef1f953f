package upgrade

import (
	"os"
	"path/filepath"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

func TestReleasedTypes_Java(t *testing.T) {
	jdk, libraries := e2e.ClientTool(t, "JDK"), filepath.Join(e2e.ClientTool(t, "JAVA_LIBRARIES"), "*")
	compareWithReleases(t, []string{"Untyped"}, func(root string) []string {
		out, sources := t.TempDir(), root+"/clients/java/src/main/java"
		line := []string{
			jdk + "/bin/javac", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-proc:none", "-encoding", "UTF-8",
			"-cp", libraries, "-sourcepath", sources, "-d", out, releasedPrograms + "Released.java",
		}
		codecs := sources + "/sierradb/client/jackson/Codecs.java" // the program finds it by reflection
		if _, err := os.Stat(codecs); err == nil {
			line = append(line, codecs)
		}
		e2e.Compile(t, line...)
		return []string{jdk + "/bin/java", "-XX:TieredStopAtLevel=1", "-cp", out + ":" + libraries, "Released"}
	})
}
