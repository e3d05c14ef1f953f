"""Follows the manual's procedures beside a running application, alone and in pairs, and compares all with a ledger.

TestProcedures starts this program with a server's binary and a PostgreSQL. A trial is one that trials.py describes, or
the name of a fault in planted.py. The words selection, all and planted stand for lists of trials.

If a page omits a step, each command still succeeds, but the application ends up with wrong data. The simulator can't
find that, because the server has kept its promises, and neither can a test with its own copy of the steps. So the page
decides what is done, and in which order: a trial runs each printed block, and calls a function for each step in prose
when it reaches that phrase. A reworded step can therefore fail the test, whose message names the phrase.

Most faults show only when two procedures are combined, so the trials run pairs of them, in sequence and nested. The
ledger allows a repeated job only for named events, because allowing every repeat would hide real faults.
"""

import argparse
import logging
import multiprocessing
import os
import re
import shutil
import signal
import sys
import tempfile
import time
import traceback
from functools import partial
from pathlib import Path

import manual
from planted import PLANTED
from shop import Shop
from trials import SELECTION, all_trials, perform, table_faults


def findings_of(trial, folder, postgres):
    plan, *options = trial.split("+")
    shop = Shop(Path(tempfile.mkdtemp(prefix="trial_", dir=folder)), postgres, options)
    try:
        return perform(shop, plan)
    except Exception as error:
        frames = [f for f in traceback.extract_tb(error.__traceback__) if Path(f.filename).parent == Path(sys.path[0])]
        places = " ".join(f"{Path(f.filename).name}:{f.lineno}" for f in frames if not f.filename.endswith("steps.py"))
        logged = [line for line in shop.store.log().splitlines() if "stream=order-" in line or "level=ERROR" in line]
        return [f"{type(error).__name__}: {error}", f"at {places}", *logged[-4:]]
    finally:
        shop.close()
        shutil.rmtree(shop.folder, ignore_errors=True)


def run(trial, folder, postgres):
    """Each trial has a process of its own, so a planted fault and the application's threads end with it."""
    began = time.monotonic()
    if fault := PLANTED.get(trial):
        for old, new in fault.changes.items():
            manual.plant(fault.page, old, new)
        found = findings_of(fault.trial, folder, postgres)
        is_found = any(re.search(fault.finding, text) for text in found)
        findings = [] if is_found else [f"{fault.trial} does not find the planted fault", *found]
    else:
        findings = findings_of(trial, folder, postgres)
    return trial, findings, time.monotonic() - began, sum(os.times()[:4])


def expand(words):
    planted = list(PLANTED)
    lists = {"selection": SELECTION, "all": [*all_trials()], "planted": planted}
    return [trial for word in words for trial in lists.get(word, [word])]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("server", type=os.path.abspath)
    parser.add_argument("postgres", help="its URL")
    parser.add_argument("trials", nargs="+")
    parser.add_argument("--jobs", type=int, default=18, help="the trials that run at once; they mostly wait")
    arguments = parser.parse_args()
    if faults := table_faults():
        sys.exit("\n".join(faults))
    logging.disable(logging.CRITICAL)  # the application's readers report each incident
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))  # so that each trial stops its servers
    os.environ["GOMAXPROCS"] = "1"  # with more, dozens of servers spend much time looking for work
    trials = expand(arguments.trials)
    began = time.monotonic()
    failed = 0
    with tempfile.TemporaryDirectory(prefix="procedures-") as folder:
        os.symlink(arguments.server, f"{folder}/sierradb")
        os.environ["PATH"] = f"{folder}:{os.environ['PATH']}"
        with multiprocessing.get_context("fork").Pool(min(arguments.jobs, len(trials)), maxtasksperchild=1) as pool:
            results = pool.imap_unordered(partial(run, folder=folder, postgres=arguments.postgres), trials)
            for trial, findings, seconds, processor in results:
                failed += bool(findings)
                print("FAIL" if findings else "ok  ", trial, f"({seconds:.0f} s, {processor:.1f} s of processor time)")
                print("".join(f"       {text[:1500]}\n" for text in findings[:6]), end="", flush=True)
            pool.close()  # a process that has only just been forked could miss the signal of `terminate`
            pool.join()
    print(f"{failed} of {len(trials)} trials have failed, in {time.monotonic() - began:.0f} s")
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
