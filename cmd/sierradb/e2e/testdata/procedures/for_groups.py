"""The procedures for consumer groups."""

import time

from ledger import CLOCK_ERROR
from steps import Steps, nothing
from waiting import Fault, until

PAGE = "operating/consumer-groups.md"


def replay_in_each_group(steps):
    """The action for a block that replays the parked events of the manual's group."""

    def replay(block):
        steps.shop.finish_jobs()  # a job that still has tries left needs no replay, but one may be in its last try
        for group in steps.shop.groups.values():
            group.note_replay()
            steps.run_code("redis", block.code.replace("mail", group.name))

    return replay


def park_an_order(shop):
    """Its payment must wait behind the parked event."""
    with shop.lock:
        order = f"order-{next(shop.numbers)}"
        shop.refused_by_worker.add(order)
        shop.new_order(order)
        payment = shop.append(order, "Paid", {"cents": 500, "reference": ""})
    shop.finish_jobs()
    if shop.groups["mail"].is_working() and not shop.wrong_deletions:
        state = shop.db.job_state("mail", payment.id)
        if (state.state, state.why) != ("waiting", "parked"):
            raise Fault(f"the payment behind a parked event has {state}")
    return order


def replay(shop):
    order = park_an_order(shop)
    yield
    shop.refused_by_worker.remove(order)
    steps = Steps(shop, f"{PAGE}#parked-events")
    steps.follow({"EGROUP REPLAY mail ALL": replay_in_each_group(steps)})


def pause_actions(steps, group):
    """The actions for the blocks that pause and resume the manual's group."""

    def pause(block):
        steps.run(block)
        group.paused_since = time.time()
        until(lambda: steps.shop.db.group_state(group.name).pending == 0, f"{group.name} has no running job")

    def resume(block):
        group.paused_since = None
        if "REPLAY" in block.code:
            group.note_replay()
        steps.run(block)

    return {"EGROUP PAUSE mail": pause, "EGROUP RESUME mail": resume}


def follow_pause(shop, group, command):
    """Runs the one block of the section that has `command`, which is PAUSE or RESUME."""
    steps = Steps(shop, f"{PAGE}#pause-a-group", group.example_names())
    phrase = f"EGROUP {command} mail"
    pause_actions(steps, group)[phrase](steps.section.block_with(phrase))


def pause(shop):
    for group in shop.groups.values():
        follow_pause(shop, group, "PAUSE")
    shop.new_order()
    shop.open_accounts()
    shop.store.kill_a_node()
    yield
    for group in shop.groups.values():
        if group.paused_since and not shop.db.group_state(group.name).paused:
            raise Fault(f"the pause of {group.name} has ended by itself")
        follow_pause(shop, group, "RESUME")


def run_again(shop):
    """A faulty release sends wrong mails, and parks an order."""
    ledger = shop.ledger
    group = shop.groups["mail"]
    began = time.time()
    shop.is_mail_wrong = True
    for _ in range(3):
        shop.new_order()
    order = park_an_order(shop)
    yield

    def deploy():
        shop.is_mail_wrong = False
        shop.refused_by_worker.remove(order)

    shop.finish_jobs()
    since = min([began, *(e.began for e in ledger.jobs("mail") if ledger.has_only_wrong_mails(e))])
    follow_run(shop, group, f"fix-{next(shop.numbers)}", since - 2 * CLOCK_ERROR, deploy)
    shop.finish_jobs()


def follow_run(shop, group, name, since, deploy=nothing):
    names = group.example_names() | {"fix-1": name, "<the time>": str(int(1000 * since))}
    steps = Steps(shop, f"{PAGE}#run-jobs-again", names)

    def dry_run(block):
        [preview] = steps.run(block)
        if preview[b"skipped"]:
            raise Fault(f"a run would give up jobs: {preview}")

    def move():
        shop.ledger.move_group(group.name, since, is_readable=shop.db.get)
        group.last_run = name, since

    actions = {"Deploy the corrected release": deploy, "DRYRUN": dry_run, "Move the group back": move}
    steps.follow(pause_actions(steps, group) | actions)


def move_group(shop):
    began = shop.ledger.jobs("mail")[-1].began
    yield
    for group in shop.groups.values():
        follow_move(shop, group, began - 2 * CLOCK_ERROR)


def follow_move(shop, group, since):
    """Moves a group to `since`, or to its oldest unfinished job if that is older."""
    ledger = shop.ledger
    steps = Steps(shop, f"{PAGE}#move-a-group", group.example_names())

    def choose():
        nonlocal since
        open_ids = {*group.open_ids(), *group.replayed}
        jobs = ledger.jobs(group.name)
        unfinished = [e for e in jobs if e.id in open_ids or not ledger.runs_of(group.name, e)]
        since = min([since, *(e.began - CLOCK_ERROR for e in unfinished)])
        steps.names["<the time>"] = str(int(1000 * since))

    def move():
        ledger.move_group(group.name, since, is_readable=shop.db.get)
        group.moves.append(since)

    steps.follow(pause_actions(steps, group) | {"Choose the time": choose, "Move the group, and resume it": move})


def change_filter(shop):
    """The group mail gets a further prefix and a further name, and remind gets a longer delay."""
    yield
    mail, remind = shop.groups["mail"], shop.groups["remind"]
    prefix = f"preorder-{next(shop.numbers)}-"
    mail.prefixes.append(prefix)
    mail.events = sorted({*mail.events, "PlacedAgain"})
    follow_update(shop, mail)
    shop.append(prefix + "1", "PlacedAgain", {})
    remind.after += 100
    follow_update(shop, remind)
    shop.new_order()


def follow_update(shop, group):
    """Gives a group the settings that this test has noted for it."""
    names = group.example_names() | {
        "preorder-": " PREFIX ".join(group.prefixes[1:] or group.prefixes),
        "EVENTS Placed,PlacedAgain": " ".join(group.options()),
    }
    steps = Steps(shop, f"{PAGE}#change-the-filter", names)
    group.is_updated = True
    steps.follow(
        {
            "Deploy workers that can handle": lambda: group.restart(creates=False),
            "Deploy the programs that append": lambda: group.restart(creates=True),
        }
    )
