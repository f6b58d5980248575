"""Runs a command of quoratectl with and without --dry-run, and requires the same refusal."""

import json

from lib.apply_cases import ApplyCase
from lib.users import ctl

USAGE, NOT_FOUND, DENIED, CONFLICT = 2, 3, 4, 6


def tenants(*each):
    return {"tenants.yaml": json.dumps({"tenants": each})}


def queues(*each):
    return {"queues.yaml": json.dumps({"queues": each})}


class DryRunCase(ApplyCase):
    def refused(self, code, cause, command, given="", token=""):
        """`given` is the standard input, or as a dictionary the files of `apply`."""
        words = command.split()
        with self.subTest(command=command[:100], cause=cause):
            if isinstance(given, dict):
                words, given = [*words, "-f", self.folder("refused", given)], ""
            for flags in ["--dry-run"], []:
                got, _, said = ctl(self.site[-1], *words, *flags, given=given, token=token)
                self.assertEqual(got, code, (flags, said[-1000:]))
                self.assertIn(cause, said, flags)
