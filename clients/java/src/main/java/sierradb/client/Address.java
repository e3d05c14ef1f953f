package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.InetAddress;
import java.net.URLDecoder;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** A node and how to log in to it. The rules for parsing, which all clients share, are in clients/cases/README.md. */
record Address(String host, int port, String user, String password, boolean tls) {
    private static final int DEFAULT_PORT = 9090;
    private static final int URL_PORT = 6379;
    // The password before the first host may contain commas.
    private static final Pattern FIRST = Pattern.compile("\\s*(\\w+://)?([^/?\\s]*@)?");
    private static final Pattern PART = Pattern.compile("(\\w+://)?([^/?]*@)?(.*)");
    private static final Pattern BRACKETS = Pattern.compile("\\[([^]]*)](?::(.*))?");
    private static final String OCTET = "(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)";
    private static final Pattern IPV4 = Pattern.compile(OCTET + "(\\." + OCTET + "){3}");
    private static final Pattern NAME = Pattern.compile("([\\w-]+\\.)*(?!\\d+\\.?$)[\\w-]+\\.?");

    static List<Address> parseAll(String typed) {
        Matcher first = FIRST.matcher(typed);
        first.lookingAt();
        String scheme = first.group(1);
        String login = first.group(2);
        String[] parts = typed.substring(first.end()).split("[\\s,]+", -1);
        List<Address> addresses = new ArrayList<>();
        for (int i = 0; i < parts.length; i++) {
            Matcher part = PART.matcher(parts[i]);
            if ((parts[i].isEmpty() && (i > 0 || scheme == null)) || !part.matches()) {
                continue;
            }
            scheme = part.group(1) == null ? scheme : part.group(1);
            login = part.group(2) == null ? login : part.group(2);
            String rest = part.group(3);
            if (rest.replaceFirst("\\?\\w+=.*", "").contains("@")) {
                throw unreadable();
            }
            try {
                addresses.add(parse(scheme, login, rest.split("\\?", -1)[0]));
            } catch (IllegalArgumentException e) {
                boolean mayBePassword = rest.contains("@")
                        || Stream.of(parts).skip(i + 1).anyMatch(p -> p.contains("@"));
                throw mayBePassword ? unreadable() : e;
            }
        }
        if (addresses.isEmpty()) {
            throw new IllegalArgumentException("no address of a node: expected host:port, or several with commas");
        }
        return addresses;
    }

    /** Returns the address that a node reports with the login and the TLS of this one, unless it is malformed. */
    Optional<Address> at(String reported) {
        try {
            Address other = parse(null, null, reported);
            return Optional.of(new Address(other.host, other.port, user, password, tls));
        } catch (IllegalArgumentException e) {
            return Optional.empty();
        }
    }

    /** Returns the host if that is an IP address. It looks no name up. */
    Optional<InetAddress> ip() {
        try {
            boolean isLiteral = host.contains(":") || IPV4.matcher(host).matches();
            return isLiteral ? Optional.of(InetAddress.getByName(host)) : Optional.empty();
        } catch (UnknownHostException e) {
            return Optional.empty();
        }
    }

    /**
     * Returns whether a connection to the reported address of another node is as safe as the one that has reached the
     * usual node at this address. Without TLS, the program may rely on a tunnel or a proxy in between, which such a
     * connection would bypass.
     *
     * @param remote where this address has led
     * @param reported the address that the usual node reports for itself
     */
    boolean allows(Address other, InetAddress remote, String reported) {
        return tls || at(reported).filter(own -> own.port == port && own.isLoopback() == other.isLoopback())
                .filter(own -> own.host.equals(host) || own.ip().equals(Optional.of(remote))).isPresent();
    }

    private boolean isLoopback() {
        return ip().filter(InetAddress::isLoopbackAddress).isPresent();
    }

    private static Address parse(String scheme, String login, String text) {
        // In a URL that lacks its host, the password stands where the port is expected.
        boolean mayBePassword = scheme != null && login == null && text.matches("[^\\[:]*:(?!\\d*(/\\d*)?$).*");
        String typed = mayBePassword ? text.replaceFirst(":.*", ":***") : text;
        boolean tls = "rediss://".equalsIgnoreCase(scheme);
        if (scheme != null && !tls && !"redis://".equalsIgnoreCase(scheme)) {
            throw wrong(typed, "host:port or redis://host:port, not " + scheme);
        }
        String[] path = text.split("/", 2);
        if (path.length == 2 && !path[1].matches("0?")) {
            throw wrong(typed, "no path: there is one database, number 0");
        }
        String[] place = splitPort(path[0]);
        int port = scheme == null ? DEFAULT_PORT : URL_PORT;
        if (!place[1].isEmpty()) {
            port = place[1].matches("\\d{1,9}") ? Integer.parseInt(place[1]) : 0;
        }
        if (port < 1 || port > 65535) {
            throw wrong(typed, "a port of 1 to 65535");
        }
        String[] credentials = login == null ? new String[] {""} : login.substring(0, login.length() - 1).split(":", 2);
        String password = credentials.length == 2 ? decode(credentials[1]) : "";
        return new Address(host(place[0], typed), port, decode(credentials[0]), password, tls);
    }

    private static String[] splitPort(String place) {
        if (place.startsWith("[")) {
            Matcher m = BRACKETS.matcher(place);
            if (!m.matches() || !isIpv6(m.group(1))) {
                throw wrong(place, "an IPv6 address in brackets, then a colon and the port, as in [::1]:9090");
            }
            return new String[] {m.group(1), Objects.requireNonNullElse(m.group(2), "")};
        }
        int colon = place.lastIndexOf(':');
        String host = place.substring(0, Math.max(colon, 0));
        String port = place.substring(colon + 1);
        if (isIpv6(host) && port.matches("\\d*")) {
            throw wrong(place, "brackets around the IPv6 address, as in [::1]:9090");
        }
        if (colon < 0 || isIpv6(place)) {
            return new String[] {place, ""};
        }
        return new String[] {host.isEmpty() && !port.isEmpty() ? "localhost" : host, port};
    }

    private static String host(String host, String typed) {
        if (!isIpv6(host) && !IPV4.matcher(host).matches() && !NAME.matcher(host).matches()) {
            throw wrong(typed, "a host: a name or an IP address");
        }
        String[] zoned = host.split("%(25(?=.))?", 2);
        return zoned[0].toLowerCase(Locale.ROOT) + (zoned.length == 2 ? "%" + zoned[1] : "");
    }

    private static boolean isIpv6(String host) {
        if (!host.matches("[\\p{XDigit}.]*:[\\p{XDigit}:.]*(%[^%]+)?")) {
            return false;
        }
        try {
            InetAddress.getByName("[" + host.split("%")[0] + "]"); // in brackets, it is parsed and never looked up
            return true;
        } catch (UnknownHostException e) {
            return false;
        }
    }

    private static String decode(String text) {
        if (Pattern.compile("%(?!\\p{XDigit}{2})").matcher(text).find()) {
            throw unreadable();
        }
        return URLDecoder.decode(text.replace("+", "%2B"), UTF_8);
    }

    private static IllegalArgumentException wrong(String typed, String expected) {
        return new IllegalArgumentException("address \"" + typed + "\": expected " + expected);
    }

    /** Quotes nothing, because any part before an at sign may be a password. */
    private static IllegalArgumentException unreadable() {
        return new IllegalArgumentException("an address with credentials can't be read: expected "
                + "redis://user:password@host:port, with / ? % and spaces in the password percent-encoded");
    }

    @Override
    public String toString() {
        return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
    }
}
