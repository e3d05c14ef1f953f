"""A single server or a cluster, with an archive in a directory."""

import itertools
import json
import os
import re
import shutil
import socket
import subprocess
import threading
import time
from datetime import datetime
from pathlib import Path

from waiting import PATIENCE, Fault, until

from sierradb import SierraDB


class Store:
    def __init__(self, folder, nodes):
        self.folder = Path(folder)
        self.folder.mkdir()
        self.nodes = nodes
        self.buckets = 4
        self.dir = None  # of the first node
        self._numbers = itertools.count()
        self._sockets = []
        self._processes = {}
        self._supervisor = None
        self._victims = itertools.cycle(range(nodes))
        self.addresses = [self._reserve_address() for _ in range(nodes)]
        self._peer_addresses = [self._reserve_address() for _ in range(nodes)]
        self.address = ",".join(self.addresses)
        self.target = self.new_folder("target")
        self.db = SierraDB(self.address)
        secret = self.folder / "cluster.secret"
        secret.touch(0o600)
        secret.write_text(os.urandom(16).hex())

    def _reserve_address(self):
        """The socket stays bound, so that no other trial gets the port while the server is stopped."""
        holder = socket.socket()
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        self._sockets.append(holder)
        return f"127.0.0.1:{holder.getsockname()[1]}"

    def new_folder(self, purpose):
        folder = self.folder / f"{purpose}{next(self._numbers)}"
        folder.mkdir()
        return str(folder)

    def new_dir(self):
        """The name of a first node's data directory. Those of the other nodes end in their own index."""
        return str(self.folder / f"data{next(self._numbers)}-0")

    def dirs(self, first):
        return [f"{first.removesuffix('-0')}-{node}" for node in range(self.nodes)]

    def write_settings(self):
        settings = {
            "backup.to": self.target,
            "backup.interval_ms": 800,
            "bucket.count": self.buckets,
            "network.client_address": self.addresses[0],
            "network.cluster_address": self._peer_addresses[0],
        }
        if self.nodes > 1:
            settings |= {"cluster.join": self._peer_addresses[0], "cluster.secret_file": "cluster.secret"}
        (self.folder / "node.toml").write_text("".join(f"{key}={json.dumps(v)}\n" for key, v in settings.items()))

    def start(self, first=None):
        """Starts all nodes, on new directories if `first` names one."""
        self.write_settings()
        self.dir = first or self.dir
        if first and self.nodes > 1:
            flags = ["--accept-loss"] if os.path.exists(first) else []
            self.tool("create-cluster", "--config", "node.toml", "--dir", first, *flags)
        for node in range(self.nodes):
            self._start_node(node)
        self.await_health()

    def _start_node(self, node):
        command = ["sierradb", "--config", "node.toml", "--dir", self.dirs(self.dir)[node]]
        command += ["--client-address", self.addresses[node], "--cluster-address", self._peer_addresses[node]]
        with open(self.folder / "server.log", "a") as log:
            self._processes[node] = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log)

    def log(self):
        """All nodes write to one file."""
        return (self.folder / "server.log").read_text()

    def elections(self):
        """The times at which a bucket of a cluster has got a leader."""
        times = re.findall(r'time=(\S+) .*"this node leads the bucket now"', self.log()) if self.nodes > 1 else []
        return [datetime.fromisoformat(text).timestamp() for text in times]

    def await_health(self):
        def is_healthy():
            if any(process.poll() is not None for process in self._processes.values()):
                raise Fault(f"a server has ended: {self.log()[-600:]}")
            if not self._has_archive():  # that is cheaper than the start of a tool
                return False
            if self.nodes > 1:
                settled = self.tool("status", self.address, "--wait", "5s", check=False)
                if settled.returncode or f"nodes up: {self.nodes} of {self.nodes}" not in settled.stdout:
                    return False
            return self.tool("status", self.address, check=False).returncode == 0

        until(is_healthy, "the store is healthy")

    def _has_archive(self):
        try:
            socket.create_connection(self.addresses[0].split(":")).close()
        except ConnectionRefusedError:
            return False
        return self.state()[b"backup"][b"state"] == b"ok"

    def stop(self, kill=False):
        self.await_restart()
        for process in self._processes.values():
            process.kill() if kill else process.terminate()
        while self._processes:
            self._processes.popitem()[1].wait()

    def restart_in_turn(self):
        self.await_restart()
        self.write_settings()
        for node in range(self.nodes):
            self._processes[node].terminate()
            self._processes[node].wait()
            self._start_node(node)
            self.tool("status", self.addresses[node], "--wait", f"{PATIENCE}s")

    def kill_a_node(self):
        """Only in a running cluster. The node starts again once its loss is noticed, while the caller goes on."""
        if self.nodes == 1 or not self._processes:
            return
        self.await_restart()
        node = next(self._victims)
        self._processes[node].kill()
        self._processes[node].wait()

        def restart():
            until(lambda: any(n[b"state"] != b"up" for n in self.state()[b"nodes"]), "the loss of a node is noticed")
            self._start_node(node)
            self.await_health()

        self._supervisor = threading.Thread(target=restart, daemon=True)
        self._supervisor.start()

    def await_restart(self):
        if self._supervisor:
            self._supervisor.join()

    def destroy(self):
        for process in self._processes.values():
            process.kill()
            process.wait()

    def state(self):
        return self.db.execute("ECLUSTER", "STATE", repeatable=True)

    def archive(self):
        """The full name of the archive."""
        return until(lambda: self.state()[b"backup"][b"location"], "the archive has a name").decode()

    def await_archive(self):
        """Waits until the archive has all that was stored before the call."""
        called = time.monotonic()

        def is_younger():
            waited = time.monotonic() - called
            age = self.state()[b"backup"][b"age_ms"]
            return age is not None and age / 1000 < waited

        until(is_younger, "the archive has the last append")

    def remove(self, first):
        for folder in self.dirs(first):
            shutil.rmtree(folder, ignore_errors=True)

    def tool(self, *words, check=True):
        return self._run(["sierradb", *words], check, {})

    def shell(self, script, **variables):
        return self._run(["bash", "-e", "-o", "pipefail", "-c", script], True, variables).stdout

    def _run(self, command, check, variables):
        variables = {name: value for name, value in variables.items() if name.isupper()}
        environment = os.environ | variables
        result = subprocess.run(
            command, cwd=self.folder, env=environment, capture_output=True, text=True, timeout=2 * PATIENCE
        )
        if check and result.returncode:
            raise Fault(f"{command} with {variables} fails: {result.stderr.strip()[-700:]}")
        return result
