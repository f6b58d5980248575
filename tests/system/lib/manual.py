"""Finds the examples of the manual, and runs its commands in an isolated shell.

A command must exit with 0 and print no warning. Its closing comment can say more:

    mosquitto_sub -t a -C 1     # prints: hello
    quoratectl node list        # output contains: n3
    quoratectl node drain n3    # exits with 4

`prints` gives the whole output. A line before a block says why it is not run:

    <!-- not run: REASON -->
    <!-- not run on this page: REASON -->    the same for all further blocks of commands

test_manual_blocks.py learns which blocks are run from the tests' calls of `example`, `examples`,
`commands` and `manual_example`, so give them constants.
"""

import dataclasses
import functools
import os
import re
import shutil
import subprocess
import tempfile
import textwrap
from collections.abc import Iterable
from pathlib import Path

from .broker import BINARY, ROOT
from .nodes import BARE_ENVIRONMENT, CTL
from .wait import wait_until

COMMAND_DEADLINE = 150  # above the longest --timeout of the pages
TOOLS = ("unshare", "ip", "mosquitto_sub", "mosquitto_pub", "openssl", "curl")
PARTS = re.compile(r"""^(?: \#\#\ (?P<heading>.*)
    | \ *<!--\ not\ run(?P<of_page>\ on\ this\ page)?:\ (?P<reason>.+)\ -->$
    | \ *(?P<fence>`{3,}|~{3,})\ *(?P<language>\S*).*\n (?P<fenced>(?:.*\n)*?) \ *(?P=fence)$
    | (?:(?<=\n\n)|(?<=-->\n)) (?P<indented>\ {4}.*\n(?:\n*\ {4}.*\n)*))""",
                   re.MULTILINE | re.VERBOSE)
WARNING = re.compile(r"\bwarning: ", re.IGNORECASE)


@dataclasses.dataclass
class Result:
    status: int
    output: str
    errors: str


def is_complete(text: str) -> bool:
    """Whether bash would run the text without reading another line."""
    if text.endswith("\\\n"):
        return False
    # An unfinished here-document is only a warning.
    return not subprocess.run(["bash", "-n"], input=text, capture_output=True, text=True,
                              check=False).stderr


class Block(str):
    """The text of a fenced or indented block, without its indentation."""

    place = ""  # PAGE:LINE
    language = ""
    section = ""  # the heading of the second level above it
    after = ""  # the text up to the next heading
    not_run = ""  # the reason in its marker

    def edited(self, text: str) -> "Block":
        block = Block(text)
        vars(block).update(vars(self))
        return block

    def replace(self, old: str, new: str) -> "Block":
        return self.edited(super().replace(old, new))

    @property
    def kind(self) -> str:
        """Which reader it is for."""
        if self.language in ("", "sh", "bash") or (
                self.language == "text" and re.match(r"(quoratectl|mosquitto_.ub|curl) ", self)):
            return "commands"
        if self.language != "yaml":
            return self.language
        first = re.search(r"^\w*(?=:)|\Z", self, re.MULTILINE)[0]
        if first in ("global", "apiVersion"):  # of Prometheus and of Kubernetes
            return "foreign"
        if self.place.startswith(("docs/kubernetes", "helm/")):
            return "values"
        if first == "rules":
            return ("acl" if re.search(r"\b(allow|deny):", self) else
                    "queue_rules" if "queue" in self else "content_rules")
        if re.search(r"^connectors:", self, re.MULTILINE):
            return "connectors"
        return first if first in ("tenants", "queues") else "configuration"

    def commands(self) -> list["Block"]:
        found, pending = [], ""
        for line in self.splitlines(keepends=True):
            pending += line
            if not line.startswith("#") and is_complete(pending):
                found.append(self.edited(pending.strip()))
                pending = ""
        assert not pending, f"{self.place} has an unfinished command: {pending}"
        return found


def parse(page: str, text: str) -> list[Block]:
    assert not re.search(r"^ *>\s*(```|~~~)", text, re.MULTILINE), f"{page} quotes a block"
    found, section, reason, reason_of_page = [], "", "", ""
    for part in PARTS.finditer(text):
        place = f"{page}:{text.count(chr(10), 0, part.start()) + 1}"
        if part["heading"]:
            section = part["heading"]
        elif part["of_page"]:
            reason_of_page = part["reason"]
        elif part["reason"]:
            reason = part["reason"]
            assert re.match(r"\n(\n* {4}|\s*```)", text[part.end():]), f"{place}: no block follows"
        else:
            block = Block(textwrap.dedent(part["fenced"] or part["indented"] or ""))
            block.place, block.language, block.section = place, part["language"] or "", section
            block.after = re.split(r"^#+ ", text[part.end():], flags=re.MULTILINE)[0]
            block.not_run = reason or (reason_of_page if block.kind == "commands" else "")
            reason = ""
            found.append(block)
    assert not reason_of_page or reason_of_page in (block.not_run for block in found), (
        f"{page}: no commands follow its marker")
    return found


@functools.cache
def blocks(page: str) -> list[Block]:
    return parse(page, Path(ROOT, page).read_text(encoding="utf-8"))


def all_blocks() -> list[Block]:
    return [block for pattern in ("README.md", "docs/**/*.md", "helm/*/README.md")
            for path in sorted(Path(ROOT).glob(pattern))
            for block in blocks(str(path.relative_to(ROOT)))]


def examples(page: str, part: str) -> list[Block]:
    """The blocks of a page that contain `part`."""
    return [block for block in blocks(page) if part in block]


def example(page: str, part: str) -> Block:
    found = examples(page, part)
    assert len(found) == 1, f"{page} has {len(found)} blocks with {part}"
    return found[0]


