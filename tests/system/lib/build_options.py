"""Whether a server was built with OPC UA, and where one is that was not."""

import functools
import os
import subprocess

from lib.broker import BINARY

NO_OPCUA = ("this build lacks OPC UA; deploy/install-deps.sh --quick-tests gets open62541 for the "
            "next one")


@functools.cache
def has_opcua(binary: str = BINARY) -> bool:
    done = subprocess.run([binary, "--check-config", "--set", "connectors={c: {opcua: {}}}"],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    return "this build lacks opcua" not in done.stdout


def without_opcua() -> str:
    """A build with OPC UA links this server beside its own."""
    if not has_opcua():
        return BINARY
    return os.path.join(os.path.dirname(BINARY), "quorate-without-opcua")
