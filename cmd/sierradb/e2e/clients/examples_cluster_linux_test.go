package clients

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

var exampleKills = flag.Int("example-kills", 30, "rounds of TestExamples_ShareCluster")

const (
	sharedSeats     = 2
	sharedAddresses = 6 // so few that customers compete for them
)

// A school is one instance of the example in each language, on one cluster and one PostgreSQL, with its callers.
type school struct {
	*testing.T
	instances [4]atomic.Pointer[exampleService]
	answered  atomic.Int64

	mu      sync.Mutex
	course  string         // for which the callers compete now
	replies map[string]int // the status that each event has got, by its name and its id
	left    []string       // customers
}

// TestExamples_ShareCluster kills a node and an instance in each round. Callers repeat a request at any instance until
// it is answered. In the end the log must agree with the answers and keep all rules, and the tables must equal it.
func TestExamples_ShareCluster(t *testing.T) {
	slowtest.Long(t)
	pg, c := startPostgres(t), e2e.StartCluster(t)
	addresses := c.Nodes[0].Addr + "," + c.Nodes[1].Addr + "," + c.Nodes[2].Addr
	settings := []string{
		"SIERRADB=redis://" + addresses + "?spread=true", "DATABASE_URL=" + pg.url("postgres"),
		"SECRET=" + uuid.NewString(), "PAYMENT_SECONDS=1",
	}
	s := &school{T: t, replies: make(map[string]int)}
	var programs []exampleProgram
	for i, language := range exampleLanguages {
		programs = append(programs, buildExample(t, language))
		s.instances[i].Store(new(programs[i].serve(t, settings...)))
	}
	s.openCourse()

	ctx, stop := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stop()
	for range 6 {
		callers.Go(func() {
			for ctx.Err() == nil && !t.Failed() {
				s.visit()
			}
		})
	}
	awaitAnswers := func() {
		goal := s.answered.Load() + 40
		awaitModels(t, "the callers get answers", func() bool { return t.Failed() || s.answered.Load() >= goal })
	}
	for round := 0; round < *exampleKills && !t.Failed(); round++ {
		awaitAnswers()
		node, instance := rand.N(len(c.Nodes)), round%len(programs)
		killed := c.Nodes[node]
		killed.Kill()
		s.instances[instance].Load().Kill()
		awaitAnswers()
		c.Nodes[node] = e2e.LaunchAt(t, killed.Addr, killed.Dir, killed.Args...)
		s.instances[instance].Store(new(programs[instance].serve(t, settings...)))
		c.AwaitWell(t)
	}
	stop()
	callers.Wait()

	db := newModelWriter(t, addresses)
	var log schoolLog
	awaitModels(t, "the workers have released each unpaid seat, and forgotten each customer who has left", func() bool {
		log = readSchoolLog(t, db)
		isKept := func(id string) bool { return log.customers[id] != "" }
		return t.Failed() || log.unpaid == 0 && !slices.ContainsFunc(s.left, isKept)
	})
	s.wantAnswersKept(log)
	s.call(exampleRequest{line: "GET /courses"}, http.StatusOK) // waits for the read model
	wantRows(t, pg, "SELECT id, seats, taken FROM courses", log.courseRows())
	wantRows(t, pg, "SELECT id, email FROM customers", log.customers)
	t.Logf("%d answers, and these events: %v", s.answered.Load(), log.counts)
	for _, name := range []string{"SeatPaid", "SeatReleased", "Forgotten"} {
		if log.counts[name] == 0 {
			t.Errorf("the run has had no %s", name)
		}
	}
}

// call repeats a request until an instance answers it, and returns the status, which must be one of those given.
func (s *school) call(r exampleRequest, statuses ...int) int {
	limit, tick := time.After(modelsPatience), time.Tick(50*time.Millisecond)
	for {
		instance := s.instances[rand.N(len(s.instances))].Load()
		reply, err := exampleReply{}, errors.New("the instance has ended")
		if !instance.Ended(0) { // or its port may belong to another program
			reply, err = instance.send(r)
		}
		if err == nil && reply.status != http.StatusServiceUnavailable {
			if !slices.Contains(statuses, reply.status) {
				s.Errorf("%s answers %s with %v, want %v", instance.Language, r.line, reply, statuses)
			}
			s.answered.Add(1)
			return reply.status
		}
		select {
		case <-limit:
			s.Errorf("%s gets no answer: %v, %v", r.line, reply, err)
			return 0
		case <-tick:
		}
	}
}

