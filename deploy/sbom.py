#!/usr/bin/python3
"""usage: sbom.py PROGRAM: prints the packages that are in a built program, as CycloneDX.

To be run where it was built: it asks that machine's dpkg."""

import json
import os
import pathlib
import platform
import re
import subprocess
import sys
import urllib.parse

# Compiled in, so the loader does not know of them.
HEADERS = ("boost/beast.hpp", "CLI/CLI.hpp", "nlohmann/json.hpp", "valijson/validator.hpp")
EMBEDDED = ("/usr/share/javascript/chart.js/chart.min.js",)
TOOLS = (pathlib.Path(__file__).resolve().parent.parent / "build-tools").resolve()
# Versions of the packages that install-deps.sh has unpacked instead of installing them.
UNPACKED = TOOLS.glob("*.version")


def output(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def components(program):
    files = []
    for path in re.findall(r"=> (/\S+)", output("ldd", program)):
        library = pathlib.Path(path).resolve()
        if library.is_relative_to(TOOLS):  # open62541 and its mbedTLS, in a build for the tests
            name, version = library.name.split(".so.")
            yield {"type": "library", "name": name, "version": version}
        else:
            # dpkg knows some below /lib and some below /usr/lib.
            files.append("*" + str(library).removeprefix("/usr"))
    files += ["/usr/include/" + header for header in HEADERS
              if os.path.exists("/usr/include/" + header)]
    files += filter(os.path.exists, EMBEDDED)
    owners = {line.split(": ")[0] for line in output("dpkg-query", "-S", *files).splitlines()
              if not line.startswith("diversion ")}
    system = platform.freedesktop_os_release()["ID"]
    lines = output("dpkg-query", "-Wf", "${Package} ${Version}\n", *owners).splitlines()
    lines += [f"{file.stem} {file.read_text()}" for file in UNPACKED if file.stem not in owners]
    for line in lines:
        name, version = line.split()
        quoted = "@".join(map(urllib.parse.quote, (name, version)))
        yield {"type": "library", "name": name, "version": version,
               "purl": f"pkg:deb/{system}/{quoted}"}


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    program = sys.argv[1]
    itself = {"type": "application", "name": os.path.basename(program),
              "version": output(program, "--version").split()[-1]}
    print(json.dumps({"bomFormat": "CycloneDX", "specVersion": "1.5",
                      "metadata": {"component": itself},
                      "components": list(components(program))}, indent=1))


if __name__ == "__main__":
    main()
