"""The steps that follow each restore."""

import shutil
import time
from dataclasses import dataclass, field

from events import new
from for_events import printed_replace_event
from for_groups import follow_move, follow_pause, follow_run, follow_update, replay_in_each_group
from for_models import rebuild_model
from shop import ORDER
from steps import Steps

from sierradb import SierraError


@dataclass
class Restore:
    """What the operator knows of a restore."""

    old_dir: str
    old_archive: str
    lost: list | None = None  # after a loss, the entries that are gone
    have_models_missed: bool = False  # after an undo
    missed_jobs: set = field(default_factory=set)  # after an undo, by the names of groups

    @property
    def is_loss(self):
        return self.lost is not None


def delete_old_data(shop, old_dir, old_archive, *flags):
    """`prune --yes` watches for three minutes, so most trials let it only check, and delete the archive themselves."""
    store = shop.store
    store.await_restart()
    store.await_health()
    store.remove(old_dir)
    flags += ("--yes",) if "prune" in shop.options else ()
    names = {'"$OLD_ARCHIVE"': " ".join(['"$OLD_ARCHIVE"', *flags])}
    link = "operating/archive.md#several-archives-in-one-target"
    Steps(shop, link, names, NEW_ARCHIVE=store.archive(), OLD_ARCHIVE=old_archive).follow({})
    if "prune" not in shop.options:
        shutil.rmtree(old_archive)


def check_group(shop, group, restore):
    ledger = shop.ledger
    is_present = any(listed.name == group.name for listed in shop.db.groups())
    is_paused = bool(group.paused_since)
    # An archive can lack the last progress of a stopped cluster.
    if restore.is_loss or shop.store.nodes > 1:
        open_ids = group.open_ids() if is_present else [e.id for e in ledger.entries]
        ledger.allow_repeats(group.name, open_ids + group.replayed)  # no command lists a replay that is under way
    if not is_present:
        group.create(shop.db)
    if restore.is_loss and group.is_updated:
        follow_update(shop, group)
    if restore.is_loss and group.moves:
        follow_move(shop, group, min(group.moves))
    elif group.name in restore.missed_jobs:
        follow_move(shop, group, time.time())
    if restore.is_loss and group.last_run:
        follow_run(shop, group, *group.last_run)
    if restore.is_loss or is_paused != bool(group.paused_since):  # the steps of a move resume the group
        follow_pause(shop, group, "PAUSE" if is_paused else "RESUME")


def corrections(ledger, name):
    return [(e.replaces.id, new(e.stream, e.name, e.data)) for e in ledger.corrections if e.name == name]


def after_any_restore(shop, restore):
    ledger = shop.ledger
    steps = Steps(
        shop,
        "operating/backup-and-restore.md#after-any-restore",
        replaced=corrections(ledger, "Paid"),
        erased=corrections(ledger, "AddressRemoved"),
        forgotten=ledger.forgotten,
        streams=sorted(shop.allow_deleted),
        replace_event=printed_replace_event(),
        SierraError=SierraError,
    )

    def repeat_erasures(block):
        if restore.is_loss:
            steps.run(block)

    def erase_snapshots(block):
        if not restore.is_loss:
            steps.run(block)
            ledger.has_unproven_erasure |= bool(shop.allow_deleted)

    def check_models():
        # A stopped model would report WRONGPOS at its start, which is that of the comparison.
        for kind, model in list(shop.models.items()):
            has_missed = restore.have_models_missed and model.allows_deleted
            if model.has_seen_a_lost_event() if restore.is_loss else has_missed:
                rebuild_model(shop, kind)
        shop.start_models()

    def check_groups():
        for group in shop.groups.values():
            check_group(shop, group, restore)

    def start_writers():
        shop.start_writers()
        for e in [e for e in restore.lost or [] if e.stream == ORDER and e.request][:1]:
            shop.request(e.stream, e.name, e.data, e.request)  # the repeat of a lost request is stored anew

    def delete():
        delete_old_data(shop, restore.old_dir, restore.old_archive, *(["--accept-loss"] if restore.is_loss else []))

    def await_proof(block):
        if restore.is_loss and (ledger.secrets or ledger.corrections):
            steps.run(block)
            ledger.has_unproven_erasure = False

    steps.follow(
        {
            "for id, right": repeat_erasures,
            "for stream in streams": erase_snapshots,
            "Start the read models": check_models,
            "Check the consumer groups": check_groups,
            "Start the workers": shop.start_workers,
            "EGROUP REPLAY": replay_in_each_group(steps),
            "Start the writers": start_writers,
            "Delete the old data": delete,
            "await_deleted": await_proof,
        }
    )