// store sends a request that may append an event, notes the answer, and reports a success. It repeats each success,
// probably in another language.
func (s *school) store(name, id string, r exampleRequest, success int) bool {
	status := s.call(r, success, http.StatusConflict)
	if status == success {
		s.call(r, success)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replies[name+" "+id] = status
	return status == success
}

func (s *school) openCourse() {
	r := post("/courses", `{"title": "Knots", "seats": %d, "cents": 0}`, sharedSeats)
	s.store("CourseOpened", r.key, r, http.StatusCreated)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.course = r.key
}

// visit registers a customer, who tries to get a seat, may pay for it, and may leave.
func (s *school) visit() {
	if rand.N(8) == 0 {
		s.openCourse()
	}
	address := fmt.Sprint("shared", rand.N(sharedAddresses))
	if rand.N(2) == 0 {
		address = uuid.NewString()
	}
	registration := post("/customers", `{"name": "Ada", "email": "%s@example.com"}`, address)
	customer := registration.key
	if !s.store("CustomerRegistered", customer, registration, http.StatusCreated) {
		return
	}
	s.call(exampleRequest{line: "GET /customers/" + customer}, http.StatusOK) // it reads its own write
	s.mu.Lock()
	course := s.course
	s.mu.Unlock()
	if seat := reservation(course, customer); s.store("SeatReserved", seat.key, seat, http.StatusCreated) {
		if rand.N(2) == 0 {
			s.store("SeatPaid", seat.key, payment(course, seat.key), http.StatusNoContent)
		}
		second := reservation(course, customer)
		s.store("SeatReserved", second.key, second, http.StatusCreated)
	}
	if address[0] == 's' && s.mayLeave(customer) {
		s.call(exampleRequest{line: "DELETE /customers/" + customer}, http.StatusAccepted)
	}
}

// mayLeave allows only a few departures, because a bucket compacts at most every ten seconds.
func (s *school) mayLeave(customer string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.left) >= 3 {
		return false
	}
	s.left = append(s.left, customer)
	return true
}

// wantAnswersKept wants an event for each success, and none for a refusal or without a request.
func (s *school) wantAnswersKept(log schoolLog) {
	want := make(map[string]int)
	for event, status := range s.replies {
		name, id, _ := strings.Cut(event, " ")
		if status != http.StatusConflict && (name != "CustomerRegistered" || !slices.Contains(s.left, id)) {
			want[event] = 1
		}
	}
	for event := range s.replies {
		if log.stored[event] != want[event] {
			s.Errorf("%s is stored %d times, and was answered with %d", event, log.stored[event], s.replies[event])
		}
	}
	if len(log.stored) != len(want) {
		s.Errorf("the log has %d events of requests, want %d", len(log.stored), len(want))
	}
}

// A schoolLog is what the events say.
type schoolLog struct {
	courses   map[string]map[string]heldSeat // by the ids of the course and of the reservation
	customers map[string]string              // the address of each
	stored    map[string]int                 // as school.replies
	counts    map[string]int                 // by name
	unpaid    int
}

type heldSeat struct {
	customer string
	isPaid   bool
}

// readSchoolLog reads all events, and reports those that break a rule.
func readSchoolLog(t *testing.T, db *client.Client) schoolLog {
	log := schoolLog{
		courses: make(map[string]map[string]heldSeat), customers: make(map[string]string),
		stored: make(map[string]int), counts: make(map[string]int),
	}
	for e, err := range db.Follow(t.Context(), client.All().UntilEnd(), client.Start) {
		if err != nil {
			t.Fatal(err)
		}
		log.counts[e.Name]++
		if !log.add(e) {
			t.Errorf("%s at version %d of %s breaks a rule: %s", e.Name, e.Version, e.Stream, e.Payload)
		}
	}
	return log
}

func (log *schoolLog) add(e client.Event) (isAllowed bool) {
	var data struct{ Reservation, Customer, Email string }
	_ = json.Unmarshal(e.Payload, &data) // notices and erased events have no payload
	_, id, _ := strings.Cut(e.Stream, "-")
	seats := log.courses[id]
	seat, isHeld := seats[data.Reservation]
	switch e.Name {
	case "CourseOpened":
		isAllowed = seats == nil
		log.courses[id] = make(map[string]heldSeat)
	case "CustomerRegistered":
		isAllowed = !slices.Contains(slices.Collect(maps.Values(log.customers)), data.Email)
		log.customers[id] = data.Email
	case "SeatReserved":
		isOfCustomer := func(s heldSeat) bool { return s.customer == data.Customer }
		isAllowed = len(seats) < sharedSeats && !slices.ContainsFunc(slices.Collect(maps.Values(seats)), isOfCustomer)
		seats[data.Reservation] = heldSeat{customer: data.Customer}
		log.unpaid++
	case "SeatPaid":
		isAllowed = isHeld && !seat.isPaid
		seats[data.Reservation] = heldSeat{seat.customer, true}
		log.unpaid--
	case "SeatReleased":
		delete(seats, data.Reservation)
		log.unpaid--
		return isHeld && !seat.isPaid
	default:
		return true
	}
	log.stored[e.Name+" "+cmp.Or(data.Reservation, id)]++
	return isAllowed
}

func (log *schoolLog) courseRows() map[string]string {
	rows := make(map[string]string)
	for id, seats := range log.courses {
		rows[id] = fmt.Sprintf("%d|%d", sharedSeats, len(seats))
	}
	return rows
}

// wantRows compares the result of a query with the other columns for each value of the first.
func wantRows(t *testing.T, pg *postgresServer, query string, want map[string]string) {
	t.Helper()
	said, err := pg.command("psql", "-XAtc", query, pg.url("postgres")).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", query, err, said)
	}
	got := make(map[string]string)
	for _, row := range strings.Fields(string(said)) {
		id, rest, _ := strings.Cut(row, "|")
		got[id] = rest
	}
	if !maps.Equal(got, want) {
		t.Errorf("%s gives\n%v\nbut the log has\n%v", query, got, want)
	}
}
