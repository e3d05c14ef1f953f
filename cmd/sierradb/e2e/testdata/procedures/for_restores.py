"""The procedures that restore a store: an undo, going back in time, a lost site and a lost disk."""

import re

from after_restore import Restore, after_any_restore
from ledger import JOBS
from shop import ORDER
from steps import Steps, nothing
from waiting import Fault, until

from sierradb import SierraError

PAGE = "operating/backup-and-restore.md"


def stop_all(shop):
    shop.stop_writers()
    shop.stop_readers()
    shop.store.await_restart()
    shop.store.await_archive()
    shop.store.stop()


def restore_steps(shop, anchor, **values):
    """A cluster is restored from its archive, as Restore a cluster by hand allows."""
    store = shop.store
    source = store.dir if store.nodes == 1 else store.target
    return Steps(shop, f"{PAGE}#{anchor}", ARCHIVE=store.target, OLD=source, NEW=store.new_dir(), **values)


def wrong_trim(shop):
    def trim():
        shop.append(ORDER, "ItemAdded", {"cents": 1})  # the one event that stays, which no snapshot covers
        shop.await_models()
        shop.db.trim(ORDER, keep=1)

    return undo(shop, trim, f"command=ETRIM stream={ORDER} ", "order-")


def wrong_policy(shop):
    """Its undo covers all streams, although the right policy for the sensor has trimmed meanwhile."""

    def set_policy():
        shop.append(ORDER, "ItemAdded", {"cents": 1})
        first = shop.db.first_version(ORDER)
        shop.db.keep("order-", max_length=1)
        until(lambda: shop.db.first_version(ORDER) > first, "the policy has trimmed")
        version = shop.db.append("sensor-1", "Measured", {})
        until(lambda: shop.db.first_version("sensor-1") > version, "an event of the sensor has expired")

    return undo(shop, set_policy, "command=EKEEP stream=order- ", "'*'")


def undo(shop, delete, logged, prefix):
    ledger = shop.ledger
    is_policy = "EKEEP" in logged
    with shop.lock:
        builds = shop.builds
        had_applied = shop.are_models_current() and not is_policy  # a policy goes on to trim later events
        earlier = shop.store.log().count(logged)
        shop.wrong_deletions += 1
        delete()
        shop.change_order()  # with allow_deleted, that stores a snapshot without the trimmed events
    yield
    restore = Restore(shop.store.dir, shop.store.archive())
    restore.have_models_missed = not had_applied or shop.builds != builds
    steps = restore_steps(shop, "a-wrong-deletion")
    steps.names["order-"] = prefix

    def find(block):
        lines = [line for line in steps.run(block).splitlines() if logged in line]
        steps.values["SINCE"] = re.search(r"committed=(\S+)", lines[earlier])[1]

    def remove_policy():
        try:
            if is_policy:
                shop.db.keep("order-")
        except SierraError as error:  # a killed node may have removed it without a reply
            if "look at policies()" not in str(error) or any(p.prefix == "order-" for p in shop.db.policies()):
                raise

    def stop():
        shop.stop_writers()
        shop.stop_workers()
        for group in JOBS:
            if any(not ledger.runs_of(group, e) and not shop.db.get(e.id) for e in ledger.jobs(group)):
                restore.missed_jobs.add(group)
        stop_all(shop)

    def run_restore(block):
        steps.values["report"] = steps.run(block)

    def start():
        shop.store.start(steps.values["NEW"])
        shop.wrong_deletions -= 1

    def check_report():
        if "undone" not in steps.values["report"]:
            raise Fault(f"the report lists nothing as undone: {steps.values['report']}")

    steps.follow(
        {
            "Protect the copies": nothing,
            "grep": find,
            "remove the policy": remove_policy,
            "Stop the writers and the server": stop,
            "sierradb restore": run_restore,
            "Check that the report": check_report,
            "Start the server": start,
            "Check the streams": nothing,
            "Follow [After any restore]": lambda: after_any_restore(shop, restore),
        }
    )


def go_back(shop):
    with shop.lock:
        count = len(shop.ledger.entries)
        shop.new_order()
        shop.change_order()
    yield
    restore = Restore(shop.store.dir, shop.store.archive())
    steps = restore_steps(shop, "a-bad-deployment", FIRST=shop.ledger.entries[count].id)

    def start():
        restore.lost = shop.ledger.lose(count)
        shop.store.start(steps.values["NEW"])

    steps.follow(
        {
            "Set `FIRST`": nothing,
            "Stop the writers and the server": lambda: stop_all(shop),
            "start the server on": start,
            "To rescue the good ones": nothing,
            "Follow [After any restore]": lambda: after_any_restore(shop, restore),
        }
    )


def lose_servers(shop):
    shop.stop_writers()
    shop.stop_readers()
    with shop.lock:
        shop.new_order()  # the archive is unlikely to have it
        shop.store.stop(kill=True)
    shop.store.remove(shop.store.dir)


def lost_site(shop):
    yield
    ledger = shop.ledger
    restore = Restore(shop.store.dir, shop.store.archive())
    steps = restore_steps(shop, "a-lost-site")
    count = len(ledger.entries)
    shop.store.await_archive()
    lose_servers(shop)

    def start():
        """Only entries after `count` may be lost. The comparison finds a kept entry after a lost one."""
        shop.store.start(steps.values["NEW"])
        absent = (n for n, e in enumerate(ledger.entries) if n >= count and not shop.db.get(e.id))
        restore.lost = ledger.lose(next(absent, len(ledger.entries)))

    steps.follow(
        {
            "Keep the old servers off": nothing,
            "Start the server": start,
            "Follow [After any restore]": lambda: after_any_restore(shop, restore),
        }
    )


def lost_disk(shop):
    steps = restore_steps(shop, "directory-backups")
    steps.names["/backup/sierradb"] = shop.store.new_folder("backup")
    back_up, verify, restore_backup = steps.section.block_with("sierradb backup --dir").code.splitlines()
    with shop.lock:
        count = len(shop.ledger.entries)
        steps.run_code("sh", back_up)
    steps.run_code("sh", verify)
    shop.change_order()
    yield
    restore = Restore(shop.store.dir, shop.store.archive())
    lose_servers(shop)
    restore.lost = shop.ledger.lose(count)
    steps.follow(
        {
            "sierradb backup --dir": lambda _: steps.run_code("sh", restore_backup),
            "start the server on": lambda: shop.store.start(steps.values["NEW"]),
            "follow [After any restore]": lambda: after_any_restore(shop, restore),
        }
    )
