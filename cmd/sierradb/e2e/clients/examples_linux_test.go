package clients

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// TestExamples tests the web service of each language from outside. All must behave alike.
func TestExamples(t *testing.T) {
	slowtest.Skip(t)
	for _, language := range exampleLanguages {
		t.Run(language, func(t *testing.T) {
			if language != "python" {
				slowtest.Long(t) // their libraries take minutes to install and to compile
			}
			e2e.ClientTool(t, "PYTHON")
			t.Parallel()
			p := buildExample(t, language)
			if p.unitTests != nil {
				if said, err := p.command(t, p.unitTests).CombinedOutput(); err != nil {
					t.Errorf("%v: %v\n%s", p.unitTests, err, said)
				}
			}
			t.Run("with its own store", func(t *testing.T) {
				data := "DATA=" + t.TempDir()
				s := p.serve(t, data)
				exampleRefusesInput(t, s)
				course := exampleSellsSeats(t, s)
				before := s.want(t, http.StatusOK, exampleRequest{line: "GET /courses"})
				s.stop(t)

				s = p.serve(t, data)
				s.wantJSON(t, "/courses", "%s", before.body)
				s.want(t, http.StatusCreated, course)
				s.want(t, http.StatusConflict, post("/customers", `{"name": "Ada", "email": "ada@example.com"}`))
				exampleSellsLastSeatOnce(t, s)
				exampleFollowsREADME(t, s)
				s.stop(t)
			})
			t.Run("with a server", func(t *testing.T) {
				store := e2e.Start(t, "")
				s := p.serve(t, "SIERRADB="+store.Addr, "SECRET="+uuid.NewString(), "PAYMENT_SECONDS=1")
				db := newModelWriter(t, store.Addr)
				exampleReleasesUnpaidSeat(t, s, db)
				exampleForgets(t, s, db)
				exampleMeetsNewerEvent(t, s, db)
				s.stop(t)
				if language == "typescript" {
					runDecisionOfREADME(t, p, db, store.Addr)
				}
			})
			t.Run("with a slow erasure", func(t *testing.T) { exampleStopsDuringErasure(t, p) })
		})
	}
}

// exampleFollowsREADME enters the requests of the service's README. An earlier customer already has their address.
func exampleFollowsREADME(t *testing.T, s exampleService) {
	e2e.NeedPrograms(t, "bash", "curl")
	walk := e2e.StepWith(t, e2e.ReadSteps(t, e2e.ReadPage(t, "../../../../examples/"+s.Language+"/README.md")),
		"curl").Script
	walk = strings.NewReplacer("localhost:8080", s.url, "ada@", "ada2@", "curl ", "curl --noproxy '*' ").Replace(walk)
	got := e2e.StartShell(t).Run(t, walk)
	if strings.Contains(got, "error") || !strings.Contains(got, `"title":"Knots","seats":1,"cents":1500,"taken":1`) {
		t.Errorf("%s\nprints\n%s", walk, got)
	}
}

// runDecisionOfREADME runs the TypeScript of the main README twice for one request.
func runDecisionOfREADME(t *testing.T, p exampleProgram, db *client.Client, address string) {
	line := []string{"node", "--import", "tsx", decisionOfREADME, address, uuid.NewString()}
	for range 2 {
		if said, err := p.command(t, line).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, said)
		}
	}
	if version, found, err := db.StreamVersion(t.Context(), "course-1"); version != 0 || !found {
		t.Errorf("the stream has the version %d (%t, %v), want one event", version, found, err)
	}
}

func exampleRefusesInput(t *testing.T, s exampleService) {
	for _, body := range []string{
		``, `{`, `[]`, `null`,
		`{"seats": 1, "cents": 0}`,
		`{"title": "", "seats": 1, "cents": 0}`,
		`{"title": 7, "seats": 1, "cents": 0}`,
		`{"title": "a\u0000", "seats": 1, "cents": 0}`,
		`{"title": "a\ud83c", "seats": 1, "cents": 0}`,
		`{"title": "K` + "\xf6" + `ln", "seats": 1, "cents": 0}`,
		`{"title": "` + strings.Repeat("é", 201) + `", "seats": 1, "cents": 0}`,
		`{"title": "a", "seats": 0, "cents": 0}`,
		`{"title": "a", "seats": 1.5, "cents": 0}`,
		`{"title": "a", "seats": "1", "cents": 0}`,
		`{"title": "a", "seats": true, "cents": 0}`,
		`{"title": "a", "seats": 1, "cents": 4294967296}`,
	} {
		s.want(t, http.StatusBadRequest, post("/courses", "%s", body))
	}
	valid := post("/courses", `{"title": "a", "seats": 1, "cents": 0}`)
	for _, valid.key = range []string{"", "7"} {
		s.want(t, http.StatusBadRequest, valid)
	}
	s.want(t, http.StatusRequestEntityTooLarge, post("/courses", `{"title": "%s"}`, strings.Repeat("a", 17<<10)))
	s.want(t, http.StatusBadRequest, post("/customers", `{"name": "Ada", "email": "ada"}`))
	for _, line := range []string{"GET /courses/", "GET /customers/", "DELETE /customers/"} {
		s.want(t, http.StatusNotFound, exampleRequest{line: line + "7"})
		s.want(t, http.StatusNotFound, exampleRequest{line: line + uuid.NewString()})
	}
	s.wantJSON(t, "/courses", "[]")
}

