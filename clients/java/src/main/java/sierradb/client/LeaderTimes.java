package sierradb.client;

/**
 * The times of {@link Leaders}. Tests have their own, so that they don't depend on the speed of their machine.
 *
 * @param patienceMillis how long a call waits for a leader. A cluster replaces a silent one in about half a second.
 * @param pauseMinSeconds the pause between two refreshes while all leaders have links. It doubles while a leader is out
 *     of reach.
 * @param pauseMaxSeconds the longest pause, which is also the one while no leader needs a link
 */
record LeaderTimes(int patienceMillis, int pauseMinSeconds, int pauseMaxSeconds) {
    static final LeaderTimes DEFAULT = new LeaderTimes(500, 2, 64);
}
