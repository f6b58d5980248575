"""Counterparts from npm, each in a folder of tests/system with its package-lock.json."""

import fcntl
import shutil
import subprocess
import unittest
from pathlib import Path

INSTALL_SECONDS = 600


def installed(name):
    """The folder, once it has its packages."""
    folder = Path(__file__).resolve().parents[1] / name
    if not shutil.which("node") or not shutil.which("npm"):
        raise unittest.SkipTest("node is not installed")
    with open(folder / "package.json", "rb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "node_modules" / ".package-lock.json").exists() and subprocess.run(
                ["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"], cwd=folder,
                capture_output=True, check=False, timeout=INSTALL_SECONDS).returncode:
            raise unittest.SkipTest("npm ci failed")
    return folder