// create sends a request twice, and returns the id of what it has created.
func (s exampleService) create(t *testing.T, r exampleRequest) string {
	t.Helper()
	id := strings.ToLower(r.key)
	for range 2 {
		if reply := s.want(t, http.StatusCreated, r); canonicalJSON(reply.body) != fmt.Sprintf(`{"id":%q}`, id) {
			t.Errorf("%s is answered %s, want the id %s", r.line, reply.body, id)
		}
	}
	return id
}

func (s exampleService) register(t *testing.T, name string) string {
	t.Helper()
	return s.create(t, post("/customers", `{"name": %q, "email": "%s@example.com"}`, name, strings.ToLower(name)))
}

func reservation(course, customer string) exampleRequest {
	return post("/courses/"+course+"/reservations", `{"customer": %q}`, customer)
}

func payment(course, seat string) exampleRequest {
	return post("/courses/"+course+"/reservations/"+seat+"/payment", "")
}

// exampleSellsSeats returns the request that has created its course.
func exampleSellsSeats(t *testing.T, s exampleService) exampleRequest {
	const shown = `{"id": %q, "title": "Knots <b>'; ✓", "seats": %d, "cents": 1500, "taken": %d}`
	opening := post("/courses", `{"title": "Knots <b>'; ✓", "seats": 1, "cents": 1500}`)
	opening.key = strings.ToUpper(opening.key)
	course := s.create(t, opening)
	quoted := opening
	quoted.key = `"` + opening.key + `"`
	if reply := s.want(t, http.StatusCreated, quoted); !strings.Contains(reply.body, course) {
		t.Errorf("with its key in quotes, the repeat is answered %s, want the id %s", reply.body, course)
	}
	reused := opening
	reused.body = `{"title": "Other", "seats": 1, "cents": 1500}`
	s.want(t, http.StatusUnprocessableEntity, reused)
	empty := s.wantJSON(t, "/courses/"+course, shown, course, 1, 0)

	ada, bob := s.register(t, "Ada"), s.register(t, "Bob")
	s.wantJSON(t, "/customers/"+ada, `{"id": %q, "name": "Ada", "email": "ada@example.com"}`, ada)
	s.want(t, http.StatusConflict, post("/customers", `{"name": "Eve", "email": " ADA@example.com "}`))

	s.want(t, http.StatusNotFound, reservation(uuid.NewString(), ada))
	s.want(t, http.StatusBadRequest, reservation(course, "7"))
	s.want(t, http.StatusUnprocessableEntity, reservation(course, uuid.NewString()))
	seat := s.create(t, reservation(course, ada))
	s.wantJSON(t, "/courses", "["+shown+"]", course, 1, 1)
	s.want(t, http.StatusConflict, reservation(course, bob))

	resize := func(seats int, ifMatch string) exampleRequest {
		return exampleRequest{line: "PATCH /courses/" + course, body: fmt.Sprintf(`{"seats": %d}`, seats),
			ifMatch: ifMatch}
	}
	etag := func() string { return s.want(t, http.StatusOK, exampleRequest{line: "GET /courses/" + course}).etag }
	s.want(t, http.StatusPreconditionRequired, resize(3, ""))
	s.want(t, http.StatusPreconditionFailed, resize(3, empty.etag))
	s.want(t, http.StatusPreconditionFailed, resize(3, `"99"`))
	s.want(t, http.StatusPreconditionFailed, resize(3, "soon"))
	s.want(t, http.StatusNoContent, resize(4, "*"))
	s.want(t, http.StatusNoContent, resize(5, "W/"+etag()))
	s.want(t, http.StatusNoContent, resize(6, `"99", `+etag()))
	s.want(t, http.StatusNotFound, exampleRequest{line: "PATCH /courses/" + ada, body: `{"seats": 1}`, ifMatch: "*"})
	s.want(t, http.StatusNoContent, resize(3, etag()))
	s.want(t, http.StatusConflict, reservation(course, ada))
	s.create(t, reservation(course, bob))
	s.want(t, http.StatusConflict, resize(1, etag()))

	s.want(t, http.StatusConflict, payment(course, uuid.NewString()))
	s.want(t, http.StatusNoContent, payment(course, seat))
	paid := etag()
	s.want(t, http.StatusNoContent, payment(course, seat))
	if again := s.wantJSON(t, "/courses/"+course, shown, course, 3, 2); again.etag != paid {
		t.Errorf("a second payment has changed the ETag from %s to %s", paid, again.etag)
	}
	return opening
}

