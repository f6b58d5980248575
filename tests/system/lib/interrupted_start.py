"""Kills a node after each synced write of its Raft log, one write later in each round."""

import atexit
import functools
import io
import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor

from lib.nodes import FORM_DEADLINE
from lib.wait import wait_until

AT_ONCE = 4  # a start mostly waits for elections
LIBRARY = r"""
#include <fnmatch.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int fd) {
    static _Atomic int syncs;
    char link[40], path[PATH_MAX] = {0};
    const int result = syscall(SYS_fdatasync, fd);
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, path, sizeof path - 1) > 0 && fnmatch("*/log/*.log", path, 0) == 0 &&
        ++syncs == atoi(getenv("QUORATE_LAST_SYNC")))
        kill(getpid(), SIGKILL);
    return result;
}
"""


@functools.cache
def library():
    folder = tempfile.mkdtemp(prefix="quorate-test-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    path = os.path.join(folder, "last_sync.so")
    subprocess.run(["gcc", "-shared", "-fPIC", "-x", "c", "-", "-o", path], input=LIBRARY,
                   text=True, check=True)
    return path


def interrupt_start(nodes, syncs):
    """Kills all nodes when the first has synced so often. False if that one was ready before."""
    first = nodes[0]
    # ASan refuses to run behind another library unless told so.
    sanitizer = os.environ.get("ASAN_OPTIONS", "") + " verify_asan_link_order=0"
    command = ["env", f"LD_PRELOAD={library()}", f"QUORATE_LAST_SYNC={syncs}",
               f"ASAN_OPTIONS={sanitizer}", *first.command()]
    first.command = lambda: command
    for node in nodes:
        node.launch()
    del first.command
    wait_until(lambda: not first.is_running() or first.is_ready(0), first.output, FORM_DEADLINE)
    for node in nodes:
        node.kill()
    assert first.exit_status() == -signal.SIGKILL, first.output()
    return not first.is_ready(0)


def check_after_kill(case, syncs):
    """Runs the tests of `case` on a new copy of its fixture, after an interrupted start."""
    class Interrupted(case):
        @classmethod
        def before_start(cls, nodes):
            cls.interrupted = interrupt_start(nodes, syncs)

    report = io.StringIO()
    suite = unittest.defaultTestLoader.loadTestsFromTestCase(Interrupted)
    result = unittest.TextTestRunner(report).run(suite)
    assert result.wasSuccessful(), f"after sync {syncs}: {report.getvalue()}"
    return Interrupted.interrupted


def check_after_each_kill(case):
    """Goes on until a start is complete before its kill. Returns how many were interrupted."""
    library()
    interrupted = []
    with ThreadPoolExecutor(AT_ONCE) as pool:
        while all(interrupted):
            first = len(interrupted) + 1
            interrupted += pool.map(functools.partial(check_after_kill, case),
                                    range(first, first + AT_ONCE))
    return sum(interrupted)
