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
    private final boolean spreads;
    private InetAddress lastFailed; // guarded by this, as is chosen
    private InetAddress chosen; // by a client that spreads; it stays first when the name gets further addresses

    Host(Address address, Resolver resolver) {
        this(address, resolver, false);
    }

    Host(Address address, Resolver resolver, boolean spreads) {
        this.spreads = spreads;
        this.address = address;
        this.resolver = resolver;
    }

    Address address() {
        return address;
    }

    /** Returns the IP addresses. The one that has failed last comes last, since it may accept connections and hang. */
    List<InetAddress> resolve() throws UnknownHostException {
        List<InetAddress> all = new ArrayList<>(List.of(resolver.resolve(address.host())));
        if (spreads) {
            all.sort(Spread.order(InetAddress::getHostAddress));
        }
        synchronized (this) {
            Collections.rotate(all, -(all.contains(chosen) ? all.indexOf(chosen) : all.indexOf(lastFailed) + 1));
            chosen = spreads ? all.get(0) : null;
        }
        return all;
    }

    synchronized void noteFailure(InetAddress ip) {
        if (chosen == null || chosen.equals(ip)) {
            lastFailed = ip;
            chosen = null;
        }
    }
}
