"""The procedures for consumer groups."""

from types import SimpleNamespace

from ledger import CLOCK_ERROR
from steps import Steps, nothing
from waiting import until


def replay_in_each_group(steps):
    """The action for a block that replays the parked events of the manual's group."""

    def replay(block):
        steps.shop.finish_jobs()  # a job that still has tries left needs no replay, but one may be in its last try
        for group in steps.shop.groups:
            group.replayed += [job.id for job in steps.shop.db.parked(group.name)]
            steps.run_code("redis", block.code.replace("mail", group.name))

    return replay


def replay(shop):
    order = f"order-{next(shop.numbers)}"
    shop.refused_by_worker.add(order)
    shop.new_order(order)
    shop.finish_jobs()
    yield
    shop.refused_by_worker.remove(order)
    steps = Steps(shop, "guides/consumer-groups.md#parked-events")
    steps.follow({"EGROUP REPLAY mail ALL": replay_in_each_group(steps)})


def replace_group(shop):
    yield
    # A job waits while a later one of its bucket is done, so that the new group repeats the later one.
    tag = next(shop.numbers)
    shop.postponed.add(f"order-{{{tag}}}waiting")
    shop.new_order(f"order-{{{tag}}}waiting")
    done = shop.new_order(f"order-{{{tag}}}done")
    if not shop.is_behind:
        until(lambda: any(e.name == "Confirmed" for e in shop.db.read(done)), "the later job is done")
    for group in shop.groups:
        follow_replacement(shop, group, group.name, [*group.names, f"{group.kind}-{len(group.names) + 1}"])


def follow_replacement(shop, group, old, names):
    """Replaces the group `old` with the last of `names`."""
    renamed = group.example_names(old) | {"mail-2": names[-1], '["mail", "mail-2"]': repr(names)}
    steps = Steps(shop, "guides/consumer-groups.md#replace-a-group", renamed)

    def stop():
        group.stop()
        shop.postponed.clear()
        shop.ledger.allow_repeats(group.kind, group.open_ids(old))
        steps.names["<the position>"] = shop.db.group_position(old)

    def work(name, _, ids_of):
        assert name == names[-1]
        group.names = names
        group.ids_of = ids_of
        group.start()

    def start(block):
        exec(steps.renamed(block.code), {"db": SimpleNamespace(work=work), "confirm": None})

    # The pairs in which jobs are parked are forbidden.
    steps.follow({"Replay or discard": nothing, "stop the workers": stop, "db.work": start})


def move_group(shop):
    began = shop.ledger.jobs("mail")[-1].began
    yield
    for group in shop.groups:
        follow_move(shop, group, began - 2 * CLOCK_ERROR)


def follow_move(shop, group, since):
    """Moves a group to `since`, or to its oldest unfinished job if that is older."""
    ledger = shop.ledger
    steps = Steps(shop, "guides/consumer-groups.md#move-a-group-to-a-time", group.example_names())

    def choose():
        nonlocal since
        open_ids = {*group.open_ids(), *group.replayed}
        jobs = ledger.jobs(group.kind)
        unfinished = [e for e in jobs if e.id in open_ids or not ledger.runs_of(group.kind, e)]
        since = min([since, *(e.began - CLOCK_ERROR for e in unfinished)])
        steps.names["<the time>"] = str(int(1000 * since))

    def create_again(block):
        steps.run(block)
        ledger.move_group(group.kind, since, is_readable=shop.db.get)
        group.moves.append(since)

    steps.follow(
        {
            "Choose the time": choose,
            "Stop the workers": group.stop,
            "EGROUP DROP": create_again,
            "Start the workers": group.start,
        }
    )
