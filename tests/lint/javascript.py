"""ESLint for all JavaScript, and TypeScript's checker for that outside tests/."""

import fcntl
import json
import os
import re
import subprocess
import tempfile

import api_types

HERE = os.path.dirname(os.path.realpath(__file__))
TOOLS = os.path.join(HERE, "node_modules", ".bin")
PROTO = os.path.join(HERE, "..", "..", "proto")
TSC_OPTIONS = ["--allowJs", "--checkJs", "--strict", "--noEmit", "--skipLibCheck", "--pretty",
               "false", "--target", "es2023", "--module", "es2022", "--moduleResolution", "bundler"]


def install():
    """What went wrong, or None."""
    installed = os.path.join(HERE, "node_modules", ".package-lock.json")
    if (os.path.exists(installed) and
            os.path.getmtime(installed) >= os.path.getmtime(f"{HERE}/package-lock.json")):
        return None
    try:
        done = run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"], HERE)
    except FileNotFoundError:
        return "npm is missing; deploy/install-toolchain.sh installs Node.js"
    return f"npm ci failed: {done.stderr}" if done.returncode else None


def run(command, folder):
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


def eslint(root, paths):
    done = run([f"{TOOLS}/eslint", "--config", f"{HERE}/eslint.config.mjs", "--format", "json",
                *paths], root)
    if done.returncode > 1:
        return [(path, f"eslint: {done.stderr}") for path in paths]
    return [(file["filePath"], f"{os.path.relpath(file['filePath'], root)}:{each.get('line')}: "
                               f"{each['message']} [{each['ruleId']}]")
            for file in json.loads(done.stdout) for each in file["messages"]]


def tsc(root, paths):
    with tempfile.NamedTemporaryFile("w", suffix=".d.ts") as types:
        types.write(api_types.declarations(PROTO))
        types.flush()
        done = run([f"{TOOLS}/tsc", *TSC_OPTIONS, types.name, *paths], root)
    found = [(os.path.join(root, match[1]), match[0].strip())
             for match in re.finditer(r"^(\S+)\(\d+,\d+\): .*\n(?: .*\n)*", done.stdout, re.M)]
    if done.returncode and not found:
        return [(path, f"tsc: {done.stdout}{done.stderr}") for path in paths]
    return found


def check(root, paths):
    """(path, message) of each finding."""
    with open(os.path.join(HERE, "package-lock.json"), "rb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # the linter and its own test run at the same time
        problem = install()
    if problem:
        return [(path, problem) for path in paths]
    source = [path for path in paths if not os.path.relpath(path, root).startswith("tests/")]
    return eslint(root, paths) + (tsc(root, source) if source else [])
