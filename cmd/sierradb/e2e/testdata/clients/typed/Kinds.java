import static java.nio.charset.StandardCharsets.UTF_8;
import static sierradb.client.jackson.Codecs.codecOf;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.io.IOException;
import java.io.PrintStream;
import java.math.BigDecimal;
import java.time.Instant;
import java.time.LocalDate;
import java.time.OffsetDateTime;
import java.time.ZoneOffset;
import java.util.HexFormat;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import sierradb.client.Event;
import sierradb.client.EventType;
import sierradb.client.NewEvent;

/** The program of event_kinds_test.go in Java. */
public final class Kinds {
    enum Room { @JsonProperty("single") SINGLE, @JsonProperty("double") DOUBLE }

    record Sample(Room room, LocalDate day, long graceMillis, OffsetDateTime at, byte[] photo, Set<String> labels,
            Optional<String> note, BigDecimal amount, long count) {
    }

    static final EventType<Sample> SAMPLED = EventType.of("S", codecOf(Sample.class));

    static String write(String line) {
        String[] w = Stream.of(line.split(" ")).map(word -> word.equals("-") ? "" : word).toArray(String[]::new);
        ZoneOffset offset = ZoneOffset.ofTotalSeconds(60 * Integer.parseInt(w[4]));
        return SAMPLED.of("s", new Sample(Room.valueOf(w[0].toUpperCase(Locale.ROOT)),
                LocalDate.ofEpochDay(Long.parseLong(w[1])), Long.parseLong(w[2]),
                Instant.ofEpochMilli(Long.parseLong(w[3])).atOffset(offset), HexFormat.of().parseHex(w[5]),
                w[6].isEmpty() ? Set.of() : Set.of(w[6].split(",")), Optional.of(w[7]).filter(note -> !note.isEmpty()),
                new BigDecimal(w[8]), Long.parseLong(w[9]))).text();
    }

    static String read(String payload) {
        Sample s = SAMPLED.read(Event.given(NewEvent.of("s", "S", payload)).get(0));
        return Stream.of(s.room().name().toLowerCase(Locale.ROOT), s.day().toEpochDay(), s.graceMillis(),
                s.at().toInstant().toEpochMilli(), s.at().getOffset().getTotalSeconds() / 60,
                HexFormat.of().formatHex(s.photo()), String.join(",", new TreeSet<>(s.labels())), s.note().orElse(""),
                s.amount().toPlainString(), s.count())
                .map(word -> word.equals("") ? "-" : word.toString()).collect(Collectors.joining(" "));
    }

    public static void main(String[] args) throws IOException {
        new String(System.in.readAllBytes(), UTF_8).lines().map(args[0].equals("write") ? Kinds::write : Kinds::read)
                .forEach(new PrintStream(System.out, true, UTF_8)::println);
    }
}
