package sierradb.client.testing;

import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import sierradb.client.SierraDB;

/**
 * Gives the tests of JUnit 5 and later a {@link TemporaryServer}, or a {@link SierraDB} client of it, as a
 * parameter. Each test gets a new server, which its {@code BeforeEach} and {@code AfterEach} methods share. If a
 * constructor or a {@code BeforeAll} method has such a parameter, all tests of the class share one server.
 *
 * <pre>
 * &#64;ExtendWith(SierraDBExtension.class)
 * class CartTest {
 *     &#64;Test
 *     void beginsEmpty(SierraDB db) {
 *         assertEquals(0, db.read("cart-1").count());
 *     }
 * }
 * </pre>
 */
public final class SierraDBExtension implements ParameterResolver, AfterEachCallback, AfterAllCallback {
    private static final ExtensionContext.Namespace NAMESPACE =
            ExtensionContext.Namespace.create(SierraDBExtension.class);

    private final String[] flags;

    /** Starts servers with the default settings. */
    public SierraDBExtension() {
        this(new String[0]);
    }

    private SierraDBExtension(String[] flags) {
        this.flags = flags;
    }

    /** Returns an extension, for a static field with {@code RegisterExtension}, whose servers get further arguments. */
    public static SierraDBExtension withFlags(String... flags) {
        return new SierraDBExtension(flags.clone());
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        Class<?> type = parameter.getParameter().getType();
        return type == SierraDB.class || type == TemporaryServer.class;
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        TemporaryServer server = serverOf(context);
        return parameter.getParameter().getType() == SierraDB.class ? server.connect() : server;
    }

    @Override
    public void afterEach(ExtensionContext context) {
        stop(context);
    }

    @Override
    public void afterAll(ExtensionContext context) {
        stop(context);
    }

    private TemporaryServer serverOf(ExtensionContext context) {
        synchronized (context) { // tests that run in parallel construct their instances in the context of the class
            ExtensionContext.Store store = context.getStore(NAMESPACE);
            TemporaryServer server = store.get(TemporaryServer.class, TemporaryServer.class);
            if (server == null) {
                server = TemporaryServer.start(flags);
                store.put(TemporaryServer.class, server);
            }
            return server;
        }
    }

    /** Stops the server that was started in a context. The store of a test removes nothing from that of its class. */
    private static void stop(ExtensionContext context) {
        TemporaryServer server = context.getStore(NAMESPACE).remove(TemporaryServer.class, TemporaryServer.class);
        if (server != null) {
            server.close();
        }
    }
}
