"""The procedures that change the servers' files, while the application's readers keep running."""

import shutil
import uuid
from pathlib import Path

from after_restore import delete_old_data
from steps import Steps, nothing
from waiting import Fault


def repair(shop):
    yield
    store = shop.store
    text = uuid.uuid4().hex
    shop.append("customer-with-a-corrupt-event", "Addressed", {"kind": "home", "text": text})
    shop.serve_requests()
    store.await_archive()
    steps = Steps(shop, "operating/backup-and-restore.md#repair", OLD=store.dir, ARCHIVE=store.target)

    def stop_and_corrupt():
        shop.stop_writers()
        shop.finish_jobs()
        store.stop()
        [segment] = [file for file in Path(store.dir).rglob("*.seg") if text.encode() in file.read_bytes()]
        segment.write_bytes(segment.read_bytes().replace(text.encode(), b"x" * len(text)))
        if store.tool("verify", "--dir", store.dir, check=False).returncode == 0:
            raise Fault("verify finds no corruption")

    def start():
        store.start()
        shop.start_writers()

    steps.follow({"Stop the server": stop_and_corrupt, "Start the server again": start})


def split(shop):
    yield
    store = shop.store
    old, old_archive, new = store.dir, store.archive(), store.new_dir()

    def stop_writers():
        shop.stop_writers()
        shop.finish_jobs()
        store.await_restart()
        store.await_archive()

    def stop():
        store.stop()
        store.buckets *= 2
        store.write_settings()

    def start():
        store.start(new)
        shop.start_writers()

    def delete():
        delete_old_data(shop, old, old_archive)

    count = f"bucket.count={2 * store.buckets}"
    actions = {"Stop the writers": stop_writers}
    if store.nodes == 1:
        names = {"bucket.count=32": count}
        steps = Steps(shop, "operating/more-buckets.md#split-a-single-server", names, OLD=old, NEW=new)
        steps.follow(actions | {"Stop the server": stop, "Start the server": start, "Delete the old data": delete})
        return
    names = {f"old-{node}": folder for node, folder in enumerate(store.dirs(old))}
    names |= {"old-$node": old.removesuffix("0") + "$node", "new-0": new, "restore": f"restore --set {count}"}
    steps = Steps(shop, "operating/backup-and-restore.md#restore-a-cluster-by-hand", names)
    steps.follow(actions | {"Stop all nodes": stop, "Start all nodes": start, "delete the old data": delete})


def move_archive(shop):
    yield
    store = shop.store
    old_target = store.target
    steps = Steps(shop, "operating/archive.md#move-the-archive")

    def restart():
        with shop.lock:
            shop.finish_jobs()
            store.target = store.new_folder("target")
            store.restart_in_turn()

    def await_archive():
        store.await_health()
        steps.values["NEW_ARCHIVE"] = store.archive()

    steps.follow(
        {
            "Undo any wrong trim": nothing,
            "Set `backup.to`": restart,
            "Wait until": await_archive,
            "Delete the old archive": lambda: shutil.rmtree(old_target),
        }
    )