func exampleSellsLastSeatOnce(t *testing.T, s exampleService) {
	course := s.create(t, post("/courses", `{"title": "Rare", "seats": 1, "cents": 0}`))
	var requests []exampleRequest
	for i := range 8 {
		requests = append(requests, reservation(course, s.register(t, fmt.Sprint("Rival", i))))
	}
	var sold atomic.Int32
	var rivals sync.WaitGroup
	for _, r := range requests {
		rivals.Go(func() {
			reply, err := s.send(r)
			if reply.status == http.StatusCreated {
				sold.Add(1)
			} else if reply.status != http.StatusConflict {
				t.Errorf("a rival is answered %v: %v", reply, err)
			}
		})
	}
	rivals.Wait()
	if sold.Load() != 1 {
		t.Errorf("the last seat is sold %d times", sold.Load())
	}
}

// exampleReleasesUnpaidSeat uses a course that an earlier version of the service has stored.
func exampleReleasesUnpaidSeat(t *testing.T, s exampleService, db *client.Client) {
	const shown = `{"id": %q, "title": "Old", "seats": 1, "cents": 1200, "taken": 0}`
	course := uuid.NewString()
	_, err := db.Append(t.Context(), client.NewEvent{
		Stream: "course-" + course, Name: "CourseOpened", Payload: []byte(`{"title":"Old","seats":1,"euros":12}`),
	})
	if err != nil {
		t.Fatal(err)
	}
	s.wantJSON(t, "/courses/"+course, shown, course)
	seat := s.create(t, reservation(course, s.register(t, "Ada")))
	awaitModels(t, "the seat is released", func() bool {
		reply := s.want(t, http.StatusOK, exampleRequest{line: "GET /courses/" + course})
		return strings.Contains(canonicalJSON(reply.body), `"taken":0`)
	})
	s.wantJSON(t, "/courses", "["+shown+"]", course)
	s.want(t, http.StatusConflict, payment(course, seat))
}

func exampleForgets(t *testing.T, s exampleService, db *client.Client) {
	course := s.create(t, post("/courses", `{"title": "Knots", "seats": 5, "cents": 0}`))
	customer := s.register(t, "Zenobia")
	earlier := reservation(course, customer)
	s.create(t, earlier)
	isStored := func() bool {
		for e, err := range db.Follow(t.Context(), client.All().UntilEnd(), "") {
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(strings.ToLower(fmt.Sprintf("%s %s %s", e.Payload, e.Metadata, e.Tags)), "zenobia") {
				return true
			}
		}
		return false
	}
	if !isStored() {
		t.Fatal("the search does not find the customer before she is forgotten")
	}
	for range 2 {
		s.want(t, http.StatusAccepted, exampleRequest{line: "DELETE /customers/" + customer})
	}
	awaitModels(t, "the store has forgotten the customer", func() bool { return !isStored() })
	s.want(t, http.StatusNotFound, exampleRequest{line: "GET /customers/" + customer})
	s.want(t, http.StatusUnprocessableEntity, reservation(course, customer))
	s.want(t, http.StatusCreated, earlier)
	s.register(t, "Zenobia")
}

// exampleMeetsNewerEvent reads a course that has an event of a newer release, which another instance may understand.
func exampleMeetsNewerEvent(t *testing.T, s exampleService, db *client.Client) {
	course := s.create(t, post("/courses", `{"title": "Knots", "seats": 1, "cents": 0}`))
	_, err := db.Append(t.Context(), client.NewEvent{Stream: "course-" + course, Name: "CourseRenamed"})
	if err != nil {
		t.Fatal(err)
	}
	s.want(t, http.StatusServiceUnavailable, exampleRequest{line: "GET /courses/" + course})
	awaitModels(t, "the read model refuses to skip the event", func() bool {
		return strings.Contains(s.Log.String()+s.Stdout.String(), "STUCK the read model catalog")
	})
}

// exampleStopsDuringErasure has an archive whose proof takes hours. That must hold up neither the next erasure nor a
// stop.
func exampleStopsDuringErasure(t *testing.T, p exampleProgram) {
	store := e2e.Start(t, "", "--set", "backup.to="+t.TempDir(), "--set", "backup.interval_ms=3600000")
	s := p.serve(t, "SIERRADB="+store.Addr, "SECRET="+uuid.NewString())
	for _, name := range []string{"Ada", "Grace"} {
		path := "/customers/" + s.register(t, name)
		s.want(t, http.StatusAccepted, exampleRequest{line: "DELETE " + path})
		awaitModels(t, name+" is erased", func() bool {
			reply, err := s.send(exampleRequest{line: "GET " + path})
			return err == nil && reply.status == http.StatusNotFound
		})
	}
	s.stop(t)

	ctx, cancel := context.WithTimeout(t.Context(), e2e.Patience)
	defer cancel()
	tries := 0
	takeOver := func(_ context.Context, job client.Job) error {
		tries = job.Tries
		cancel()
		return nil
	}
	err := newModelWriter(t, store.Addr).Work(ctx, client.Worker{Group: "prove", Handle: takeOver})
	if tries != 1 {
		t.Errorf("the next worker gets the job in try %d (%v), want 1: a stop is no failure", tries, err)
	}
}
