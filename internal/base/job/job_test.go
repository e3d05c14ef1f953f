package job

import (
	"io"
	"testing"
)

func TestJob_RunsInStepsOrAtOnce(t *testing.T) {
	pieces := 0
	j := &Job{Run: func(p *Pace) error {
		for range 5 {
			pieces++
			p.Count(1)
			p.Spend(10)
		}
		return io.EOF
	}}
	f := func(n, counted int64, want error) {
		t.Helper()
		if done, err := j.Step(n); done != (want != nil) || err != want || j.Counted() != counted {
			t.Fatalf("Step(%d) = %t, %v, and counts %d; want %v and %d", n, done, err, j.Counted(), want, counted)
		}
	}
	f(1, 1, nil)
	f(20, 2, nil)
	f(21, 2, io.EOF)
	if err := j.Run(Unpaced()); err != io.EOF || pieces != 10 {
		t.Errorf("two runs do %d pieces, and the unpaced one ends with %v", pieces, err)
	}
}
