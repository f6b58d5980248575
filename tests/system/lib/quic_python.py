"""Finds a Python that has aioquic.

Debian 13 packages it. On Debian 12 it comes from conda-forge, whose OpenSSL cannot be loaded beside
Debian's, so it needs conda-forge's interpreter too.
"""

import importlib.util
import os
import sys
from pathlib import Path

TOOLS = Path(os.environ.get("QUORATE_AIOQUIC_TOOLS")
             or Path(__file__).resolve().parents[3] / "build-tools" / "aioquic").resolve()


def switch_to_aioquic() -> str:
    """Restarts the program under that Python if needed, so call it before anything is started.
    Returns why aioquic is missing, or an empty string."""
    if (found := importlib.util.find_spec("aioquic")) and found.origin:  # not a bare folder
        return ""
    python = TOOLS / "conda" / "bin" / "python"
    if (TOOLS / "installed").exists() and python.resolve() != Path(sys.executable).resolve():
        os.execv(python, [str(python), *sys.orig_argv[1:]])
    return ("aioquic is missing; deploy/install-deps.sh --tests installs it, "
            "on Debian 12 only with micromamba")
