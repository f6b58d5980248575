#!/usr/bin/python3
"""usage: await.py WHAT COMMAND...

Repeats a command until it succeeds, for the lab's scripts. Exit code 1 after three minutes.
"""

import subprocess
import sys

from lib.wait import NotInTime, let_pass, wait_until


def succeeds():
    if subprocess.run(sys.argv[2:], capture_output=True, check=False).returncode == 0:
        return True
    let_pass(0.2)  # each try starts a process
    return False


if __name__ == "__main__":
    try:
        wait_until(succeeds, sys.argv[1], 180)
    except NotInTime as late:
        sys.exit(str(late))
