package main

import "testing"

func TestCreateTables_LeavesDroppedCheckpointsMissing(t *testing.T) {
	t.Setenv("DATABASE_URL", "")
	pool, err := openPool(t.TempDir(), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	for _, wantsCheckpoints := range []bool{true, false} {
		if err := createTables(t.Context(), pool); err != nil {
			t.Fatal(err)
		}
		if _, err := pool.Exec("DROP TABLE sierradb_checkpoints"); (err == nil) != wantsCheckpoints {
			t.Fatalf("dropping the checkpoints gives %v; want them to exist: %t", err, wantsCheckpoints)
		}
	}
}
