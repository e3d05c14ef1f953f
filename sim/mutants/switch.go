package mutants

// BuildFlag is what the go command needs to build bugs in.
const BuildFlag = "-overlay $(go run ./dev/mutants)"

// Variable is the environment variable that names the bug of a process, if bugs are built in.
const Variable = "PLANTED_BUG"

var planted string

// On says whether a bug is planted.
func On(name string) bool { return planted == name }

// Set plants one bug, or none for "", and reports whether there is one of that
// name. Call it while nothing runs.
func Set(name string) bool {
	planted = name
	return name == "" || Known(name)
}

// A Test is what [Plant] needs of a *testing.T.
type Test interface {
	Helper()
	Skip(args ...any)
	Fatalf(format string, args ...any)
	Cleanup(f func())
}

// Plant plants a bug, or none for "", until the test ends. It skips the test when
// this binary has no bugs.
func Plant(t Test, name string) {
	t.Helper()
	if !Built {
		t.Skip("planted bugs need go test " + BuildFlag)
	}
	if !Set(name) {
		t.Fatalf("no planted bug is called %q", name)
	}
	t.Cleanup(func() { Set("") })
}
