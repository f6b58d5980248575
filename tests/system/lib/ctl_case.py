"""Base class of tests that ask a cluster through quoratectl."""

import json
import os

from lib.cluster_case import ClusterCase
from lib.nodes import without_progress
from lib.wait import wait_until

OK, FAILURE, USAGE, NOT_FOUND, DENIED, UNAVAILABLE, CONFLICT, PARTIAL = range(8)


class CtlCase(ClusterCase):
    options = {"cluster.shards": 4}

    def asked(self, *arguments, node=0):
        """The answer, which has to be whole."""
        code, out, err = self.nodes[node].ctl("-o", "json", *arguments)
        self.assertEqual((code, without_progress(err)), (OK, ""), out)
        return json.loads(out)

    def code(self, *arguments, node=0):
        return self.nodes[node].ctl(*arguments)[0]

    def audited(self, act, on):
        """The line of the first node's audit log that says that it was done."""
        def found():
            with open(os.path.join(self.nodes[0].data_dir, "audit.log"), encoding="ascii") as log:
                lines = [json.loads(line) for line in log if line.endswith("\n")]
            return next((line for line in lines if (line["act"], line.get("on", ""), line["result"])
                         == (act, on, "done")), None)
        return wait_until(found, f"{act} {on} in the audit log")
