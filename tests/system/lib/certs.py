"""Throw-away certificates for TLS tests, made with the openssl command."""

import os
import ssl
import subprocess
import time


def run(*arguments):
    subprocess.run(["openssl", *arguments], check=True, stdout=subprocess.DEVNULL,
                   stderr=subprocess.PIPE)


def make_authority(folder, name="ca"):
    key, cert = os.path.join(folder, f"{name}.key"), os.path.join(folder, f"{name}.crt")
    run("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
        "-days", "2", "-subj", f"/CN=test {name}", "-keyout", key, "-out", cert,
        "-addext", "keyUsage=critical,keyCertSign,cRLSign")  # Python 3.13 requires it
    return cert, key


def make_leaf(folder, name, authority, subject_alt="DNS:localhost,IP:127.0.0.1", days="2",
              curve="P-256"):
    """Certificate and key signed by `authority` (cert, key)."""
    key, cert = os.path.join(folder, f"{name}.key"), os.path.join(folder, f"{name}.crt")
    request, extensions = os.path.join(folder, f"{name}.csr"), os.path.join(folder, f"{name}.ext")
    run("req", "-new", "-newkey", "ec", "-pkeyopt", f"ec_paramgen_curve:{curve}", "-nodes",
        "-subj", f"/CN={name}", "-keyout", key, "-out", request)
    with open(extensions, "w", encoding="ascii") as out:
        out.write(f"subjectAltName={subject_alt}\n")
    run("x509", "-req", "-in", request, "-CA", authority[0], "-CAkey", authority[1],
        "-CAcreateserial", "-days", days, "-extfile", extensions, "-out", cert)
    return cert, key


def make_expiring(folder, name, authority, end, is_authority=False, start=None):
    """Like make_leaf, but valid from `start` until `end`, in seconds since the epoch."""
    stem = os.path.join(folder, name)
    with open(f"{stem}.index", "w", encoding="ascii"):
        pass
    with open(f"{stem}.cnf", "w", encoding="ascii") as out:
        out.write(f"[ca]\ndefault_ca=own\n[own]\ndatabase={stem}.index\nnew_certs_dir={folder}\n"
                  "rand_serial=yes\ndefault_md=sha256\npolicy=any\nx509_extensions=kind\n"
                  f"[any]\ncommonName=supplied\n[kind]\n"
                  f"basicConstraints=CA:{'true' if is_authority else 'false'}\n")
    run("req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
        "-subj", f"/CN={name}", "-keyout", f"{stem}.key", "-out", f"{stem}.csr")
    run("ca", "-batch", "-config", f"{stem}.cnf", "-cert", authority[0], "-keyfile", authority[1],
        "-enddate", time.strftime("%y%m%d%H%M%SZ", time.gmtime(end)), "-in", f"{stem}.csr",
        "-startdate", time.strftime("%y%m%d%H%M%SZ", time.gmtime(start)), "-out", f"{stem}.crt")
    return f"{stem}.crt", f"{stem}.key"


def revoke(folder, authority, *leaves, seconds=2 * 86400):
    """The file of a revocation list of `authority` with just these, valid for `seconds`."""
    settings, made = os.path.join(folder, "ca.cnf"), authority[0] + ".crl"
    with open(os.path.join(folder, "index.txt"), "w", encoding="ascii"):
        pass
    with open(settings, "w", encoding="ascii") as out:
        out.write(f"[ca]\ndefault_ca=own\n[own]\ndatabase={folder}/index.txt\n"
                  "default_md=sha256\n")
    common = ["-config", settings, "-cert", authority[0], "-keyfile", authority[1]]
    for leaf in leaves:
        run("ca", *common, "-revoke", leaf[0])
    run("ca", *common, "-gencrl", "-crlsec", str(seconds), "-out", made)
    return made


def save_as_utf16(source, target):
    with open(source, encoding="ascii") as plain:
        text = plain.read()
    with open(target + ".new", "w", encoding="utf-16", newline="\r\n") as out:
        out.write(text)
    os.replace(target + ".new", target)
    return target


class Certificates:
    """One authority, a server certificate for localhost and one client certificate."""

    def __init__(self, folder):
        os.makedirs(folder, exist_ok=True)
        self.folder = folder
        self.authority = make_authority(folder)
        self.server = make_leaf(folder, "server", self.authority)
        self.client = make_leaf(folder, "client", self.authority)

    def client_context(self, with_certificate=False, version=None):
        context = ssl.create_default_context(cafile=self.authority[0])
        if with_certificate:
            context.load_cert_chain(*self.client)
        if version is not None:
            context.minimum_version = context.maximum_version = version
        return context
