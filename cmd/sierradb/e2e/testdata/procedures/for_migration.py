"""The migration to another store, with two imports."""

import time

from for_models import rebuild_model
from manual import Section
from models import Model
from steps import Steps
from store import Store
from waiting import Fault

PAGE = "guides/import-export.md"


class Migration:
    def __init__(self, shop):
        self.shop = shop
        self.old = shop.store
        self.new = Store(shop.folder / f"store{len(shop.stores)}", self.old.nodes)
        shop.stores.append(self.new)
        self.new.start(self.new.new_dir())
        self.models = {}
        self.deleted = ""
        self.began = time.time()
        self.names = {"old:9090": self.old.address, "new:9090": self.new.address}
        values = {"new": self.new.db, "Path": self.old.folder.joinpath}
        self.steps = Steps(shop, f"{PAGE}#migrate-with-little-downtime", self.names, **values)

    def run_import(self, block):
        steps = Steps(self.shop, f"{PAGE}#import", self.names)
        try:
            steps.run(block)
        except Fault as refusal:
            if "--accept-gaps" not in str(refusal):
                raise
            steps.names = self.names | {"import": "import --accept-gaps"}
            steps.run(block)

    def copy(self):
        Steps(self.shop, f"{PAGE}#export", self.names).follow({})
        self.run_import(Section(f"{PAGE}#import").block_with("sierradb import --address"))

    def build_models(self):
        """The service that builds them also creates its groups."""
        shop = self.shop
        self.models = {kind: Model(shop, kind, self.new) for kind in shop.models}
        for group in shop.groups.values():
            group.create(self.new.db)
        if not shop.is_behind:
            for model in self.models.values():
                model.start()
                model.await_end()

    def stop_writers(self):
        shop = self.shop
        shop.stop_writers()
        is_behind = shop.is_behind
        shop.is_behind = False
        shop.start_workers()
        shop.finish_jobs()
        shop.stop_readers()
        shop.is_behind = is_behind

    def repeat_deletions(self, block):
        self.steps.run(block)
        self.deleted = (self.old.folder / "deleted.jsonl").read_text()

    def drop_groups(self, block):
        for group in self.shop.groups.values():
            Steps(self.shop, f"{PAGE}#migrate-with-little-downtime", group.example_names(), db=self.new.db).run(block)

    def export_again(self):
        section = self.steps.section
        self.steps.run(section.block_with("--after events.jsonl"))
        self.steps.run(section.block_with("jq -c"))
        self.repeat_deletions(section.block_with("for line in"))

    def switch(self, block):
        shop = self.shop
        try:
            self.run_import(block)
        except Fault as refusal:
            if "export again" not in str(refusal):
                raise
            self.export_again()
            self.run_import(block)
        self.old.stop()
        shop.store = self.new
        shop.models = self.models
        self.steps.values["db"] = self.new.db
        self.steps.values["forgotten"] = shop.ledger.forgotten
        for entry in shop.ledger.entries:  # the new store has its own commit times
            entry.began = min(entry.began, self.began)
            entry.ended = time.time()
        for group in shop.groups.values():
            group.moves.clear()
            group.last_run = None
        shop.ledger.has_unproven_erasure = False

    def create_groups(self, block):
        for group in self.shop.groups.values():
            self.steps.names = group.example_names() | ({"FROM LATEST": "FROM 0"} if group.after else {})
            self.steps.run(block)

    def rebuild_models(self):
        if '"customer-' in self.deleted or '"order-' in self.deleted:
            for kind in list(self.models):
                rebuild_model(self.shop, kind)
        self.shop.start_models()

    def start(self):
        self.shop.set_policies()
        self.shop.start_workers()
        self.shop.start_writers()


def invite_guests(shop, count):
    """Each guest is invited by the one before, and their streams are in different buckets."""
    by = "".join(e.stream for e in shop.ledger.live("Invited")[-1:])
    for _ in range(count):
        by = shop.append(f"guest-{next(shop.numbers)}", "Invited", {"by": by}).stream


def migrate(shop):
    migration = Migration(shop)
    build = "build the read models"
    actions = {
        "while the old store is live": migration.copy,
        build: migration.build_models,
        "Stop the writers": migration.stop_writers,
        "for line in": migration.repeat_deletions,
        "EGROUP DROP": migration.drop_groups,
        "sierradb import": migration.switch,
        "EGROUP CREATE": migration.create_groups,
        "rebuild that model": migration.rebuild_models,
        "Set the retention policies again": migration.start,
    }
    for done in migration.steps.walk(actions):
        if done == build:
            shop.new_order()
            invite_guests(shop, 50)  # the running models get these from the second import
            yield
