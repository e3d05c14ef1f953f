package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Checks that a checkpoint has passed no event which a read model wants. docs/internals/positions.md has the rules. The
 * checkpoint of an exhaustive model lists the types of which it has skipped no event. Any other has only a digest of
 * its filter, so the client asks a node which smaller filter would fit.
 */
final class FilterChange {
    private static final int TRIES_MAX = 300;
    private static final String REBUILD = "rebuild it under a new name";

    private final String model;
    private final Projection projection;
    private final Map<String, Optional<List<String>>> gainedByForm = new ConcurrentHashMap<>();
    private final Map<List<String>, Position> searched = new ConcurrentHashMap<>(); // the names have no event before

    /**
     * A checkpoint from which this instance may go on.
     *
     * @param position as the filter of the model takes it
     * @param types hashes
     * @param digest of a filter with names, while an exhaustive model keeps that form
     */
    record Checked(String stored, Position position, Set<String> types, String digest) {
    }

    FilterChange(String model, Projection projection) {
        this.model = model;
        this.projection = projection;
    }

    /**
     * Throws INVALIDARG with the remedy unless the model may go on from a checkpoint.
     *
     * @param via has the connections, the partitions and the patience of the caller
     */
    Checked check(String stored, Backlog via) {
        boolean listed = stored.startsWith(Position.TYPES);
        if (listed && !projection.isExhaustive()) {
            throw refusal("has the checkpoint of an exhaustive model: remove ignoreOthers, or " + REBUILD);
        }
        Position position = Position.parse(stored);
        String digest = position.digest();
        String form = listed ? Position.TYPES + digest : digest;
        if (!gainedByForm.containsKey(form)) {
            gainedByForm.put(form, digest.isEmpty() ? Optional.of(List.of()) : findGained(position, listed, via));
        }
        List<String> found = gainedByForm.get(form).orElseThrow(
                () -> refusal("has a filter that has changed since its checkpoint was stored: " + REBUILD));
        Set<String> types = listed
                ? Stream.of(stored.split(" ")[1].split(",")).filter(hash -> !hash.isEmpty()).collect(Collectors.toSet())
                : hashesOf(projection.typeNames().stream().filter(name -> !found.contains(name)));
        List<String> gained = projection.typeNames().stream().filter(name -> !types.contains(hashOf(name))).toList();
        if (!gained.isEmpty()) {
            checkGained(gained, position, via);
        }
        return listed || !projection.isExhaustive() ? new Checked(stored, position, types, "")
                : new Checked(stored, position.refilter(), types, digest);
    }

    /** Returns the checkpoint after a batch. */
    Checked after(Checked before, List<Event> events, Position position) {
        if (!projection.isExhaustive()) {
            return new Checked(position.toString(), position, Set.of(), "");
        }
        Set<String> handled = hashesOf(projection.typeNames().stream());
        Set<String> met = hashesOf(events.stream().map(Event::name).distinct());
        if (!before.digest.isEmpty() && met.stream().filter(handled::contains).allMatch(before.types::contains)) {
            // A release that ignores other types can still go on from this form.
            String stored = Places.withDigest(position.toString(), before.digest);
            return new Checked(stored, position, before.types, before.digest);
        }
        Set<String> types = new TreeSet<>(before.types);
        types.removeAll(met); // a type that only other instances handle stays until this one skips it
        types.addAll(handled);
        return new Checked(Position.TYPES + String.join(",", types) + " " + position, position, types, "");
    }

    private void checkGained(List<String> gained, Position position, Backlog via) {
        String change = "has gained " + String.join(", ", gained) + ", and its checkpoint has passed ";
        Position plain = position.refilter();
        Position start = searched.getOrDefault(gained, Position.START);
        Optional<Event> passed = start.equals(plain) ? Optional.empty() : firstEvent(gained, start, plain, via);
        if (passed.isPresent()) {
            throw refusal(change + ModelRunner.describe(passed.get())
                    + ", and has skipped that or another of its type: " + REBUILD);
        }
        searched.put(gained, plain);
        if (!projection.isExhaustive()) {
            // The statement changes nothing once an old instance has moved the checkpoint, perhaps past such an event.
            throw refusal(change + "no such event. To keep its tables, remove ignoreOthers, or stop its old instances, "
                    + "and run: UPDATE " + Checkpoint.TABLE + " SET position = '" + plain + "' WHERE name = '" + model
                    + "' AND position = '" + position + "'");
        }
    }

    /** Returns the names without which the filter fits a position. */
    private Optional<List<String>> findGained(Position position, boolean listed, Backlog via) {
        if (via.fits(listed ? projection.filter() : projection.filterWithout(List.of()), position)) {
            return Optional.of(List.of());
        }
        List<String> names = listed ? List.of() : projection.typeNames();
        List<String> unused = new ArrayList<>(names); // only a name without an earlier event needs no rebuild
        while (!unused.isEmpty()) {
            Optional<Event> first = firstEvent(unused, Position.START, position.refilter(), via);
            if (first.isEmpty()) {
                break;
            }
            unused.remove(first.get().name());
        }
        return Stream.concat(subsetsOf(unused), subsetsOf(names))
                .filter(gained -> via.fits(projection.filterWithout(gained), position)).findFirst();
    }

    private Optional<Event> firstEvent(List<String> names, Position start, Position end, Backlog via) {
        Query only = new Query(projection.filter().prefixes(), List.of()).names(names);
        return via.until(end, only, projection::selects).search(start);
    }

    private SierraException refusal(String text) {
        return SierraException.invalid("the read model " + model + " " + text);
    }

    /** Returns the smallest subsets of some sorted names. */
    private static Stream<List<String>> subsetsOf(List<String> names) {
        List<List<String>> subsets = new ArrayList<>(List.of(List.of()));
        for (int i = 0; i < subsets.size() && subsets.size() <= TRIES_MAX; i++) {
            List<String> smaller = subsets.get(i);
            int next = smaller.isEmpty() ? 0 : names.indexOf(smaller.get(smaller.size() - 1)) + 1;
            for (String name : names.subList(next, names.size())) {
                subsets.add(Stream.concat(smaller.stream(), Stream.of(name)).toList());
            }
        }
        return subsets.stream().skip(1).limit(TRIES_MAX);
    }

    private static Set<String> hashesOf(Stream<String> names) {
        return names.map(FilterChange::hashOf).collect(Collectors.toSet());
    }

    private static String hashOf(String name) {
        return Sha256.hex(4, name.getBytes(UTF_8));
    }
}
