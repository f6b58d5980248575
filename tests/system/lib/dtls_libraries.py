"""DTLS 1.2 clients on mbedTLS (2.28 or 3.6) and GnuTLS, with the interface of dtls.DtlsLink."""

import ctypes
import ctypes.util
import errno
import functools
import os
import time
from ctypes import c_int, c_size_t, c_ssize_t, c_uint, c_uint32, c_void_p

from lib.client import Closed
from lib.transport import Timeout
from lib.wait import DEADLINE

FIRST_TIMEOUT_MS = 1000
# By IANA's name: its number, and the same for GnuTLS.
SUITES = {
    "PSK_WITH_AES_128_CCM_8": (0xC0A8, "+PSK:+AES-128-CCM-8:+AEAD"),
    "ECDHE_ECDSA_WITH_AES_128_CCM_8": (0xC0AE, "+ECDHE-ECDSA:+AES-128-CCM-8:+AEAD"),
    "ECDHE_ECDSA_WITH_AES_128_CBC_SHA256": (0xC023, "+ECDHE-ECDSA:+AES-128-CBC:+SHA256"),
}


@functools.cache
def library(name):
    """None if it is not installed."""
    found = ctypes.util.find_library(name)
    return ctypes.CDLL(found) if found else None


def succeed(result):
    if result < 0:
        raise AssertionError(f"the library refuses a setting of the client: {result}")


class LibraryLink:
    """`psk`: (identity, key); `certificate`: (cert, key), which needs `authority` for the server's.
    `resume` is the saved_session() of an earlier link. A subclass gives the library's calls."""

    AGAIN: tuple[int, ...] = ()

    def __init__(self, udp):
        self.udp, self.arrived = udp, []
        self.buffer = ctypes.create_string_buffer(65536)
        self.kept = []  # what the library points to

    def keep(self, item):
        self.kept.append(item)
        return item

    def callback(self, function, result, *arguments):
        return self.keep(ctypes.CFUNCTYPE(result, c_void_p, *arguments)(function))

    def push(self, _context, data, size):
        self.udp.send(ctypes.string_at(data, size))
        return size

    def pull(self, _context, into, room):
        if not self.arrived:
            return self.nothing_to_pull()
        data = self.arrived.pop(0)[:room]
        ctypes.memmove(into, data, len(data))
        return len(data)

    def nothing_to_pull(self):
        return self.AGAIN[0]

    def complete(self, call, deadline):
        while (result := call()) < 0:
            if result not in self.AGAIN:
                raise Closed(result)
            try:
                self.arrived.append(self.udp.receive(min(deadline, time.monotonic() + 0.05)))
            except Timeout:
                if time.monotonic() >= deadline:
                    raise
        return result

    def handshake(self, timeout=DEADLINE):
        """Raises Closed if the server refuses."""
        self.complete(self.step, time.monotonic() + timeout)
        return self

    def send(self, data):
        self.complete(lambda: self.write(data), time.monotonic() + DEADLINE)

    def receive(self, deadline):
        size = self.complete(self.read, deadline)
        if size == 0:
            raise Closed
        return self.buffer.raw[:size]

    def close(self):
        """Vanishes without a word."""
        self.udp.close()


class MbedTlsLink(LibraryLink):
    AGAIN = (-0x6900,)  # MBEDTLS_ERR_SSL_WANT_READ

    def __init__(self, udp, suite, psk=None, certificate=None, authority=None, resume=None):
        super().__init__(udp)
        self.lib = lib = library("mbedtls")
        self.timer = None
        succeed(lib.psa_crypto_init())
        config, self.ssl = self.make("ssl_config"), self.make("ssl")
        succeed(lib.mbedtls_ssl_config_defaults(config, 0, 1, 0))  # a client for datagrams
        random = self.callback(self.fill_random, c_int, c_void_p, c_size_t)
        lib.mbedtls_ssl_conf_rng(config, random, None)
        lib.mbedtls_ssl_conf_ciphersuites(config, self.keep((c_int * 2)(SUITES[suite][0], 0)))
        lib.mbedtls_ssl_conf_handshake_timeout(config, FIRST_TIMEOUT_MS, 60_000)
        lib.mbedtls_ssl_conf_session_tickets(config, 0)  # as on small devices
        if psk:
            succeed(lib.mbedtls_ssl_conf_psk(config, psk[1], c_size_t(len(psk[1])),
                                             psk[0].encode(), c_size_t(len(psk[0]))))
        if certificate:
            trusted, own, key = self.make("x509_crt"), self.make("x509_crt"), self.make("pk")
            succeed(lib.mbedtls_x509_crt_parse_file(trusted, authority.encode()))
            succeed(lib.mbedtls_x509_crt_parse_file(own, certificate[0].encode()))
            # 2.28 ignores the last two arguments.
            succeed(lib.mbedtls_pk_parse_keyfile(key, certificate[1].encode(), None, random, None))
            lib.mbedtls_ssl_conf_ca_chain(config, trusted, None)
            succeed(lib.mbedtls_ssl_conf_own_cert(config, own, key))
        succeed(lib.mbedtls_ssl_setup(self.ssl, config))
        succeed(lib.mbedtls_ssl_set_hostname(self.ssl, b"localhost"))
        lib.mbedtls_ssl_set_bio(self.ssl, None, self.callback(self.push, c_int, c_void_p, c_size_t),
                                self.callback(self.pull, c_int, c_void_p, c_size_t), None)
        lib.mbedtls_ssl_set_timer_cb(self.ssl, None,
                                     self.callback(self.set_timer, None, c_uint32, c_uint32),
                                     self.callback(self.timer_state, c_int))
        if resume:
            succeed(lib.mbedtls_ssl_set_session(self.ssl, resume))

    def make(self, kind):
        """One of its structures, none of which is as large as this."""
        made = self.keep((ctypes.c_uint64 * 2048)())
        getattr(self.lib, f"mbedtls_{kind}_init")(made)
        return made

    @staticmethod
    def fill_random(_context, into, size):
        ctypes.memmove(into, os.urandom(size), size)
        return 0

    def set_timer(self, _context, _intermediate_ms, final_ms):
        self.timer = time.monotonic() + final_ms / 1000 if final_ms else None

    def timer_state(self, _context):
        if self.timer is None:
            return -1
        return 2 if time.monotonic() >= self.timer else 0

    def step(self):
        return self.lib.mbedtls_ssl_handshake(self.ssl)

    def write(self, data):
        return self.lib.mbedtls_ssl_write(self.ssl, data, c_size_t(len(data)))

    def read(self):
        return self.lib.mbedtls_ssl_read(self.ssl, self.buffer, c_size_t(len(self.buffer)))

    def saved_session(self):
        session = self.make("ssl_session")
        succeed(self.lib.mbedtls_ssl_get_session(self.ssl, session))
        return session


