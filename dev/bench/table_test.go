package main

import (
	"math"
	"strings"
	"testing"
	"time"
)

func TestThousands(t *testing.T) {
	one := func(v float64, want string) {
		t.Helper()
		if got := thousands(v); got != want {
			t.Errorf("thousands(%v) = %q, want %q", v, got, want)
		}
	}
	one(0, "0")
	one(999.4, "999")
	one(999.5, "1,000")
	one(12345, "12,345")
	one(123456, "123,456")
	one(1234567, "1,234,567")
}

func TestMedian(t *testing.T) {
	one := func(want float64, values ...float64) {
		t.Helper()
		if got := median(values); got != want {
			t.Errorf("median(%v) = %v, want %v", values, got, want)
		}
	}
	one(5, 5)
	one(2, 3, 1, 2)
	one(2.5, 4, 1, 3, 2)
}

func TestSpread(t *testing.T) {
	one := func(want string, values ...float64) {
		t.Helper()
		if got := spread(values); got != want {
			t.Errorf("spread(%v) = %q, want %q", values, got, want)
		}
	}
	one(absent)
	one(absent, 1, 2, math.NaN())
	one("1,200", 1200)
	one("2.00 [1.00..30.0]", 30, 1, 2)
	one("3.00 [2.00..4.00]", 99, 4, 3, 2, 0)
}

func TestWrap(t *testing.T) {
	long := strings.Repeat("µ", 118)
	compare(t, wrap(long+" a b"), long+" a\nb")
}

func TestAlternate(t *testing.T) {
	order := ""
	cell := func(name string) measurement {
		return func() (*sample, error) {
			order += name
			return &sample{count: uint64(name[0])}, nil
		}
	}
	all, err := alternate(3, cell("a"), cell("b"), nil)
	if err != nil || order != "abbaab" {
		t.Fatalf("the order is %s, %v", order, err)
	}
	if len(all[0]) != 3 || all[0][1].count != 'a' || all[1][1].count != 'b' || len(all[2]) != 0 {
		t.Error("the samples are not those of their cells")
	}
}

// testSeries has samples of one second, each with a second of processor time.
func testSeries(counts ...uint64) (all series) {
	for _, n := range counts {
		all = append(all, &sample{count: n, elapsed: time.Second, cpu: time.Second})
	}
	return all
}

// The ratio over Redis is the median of 2, 0.5 and 2, where the ratio of the medians would be 1.
func TestAppendGrid(t *testing.T) {
	rows := []appendRow{{load: manyClients, setup: setup{label: "TLS"}, redis: testSeries(1000, 2000, 4000),
		sierra: testSeries(2000, 1000, 8000), postgres: testSeries(8000), before: testSeries(1000)}}
	wantRows(t, appendGrid(rows), "64 connections | TLS | 2,000 | 2.00 [0.50..2.00] | 0.25 | 500 / 500")
	wantRows(t, olderAppends(rows), "64 connections | TLS | 2.00 | 0.50")
}

func TestVolumeGrid(t *testing.T) {
	ours := testSeries(3000)
	ours[0].written = 2 * largePayload
	ours[0].latency.record(7 * time.Millisecond)
	rows := []volumeRow{{load: shape{64, 1, largePayload}, buckets: 4, sierra: ours, redis: testSeries(2000)}}
	wantRows(t, volumeGrid(rows), "64 connections, 4,096 bytes | 4 | 3,000 | 1.50 | – | 7.00 / 0.00 / – | 2.00")
}

func TestReplicationGrid(t *testing.T) {
	rows := []replicationRow{{manyClients, 4, testSeries(10_000), testSeries(2500), testSeries(5000)}}
	wantRows(t, replicationGrid(rows), "64 connections | 4 | 4.00 | 400 | 2,500")
	wantRows(t, olderReplication(rows), "64 connections | 4 | 2.00 | 0.50 | 0.50 | 2.00")
}

func compare(t *testing.T, got, want string) {
	t.Helper()
	want = strings.TrimPrefix(want, "\n")
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestReplaceSection(t *testing.T) {
	const document = "# Title\n<!-- bench:get begin -->\nold\n<!-- bench:get end -->\nrest\n"
	got, err := replaceSection(document, "get", "new\n")
	if err != nil {
		t.Fatal(err)
	}
	compare(t, got, "# Title\n<!-- bench:get begin -->\n\nnew\n\n<!-- bench:get end -->\nrest\n")
	if again, err := replaceSection(got, "get", "new\n"); err != nil || again != got {
		t.Errorf("a second time = %q, %v, want no change", again, err)
	}
	if _, err := replaceSection(document, "scan", "new"); err == nil {
		t.Error("a document without markers was accepted")
	}
	if _, err := replaceSection("<!-- bench:get begin -->\n", "get", "new"); err == nil {
		t.Error("a document without the end was accepted")
	}
}

func TestReplaceSection_DocumentHasAllMarkers(t *testing.T) {
	for _, table := range tables {
		if table.page == noPage {
			continue
		}
		if _, err := replaceSection(readText(t, "../../docs/"+table.page), table.name, "new"); err != nil {
			t.Errorf("%s: %v", table.page, err)
		}
	}
}
