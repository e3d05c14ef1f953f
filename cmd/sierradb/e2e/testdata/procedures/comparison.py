"""Compares the store, the aggregates, the tables, the jobs and the files with the ledger."""

from collections import Counter

from ledger import EFFECTS, JOBS
from waiting import until

from sierradb import ERASED, FORGOTTEN, IncompleteHistory, SierraError


def differences(shop):
    """Stops the writers, lets all readers catch up, and lists what is wrong."""
    shop.stop_writers()
    shop.store.await_restart()
    shop.is_behind = False
    shop.start_readers()
    shop.finish_jobs(awaits_due_times=True)
    requests = [entry for entry in shop.ledger.live() if entry.request]
    for entry in requests[:2] + requests[-2:]:  # this must store nothing
        shop.repeat(entry)
    events = [e for page in shop.db.pages(until_end=True) for e in page.events]
    return [*in_store(shop, events), *in_aggregates(shop), *in_tables(shop), *in_jobs(shop, events), *in_files(shop)]


def differ(what, got, wanted):
    extra = list((Counter(got) - Counter(wanted)).elements())
    missing = list((Counter(wanted) - Counter(got)).elements())
    if extra or missing:
        yield f"{what}: {len(extra)} extra {extra[:2]}, {len(missing)} missing {missing[:2]}"


def in_store(shop, events):
    unlisted = (ERASED, FORGOTTEN, *EFFECTS.values())
    got = [
        (e.stream, e.id, repr(e.data), e.due)
        for e in events
        if not e.stream.startswith(("sensor-", "snapshot-")) and e.name not in unlisted
    ]
    wanted = [(e.stream, e.id, repr(e.data), e.due) for e in shop.ledger.live()]
    yield from differ("store", got, wanted)
    if set(got) == set(wanted) and sorted(got, key=lambda e: e[0]) != sorted(wanted, key=lambda e: e[0]):
        yield "store: a stream is out of order"
    for text in shop.ledger.secrets:
        yield from (f"store: {e.stream} has the erased text {text}" for e in events if text.encode() in e.payload)


def in_aggregates(shop):
    for stream in sorted({e.stream for e in shop.ledger.entries if e.name != "Invited"}):
        wanted = "gone" if stream in shop.ledger.forgotten else shop.ledger.state(stream)
        for what, has_snapshots in ("aggregate", False), ("snapshot", True):
            try:
                state = shop.db.load(stream, shop.aggregate(stream, has_snapshots)).state
                got = state["cents"], state["texts"]
            except IncompleteHistory:
                got = "gone"
            except SierraError as error:
                got = str(error)
            if got != wanted:
                yield f"{what}: {stream} has {got}, and not {wanted}"


def in_tables(shop):
    for kind, model in shop.models.items():
        if error := model.trouble():
            yield f"model {kind}: {error}"
        else:
            yield from differ(f"table {kind}", model.rows(), shop.ledger.rows(kind))


def in_jobs(shop, events):
    ledger = shop.ledger
    yield from ledger.faults
    effects = [e for e in events if e.name in EFFECTS.values()]
    stored = Counter((e.name, e.stream) for e in effects)
    in_each_run = Counter((e.name, e.stream, e.payload) for e in effects)
    yield from (f"job stored twice: {effect}" for effect, count in in_each_run.items() if count > 1)
    elections = [at for store in shop.stores for at in store.elections()]
    for group in JOBS:
        yield from (f"job parked: {group}, {job.name} of {job.stream}" for job in shop.db.parked(group))
        for entry in ledger.jobs(group):
            job = f"{group}, {entry.name} of {entry.stream}"
            runs = len(ledger.runs_of(group, entry))
            count = stored[EFFECTS[group], entry.stream] if entry.name == JOBS[group][0] else 1
            if runs < max(1, ledger.least_runs[group, entry.id]) or count == 0:
                yield f"job missed: {job} has run {runs} times, and stored {count} events"
            if runs > ledger.allowed_runs(group, entry, elections):
                yield f"job repeated: {job} has run {runs} times"
            if group == "mail" and ledger.has_only_wrong_mails(entry):
                yield f"job not corrected: {job}"
    renewed = {stream for name, stream in stored if name == "Renewed"}
    yield from differ("renewed accounts", renewed, [e.stream for e in ledger.jobs("renew")])
    for entry in ledger.live("PeriodOpened"):
        if entry.is_distant() and (state := shop.db.job_state("renew", entry.id)).why != "due":
            yield f"job not pending: {entry.stream} has {state}"


def in_files(shop):
    store = shop.store
    if not shop.ledger.secrets or shop.ledger.has_unproven_erasure:
        return
    end = shop.db.end()
    store.await_archive()
    for place in *store.dirs(store.dir), store.archive():
        proof = verify_erased(store, place, end)
        if proof.returncode:
            yield f"files: {place} has erased data: {(proof.stdout + proof.stderr).strip()[-300:]}"


def verify_erased(store, place, end):
    """The tool can't judge a file that a compaction is still writing, and then asks for another run."""

    def verdict():
        proof = store.tool("verify", "--dir", place, "--erased", end, check=False)
        return "only unfinished files are in doubt: verify again" not in proof.stdout and proof

    return until(verdict, f"{place} has no unfinished file")
