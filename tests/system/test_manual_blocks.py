"""No example of the manual escapes: a test runs it, or a marker says why none can."""

import ast
import re
import unittest
from pathlib import Path

from lib import manual
from lib.broker import ROOT
from lib.connectors import manual_example

READERS = {each.__name__: each
           for each in (manual.example, manual.examples, manual.commands, manual_example)}
IMPORTS_READER = re.compile(r"^from (lib.manual |lib.* import .*manual|artifacts )", re.MULTILINE)
# test_manual_examples.py and helm/test_server_config.py load every block of these kinds.
LOADED = ("configuration", "queue_rules", "content_rules", "tenants", "queues", "values", "sql")
NOT_REQUIRED = ("text", "json", "mermaid", "python", "js")
# tests/unit/ctl/command_line_test.cpp parses these examples, and test_manual_examples.py runs them.
GENERATED = "docs/reference/quoratectl.md"


def taken_by(source):
    """The places of the blocks that a test's source asks for."""
    constants = dict(re.findall(r'^(\w+) = "(.*)"$', source, re.MULTILINE))
    for call in ast.walk(ast.parse(source)):
        name = isinstance(call, ast.Call) and ast.unparse(call.func).removeprefix("manual.")
        if name in READERS:
            found = READERS[name](*(eval(ast.unparse(each), constants) for each in call.args))
            yield from (block.place for block in (found if isinstance(found, list) else [found]))


def faults(blocks, taken):
    for block in blocks:
        run = block.place in taken or block.place.startswith(GENERATED)
        if block.not_run and (run or block.kind in NOT_REQUIRED):
            yield f"{block.place}: remove the marker"
        elif block.not_run and len(block.not_run.split()) < 3:
            yield f"{block.place}: the marker needs a reason"
        elif not (block.not_run or run or block.kind in LOADED + NOT_REQUIRED) or (
                block.kind == "values" and "connectors:" in block and not run):
            yield f"{block.place}: no test runs this block of {block.kind}"


class Blocks(unittest.TestCase):
    maxDiff = None

    def test_each_is_run_or_marked(self):
        sources = [path.read_text(encoding="utf-8") for folder in ("system", "helm", "release")
                   for path in Path(ROOT, "tests", folder).rglob("*.py")]
        taken = {place for source in sources if IMPORTS_READER.search(source)
                 for place in taken_by(source)}
        self.assertEqual(list(faults(manual.all_blocks(), taken)), [])

    def test_a_new_example_and_a_stale_marker_are_found(self):
        def found(text, *taken):
            return list(faults(manual.parse("a.md", text), taken))
        marker = "<!-- not run: it needs a device -->\n"
        for text in ("Run:\n\n    ls\n", "1. Run:\n\n   ```sh\n   ls\n   ```\n", "\n\n~~~\nls\n~~~",
                     "\n\n```yml\na: b\n```", "\n\n```yaml\nrules: [{allow: all}]\n```",
                     "\n\n```text\ncurl a\n```", "\n\n```yaml\nnode: {}\nconnectors: {}\n```"):
            self.assertRegex(found(text)[0], "a.md:3: no test runs")
            self.assertEqual(found(text, "a.md:3"), [])
        self.assertEqual(found(f"{marker}\n    ls\n"), [])
        self.assertEqual(found(f"{marker}\n    ls\n", "a.md:3"), ["a.md:3: remove the marker"])
        self.assertEqual(len(found(f"{marker}\n    ls\n\nThen:\n\n    ls\n")), 1)
        for text in (marker, "> ```sh\n> ls\n> ```\n", f"{marker}Run:\n\n    ls\n",
                     "<!-- not run on this page: it needs a device -->\n"):
            self.assertRaises(AssertionError, found, text)


if __name__ == "__main__":
    unittest.main()
