"""One text in each form that editors and shells save it in."""

import subprocess

from lib.broker import BINARY
from lib.nodes import CTL


def encodings(text):
    """By name; the lines of `text` end with LF."""
    windows = text.replace("\n", "\r\n")
    return {
        "plain": text.encode(),
        "no-last-line-end": text.removesuffix("\n").encode(),
        "crlf": windows.encode(),
        "cr": text.replace("\n", "\r").encode(),
        "bom": windows.encode("utf-8-sig"),
        "utf16le": ("\ufeff" + windows).encode("utf-16-le"),
        "utf16be": ("\ufeff" + text).encode("utf-16-be"),
        "utf16-no-bom": windows.encode("utf-16-le"),
    }


def layouts(text):
    """The encodings, and what a line file may have around its lines."""
    untidy = "# note\n\n" + text.replace("\n", " \t\n \n  # note\n")
    return {**encodings(text), "untidy": untidy.encode()}


def piped(*command, given=b"", cwd=None):
    """(exit code, standard output, standard error) of a command that reads bytes."""
    done = subprocess.run(command, input=given, capture_output=True, timeout=120, check=False,
                          cwd=cwd)
    return done.returncode, done.stdout.decode(), done.stderr.decode()


def quorate(*arguments, **more):
    return piped(BINARY, *arguments, **more)


def quoratectl(broker, *arguments, given=b""):
    return piped(CTL, "--server", f"127.0.0.1:{broker.admin_port}", *arguments, given=given,
                 cwd=broker.home)
