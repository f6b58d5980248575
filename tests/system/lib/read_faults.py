"""Makes the reads of chosen files fail with EIO in real processes. No byte changes."""

import atexit
import functools
import glob
import os
import pathlib
import shutil
import subprocess
import tempfile

from lib.default_node import DefaultNode

# RocksDB reads tables with pread, and its WAL and manifest with fread_unlocked.
LIBRARY = r"""
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int open_beside(const char* name, int flags) {
    const char* folder = getenv("QUORATE_READ_FAULTS");
    char path[PATH_MAX];
    if (!folder) return -1;
    snprintf(path, sizeof path, "%s/%s", folder, name);
    return syscall(SYS_openat, AT_FDCWD, path, flags | O_CLOEXEC, 0600);
}

static bool matches(int fd) {
    char globs[8192] = {}, link[40], path[PATH_MAX] = {};
    const int list = open_beside("unreadable", O_RDONLY);
    if (list < 0) return false;
    syscall(SYS_read, list, globs, sizeof globs - 1);
    syscall(SYS_close, list);
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    syscall(SYS_readlinkat, AT_FDCWD, link, path, sizeof path - 1);
    for (const char* each = globs; *each; each += strlen(each) + 1)
        if (fnmatch(each, path, 0) == 0) return true;
    return false;
}

static bool fails(int fd) {
    const int before = errno;
    const bool chosen = matches(fd);
    if (chosen) {
        const int tally = open_beside("failed-reads", O_WRONLY | O_APPEND | O_CREAT);
        syscall(SYS_write, tally, ".", 1);
        syscall(SYS_close, tally);
    }
    errno = chosen ? EIO : before;
    return chosen;
}

static bool fails(FILE* stream) {
    if (!fails(stream->_fileno)) return false;
    stream->_flags |= _IO_ERR_SEEN;
    return true;
}

#define WRAP(type, name, source, failure, parameters, arguments) \
    extern "C" type failing_##name parameters __asm__(#name); \
    type failing_##name parameters { \
        static const auto next = (type(*) parameters)dlsym(RTLD_NEXT, #name); \
        return fails(source) ? failure : next arguments; \
    }
WRAP(ssize_t, pread, fd, -1, (int fd, void* to, size_t n, off_t at), (fd, to, n, at))
WRAP(ssize_t, pread64, fd, -1, (int fd, void* to, size_t n, off_t at), (fd, to, n, at))
WRAP(ssize_t, readahead, fd, -1, (int fd, off_t at, size_t n), (fd, at, n))
#ifndef TABLES_ONLY
WRAP(ssize_t, read, fd, -1, (int fd, void* to, size_t n), (fd, to, n))
WRAP(ssize_t, sendfile, fd, -1, (int to, int fd, off_t* at, size_t n), (to, fd, at, n))
WRAP(size_t, fread, in, 0, (void* to, size_t size, size_t n, FILE* in), (to, size, n, in))
WRAP(size_t, fread_unlocked, in, 0, (void* to, size_t size, size_t n, FILE* in), (to, size, n, in))
#endif
"""


@functools.cache
def library(tables_only=False):
    """With `tables_only` it leaves read() alone, so that sockets do not become slower."""
    folder = tempfile.mkdtemp(prefix="quorate-test-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    path = os.path.join(folder, "read_faults.so")
    subprocess.run(["g++", "-shared", "-fPIC", "-fno-exceptions", "-fno-threadsafe-statics",
                    *["-DTABLES_ONLY"] * tables_only, "-x", "c++", "-", "-o", path],
                   input=LIBRARY, text=True, check=True)
    return path


class ReadFaults:
    """For a node with `home` and `data_dir`. A fault holds until it is healed: across restarts,
    and for `recovery.offline_ctl`."""

    def fail_reads(self, *patterns):
        """Globs below the data directory, such as "state/*.sst". They replace earlier ones."""
        root = glob.escape(os.path.realpath(self.data_dir))
        draft = pathlib.Path(self.home, "unreadable.new")
        draft.write_text("".join(f"{root}/{each}\0" for each in patterns))
        draft.replace(draft.with_suffix(""))

    def heal_reads(self):
        pathlib.Path(self.home, "unreadable").unlink(missing_ok=True)

    def failed_reads(self):
        """How many there were so far."""
        tally = pathlib.Path(self.home, "failed-reads")
        return tally.stat().st_size if tally.exists() else 0


class UnreadableNode(ReadFaults, DefaultNode):
    def command(self):
        # ASan refuses to run behind another library unless told so.
        sanitizer = os.environ.get("ASAN_OPTIONS", "") + " verify_asan_link_order=0"
        return ["env", f"LD_PRELOAD={library()}", f"QUORATE_READ_FAULTS={self.home}",
                f"ASAN_OPTIONS={sanitizer}", *super().command()]
