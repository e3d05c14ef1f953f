package clients

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// TestSaga runs the saga examples of all four languages together.
func TestSaga(t *testing.T) {
	slowtest.Long(t)
	programs := buildSagaPrograms(t)
	t.Run("kills", func(t *testing.T) { sagaWithKills(t, programs) })
	t.Run("trace", func(t *testing.T) { sagaTrace(t, programs) })
}

// seededPlan gives each amount the same plan in each run.
func seededPlan(mayHold bool) func(cents int) e2e.BankPlan {
	return func(cents int) e2e.BankPlan {
		r := rand.New(rand.NewPCG(1, uint64(cents)))
		return e2e.BankPlan{Declines: r.IntN(3) == 0, Postpones: r.IntN(8) == 0, Holds: r.IntN(10) == 0 && mayHold}
	}
}

func sagaWithKills(t *testing.T, programs e2e.SagaPrograms) {
	c := e2e.NewCluster(t)
	var addresses []string
	for i := range c.Nodes {
		c.Launch(t, i, filepath.Join(t.TempDir(), "data"))
		addresses = append(addresses, c.Nodes[i].Addr)
	}
	c.AwaitWell(t)
	r := e2e.NewSagaRun(t, strings.Join(addresses, ","))
	bank := startSagaBank(t, r.DB, seededPlan(false))
	settings := []string{"SIERRADB=" + strings.Join(addresses, ","), "EXPIRE_MS=1000", "LEASE_MS=5000"}

	// Nobody works on timeouts yet, so these payments end as Charged or Declined however slow the machine is.
	for _, language := range sagaLanguages {
		r.Workers[language] = programs.Work(t, language, settings, bank, "charge", "refund")
	}
	for i, language := range sagaLanguages {
		request, cents := r.NewRequest()
		programs.Pay(t, language, settings, request.String(), cents)
		request, cents = r.NewRequest()
		programs.Pay(t, language, settings, strings.ToUpper(request.String()), cents)
		programs.Pay(t, sagaLanguages[(i+1)%len(sagaLanguages)], settings, request.String(), cents)
	}
	r.Pay(30)
	r.AwaitDone("charge")

	// Each worker dies when the bank has just charged for it, so each language must handle a payment.
	for _, language := range sagaLanguages {
		bank.Locked(func() { bank.Victim = r.Workers[language] })
		r.Pay(25)
		r.Await("the bank has charged for the worker in "+language, func() (isKilled bool) {
			bank.Locked(func() { isKilled = bank.Victim == nil })
			return isKilled
		})
		r.Workers[language] = programs.Work(t, language, settings, bank)
		bank.Locked(func() { bank.Plan = seededPlan(true) })
	}
	for i, node := range c.Nodes {
		r.Pay(25)
		node.Kill()
		r.Pay(25)
		c.LaunchBy(t, nil, i, node.Addr, node.Dir)
		c.AwaitWell(t)
	}
	// These kills come at any point of a worker's loop.
	for _, language := range sagaLanguages {
		r.Pay(10)
		killed := r.Workers[language]
		killed.Kill()
		if killed.Cmd.ProcessState.Exited() {
			t.Fatalf("the worker in %s has ended: %v", language, killed.Cmd.ProcessState)
		}
		r.Workers[language] = programs.Work(t, language, settings, bank)
	}
	for _, group := range []string{"charge", "expire", "refund"} {
		r.AwaitDone(group)
	}
	payments := r.Payments()
	bank.Locked(func() { r.CheckPayments(payments, bank) })
}

// sagaTrace has a language for each step of a payment that expires, each with the real SDK of OpenTelemetry.
func sagaTrace(t *testing.T, programs e2e.SagaPrograms) {
	address := e2e.Start(t, "").Addr
	r := e2e.NewSagaRun(t, address)
	bank := startSagaBank(t, r.DB, func(int) e2e.BankPlan { return e2e.BankPlan{Holds: true} })
	settings := []string{"SIERRADB=" + address, "EXPIRE_MS=1", "SPANS=1"}
	lines := programs.Pay(t, "typescript", settings, uuid.NewString(), 1)
	for _, step := range [][2]string{{"python", "expire"}, {"java", "charge"}, {"go", "refund"}} {
		w := programs.Work(t, step[0], settings, bank, step[1])
		r.Workers[w.Language] = w
		r.Await("the span of "+step[1]+" is printed", func() bool { return strings.HasSuffix(w.Stdout.String(), "\n") })
		lines += w.Stdout.String()
	}

	var spans []struct{ Trace, Span, Parent, Name string }
	list := "[" + strings.ReplaceAll(strings.TrimSpace(lines), "\n", ",") + "]"
	if err := json.Unmarshal([]byte(list), &spans); err != nil {
		t.Fatalf("%v in\n%s", err, lines)
	}
	names, parents, traces := map[string]string{"": "none"}, map[string]string{}, []string{}
	for _, s := range spans {
		names[s.Span] = s.Name
		parents[s.Name] = names[s.Parent]
		traces = append(traces, s.Trace)
	}
	want := map[string]string{
		"pay": "none", "process expire": "pay", "process charge": "pay", "process refund": "process charge",
	}
	if len(slices.Compact(traces)) != 1 || !maps.Equal(parents, want) {
		t.Errorf("want one trace with the parents %q, got\n%s", want, lines)
	}
}
