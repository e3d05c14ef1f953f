package sierradb.examples;

import static java.nio.charset.StandardCharsets.UTF_8;
import static sierradb.client.jackson.Codecs.codecOf;

import java.io.PrintStream;
import java.security.GeneralSecurityException;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.UUID;
import java.util.stream.Stream;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import sierradb.client.Aggregate;
import sierradb.client.EventType;
import sierradb.client.Evolver;
import sierradb.client.Expected;
import sierradb.client.NewEvent;
import sierradb.client.Query;
import sierradb.client.SierraDB;

/** The code of aggregates.md and recipes.md in docs/guides. */
public final class Recipes {
    private static final byte[] SECRET = "a secret of the application".getBytes(UTF_8);
    private static final EventType<Move> MOVED = EventType.of("Moved", codecOf(Move.class));
    private static final EventType<Name> REGISTERED = EventType.of("Registered", codecOf(Name.class))
            .schema(2).upcaster(1, codecOf(WholeName.class), WholeName::split);
    private static final EventType<Contact> CONTACT_GIVEN = EventType.of("ContactGiven", codecOf(Contact.class));
    private static final Aggregate<Integer> BALANCE =
            new Aggregate<>(() -> 0, Evolver.<Integer>of().on(MOVED, (balance, e) -> balance + e.data().amount()))
                    .snapshots("balance-1", 100, codecOf(Integer.class));

    record Move(int amount) {
    }

    record Name(String first, String last) {
    }

    record WholeName(String name) {
        Name split() {
            String[] parts = name.split(" ", 2);
            return new Name(parts[0], parts.length > 1 ? parts[1] : "");
        }
    }

    record Contact(String email) {
    }

    private Recipes() {
    }

    static void withdraw(SierraDB db, String account, int amount, UUID request) {
        db.once(request).decideStream(account, BALANCE, balance -> {
            if (balance < amount) {
                throw new IllegalStateException("the balance is too low");
            }
            return List.of(MOVED.of(account, new Move(-amount)));
        });
    }

    static boolean sell(SierraDB db, String order, int... seats) {
        String[] tags = Arrays.stream(seats).mapToObj(seat -> "seat:" + seat).toArray(String[]::new);
        Query anySeat = new Query(List.of("{hall}"),
                Stream.of(tags).map(tag -> new Query.Item(List.of(), List.of(tag))).toList());
        NewEvent sold = NewEvent.of("{hall}order-" + order, "Sold").tags(tags);
        return db.decide("{hall}", anySeat, taken -> taken.isEmpty() ? List.of(sold) : List.of()).isPresent();
    }

    static boolean register(SierraDB db, int user, String email) throws GeneralSecurityException {
        Mac mac = Mac.getInstance("HmacSHA256");
        mac.init(new SecretKeySpec(SECRET, "HmacSHA256"));
        String tag = "email:" + HexFormat.of().formatHex(mac.doFinal(email.toLowerCase(Locale.ROOT).getBytes(UTF_8)));
        List<NewEvent> events = List.of(NewEvent.of("{trials}user-" + user, "TrialStarted").tags(tag),
                CONTACT_GIVEN.of("{trials}personal-" + user, new Contact(email)).expected(Expected.EMPTY));
        Query sameAddress = Query.all().prefixes("{trials}user-").tags(tag);
        return db.decide("{trials}", sameAddress, earlier -> earlier.isEmpty() ? events : List.of()).isPresent();
    }

    static void deletePersonalData(SierraDB db, int user) {
        db.delete("{trials}personal-" + user);
    }

    /** Runs all recipes on an empty store. */
    public static void run(SierraDB db, PrintStream out) throws GeneralSecurityException {
        db.append(MOVED.of("account-1", new Move(100)));
        UUID request = UUID.randomUUID();
        withdraw(db, "account-1", 30, request);
        withdraw(db, "account-1", 30, request);
        out.println("balance after a repeated request: " + db.load("account-1", BALANCE).state());

        db.append(NewEvent.of("person-1", "Registered", "{\"name\":\"Ada Lovelace\"}"));
        db.append(REGISTERED.of("person-2", new Name("Grace", "Hopper")));
        Stream.of("person-1", "person-2").flatMap(db::read).map(REGISTERED::read)
                .forEach(name -> out.println("last name: " + name.last()));

        out.println("order a: " + (sell(db, "a", 1, 2) ? "sold" : "refused"));
        out.println("order b: " + (sell(db, "b", 2, 3) ? "sold" : "refused"));
        out.println("order c: " + (sell(db, "c", 3, 4) ? "sold" : "refused"));

        out.println("user 1: " + (register(db, 1, "ada@example.com") ? "registered" : "refused"));
        deletePersonalData(db, 1);
        out.println("events with personal data: " + db.read("{trials}personal-1").count());
        out.println("user 2: " + (register(db, 2, "Ada@example.com") ? "registered" : "refused"));
    }
}
