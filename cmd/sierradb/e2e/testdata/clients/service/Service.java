import java.time.Duration;
import java.util.Scanner;
import java.util.concurrent.CountDownLatch;
import sierradb.client.Expected;
import sierradb.client.NewEvent;
import sierradb.client.Options;
import sierradb.client.Page;
import sierradb.client.Position;
import sierradb.client.Selection;
import sierradb.client.SierraDB;
import sierradb.client.SierraException;
import sierradb.client.UnknownOutcomeException;
import sierradb.client.WrongVersionException;

/** The service of clients/cases/connections.json in Java. */
public final class Service {
    public static void main(String[] args) throws InterruptedException {
        SierraDB db = SierraDB.connect(args[0]);
        String stream = args[1];
        CountDownLatch finish = new CountDownLatch(1);
        db.waitForCluster(Duration.ofMinutes(1));
        new Thread(() -> {
            for (Page page : db.pages(Selection.streams(stream), Position.START)) {
                page.events().forEach(e -> System.out.println("event " + e.name()));
            }
        }).start();
        db.group(stream).work(job -> {
            String name = job.event().name();
            System.out.println("begun " + name);
            if (name.equals("Slow")) {
                finish.await();
            }
            db.once(job).append(NewEvent.of("done-" + stream, name));
            System.out.println("done " + name);
        }).done().thenRun(() -> System.out.println("stopped"));
        for (Scanner in = new Scanner(System.in); in.hasNext();) {
            switch (in.next()) {
                case "append" -> append(db, stream, in.next(), Expected.ANY);
                case "create" -> append(db, stream, in.next(), Expected.EMPTY);
                case "abandon" -> {
                    String name = in.next();
                    Thread call = Thread.startVirtualThread(() -> append(db, "other", name, Expected.ANY));
                    call.join(200);
                    call.interrupt();
                    call.join();
                    System.out.println("abandoned");
                }
                case "upload" -> transfer(args[0], in.nextInt(), stream);
                case "download" -> transfer(args[0], 0, stream);
                case "finish" -> finish.countDown();
                case "stop" -> {
                    Thread.currentThread().interrupt(); // so that close does not wait for the handler
                    db.close();
                    System.out.println("stopping");
                }
                default -> throw new IllegalArgumentException("unknown command");
            }
        }
    }

    /** Uses a client that gives a node one second. */
    private static void transfer(String address, int uploadBytes, String stream) {
        try (SierraDB db = SierraDB.connect(address, Options.defaults().patience(Duration.ofSeconds(1)))) {
            if (uploadBytes > 0) {
                db.append(NewEvent.of("up-" + stream, "Large", new byte[uploadBytes]));
                System.out.println("uploaded");
            } else {
                System.out.println("downloaded " + db.read("down-" + stream).toList().size());
            }
        } catch (SierraException e) {
            e.printStackTrace();
            System.out.println("failed");
        }
    }

    private static void append(SierraDB db, String stream, String name, Expected expected) {
        try {
            db.append(NewEvent.of(stream, name).expected(expected));
            System.out.println("stored " + name);
        } catch (WrongVersionException e) {
            System.out.println("refused " + name);
        } catch (UnknownOutcomeException e) {
            System.out.println("unknown " + name);
        }
    }
}
