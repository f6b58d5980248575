"""The inputs that fuzzing found for one target, as a text file: sorted, one a line, in Base64."""

import base64
import hashlib
from collections.abc import Iterable
from pathlib import Path


def pack(inputs: Iterable[bytes], packed: Path) -> None:
    packed.write_bytes(b"".join(sorted({base64.b64encode(each) + b"\n" for each in inputs})))


def unpack(packed: Path, folder: Path) -> None:
    """Names each input by its hash, as libFuzzer does. A new target has no packed file yet."""
    for number, line in enumerate(packed.read_bytes().splitlines() if packed.exists() else (), 1):
        try:
            data = base64.b64decode(line, validate=True)
        except ValueError as error:
            raise ValueError(f"{packed}:{number}: the line is not Base64: {error}") from None
        (folder / hashlib.sha1(data).hexdigest()).write_bytes(data)
