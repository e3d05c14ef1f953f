package node

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestReaders_BlockedOneThatOnlySendsPingStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, err := Open(t.TempDir(), Options{Buckets: 1, Partitions: 1, JournalSize: -1})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		model, operator := connect(t, db), connect(t, db)
		operator.want("", "EAPPEND order-1 Paid")
		model.want("", "CLIENT SETNAME sales")
		model.want("", "EPREAD * FROM 0")
		for range 100 {
			<-time.After(3 * time.Second)
			model.want("", "PING")
		}
		readers, _ := operator.want("", "ECLUSTER READERS").Get("readers")
		if len(readers.Elems) != 1 {
			t.Fatalf("after five minutes, the readers are %s", &readers)
		}
		if stalled, _ := readers.Elems[0].Get("stalled_ms"); stalled.Int < 300_000 {
			t.Errorf("after five minutes, the reader is %s", &readers.Elems[0])
		}

		model.want("", "ESVER order-1") // the connection serves something else
		readers, _ = operator.want("", "ECLUSTER READERS").Get("readers")
		if len(readers.Elems) != 0 {
			t.Errorf("after another command, the readers are %s", &readers)
		}
	})
}
