package clients

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

// A sourceEdit replaces each occurrence of a text in a file. A § in the replacement stands for that text.
type sourceEdit struct{ file, text, replacement string }

// releaseEdits derive two releases from the source of an example service.
type releaseEdits struct {
	folder string // of the files, within the example

	// Both releases store a snapshot of a course in each decision. They share its revision, so that each release would
	// use a wrong snapshot of the other.
	both []sourceEdit

	// The next release differs in three ways:
	//   - SeatReserved has the field channel, which changes no result and is skippable.
	//   - CourseResized has the field spare, which adds a seat to those that the request has asked for.
	//   - A request for one more seat stores the new type SeatAdded in place of CourseResized.
	next []sourceEdit
}

var exampleReleases = map[string]releaseEdits{
	"go": {
		both: []sourceEdit{
			{"decisions.go", "Evolve: courseEvents.Evolve", `§, Snapshots: client.Snapshots{Revision: "c-1", Every: 1}`},
			// A snapshot needs exported fields.
			{"decisions.go", "stream", "Stream"},
			{"decisions.go", "taken", "Taken"},
			{"decisions.go", "isPaid", "IsPaid"},
			{"decisions.go", "customer uuid", "Customer uuid"},
			{"decisions.go", "customer:", "Customer:"},
			{"decisions.go", ".customer", ".Customer"},
			{"routes.go", ".taken", ".Taken"},
		},
		next: []sourceEdit{
			{"events.go", "type booking struct {", "§\nChannel string `json:\"channel,omitzero\"`"},
			{"events.go", `Name: "SeatReserved"`, `§, Skippable: []string{"channel"}`},
			{"routes.go", "booking{", `§Channel: "web", `},

			{"events.go", "type size struct {", "§\nSpare int `json:\"spare,omitzero\"`"},
			{"decisions.go", "size{seats}", "size{Seats: seats, Spare: 1}"},
			{"decisions.go", "e.Data.Seats", "§ + e.Data.Spare"},
			{"catalog.go", "e.Data.Seats)", "e.Data.Seats + e.Data.Spare)"},

			{"events.go", "var (", `§ seatAdded = client.EventType[struct{}]{Name: "SeatAdded"};`},
			{"decisions.go", "if seats < len(", `if seats == c.Seats+1 {
				return []client.NewEvent{seatAdded.New(c.Stream, struct{}{})}, nil
			}; §`},
			{"decisions.go", "client.Evolve(seatPaid,", `client.Evolve(seatAdded,
				func(c course, _ client.Typed[struct{}]) course { c.Seats++; return c }), §`},
			{"catalog.go", "client.On(seatReleased,", `client.On(seatAdded,
				func(ctx context.Context, tx *sql.Tx, e client.Typed[struct{}]) error {
					return exec(ctx, tx, "UPDATE courses SET seats = seats + 1 WHERE id = $1", e.Stream)
				}), §`},
		},
	},
	"typescript": {
		folder: "src",
		both: []sourceEdit{
			{"decisions.ts", "new Aggregate<Course>({", "§ snapshot: { revision: 'c-1', every: 1 },"},
		},
		next: []sourceEdit{
			{"events.ts", "at: time", "§, channel: z.string().optional()"},
			{"events.ts", "'SeatReserved', booking", "§, { skippable: ['channel'] }"},
			{"routes.ts", "at: new Date()", "§, channel: 'web'"},

			{"events.ts", "'CourseResized', z.object({", "§ spare: z.int().default(0),"},
			{"decisions.ts", "{ seats }", "{ seats, spare: 1 }"},
			{"decisions.ts", "e.data.seats", "§ + e.data.spare"},
			{"catalog.ts", "set(e.data)", "set({ seats: e.data.seats + e.data.spare })"},

			{"events.ts", "export const SeatPaid", "export const SeatAdded = eventType('SeatAdded', z.object({})); §"},
			{"decisions.ts", "import { CourseOpened,", "§ SeatAdded,"},
			{"decisions.ts", "if (seats < ", "if (seats === course.seats + 1) return [SeatAdded.new(course.stream, {})]; §"},
			{"decisions.ts", "on(SeatPaid,", "on(SeatAdded, (course) => ({ ...course, seats: course.seats + 1 })), §"},
			{"catalog.ts", "import { CourseOpened,", "§ SeatAdded,"},
			{"catalog.ts", "on(SeatReleased,", "on(SeatAdded, (tx, e) => " +
				"run(tx, builder.update(courses).set({ seats: sql`${courses.seats} + 1` }).where(isCourseOf(e)))), §"},
		},
	},
	"python": {
		folder: "courses",
		both: []sourceEdit{
			{"decisions.py", "Course(), evolve_course", `§, revision="c-1", snapshot_every=1, snapshot_codec=codec`},
			{"decisions.py", "courses = ", "import pydantic, sierradb\nadapter = pydantic.TypeAdapter(Course)\n" +
				"codec = sierradb.Codec(lambda c: adapter.dump_python(c, mode='json'), adapter.validate_python)\n§"},
		},
		next: []sourceEdit{
			{"events.py", "at: datetime", "§\n    channel: str | None = None"},
			{"events.py", `"SeatReserved", Booking`, `§, skippable=["channel"]`},
			{"routes.py", "datetime.now(UTC)", `§, "web"`},

			{"events.py", "class Size:\n    seats: int", "§\n    spare: int = 0"},
			{"decisions.py", "Size(seats)", "Size(seats, spare=1)"},
			{"decisions.py", "seats=e.data.seats", "§ + e.data.spare"},
			{"catalog.py", "seats = e.data.seats", "§ + e.data.spare"},

			{"events.py", "SeatPaid =", "@dataclass\nclass Addition: pass\nSeatAdded = EventType('SeatAdded', Addition)\n§"},
			{"decisions.py", "from .events import (", "§ SeatAdded, Addition,"},
			{"decisions.py", "if seats < ",
				"if seats == self.seats + 1: return [SeatAdded.new(self.stream, Addition())]\n        §"},
			{"decisions.py", "on(SeatPaid,", "on(SeatAdded, lambda c, e: replace(c, seats=c.seats + 1)), §"},
			{"catalog.py", "from .events import (", "§ SeatAdded,"},
			{"catalog.py", "def take_seat(", "def add_seat(session, e): session.get_one(CourseRow, id_of(e)).seats += 1\n§"},
			{"catalog.py", "on(SeatReleased,", "on(SeatAdded, add_seat), §"},
		},
	},
	"java": {
		folder: "src/main/java/courses",
		both: []sourceEdit{
			{"Course.java", "NONE, EVOLVER)", `§.snapshots("c-1", 1, sierradb.client.jackson.Codecs.codecOf(Course.class))`},
		},
		next: []sourceEdit{
			{"Events.java", "Instant at", "§, java.util.Optional<String> channel"},
			{"Events.java", "codecOf(Booking.class))", `§.skippable("channel")`},
			{"Routes.java", "Instant.now()", `§, java.util.Optional.of("web")`},

			{"Events.java", "Size(int seats", "§, java.util.Optional<Integer> spare"},
			{"Course.java", "Size(newSeats", "§, java.util.Optional.of(1)"},
			{"Course.java", "c.title, e.data().seats()", "§ + e.data().spare().orElse(0)"},
			{"Catalog.java", `id = ?", e.data().seats()`, "§ + e.data().spare().orElse(0)"},

			{"Events.java", "record Departure()", `record Addition() {}
				static final EventType<Addition> SEAT_ADDED = EventType.of("SeatAdded", codecOf(Addition.class)); §`},
			{"Course.java", "if (newSeats < ",
				"if (newSeats == seats + 1) return List.of(Events.SEAT_ADDED.of(stream, new Events.Addition())); §"},
			{"Course.java", ".on(SEAT_PAID,",
				".on(Events.SEAT_ADDED, (c, e) -> new Course(c.stream, c.title, c.seats + 1, c.cents, c.taken))§"},
			{"Catalog.java", ".on(SEAT_RELEASED,",
				`.on(Events.SEAT_ADDED, (sql, e) -> change(sql, e, "UPDATE courses SET seats = seats + 1 WHERE id = ?"))§`},
		},
	},
}

