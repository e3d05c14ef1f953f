package crashenum_test

import (
	"slices"
	"testing"

	"sierradb/internal/testkit/slowtest"
	"sierradb/sim/crashenum"
)

// TestScripts visits the crash states of all scripts, to a depth that fits a
// test that runs often.
func TestScripts(t *testing.T) {
	scripts := crashenum.Scripts()
	// The first ones are the smallest. Each of the others has checks of its own.
	short := scripts[:6:6]
	for _, name := range []string{"replica", "backup-appends"} {
		short = append(short, scripts[slices.IndexFunc(scripts, func(s crashenum.Script) bool { return s.Name == name })])
	}
	for _, s := range slowtest.LongSize(scripts, short) {
		t.Run(s.Name, func(t *testing.T) {
			r := crashenum.Run(s, crashenum.Quick)
			if r.Violation != nil {
				t.Fatal(r.Violation)
			}
			t.Logf("%+v", r)
		})
	}
}
