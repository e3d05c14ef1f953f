"""Makes the wheel sierradb-server, which has the program as its script `sierradb`, and no Python code.

pip calls `build_wheel`, which compiles the program. A release has its programs already, and runs:

    python3 wheel_backend.py FOLDER TARGET PROGRAM
"""

import base64
import hashlib
import os
import re
import shutil
import stat
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]

# The program is linked statically, so it runs with any C library. Go 1.26 needs macOS 12.
PLATFORMS = {
    "linux-amd64": ["manylinux_2_17_x86_64", "musllinux_1_1_x86_64"],
    "linux-arm64": ["manylinux_2_17_aarch64", "musllinux_1_1_aarch64"],
    "darwin-amd64": ["macosx_12_0_x86_64"],
    "darwin-arm64": ["macosx_12_0_arm64"],
}


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    """The hook of PEP 517."""
    if not (ROOT / "go.mod").exists():
        sys.exit("sierradb-server is built from the whole repository: install it from a clone or a git URL")
    if not shutil.which("go"):
        sys.exit("building sierradb-server needs Go 1.26 or newer on the PATH; the wheels of a release need no Go")
    target = "-".join(subprocess.check_output(["go", "env", "GOOS", "GOARCH"], text=True).split())
    if target not in PLATFORMS:
        sys.exit(f"sierradb-server is not available for {target}, only for {', '.join(PLATFORMS)}")
    with tempfile.TemporaryDirectory() as folder:
        program = Path(folder, "sierradb")
        command = ["go", "build", "-trimpath", "-ldflags=-w", "-o", str(program), "./cmd/sierradb"]
        subprocess.run(command, cwd=ROOT, env={"CGO_ENABLED": "0", **os.environ}, check=True)
        return pack(Path(wheel_directory), target, program)


def pack(folder: Path, target: str, program: Path) -> str:
    """Writes the wheel of a program into a folder, and returns its name."""
    (version,) = re.findall(r'^const Version = "(.+)"$', (ROOT / "node/db.go").read_text("utf-8"), re.MULTILINE)
    base = f"sierradb_server-{version}"
    script = f"{base}.data/scripts/sierradb"
    metadata = (
        f"Metadata-Version: 2.1\nName: sierradb-server\nVersion: {version}\n"
        "Summary: The server of the event store SierraDB\nLicense: Apache-2.0\n"
    )
    tags = "".join(f"Tag: py3-none-{platform}\n" for platform in PLATFORMS[target])
    files = {
        script: program.read_bytes(),
        f"{base}.dist-info/LICENSE": (ROOT / "LICENSE").read_bytes(),
        f"{base}.dist-info/THIRD_PARTY_LICENSES": (ROOT / "THIRD_PARTY_LICENSES").read_bytes(),
        f"{base}.dist-info/METADATA": metadata.encode(),
        f"{base}.dist-info/WHEEL": f"Wheel-Version: 1.0\nGenerator: sierradb\nRoot-Is-Purelib: false\n{tags}".encode(),
    }
    record = "".join(f"{path},sha256={digest(data)},{len(data)}\n" for path, data in files.items())
    files[f"{base}.dist-info/RECORD"] = f"{record}{base}.dist-info/RECORD,,\n".encode()

    name = f"{base}-py3-none-{'.'.join(PLATFORMS[target])}.whl"
    with zipfile.ZipFile(folder / name, "w") as wheel:
        for path, data in files.items():
            entry = zipfile.ZipInfo(path)
            entry.external_attr = (stat.S_IFREG | (0o755 if path == script else 0o644)) << 16
            wheel.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return name


def digest(data: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()


if __name__ == "__main__":
    pack(Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3]))
