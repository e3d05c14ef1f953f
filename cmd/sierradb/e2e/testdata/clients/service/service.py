"""The service of clients/cases/connections.json with the blocking client."""

import os
import signal
import sys
import threading
import traceback

from sierradb import Job, New, SierraDB, Unknown, WrongVersion

db, stream, finish = SierraDB(sys.argv[1]), sys.argv[2], threading.Event()


def say(line: str) -> None:
    os.write(1, f"{line}\n".encode())  # in one piece, because several threads print


def follow() -> None:
    for e in db.follow(stream=stream):
        say(f"event {e.name}")


def handle(job: Job) -> None:
    say(f"begun {job.name}")
    if job.name == "Slow":
        finish.wait()
    db.once(job).commit([New(f"done-{stream}", job.name)])
    say(f"done {job.name}")


def work() -> None:
    db.work(stream, handle)
    say("stopped")


def transfer(command: str, size: str) -> None:
    """Uses a client that gives a node one second."""
    hasty = SierraDB(sys.argv[1], patience=1)
    try:
        if command == "upload":
            hasty.append(f"up-{stream}", "Large", "x" * int(size))
            say("uploaded")
        else:
            say(f"downloaded {len(list(hasty.read(f'down-{stream}')))}")
    except Exception:
        traceback.print_exc()
        say("failed")
    finally:
        hasty.close()


db.wait_for_cluster(60)
signal.signal(signal.SIGALRM, signal.default_int_handler)
for loop in follow, work:
    threading.Thread(target=loop, daemon=True).start()
for line in sys.stdin:
    command, _, name = line.strip().partition(" ")
    try:
        if command == "abandon":
            signal.setitimer(signal.ITIMER_REAL, 0.2)
            db.append("other", name)
        elif command in ("upload", "download"):
            transfer(command, name)
        elif command == "finish":
            finish.set()
        elif command == "stop":
            db.close()
            say("stopping")
        else:
            db.append(stream, name, expected="empty" if command == "create" else "any")
            say(f"stored {name}")
    except KeyboardInterrupt:
        say("abandoned")
    except WrongVersion:
        say(f"refused {name}")
    except Unknown:
        say(f"unknown {name}")
