"""The procedures for read models. Like all procedures, each yields between its incident and its remedy."""

from models import Model
from steps import Steps
from waiting import until

BLOCKED = "SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY(pg_blocking_pids(pid))"


def rebuild_model(shop, kind):
    old = shop.models[kind]
    new = Model(shop, kind, shop.store)
    shop.builds += 1
    steps = Steps(shop, "guides/read-models.md#rebuild-without-downtime", {"orders": old.name}, model=new.view())

    def start():
        if not shop.is_behind:
            new.start()

    def switch(block):
        if shop.are_models_current():  # otherwise the wait would last until the comparison
            new.await_end()
            steps.run(block)
        shop.models[kind] = new

    steps.follow({"start it beside": start, "model.wait": switch, "stop the old model": old.stop})


def rebuild(shop):
    yield
    for kind in list(shop.models):
        rebuild_model(shop, kind)


def reset(shop):
    yield
    shop.builds += 1
    for model in shop.models.values():
        reset_model(shop, model)


def reset_model(shop, model):
    steps = Steps(shop, "guides/read-models.md#reset-a-model", {"orders": model.name})
    view = model.view()

    def has_met_the_reset():
        return shop.sql.execute(BLOCKED).rowcount or view.lag() == 0

    def run_beside_events(block):
        with shop.lock:
            for statement in block.code.splitlines():
                steps.run_code("sql", statement)
                if statement.startswith("DELETE") and shop.are_models_current():
                    shop.append(shop.new_order(), "ItemAdded", {"cents": 100})
                    until(has_met_the_reset, "the model has applied an event, or waits for the reset")

    steps.follow({"BEGIN;": run_beside_events})