class GnuTlsLink(LibraryLink):
    """With `raw_keys`, the first file of `certificate` is a public key, and the server's is taken
    on trust."""

    AGAIN = (-28, -52)  # GNUTLS_E_AGAIN, GNUTLS_E_INTERRUPTED
    # From gnutls/gnutls.h.
    CLIENT, DATAGRAM, NONBLOCK, NO_TICKETS, ENABLE_RAWPK = 1 << 1, 1 << 2, 1 << 3, 1 << 10, 1 << 18
    CERTIFICATE, PSK, PEM = 1, 4, 1

    class Datum(ctypes.Structure):
        _fields_ = (("data", ctypes.c_char_p), ("size", c_uint))

    def __init__(self, udp, suite, psk=None, certificate=None, authority=None, resume=None,
                 raw_keys=False):
        super().__init__(udp)
        self.lib = lib = library("gnutls")
        self.session = session = c_void_p()
        succeed(lib.gnutls_init(ctypes.byref(session), self.CLIENT | self.DATAGRAM | self.NONBLOCK
                                | self.NO_TICKETS | self.ENABLE_RAWPK))
        types = "+CTYPE-SRV-RAWPK:+CTYPE-CLI-RAWPK" if raw_keys else "+CTYPE-X509"
        priority = f"NONE:+VERS-DTLS1.2:+COMP-NULL:+SIGN-ALL:+GROUP-ALL:{types}:{SUITES[suite][1]}"
        succeed(lib.gnutls_priority_set_direct(session, priority.encode(), None))
        if psk:
            self.use_key(psk)
        else:
            self.use_certificate(certificate, None if raw_keys else authority)
        lib.gnutls_transport_set_push_function(
            session, self.callback(self.push, c_ssize_t, c_void_p, c_size_t))
        lib.gnutls_transport_set_pull_function(
            session, self.callback(self.pull, c_ssize_t, c_void_p, c_size_t))
        lib.gnutls_transport_set_pull_timeout_function(
            session, self.callback(lambda _context, _ms: len(self.arrived), c_int, c_uint))
        lib.gnutls_dtls_set_timeouts(session, FIRST_TIMEOUT_MS, 600_000)
        if resume:
            succeed(lib.gnutls_session_set_data(session, resume, c_size_t(len(resume))))

    def use_key(self, psk):
        lib, credentials = self.lib, c_void_p()
        succeed(lib.gnutls_psk_allocate_client_credentials(ctypes.byref(credentials)))
        succeed(lib.gnutls_psk_set_client_credentials(
            credentials, psk[0].encode(), ctypes.byref(self.Datum(psk[1], len(psk[1]))), 0))
        succeed(lib.gnutls_credentials_set(self.session, self.PSK, credentials))

    def use_certificate(self, certificate, authority):
        lib, credentials = self.lib, c_void_p()
        files = [each.encode() for each in certificate]
        succeed(lib.gnutls_certificate_allocate_credentials(ctypes.byref(credentials)))
        if authority:
            succeed(lib.gnutls_certificate_set_x509_trust_file(credentials, authority.encode(),
                                                               self.PEM))
            succeed(lib.gnutls_certificate_set_x509_key_file(credentials, *files, self.PEM))
            lib.gnutls_session_set_verify_cert(self.session, self.keep(b"localhost"), 0)
        else:
            succeed(lib.gnutls_certificate_set_rawpk_key_file(credentials, *files, self.PEM, None,
                                                              0, None, 0, 0, 0))
        succeed(lib.gnutls_credentials_set(self.session, self.CERTIFICATE, credentials))

    def nothing_to_pull(self):
        self.lib.gnutls_transport_set_errno(self.session, errno.EAGAIN)
        return -1

    def step(self):
        return self.lib.gnutls_handshake(self.session)

    def write(self, data):
        return self.lib.gnutls_record_send(self.session, data, c_size_t(len(data)))

    def read(self):
        return self.lib.gnutls_record_recv(self.session, self.buffer, c_size_t(len(self.buffer)))

    def saved_session(self):
        size = c_size_t(len(self.buffer))
        succeed(self.lib.gnutls_session_get_data(self.session, self.buffer, ctypes.byref(size)))
        return self.buffer.raw[:size.value]
