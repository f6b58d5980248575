#!/usr/bin/python3
"""Unpacks an earlier release from git into build/previous/COMMIT and builds its programs."""

import argparse
import os
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = ROOT / os.environ.get("QUORATE_BUILD_DIR", "build")


def unpack(commit: str) -> Path | None:
    """The tree of the release; None if this clone lacks the commit."""
    tree = BUILD / "previous" / commit
    if tree.exists():
        return tree
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True, check=False)
    if archive.returncode:
        return None
    partial = tree.with_suffix(".partial")
    shutil.rmtree(partial, ignore_errors=True)
    partial.mkdir(parents=True)
    subprocess.run(["tar", "-x", "-C", partial], input=archive.stdout, check=True)
    (partial / "build-tools").symlink_to(ROOT / "build-tools")
    return partial.rename(tree)


def build(tree: Path, *targets: str) -> None:
    """With Debian's compiler, because the releases before 0.7.0 do not compile with GCC 16."""
    # Without the ceiling, the release would report the revision of the checkout around it.
    env = {**os.environ, "CCACHE_BASEDIR": str(tree), "CCACHE_NOHASHDIR": "1",
           "CCACHE_SLOPPINESS": "pch_defines,time_macros",
           "GIT_CEILING_DIRECTORIES": str(tree.parent)}
    jobs = os.environ.get("CMAKE_BUILD_PARALLEL_LEVEL", str(os.cpu_count() or 2))
    for arguments in (["-S", ".", "-B", "build", "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Release",
                       "-DCMAKE_CXX_COMPILER=/usr/bin/g++", "-DQUORATE_TESTS=OFF",
                       f"-DCMAKE_PREFIX_PATH={ROOT}/build-tools/usr"],
                      ["--build", "build", "-j", jobs, "--target", *targets]):
        subprocess.run(["cmake", *arguments], cwd=tree, env=env, check=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit")
    commit = parser.parse_args().commit
    tree = unpack(commit)
    if tree is None:
        print(f"ERROR: this clone lacks the commit {commit}; run git fetch --unshallow")
        return 1
    build(tree, "quorate")
    return 0


if __name__ == "__main__":
    sys.exit(main())
