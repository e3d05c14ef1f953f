"""Which trials there are, and how one is performed.

A trial is written as `a` (alone), `a,b,c` (one after the other, with a comparison after each), `a/b` (b between the
incident and the remedy of a), or `a~b` (both incidents, then both remedies). Options follow after a plus sign:

    behind   all readers are stopped until the comparison
    cluster  the store has three nodes, and one is killed in each section of the manual that is followed
    prune    prune deletes the old archive itself, which takes three minutes
"""

import itertools
import re
from pathlib import Path

import for_events
import for_groups
import for_migration
import for_models
import for_restores
import for_servers
from comparison import differences

# For each row of effects.md, the procedures that follow its steps and note its effect in the ledger.
RULES = {
    "read-models.md#rebuild-without-downtime": [for_models.rebuild],
    "read-models.md#reset-a-model": [for_models.reset],
    "changes.md#correct-the-reader": [for_events.correct_reader, for_events.add_missing_case],
    "changes.md#replace-the-event": [for_events.replace_unreadable, for_events.replace_applied],
    "consumer-groups.md#parked-events": [for_groups.replay],
    "consumer-groups.md#pause-a-group": [for_groups.pause],
    "consumer-groups.md#run-jobs-again": [for_groups.run_again],
    "consumer-groups.md#move-a-group": [for_groups.move_group],
    "consumer-groups.md#change-the-filter": [for_groups.change_filter],
    "deletion-and-retention.md#erase-one-event": [for_events.erase],
    "deletion-and-retention.md#forget-a-customer": [for_events.forget],
    "backup-and-restore.md#a-wrong-deletion": [for_restores.wrong_trim, for_restores.wrong_policy],
    "backup-and-restore.md#a-bad-deployment": [for_restores.go_back],
    "backup-and-restore.md#a-lost-site": [for_restores.lost_site],
    "backup-and-restore.md#directory-backups": [for_restores.lost_disk],
    "backup-and-restore.md#repair": [for_servers.repair],
    "more-buckets.md#split-a-single-server": [for_servers.split],
    "archive.md#move-the-archive": [for_servers.move_archive],
    "import-export.md#migrate-with-little-downtime": [for_migration.migrate],
}
PROCEDURES = {procedure.__name__: procedure for rule in RULES.values() for procedure in rule}

UNDOS = {"wrong_trim", "wrong_policy"}
LOSSES = {"go_back", "lost_disk"}
FAILING_READERS = {"correct_reader", "add_missing_case", "replace_unreadable", "replace_applied", "replay"}
UNFINISHED_JOBS = FAILING_READERS | {"pause", "run_again"}
WITH_INCIDENT = [name for name in PROCEDURES if name in UNDOS | LOSSES | UNFINISHED_JOBS | {"migrate"}]
SINGLE_SERVER = {"repair", "lost_disk"}  # a cluster repairs itself, and has other steps for its backups
TRIALS_BETWEEN_CLUSTERS = 24

# Each line has open incidents, the procedures that may not run meanwhile, and the reason. The first six are the rows
# of "One procedure during another" in the manual.
FORBIDDEN = [
    (UNDOS | LOSSES, {"split", "move_archive", "migrate"}, "the new store or archive lacks the earlier history"),
    ({"wrong_policy"}, {"wrong_trim"}, "restore refuses, since the policy would delete the events again"),
    (UNDOS, {"run_again"}, "the run leaves out the trimmed events"),
    (UNFINISHED_JOBS, {"migrate"}, "the new store's groups don't know which jobs are open"),
    ({"migrate"}, UNDOS | LOSSES | {"lost_site"}, "the old store's history changes between the two imports"),
    ({"migrate"}, {"split"}, "the second export can't list the deletions since a position from before a split"),
    ({"migrate"}, {"migrate"}, "the old store has only one successor"),
    ({"wrong_policy"}, {"wrong_policy"}, "it is the same policy"),
]
# The same for the first and the second of two overlapping procedures, besides those above.
CANNOT_OVERLAP = [
    (LOSSES, set(PROCEDURES), "the first remedy discards the second incident"),
    (UNDOS, UNDOS, "the first remedy undoes both deletions"),
    (UNDOS, {"lost_disk"}, "the backup is from before a restore, after which the manual asks for a new one"),
]


