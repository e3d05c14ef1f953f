"""The procedures for an event that a reader refuses, or that must be deleted."""

import time

from events import NEW_RELEASE, OLD_RELEASE, new
from for_groups import replay_in_each_group
from for_models import rebuild_model
from ledger import Entry
from manual import Section
from shop import ORDER
from steps import Steps, nothing

from sierradb import Event, New, SierraDB, SierraError

REPLACE = "guides/changes.md#replace-the-event"


def printed_replace_event():
    values = {"Event": Event, "New": New, "SierraDB": SierraDB, "SierraError": SierraError}
    exec(Section(REPLACE).block_with("def replace_event").code, values)
    return values["replace_event"]


def follow_correction(shop, deploy):
    steps = Steps(shop, "guides/changes.md#correct-the-reader")

    def correct():
        deploy()
        shop.stuck_incidents -= 1

    steps.follow({"Deploy a release": correct, "EGROUP REPLAY": replay_in_each_group(steps)})


def pay_with_a_long_reference(shop):
    """Only the model amounts refuses the event."""
    reference = f"a long reference {next(shop.numbers)}"
    shop.refused_by_model.add(reference)
    return {"cents": 1000, "reference": reference}


def correct_reader(shop):
    payment = pay_with_a_long_reference(shop)
    shop.refused_by_worker.add(payment["reference"])
    shop.stuck_incidents += 1
    shop.append(ORDER, "Paid", payment)
    shop.finish_jobs()
    yield

    def deploy():
        shop.refused_by_model.remove(payment["reference"])
        shop.refused_by_worker.remove(payment["reference"])

    follow_correction(shop, deploy)


def add_missing_case(shop):
    """The readers are rolled back to a release without a type that is written."""
    shop.stuck_incidents += 1
    shop.deploy(OLD_RELEASE)
    with shop.lock:
        shop.stop_workers()
        shop.append(shop.new_order(), "Discounted", {"cents": -7})  # the order's timeout can't load its aggregate
        shop.start_workers()
    shop.finish_jobs()
    yield
    follow_correction(shop, lambda: shop.deploy(NEW_RELEASE))


def replace_unreadable(shop):
    return replace(shop, {"cents": "9.99", "reference": ""})


def replace_applied(shop):
    return replace(shop, pay_with_a_long_reference(shop))


def replace(shop, payment):
    ledger = shop.ledger
    shop.stuck_incidents += 1
    entry = shop.append(ORDER, "Paid", payment)
    wrong = shop.db.get(entry.id) or Event(entry.id, ORDER, "Paid", 0, 0, b"", None, 0, 0)  # a policy may trim it
    shop.finish_jobs()
    yield
    right = {"cents": 999, "reference": ""}
    steps = Steps(shop, REPLACE, wrong=wrong, right=new(ORDER, "Paid", right), replace_event=printed_replace_event())

    def allow_deleted():
        shop.allow_deleted.add(ORDER)
        shop.change_order()  # so that a snapshot has the wrong event

    def skip(block):
        shop.finish_jobs()
        if ledger.runs_of("mail", entry):
            steps.run(block)
            shop.skipped.add(steps.values.get("skipped_id"))

    def call(block):
        with shop.lock:
            began = time.time()
            steps.run(block)
            ledger.correct(Entry(shop.db.once(entry.id).id, ORDER, "Paid", right, began, replaces=entry))
            ledger.has_unproven_erasure = True
        shop.stuck_incidents -= 1

    def rebuild():
        for kind, model in list(shop.models.items()):
            if any(row[1] == entry.id for row in model.rows()):
                rebuild_model(shop, kind)

    steps.follow(
        {
            "def replace_event": nothing,
            "Correct the writer": nothing,
            "sets `allow_deleted`": allow_deleted,
            "skipped_id": skip,
            "replace_event(db, wrong, right)": call,
            "Rebuild each read model": rebuild,
            "EGROUP REPLAY": replay_in_each_group(steps),
        }
    )


def erase(shop):
    yield
    ledger = shop.ledger
    entry = (ledger.live("Addressed", ORDER) or [shop.add_address()])[0]
    removal = {"kind": entry.data["kind"]}
    values = {"id": entry.id, "stream": ORDER, "removal": new(ORDER, "AddressRemoved", removal)}
    steps = Steps(shop, "guides/deletion-and-retention.md#erase-one-event", **values)

    def append(block):
        with shop.lock:
            began = time.time()
            steps.run(block)
            id = shop.db.once(entry.id).step("removal").id
            ledger.correct(Entry(id, ORDER, "AddressRemoved", removal, began, replaces=entry))
            ledger.secrets.append(entry.data["text"])

    def erase_also_if_trimmed(block):
        try:
            steps.run(block)
        except SierraError as error:
            if error.code != "NOTFOUND":
                raise

    steps.follow(
        {
            "`allow_deleted`": lambda: shop.allow_deleted.add(ORDER),
            "commit(": append,
            "db.erase(": erase_also_if_trimmed,
        }
    )


def forget(shop):
    yield
    ledger = shop.ledger
    with shop.lock:
        shop.pass_desk_on()
        entry = ledger.live("Registered")[0]
    steps = Steps(
        shop, "guides/deletion-and-retention.md#forget-a-customer", {"customer-7": entry.stream}, print=nothing
    )

    def stop_writing():
        with shop.lock:
            shop.await_models()
            ledger.forgotten.append(entry.stream)
            ledger.secrets.append(entry.data["text"])

    def call():
        steps.run(steps.section.block_with('db.forget("'))
        shop.repeat(entry)  # this must store nothing

    def check_models():
        if not shop.are_models_current():
            names = {"customers": shop.models["directory"].name, "customer-7": entry.stream}
            Steps(shop, "guides/read-models.md#a-model-that-is-behind", names).follow({})

    steps.follow(
        {
            'db.forget("': nothing,
            "Give your user": nothing,
            "Let each read model": nothing,
            "stop writing to her stream": stop_writing,
            "Note the stream's id": nothing,
            "Forget in": call,
            "Check that each read model": check_models,
            "Prepare the code": nothing,
        }
    )
