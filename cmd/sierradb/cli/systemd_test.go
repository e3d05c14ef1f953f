package cli

import (
	"bytes"
	"regexp"
	"slices"
	"testing"
)

func TestLog_Priorities(t *testing.T) {
	for _, format := range []string{"text", "json"} {
		c := mustLoad(t, nil, "--log", "debug", "--set", "log.format="+format)
		c.ToJournal = true
		var out bytes.Buffer
		log := newLogger(c, &out)
		log.Debug("level=ERROR")
		log.Info("two\nlines", "level", "WARN")
		log.Warn("w")
		log.Error("e")
		out.Write(missingLines(c)(1))
		got := regexp.MustCompile(`(?m)^...`).FindAllString(out.String(), -1)
		if !slices.Equal(got, []string{"<7>", "<6>", "<4>", "<3>", "<3>"}) {
			t.Errorf("the log is\n%s", &out)
		}
	}
}