// buildReleases builds two successive releases of an example service.
func buildReleases(t *testing.T, language string) (old, next exampleProgram) {
	edits := exampleReleases[language]
	build := func(steps ...[]sourceEdit) exampleProgram {
		dir := copyExample(t, language)
		for _, step := range steps {
			editSource(t, filepath.Join(dir, edits.folder), step...)
		}
		return buildExampleIn(t, language, dir)
	}
	return build(edits.both), build(edits.both, edits.next)
}

// copyExample copies the source of a service, without its libraries and what an earlier start has left.
func copyExample(t *testing.T, language string) string {
	from, err := filepath.Abs(exampleSource(t, language))
	if err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(from)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, entry := range entries {
		original, copied := filepath.Join(from, entry.Name()), filepath.Join(dir, entry.Name())
		switch name := entry.Name(); {
		case name == "node_modules":
			err = os.Symlink(original, copied)
		case !entry.IsDir():
			err = os.WriteFile(copied, []byte(e2e.ReadPage(t, original)), 0o600)
		case name == "src" || name == "courses":
			err = os.CopyFS(copied, os.DirFS(original))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if language == "go" {
		editSource(t, dir, sourceEdit{"go.mod", "../..", strconv.Quote(filepath.Join(from, "../.."))})
	}
	return dir
}

func editSource(t *testing.T, dir string, edits ...sourceEdit) {
	for _, e := range edits {
		path := filepath.Join(dir, e.file)
		source := e2e.ReadPage(t, path)
		if !strings.Contains(source, e.text) {
			t.Fatalf("%s lacks the text %q: fit exampleReleases to the example", e.file, e.text)
		}
		source = strings.ReplaceAll(source, e.text, strings.ReplaceAll(e.replacement, "§", e.text))
		if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
