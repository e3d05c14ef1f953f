package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/internal/heavy"
)

// TestSDK_Saga runs the saga's program, which has the real SDK of OpenTelemetry. One trace must reach from the request
// through the timeout to the refund.
func TestSDK_Saga(t *testing.T) {
	heavy.Skip(t)
	saga := filepath.Join(t.TempDir(), "saga")
	compile := exec.CommandContext(t.Context(), "go", "build", "-o", saga, "./examples/saga")
	compile.Dir = "../../../client/clientotel"
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	var calls logBuffer
	bank := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintln(&calls, r.URL.Path, string(body))
		io.WriteString(w, `{"ok":true}`)
	}))
	defer bank.Close()
	command := []string{"SIERRADB=" + start(t, "").addr, "BANK=" + bank.URL, "EXPIRE_MS=1", "SPANS=1", saga}
	lines := ""
	awaitSpans := func(count int, args ...string) {
		p := run(t, "env", append(command, args...)...)
		eventually(t, "the spans are printed", func() bool { return strings.Count(p.stdout.String(), "\n") >= count })
		lines += p.stdout.String()
	}
	request := uuid.NewString()
	awaitSpans(1, "pay", request, "5")
	awaitSpans(1, "work", "expire")
	awaitSpans(2, "work", "charge", "refund")

	names, parents, traces := map[string]string{"": "none"}, map[string]string{}, map[string]bool{}
	var spans []struct{ Trace, Span, Parent, Name string }
	list := "[" + strings.ReplaceAll(strings.TrimSpace(lines), "\n", ",") + "]"
	if err := json.Unmarshal([]byte(list), &spans); err != nil {
		t.Fatal(err)
	}
	for _, s := range spans {
		names[s.Span] = s.Name
		traces[s.Trace] = true
	}
	for _, s := range spans {
		parents[s.Name] = names[s.Parent]
	}
	want := map[string]string{
		"pay": "none", "process expire": "pay", "process charge": "pay", "process refund": "process charge",
	}
	if len(traces) != 1 || !maps.Equal(parents, want) {
		t.Errorf("the spans are\n%s", lines)
	}
	wantCalls := fmt.Sprintf("/charge {\"cents\":5,\"key\":%[1]q}\n/refund {\"key\":%[1]q}\n", "payment-"+request)
	if calls.String() != wantCalls {
		t.Errorf("the bank has got\n%swant\n%s", calls.String(), wantCalls)
	}
}
