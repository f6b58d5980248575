"""Replaces the TLS files of a running broker, and observes which certificate it serves."""

import hashlib
import os
import re
import shutil
import ssl
import subprocess
import tempfile

from lib.nodes import BARE_ENVIRONMENT, CTL

OK, WARNING, CRITICAL = 0, 1, 2


def quoratectl(*arguments):
    """(exit code, standard output and error)"""
    done = subprocess.run([CTL, *arguments], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          stdin=subprocess.DEVNULL, text=True, timeout=60, check=False,
                          env=BARE_ENVIRONMENT)
    return done.returncode, done.stdout


def fingerprint(text):
    """Of the first certificate in a text."""
    found = re.search("-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", text, re.DOTALL)
    return found and hashlib.sha256(ssl.PEM_cert_to_DER_cert(found.group())).hexdigest()


def fingerprint_of(file):
    with open(file, encoding="ascii") as source:
        return fingerprint(source.read())


def served(port, *flags):
    """The fingerprint of the certificate on a port, even if that wants one of the client."""
    return fingerprint(subprocess.run(
        ["openssl", "s_client", "-connect", f"127.0.0.1:{port}", *flags], capture_output=True,
        stdin=subprocess.DEVNULL, encoding="latin-1", timeout=30, check=False).stdout)


def logged(broker, event, *texts):
    return [line for line in broker.lines
            if f"event={event}" in line and all(text in line for text in texts)]


class Secret:
    """tls.crt, tls.key and ca.crt, laid out as the kubelet mounts them."""

    def __init__(self, folder, pair, authority):
        self.folder = folder
        os.makedirs(folder)
        self.cert, self.key, self.ca = (f"{folder}/{name}"
                                        for name in ("tls.crt", "tls.key", "ca.crt"))
        for path in (self.cert, self.key, self.ca):
            os.symlink(f"..data/{os.path.basename(path)}", path)
        self.swap(pair, authority)

    def swap(self, pair, authority):
        version = tempfile.mkdtemp(prefix="..", dir=self.folder)
        for source, path in zip((*pair, authority[0]), (self.cert, self.key, self.ca)):
            shutil.copy(source, f"{version}/{os.path.basename(path)}")
        os.symlink(version, f"{self.folder}/..data_tmp")
        os.replace(f"{self.folder}/..data_tmp", f"{self.folder}/..data")
