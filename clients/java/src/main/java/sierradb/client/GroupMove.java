package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.util.Objects;

/** Where {@link Group#move} puts a group. It is immutable, so use the result of each method. */
@CheckReturnValue
public final class GroupMove {
    private final Position start;
    private final String run; // null: the repeated jobs keep their keys
    private final boolean discards;

    private GroupMove(Position start, String run, boolean discards) {
        this.start = start;
        this.run = run;
        this.discards = discards;
    }

    /** Returns the move to a position. With {@link Position#since}, the time is that at which the jobs became due. */
    public static GroupMove to(Position start) {
        return new GroupMove(Objects.requireNonNull(start, "start"), null, false);
    }

    /**
     * Names a run, in 1 to 64 bytes. The jobs that come again get new {@link Job#idempotencyKey() keys}, so that their
     * effects happen again. Without a run, {@link Once} takes those jobs for repeats.
     */
    public GroupMove again(String name) {
        return new GroupMove(start, Objects.requireNonNull(name, "name"), discards);
    }

    /** Also gives up the parked events. Otherwise they stay parked, and their streams stay held. */
    public GroupMove discard() {
        return new GroupMove(start, run, true);
    }

    Command addTo(Command command) {
        command.add("FROM", start.words()).option("AGAIN", run);
        return discards ? command.add("DISCARD") : command;
    }
}
