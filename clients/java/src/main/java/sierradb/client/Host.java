package sierradb.client;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** A node as the program has named it, and the order in which connections try the IP addresses of that name. */
final class Host {
    /** Returns the IP addresses of a host name. */
    interface Resolver {
        InetAddress[] resolve(String name) throws UnknownHostException;
    }

    private final Address address;
    private final Resolver resolver;
    private volatile InetAddress lastFailed;

    Host(Address address, Resolver resolver) {
        this.address = address;
        this.resolver = resolver;
    }

    Address address() {
        return address;
    }

    /** Returns the IP addresses. The one that has failed last comes last, since it may accept connections and hang. */
    List<InetAddress> resolve() throws UnknownHostException {
        List<InetAddress> all = new ArrayList<>(List.of(resolver.resolve(address.host())));
        Collections.rotate(all, -(all.indexOf(lastFailed) + 1));
        return all;
    }

    void noteFailure(InetAddress ip) {
        lastFailed = ip;
    }
}
