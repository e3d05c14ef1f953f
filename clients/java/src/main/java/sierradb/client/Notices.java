package sierradb.client;

import java.util.List;

/** Appends the events without data that go with an erasure. */
final class Notices {
    private static final int MAX_TRIES = 10;

    private Notices() {
    }

    /**
     * Appends at any version, and returns it. If append.strict_versioning demands an exact one, WRONGVER supplies that,
     * because the user may lack the right to read.
     */
    static long append(Pool pool, NewEvent notice) {
        Expected expected = Expected.ANY;
        for (int tries = 1;; tries++) {
            try {
                return new Append(List.of(notice.expected(expected)), Strictness.LENIENT).run(pool).version();
            } catch (SierraException e) {
                if (e instanceof WrongVersionException wrong && tries < MAX_TRIES) {
                    expected = Expected.version(wrong.current());
                } else if (e.code().equals(SierraException.INVALIDARG) && tries == 1) {
                    expected = Expected.EMPTY;
                } else {
                    throw e;
                }
            }
        }
    }
}
