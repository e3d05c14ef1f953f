package server

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/commands/resp3"
	"sierradb/internal/testkit/slowtest"
	"sierradb/internal/testkit/testenv"
)

// memoryLimit is the setting limits.memory of these tests, and what the server's resident memory may
// be at most. What the collector has not returned yet comes on top.
const (
	memoryLimit = 512 << 20
	residentMax = memoryLimit + memoryLimit/4
)

// startLimited starts a server with memoryLimit.
func startLimited(t *testing.T) *e2e.Server {
	t.Helper()
	if e2e.RaceDetector {
		t.Skip("the race detector keeps several bytes for each of the server's")
	}
	s := e2e.Start(t, "", "--set", "limits.memory=512MiB")
	if _, err := s.Memory("VmHWM"); err != nil {
		testenv.Missing(t, "memory can't be measured: %v", err)
	}
	return s
}

// checkMemory wants the server to have stayed within most.
func checkMemory(t *testing.T, s *e2e.Server, field string, most int64) {
	t.Helper()
	got, err := s.Memory(field)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s is %d MiB", field, got>>20)
	if got > most {
		t.Errorf("%s is %d MiB, want at most %d", field, got>>20, most>>20)
	}
}

// TestMemory_HalfCommands lets 100 clients send a command of 16 MiB without its last byte. Others
// must be served, also with commands that need memory themselves.
func TestMemory_HalfCommands(t *testing.T) {
	slowtest.Skip(t)
	s := startLimited(t)
	bystander := watch(t, s)
	half := resp3.AppendCommand(nil, "EAPPEND", "half", "Made", "PAYLOAD", strings.Repeat("x", 16<<20-1))
	half = half[:len(half)-1]
	for range 100 {
		c := e2e.Dial(t, s.Addr)
		go c.Write(half) // until the server has had enough, or the test closes the connection
	}
	begin := time.Now()
	for i := range 5 {
		c := e2e.Dial(t, s.Addr)
		c.Must(t, "EAPPEND", "large", "Made", "PAYLOAD", strings.Repeat("y", 1<<20))
		if v := c.Must(t, "ESVER", "large"); v.Int != int64(i) {
			t.Errorf("ESVER after append %d: %v", i, v)
		}
	}
	t.Logf("5 appends of 1 MiB took %v", time.Since(begin))
	if v := e2e.Dial(t, s.Addr).Must(t, "INFO", "memory"); !strings.Contains(v.Text(), "clients_memory_max:") {
		t.Errorf("INFO memory: %v", v)
	}
	bystander.runFor(t, 3*time.Second)
	t.Logf("the bystander's slowest command took %v", bystander.end(t))
	checkMemory(t, s, "VmHWM", residentMax)
	if !strings.Contains(s.Log.String(), "clients wait for memory") {
		t.Error("the log does not say that clients wait for memory")
	}
}

// TestMemory_LargeEvent lets 300 clients ask for an event of 16 MB at the same time, and read nothing.
func TestMemory_LargeEvent(t *testing.T) {
	slowtest.Skip(t)
	s := startLimited(t)
	c := e2e.Dial(t, s.Addr)
	c.Must(t, "EAPPEND", "big", "Filled", "PAYLOAD", strings.Repeat("p", 16e6))
	deaf := make([]*e2e.Conn, 300)
	for i := range deaf {
		deaf[i] = e2e.Dial(t, s.Addr)
		deaf[i].Add("ESCAN", "big", "0", "0")
	}
	for _, d := range deaf {
		if err := d.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	many := regexp.MustCompile(`clients_waiting_for_memory:\d{2}`)
	e2e.Eventually(t, "clients wait for memory", func() bool {
		return many.MatchString(c.Must(t, "INFO", "memory").Text())
	})
	checkMemory(t, s, "VmHWM", residentMax)
}

// TestMemory_DeafReaders lets 100 clients ask for pages of 8 MiB and read nothing, while another one
// reads such pages.
func TestMemory_DeafReaders(t *testing.T) {
	slowtest.Skip(t)
	s := startLimited(t)
	c := e2e.Dial(t, s.Addr)
	payload := strings.Repeat("p", 64<<10)
	const events = 130
	for range events {
		c.Must(t, "EAPPEND", "big", "Filled", "PAYLOAD", payload)
	}
	bystander := watch(t, s)
	for range 100 {
		deaf := e2e.Dial(t, s.Addr)
		deaf.Add("ESCAN", "big", "-", "+", "COUNT", "1000")
		if err := deaf.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		begin := time.Now()
		if all, err := c.ScanStream("big", ""); err != nil || len(all) != events {
			t.Errorf("got %d events, %v, want %d", len(all), err, events)
		}
		t.Logf("8 MiB were read in %v", time.Since(begin))
	}
	bystander.runFor(t, time.Second)
	t.Logf("the bystander's slowest command took %v", bystander.end(t))
	checkMemory(t, s, "VmHWM", residentMax)
}

// TestMemory_DeafSubscribers lets 10 clients subscribe thousands of times and then read nothing.
func TestMemory_DeafSubscribers(t *testing.T) {
	slowtest.Skip(t)
	s := startLimited(t)
	const subscriptions, events = 7000, 2000 // nearly as many subscriptions as memoryLimit admits
	for range 10 {
		deaf := e2e.Dial(t, s.Addr)
		for range subscriptions {
			deaf.Add("ESUB", "busy")
		}
		go deaf.Flush()
		for range 2 * subscriptions { // each is answered and announced
			if v, err := deaf.Next(); err != nil || v.IsError() {
				t.Fatalf("subscribe: %v, %v", v, err)
			}
		}
	}
	c := e2e.Dial(t, s.Addr)
	for range events {
		c.Add("EAPPEND", "busy", "Made", "PAYLOAD", "0123456789")
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	for range events {
		if v, err := c.Next(); err != nil || v.IsError() {
			t.Errorf("append: %v, %v", v, err)
			break
		}
	}
	bystander := watch(t, s)
	bystander.runFor(t, 2*time.Second)
	t.Logf("the bystander's slowest command took %v", bystander.end(t))
	checkMemory(t, s, "VmHWM", residentMax)
}

// TestMemory_IdleAfterPipeline wants connections that were busy once to cost little when they are idle.
func TestMemory_IdleAfterPipeline(t *testing.T) {
	slowtest.Skip(t)
	s := startLimited(t)
	const conns, depth = 300, 1024
	var pipeline []byte
	for i := range depth {
		pipeline = resp3.AppendCommand(pipeline, "EAPPEND", "s"+strconv.Itoa(i%100), "Made", "PAYLOAD",
			strings.Repeat("z", 500))
	}
	for range conns {
		c := e2e.Dial(t, s.Addr)
		go c.Write(pipeline)
		for range depth {
			if v, err := c.Next(); err != nil || v.IsError() {
				t.Fatalf("append: %v, %v", v, err)
			}
		}
	}
	// The server frees what idle connections keep after a second or two, and the runtime returns
	// memory to the system after its next collection. Without any garbage that would take two minutes.
	// The collector lets the heap grow to about 300 MB, which is twice what stays in use.
	const most = 360 << 20
	other, garbage := e2e.Dial(t, s.Addr), resp3.AppendCommand(nil, "ECHO", strings.Repeat("z", 2<<20))
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	deadline := time.Now().Add(e2e.Patience)
	for ; time.Now().Before(deadline); <-tick.C {
		if got, _ := s.Memory("VmRSS"); got <= most {
			return
		}
		other.Write(garbage)
		if _, err := other.Next(); err != nil {
			t.Fatal(err)
		}
	}
	checkMemory(t, s, "VmRSS", most)
}
