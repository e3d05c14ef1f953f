package clients

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

func startSagaBank(t *testing.T, db *client.Client, plan func(cents int) e2e.BankPlan) *e2e.SagaBank {
	b := &e2e.SagaBank{DB: db, Plan: plan, Accounts: map[string]*e2e.BankAccount{}, Charges: map[int]int{},
		Refunds: map[int]int{}}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /{language}/{call}", func(w http.ResponseWriter, r *http.Request) {
		var body struct {
			Key   string
			Cents int
		}
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil { // a worker may be killed while it sends
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		answer := map[string]any{}
		if r.PathValue("call") == "refund" {
			b.Refund(t, body.Key)
		} else {
			var holds bool
			answer, holds = b.Charge(r.PathValue("language"), body.Key, body.Cents)
			if holds && !b.AwaitExpired(r.Context(), body.Key) {
				http.Error(w, "the payment has not expired", http.StatusServiceUnavailable)
				return
			}
		}
		json.NewEncoder(w).Encode(answer)
	})
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	b.URL = s.URL
	return b
}
