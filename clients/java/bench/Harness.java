package sierradb.bench;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import tools.jackson.databind.json.JsonMapper;

/** The harness of the Java client for the benchmark. dev/bench/harness.go describes its input and output. */
final class Harness {
    static final JsonMapper JSON = new JsonMapper();
    static final int TRANSACTION_EVENTS = 100;

    private static final ExecutorService THREADS = Executors.newCachedThreadPool();
    private static final BufferedReader INPUT =
            new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));

    /** Asks for one measurement. */
    record Request(String workload, boolean baseline, String address, String name, String prefix, int calls,
            int callers, int streams, int repeats, int pause) {
        String stream(int call) {
            return prefix + call / repeats % streams;
        }
    }

    /** A client of one store, with its workloads. */
    interface Side {
        void run(Request r) throws Exception;

        void close();
    }

    interface Call<T> {
        long call(T argument) throws Exception;
    }

    interface Action<T> {
        void run(T argument) throws Exception;
    }

    private Harness() {
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> fail(failure));
        System.out.println(String.join(" ", Sierra.workloads()));
        Map<Boolean, Side> sides = new HashMap<>();
        for (String line = INPUT.readLine(); line != null; line = INPUT.readLine()) {
            Request r = JSON.readValue(line, Request.class);
            if (r.workload().equals("close")) {
                sides.values().forEach(Side::close);
                sides.clear();
            } else {
                sides.computeIfAbsent(r.baseline(), is -> is ? new Baseline(r.address()) : new Sierra(r.address()));
                sides.get(r.baseline()).run(r);
            }
            System.out.println("done");
        }
        System.exit(0);
    }

    /** Ends the program, which other threads would keep alive. */
    private static void fail(Throwable failure) {
        failure.printStackTrace();
        System.exit(1);
    }

    /** Runs the part of a workload that is measured. */
    static void timed(Callable<Long> work) throws Exception {
        System.out.println("ready");
        INPUT.readLine();
        System.out.println(work.call());
    }

    /** Starts a thread for each caller, which gets its number. */
    static List<Future<Long>> start(Request r, Call<Integer> caller) {
        List<Future<Long>> callers = new ArrayList<>();
        for (int i = 0; i < r.callers(); i++) {
            int number = i;
            callers.add(THREADS.submit(() -> {
                try {
                    return caller.call(number);
                } catch (Exception failure) {
                    fail(failure);
                    throw failure;
                }
            }));
        }
        return callers;
    }

    static long sumOf(List<Future<Long>> callers) throws Exception {
        long sum = 0;
        for (Future<Long> caller : callers) {
            sum += caller.get();
        }
        return sum;
    }

    /** Times the calls, each of which gets its stream. The result is the sum of theirs. */
    static void measure(Request r, Call<String> call) throws Exception {
        Call<Integer> caller = first -> {
            long sum = 0;
            for (int i = first; i < r.calls(); i += r.callers()) {
                sum += call.call(r.stream(i));
            }
            return sum;
        };
        timed(() -> r.callers() == 1 ? caller.call(0) : sumOf(start(r, caller)));
    }
}
