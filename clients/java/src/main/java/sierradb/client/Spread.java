package sierradb.client;

import java.net.InetAddress;
import java.util.Comparator;
import java.util.List;
import java.util.UUID;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The option spread=true of a URL: a random order of the nodes, which is the same for all clients of the process. */
final class Spread {
    private static final UUID SEED = UUID.randomUUID();
    private static final Pattern QUERY = Pattern.compile("\\?([^\\s,]*)");

    private Spread() {
    }

    static boolean isIn(String addresses) {
        return optionsIn(addresses).anyMatch(option -> option.matches("(?i)spread=(true|1)"));
    }

    static boolean hasOtherOptions(String addresses) {
        return optionsIn(addresses).anyMatch(option -> !option.matches("(?i)spread=(true|1|false|0)"));
    }

    private static Stream<String> optionsIn(String addresses) {
        return QUERY.matcher(addresses).results().flatMap(query -> Stream.of(query.group(1).split("&")));
    }

    /** Returns the nodes in the order in which a client tries them. */
    static List<Host> hostsOf(String addresses, Options options) {
        boolean spreads = isIn(addresses);
        Stream<Address> all = Address.parseAll(addresses).stream();
        return (spreads ? all.sorted(order(Address::toString)) : all)
                .map(address -> new Host(options.applyTo(address), InetAddress::getAllByName, spreads)).toList();
    }

    static <T> Comparator<T> order(Function<T, String> textOf) {
        return Comparator.comparing(address -> Route.keyOf(SEED + textOf.apply(address)));
    }
}
