package courses;

import static courses.Events.COURSE;
import static courses.Events.CUSTOMER;
import static courses.Events.CUSTOMERS;
import static courses.Input.idInPath;
import static java.nio.charset.StandardCharsets.UTF_8;

import courses.Catalog.CourseRow;
import courses.Catalog.CustomerRow;
import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.sql.SQLException;
import java.time.Instant;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.springframework.http.HttpStatus;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.DeleteMapping;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PatchMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.ResponseStatus;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.server.ResponseStatusException;
import sierradb.client.Aggregate;
import sierradb.client.Loaded;
import sierradb.client.Once;
import sierradb.client.Query;
import sierradb.client.SierraDB;
import sierradb.client.WrongVersionException;

/** The routes. Authorization belongs before them, in a filter of Spring Security. */
@RestController
final class Routes {
    private static final Pattern ASCII_CAPITALS = Pattern.compile("[A-Z]+");

    private final SierraDB db;
    private final Catalog catalog;
    private final SecretKeySpec secret;

    record Created(UUID id) {
    }

    Routes(SierraDB db, Catalog catalog, Settings settings) {
        this.db = db;
        this.catalog = catalog;
        secret = new SecretKeySpec(settings.secret().getBytes(UTF_8), "HmacSHA256");
    }

    @PostMapping("/courses")
    @ResponseStatus(HttpStatus.CREATED)
    Created openCourse(HttpServletRequest request) throws IOException {
        Input in = Input.of(request);
        var offer = new Events.Offer(in.text("title"), seatsOf(in), in.number("cents", 0, 100_000_000));
        String stream = COURSE + in.key();
        once(in).decideStream(stream, Course.AGGREGATE, course -> course.open(stream, offer));
        return new Created(in.key());
    }

    @GetMapping("/courses")
    List<CourseRow> listCourses() throws SQLException, InterruptedException {
        return catalog.courses();
    }

    @GetMapping("/courses/{id}")
    ResponseEntity<CourseRow> showCourse(@PathVariable String id) {
        Loaded<Course> loaded = db.load(COURSE + idInPath(id), Course.AGGREGATE);
        Course c = loaded.state();
        c.checkExists();
        return ResponseEntity.ok().eTag(Long.toString(loaded.version().orElseThrow()))
                .body(new CourseRow(idInPath(id).toString(), c.title(), c.seats(), c.cents(), c.taken().size()));
    }

    @PatchMapping("/courses/{id}")
    @ResponseStatus(HttpStatus.NO_CONTENT)
    void resizeCourse(@PathVariable String id, HttpServletRequest request) throws IOException {
        String stream = COURSE + idInPath(id);
        int seats = seatsOf(Input.of(request));
        // A proxy that compresses makes an ETag weak.
        List<String> etags = Collections.list(request.getHeaders("If-Match")).stream()
                .flatMap(line -> Stream.of(line.split(","))).map(etag -> etag.strip().replaceFirst("^W/", "")).toList();
        if (etags.isEmpty()) {
            String remedy = "send the ETag of the course as If-Match";
            throw new ResponseStatusException(HttpStatus.PRECONDITION_REQUIRED, remedy);
        }
        long version = db.version(stream).orElseThrow(() -> notFound("course"));
        if (!etags.contains("\"" + version + "\"") && !etags.contains("*")) {
            throw changed();
        }
        Aggregate<Course> wanted = etags.contains("*") ? Course.AGGREGATE : Course.AGGREGATE.at(version);
        try {
            db.decideStream(stream, wanted, course -> course.resize(seats));
        } catch (WrongVersionException e) {
            throw changed();
        }
    }

    @PostMapping("/courses/{id}/reservations")
    @ResponseStatus(HttpStatus.CREATED)
    Created reserveSeat(@PathVariable String id, HttpServletRequest request) throws IOException {
        String stream = COURSE + idInPath(id);
        Input in = Input.of(request);
        var booking = new Events.Booking(in.key(), in.id("customer"), Instant.now());
        boolean isRegistered = db.load(CUSTOMER + booking.customer(), Customers.IS_REGISTERED).state();
        // The decision refuses an unknown customer, because there a repeat of a stored request still succeeds.
        once(in).decideStream(stream, Course.AGGREGATE, course -> course.reserve(booking, isRegistered));
        return new Created(in.key());
    }

    @PostMapping("/courses/{id}/reservations/{reservation}/payment")
    @ResponseStatus(HttpStatus.NO_CONTENT)
    void paySeat(@PathVariable String id, @PathVariable String reservation, HttpServletRequest request)
            throws IOException {
        UUID seat = idInPath(reservation);
        once(Input.of(request)).decideStream(COURSE + idInPath(id), Course.AGGREGATE, course -> course.pay(seat));
    }

    @PostMapping("/customers")
    @ResponseStatus(HttpStatus.CREATED)
    Created registerCustomer(HttpServletRequest request) throws IOException {
        Input in = Input.of(request);
        var contact = new Events.Contact(in.text("name"), in.email("email"));
        String address = ASCII_CAPITALS.matcher(contact.email().strip()) // only those, as in any language
                .replaceAll(letters -> letters.group().toLowerCase(Locale.ROOT));
        String tag = "email:" + keyedHash(address.getBytes(UTF_8));
        try {
            once(in).decide(CUSTOMERS, Query.all().prefixes(CUSTOMERS).tags(tag),
                    sameAddress -> Customers.register(sameAddress, CUSTOMER + in.key(), contact, tag));
        } catch (WrongVersionException e) {
            // The request is a repeat, and its customer was forgotten meanwhile.
        }
        return new Created(in.key());
    }

    @GetMapping("/customers/{id}")
    CustomerRow showCustomer(@PathVariable String id) throws SQLException, InterruptedException {
        return catalog.customer(idInPath(id)).orElseThrow(() -> notFound("customer"));
    }

    @DeleteMapping("/customers/{id}")
    @ResponseStatus(HttpStatus.ACCEPTED)
    void removeCustomer(@PathVariable String id) {
        if (db.version(CUSTOMER + idInPath(id)).isEmpty()) {
            throw notFound("customer");
        }
        String stream = Events.DEPARTURE + idInPath(id);
        db.decideStream(stream, earlier ->
                earlier.isEmpty() ? List.of(Events.CUSTOMER_LEFT.of(stream, new Events.Departure())) : List.of());
    }

    /** Stores the events of a request one time, however often it comes, and refuses its key for another request. */
    private Once once(Input in) {
        byte[] path = (in.request().getRequestURI() + "\n").getBytes(UTF_8);
        return db.once(in.key()).withContent(keyedHash(path, in.body()));
    }

    /** Without the key, nobody can test a guess against what stays of a forgotten customer. */
    private String keyedHash(byte[]... parts) {
        try {
            Mac mac = Mac.getInstance(secret.getAlgorithm());
            mac.init(secret);
            Stream.of(parts).forEach(mac::update);
            return HexFormat.of().formatHex(mac.doFinal());
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("every Java platform must have HmacSHA256", e);
        }
    }

    private static int seatsOf(Input in) {
        return in.number("seats", 1, 10_000);
    }

    private static ResponseStatusException changed() {
        return new ResponseStatusException(HttpStatus.PRECONDITION_FAILED, "the course has changed");
    }

    private static Refusal notFound(String what) {
        return new Refusal(Refusal.Reason.NOT_FOUND, "there is no such " + what);
    }
}
