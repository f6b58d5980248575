"""Thread counts that are left at 0 follow the CPUs that the process may use."""

import contextlib
import glob
import os
import unittest

from lib.broker import Broker
from lib.case import quorate_only
from lib.wait import wait_until


class Pinned(Broker):
    def command(self):
        return ["taskset", "-c", str(min(os.sched_getaffinity(0))), *super().command()]


@quorate_only
class CpuLimits(unittest.TestCase):
    def test_a_process_on_one_cpu_has_one_loop_and_one_worker(self):
        broker = Pinned({"node.loops": 0, "node.workers": 0})
        self.addCleanup(broker.stop)
        broker.start()

        def threads(prefix):
            names = []
            for path in glob.glob(f"/proc/{broker.process.pid}/task/*/comm"):
                with contextlib.suppress(OSError), open(path, encoding="utf-8") as file:
                    names.append(file.read().strip())
            return sorted(name for name in names if name.startswith(prefix))
        wait_until(lambda: threads("loop-"), "a loop has its name")
        self.assertEqual(threads("loop-"), ["loop-0"])
        self.assertEqual(threads("worker-"), ["worker-0"])


if __name__ == "__main__":
    unittest.main()
