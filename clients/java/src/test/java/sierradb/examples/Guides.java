package sierradb.examples;

import static java.nio.charset.StandardCharsets.UTF_8;
import static sierradb.client.jackson.Codecs.codecOf;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import sierradb.client.Event;
import sierradb.client.EventType;
import sierradb.client.GroupSettings;
import sierradb.client.JobHandler;
import sierradb.client.NewEvent;
import sierradb.client.Options;
import sierradb.client.Page;
import sierradb.client.Pages;
import sierradb.client.Position;
import sierradb.client.Query;
import sierradb.client.Selection;
import sierradb.client.SierraDB;
import sierradb.client.StreamId;

/** The listings of docs/guides. */
public final class Guides {
    record Order(String email) { }

    static final EventType<Order> PLACED = EventType.of("Placed", codecOf(Order.class));
    static final EventType<Order> CONFIRMED = EventType.of("Confirmed", codecOf(Order.class));

    record Seat(String course, String student) { }

    static final EventType<Seat> JOINED = EventType.of("Joined", codecOf(Seat.class))
            .tags(seat -> List.of("course:" + seat.course(), "student:" + seat.student()));

    private static final byte[] SECRET = "a secret of the application".getBytes(UTF_8);

    private Guides() {
    }

    static SierraDB connect(String url) throws IOException {
        return SierraDB.connect(url, Options.defaults()
                .login("app", Files.readString(Path.of("app.password")).strip())
                .tlsCa(Path.of("ca.crt")));
    }

    static void follow(SierraDB db) {
        db.append(PLACED.of("order-1", new Order("ada@example.com")));

        Selection orders = Selection.all().prefixes("order-").untilEnd();
        try (Pages pages = db.pages(orders, Position.START)) {
            for (Page page : pages) {
                for (Event e : page.events()) {
                    System.out.println(e.stream() + " " + e.version() + " " + e.name());
                }
            }
        }
    }

    /** A real mail service would drop a second mail with the same key. */
    static void sendMail(String address, UUID key) {
        System.out.println("mail to " + address);
    }

    static void work(SierraDB db) {
        JobHandler confirm = JobHandler.of().on(PLACED, (job, e) -> {
            sendMail(e.data().email(), job.idempotencyKey());
            db.once(job).append(CONFIRMED.of(e.event().stream(), e.data()));
        });
        GroupSettings settings = GroupSettings.defaults().prefix("order-").names(confirm.names());
        db.group("mail").create(settings, Position.START).workUntilEnd(confirm);
    }

    static void join(SierraDB db, String course, String student) {
        Query query = Query.all().prefixes("{school}")
                .tags("course:" + course).or().tags("student:" + student);
        db.decide("{school}", query, events -> {
            List<Seat> seats = events.stream().map(JOINED::read).toList();
            if (seats.contains(new Seat(course, student))) {
                return List.of();
            }
            if (seats.stream().filter(seat -> seat.course().equals(course)).count() >= 2) {
                throw new IllegalStateException("the course is full");
            }
            if (seats.stream().filter(seat -> seat.student().equals(student)).count() >= 3) {
                throw new IllegalStateException("three courses are the limit");
            }
            return List.of(JOINED.of("{school}course-" + course, new Seat(course, student)));
        });
    }

    static void forget(SierraDB db) throws InterruptedException {
        db.forget(StreamId.of("customer-7"), Duration.ofMinutes(10));

        db.read("customer-7").forEach(e -> System.out.println(e.version() + " " + e.name()));
    }

    static String place(SierraDB db, UUID request, String email) throws GeneralSecurityException {
        String order = "order-" + request;
        Mac mac = Mac.getInstance("HmacSHA256");
        mac.init(new SecretKeySpec(SECRET, "HmacSHA256"));
        byte[] content = mac.doFinal(("POST /orders " + email).getBytes(UTF_8));
        db.once(request).withContent(content).append(PLACED.of(order, new Order(email)));
        return order;
    }

    static void placeTwice(SierraDB db) throws GeneralSecurityException {
        UUID request = UUID.randomUUID();
        place(db, request, "bob@example.com");
        db.read(place(db, request, "bob@example.com")).forEach(e -> System.out.println(e.version() + " " + e.name()));
    }

    /** Runs all listings on the empty store at a URL. The working directory must have ca.crt and app.password. */
    public static void main(String[] args) throws IOException, InterruptedException, GeneralSecurityException {
        try (SierraDB db = connect(args[0])) {
            follow(db);
            work(db);
            for (String student : List.of("ann", "bob", "ann", "cy")) {
                try {
                    join(db, "pottery", student);
                    System.out.println(student + " has a seat");
                } catch (IllegalStateException why) {
                    System.out.println(student + " is refused: " + why.getMessage());
                }
            }
            db.append(NewEvent.of("customer-7", "Registered", "{\"name\":\"Alice\"}"));
            forget(db);
            placeTwice(db);
        }
    }
}
