import java.io.FileInputStream;
import java.net.URI;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.params.ClientKillParams;

/** Jedis logs in by each URL among the arguments, appends, and lists and kills a connection. */
public class JedisLogin {
    static void trust(String file) throws Exception {
        var store = KeyStore.getInstance(KeyStore.getDefaultType());
        store.load(null, null);
        try (var in = new FileInputStream(file)) {
            store.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(in));
        }
        var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        trust.init(store);
        var context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        SSLContext.setDefault(context);
    }

    public static void main(String[] urls) throws Exception {
        trust(System.getenv("CA"));
        for (String url : urls) {
            try (var admin = new Jedis(URI.create(url), 30_000); var other = new Jedis(URI.create(url), 30_000)) {
                other.sendCommand(() -> "EAPPEND".getBytes(), "logins", "Made");
                String id = Long.toString(other.clientId());
                var found = Pattern.compile("(?m)^id=" + id + " .* user=(\\S+)").matcher(admin.clientList());
                if (!found.find() || admin.clientKill(new ClientKillParams().id(id)) != 1) {
                    throw new AssertionError("connection " + id + " was not listed and killed");
                }
                System.out.println(found.group(1));
            }
        }
    }
}
