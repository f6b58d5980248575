"""A file system of a given size, for tests of real limits. Needs root, but not unittest."""

import errno
import os
import shutil
import subprocess
import tempfile

from lib.wait import wait_until

MIB = 1 << 20
FULL, STOPPED = 1, 2  # values of quorate_disk_state


class NoVolume(Exception):
    """This machine or user cannot make one."""


def run(*command):
    try:
        done = subprocess.run(command, capture_output=True, text=True, check=False)
    except OSError as error:
        raise NoVolume(f"{command[0]}: {error}") from None
    if done.returncode != 0:
        raise NoVolume(f"{' '.join(command)}: {done.stderr.strip()}")


class Volume:
    """Mounted at `path` until `remove`. `kind` is tmpfs, or ext4 on a sparse loop file."""

    def __init__(self, size, kind="tmpfs"):
        self.home = tempfile.mkdtemp(prefix="quorate-volume-")
        self.path = os.path.join(self.home, "volume")
        self.data_dir = os.path.join(self.path, "data")
        self.ballast = os.path.join(self.path, "ballast")
        os.mkdir(self.path)
        try:
            if kind == "tmpfs":
                run("mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", self.path)
            else:
                image = os.path.join(self.home, "image")
                with open(image, "wb") as out:
                    out.truncate(size)
                # No blocks for root, which tests run as: it meets the limits of other users.
                run("mkfs.ext4", "-q", "-m", "0", image)
                run("mount", "-o", "loop", image, self.path)
        except NoVolume:
            shutil.rmtree(self.home)
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.remove()

    def remove(self):
        subprocess.run(["umount", "-l", self.path], capture_output=True, check=False)
        shutil.rmtree(self.home, ignore_errors=True)

    def free(self):
        state = os.statvfs(self.path)
        return state.f_bavail * state.f_frsize

    def used(self):
        state = os.statvfs(self.path)
        return (state.f_blocks - state.f_bfree) * state.f_frsize

    def size(self):
        return self.used() + self.free()

    def fill(self, leave=0):
        """Another program takes all but so many bytes. Call it again to take what came free."""
        with open(self.ballast, "ab", buffering=0) as out:
            step = self.free() - leave
            while step >= 512 and self.free() > leave:
                try:
                    os.posix_fallocate(out.fileno(), os.fstat(out.fileno()).st_size,
                                       max(1, min(step, self.free() - leave)))
                except OSError as error:
                    if error.errno != errno.ENOSPC:
                        raise
                    step //= 2

    def fill_until(self, node, *states, leave=0):
        """Fills until the node reports one of these disk states. One fill is not enough: a node
        reclaims space at any time, also before its next check."""
        def reported():
            if node.metric("quorate_disk_state") in states:
                return True
            self.fill(leave)
            return False
        self.fill(leave)
        wait_until(reported, lambda: f"a disk state in {states}:\n{node.output()[-3000:]}")

    def unfill(self):
        os.remove(self.ballast)
