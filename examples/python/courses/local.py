"""What the service provides for itself if it is not given a store: a server and a secret."""

import os
import secrets
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

CLONE = Path(__file__).resolve().parents[3]
# The shell stops the server when its input closes, and so also if this process is killed.
UNTIL_END_OF_INPUT = '"$@" & read -r _; kill $!; wait'


@contextmanager
def local_server(data: Path) -> Iterator[str]:
    """Yields the address of a server that keeps its events in `data`."""
    program = shutil.which("sierradb")
    if program is None:
        program = str(data.resolve() / "sierradb")
        subprocess.run(["go", "build", "-o", program, "./cmd/sierradb"], cwd=CLONE, check=True)
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    command = [program, "--dir", str(data / "events"), "--client-address", address, "--log", "warn"]
    # In a session of its own, the server outlives Ctrl-C until the requests have ended.
    with subprocess.Popen(
        ["sh", "-c", UNTIL_END_OF_INPUT, "sh", *command], stdin=subprocess.PIPE, start_new_session=True
    ):
        yield address


def local_secret(data: Path) -> str:
    file = data / "secret"
    if not file.exists():
        draft = data / "secret.new"  # a crash must not leave an empty secret
        with open(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as out:
            out.write(secrets.token_hex(32))
            out.flush()
            os.fsync(out.fileno())
        draft.rename(file)
    return file.read_text().strip()