def commands(page: str, section: str = "") -> list[Block]:
    """Those in the `sh` blocks of a page, or of one of its sections, in order."""
    found = [command for block in blocks(page)
             if block.language == "sh" and section in ("", block.section) and not block.not_run
             for command in block.commands()]
    assert found, f"{page} has no commands"
    return found


def write_examples(folder: Path) -> None:
    """Those of client.md. The first line of each is a comment with the name of its file."""
    for block in blocks("docs/client.md"):
        if block.language in ("python", "js") and (name := re.match(r"(?:#|//) (\S+)\n", block)):
            (folder / name[1]).write_text(block, encoding="utf-8")


def check(command: str, result: Result) -> None:
    """Compares the result with the command's comment. Only a Block must not warn."""
    report = f"{getattr(command, 'place', '')}\n$ {command}\n{result.output}{result.errors}"
    status = re.search(r"# exits with (\d+)$", command)
    assert result.status == int(status[1] if status else 0), f"exit code {result.status}: {report}"
    if printed := re.search(r"# prints: (.*)$", command):
        assert result.output.strip() == printed[1], report
    if part := re.search(r"# output contains: (.*)$", command):
        assert part[1] in result.output, report
    if isinstance(command, Block):
        assert not WARNING.search(result.output + result.errors), f"a warning: {report}"


def isolated(*command: str, network: bool = True,
             user: Iterable[str] = ("--map-root-user",)) -> list[str]:
    """`command` with its own network, mounts and process IDs. All its children end with it."""
    return ["unshare", *(user if os.geteuid() else []), *(["--net"] if network else []), "--pid",
            "--fork", "--kill-child", "--mount-proc", *command]


def why_not() -> str:
    """Why the pages cannot be run on this machine; empty if they can."""
    missing = [tool for tool in TOOLS if not shutil.which(tool)]
    if missing:
        return f"needs {' '.join(missing)}"
    probe = subprocess.run(isolated("ip", "link", "set", "lo", "up"), capture_output=True,
                           text=True, check=False)
    return f"cannot create namespaces: {probe.stderr.strip()}" if probe.returncode else ""


def write_noop(path: str) -> None:
    with open(path, "w", encoding="utf-8") as file:
        file.write("#!/bin/sh\n")
    os.chmod(path, 0o755)


def make_clone(clone: str, stubs: str) -> None:
    """A clone that is already built. Installing and building do nothing in it, because other tests
    are using the programs."""
    for folder in (f"{clone}/deploy", f"{clone}/build/bin", stubs):
        os.makedirs(folder)
    for script in ("quickstart.sh", "trial-cluster.sh", "trial-console.sh"):
        shutil.copy(os.path.join(ROOT, "deploy", script), f"{clone}/deploy")
    os.symlink(os.path.abspath(BINARY), f"{clone}/build/bin/quorate")
    os.symlink(os.path.abspath(CTL), f"{clone}/build/bin/quoratectl")
    write_noop(f"{clone}/deploy/install-deps.sh")
    write_noop(f"{stubs}/cmake")


class Terminal:
    """One bash in a fresh clone, with an empty home directory and only a loopback interface.
    `options` are added to its environment. Without `network` it shares that of the test."""

    def __init__(self, options: dict[str, str], network: bool = True) -> None:
        self.home = tempfile.mkdtemp(prefix="quorate-manual-")
        self.count = 0
        clone, stubs = f"{self.home}/clone", f"{self.home}/stubs"
        make_clone(clone, stubs)
        environment = {**BARE_ENVIRONMENT, "PATH": f"{stubs}:{os.environ['PATH']}",
                       "HOME": self.home, "TMPDIR": self.home, **options}
        self.bash = subprocess.Popen(isolated("bash", "-o", "pipefail", network=network),
                                     stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, cwd=clone,
                                     env=environment, text=True)

    def close(self) -> None:
        self.bash.kill()
        self.bash.communicate()
        shutil.rmtree(self.home, ignore_errors=True)

    def read(self, name: str) -> str:
        try:
            with open(f"{self.home}/{name}", encoding="utf-8", errors="replace") as file:
                return file.read()
        except FileNotFoundError:
            return ""

    def run(self, command: str) -> Result:
        """Runs a command in the shell itself, so that variables and the directory persist."""
        self.count += 1
        name = f"command-{self.count}"
        path = f"{self.home}/{name}"
        assert self.bash.stdin
        self.bash.stdin.write(f"{{ {command}\n}} </dev/null >{path}.out 2>{path}.err\n"
                              f"echo $? >{path}.status\n")
        self.bash.stdin.flush()
        status = wait_until(lambda: self.read(f"{name}.status"),
                            lambda: f"{command}\n{self.read(f'{name}.err')}", COMMAND_DEADLINE)
        return Result(int(status), self.read(f"{name}.out"), self.read(f"{name}.err"))

    def wait_for(self, condition: str, deadline: float = COMMAND_DEADLINE) -> None:
        wait_until(lambda: self.run(condition).status == 0,
                   lambda: f"{condition}\n{self.logs()}", deadline)

    def logs(self) -> str:
        return self.run("jobs; tail -n 60 ./*.log").output

    def follow(self, steps: Iterable[str]) -> str:
        """Runs and checks each command. Returns their output."""
        printed = ""
        for command in steps:
            result = self.run(command)
            try:
                check(command, result)
            except AssertionError as error:
                error.add_note(self.logs())
                raise
            printed += result.output
            # A reader types the next command after the signalled processes have exited.
            if killed := re.fullmatch(r"kill (?:-9 )?([^;]*)", command):
                self.wait_for(f"! kill -0 {killed[1]}")
        return printed