def table_faults():
    """Compares the rows of the two tables in effects.md with the rules."""
    first, second = Path(__file__).with_name("effects.md").read_text().split("\n## ")[1:]
    rows = dict(re.findall(r"(?m)^\| \[(.*?)\]\((?:[./\w]*/)?(.*?)\) \|", first))
    names = re.findall(r"(?m)^\| ([^|]*?) \|", first)[2:]
    faults = [f"the row {name} has no link to its steps" for name in names if not name.startswith("[")]
    faults += [f"the ledger has no rule for {link}" for link in rows.values() if link not in RULES]
    faults += [f"effects.md lacks {link}" for link in RULES if link not in rows.values()]
    if re.findall(r"(?m)^\| ([^|]*?) \|", second)[2:] != list(rows):
        faults.append("the two tables of effects.md have different rows")
    return faults


def is_listed(rules, first, second):
    return any(first in firsts and second in seconds for firsts, seconds, _ in rules)


def sequences(length):
    """Trials in which each procedure directly follows each one, itself included."""
    left = dict.fromkeys(itertools.product(PROCEDURES, repeat=2))
    while left:
        trial = list(next(iter(left)))
        del left[tuple(trial)]
        while len(trial) < length and (pair := next((p for p in left if p[0] == trial[-1]), None)):
            del left[pair]
            trial.append(pair[1])
        yield ",".join(trial)


def all_trials():
    """The clusters are spread over the run, because many at once would overload a small machine."""
    others = single_server_trials()
    for trial in cluster_trials():
        yield trial
        yield from itertools.islice(others, TRIALS_BETWEEN_CLUSTERS)
    yield from others


def cluster_trials():
    yield from (f"{name}+cluster" for name in PROCEDURES if name not in SINGLE_SERVER)
    yield from (f"{pair}+cluster" for pair in ("wrong_trim/forget", "go_back/replace_applied", "migrate/erase"))
    yield from (f"{pair}+cluster" for pair in ("pause/split", "run_again/split", "replay/split"))


def single_server_trials():
    """The slowest come first."""
    yield from ("wrong_trim+prune", "go_back/forget+prune")
    yield from sequences(5)
    for a, b in itertools.product(WITH_INCIDENT, repeat=2):
        is_forbidden = is_listed(FORBIDDEN, a, b) or is_listed(FORBIDDEN, b, a) or is_listed(CANNOT_OVERLAP, a, b)
        if not is_forbidden:
            yield f"{a}~{b}"
    for options in "", "+behind":
        pairs = itertools.product(WITH_INCIDENT, PROCEDURES)
        yield from (f"{a}/{b}{options}" for a, b in pairs if not is_listed(FORBIDDEN, a, b))
        yield from (name + options for name in PROCEDURES)


# Each procedure at least once, and each combination that has shown a fault of the manual.
SELECTION = [
    "replace_applied~go_back",
    "go_back/erase+behind",
    "forget+behind",
    "migrate/forget",
    "replay~lost_disk",
    "wrong_trim/wrong_trim",
    "replace_unreadable,wrong_policy",
    "change_filter,run_again/split,move_group",
    "pause~lost_disk",
    "add_missing_case/reset",
    "correct_reader/rebuild",
    "repair,split,move_archive,lost_site",
]


def perform(shop, plan):
    """Returns the differences from the ledger."""
    shop.open()
    if "behind" in shop.options:
        shop.stop_readers()
        shop.is_behind = True
    for part in plan.split(","):
        shop.start_writers()
        running = [PROCEDURES[name](shop) for name in re.split("[/~]", part)]
        order = (0, 1, 1, 0) if "/" in part else (0, 1, 0, 1) if "~" in part else (0, 0)
        for index in order:
            next(running[index], None)
            shop.serve_requests()
        if found := differences(shop):
            return [f"{text} (after {part})" for text in found]
    return []
