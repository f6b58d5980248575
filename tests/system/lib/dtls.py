"""A DTLS 1.2 client on the system's libssl, since Python's ssl module has none."""

import ctypes
import time
from ctypes import c_char_p, c_int, c_long, c_uint, c_uint64, c_void_p

from lib.client import Closed
from lib.transport import Timeout
from lib.wait import DEADLINE

# From openssl/ssl.h.
CTRL_SET_MTU, CTRL_SET_HOSTNAME, CTRL_HANDLE_TIMEOUT = 17, 55, 74
OP_NO_QUERY_MTU, ERROR_WANT_READ, FILETYPE_PEM, VERIFY_PEER = 0x1000, 2, 1, 1
RECORD_HEADER = 13
PSK_CALLBACK = ctypes.CFUNCTYPE(c_uint, c_void_p, c_char_p, c_void_p, c_uint, c_void_p, c_uint)
TIMER_CALLBACK = ctypes.CFUNCTYPE(c_uint, c_void_p, c_uint)
RETRANSMIT_SOON = TIMER_CALLBACK(lambda _ssl, previous: min(2 * previous, 1_000_000) or 200_000)

libssl = ctypes.CDLL("libssl.so.3")
for name, result, *arguments in (
        ("DTLS_client_method", c_void_p), ("BIO_s_mem", c_void_p), ("BIO_new", c_void_p, c_void_p),
        ("BIO_read", c_int, c_void_p, c_char_p, c_int), ("ERR_clear_error", None),
        ("BIO_write", c_int, c_void_p, c_char_p, c_int), ("SSL_CTX_new", c_void_p, c_void_p),
        ("SSL_CTX_free", None, c_void_p), ("SSL_new", c_void_p, c_void_p),
        ("SSL_CTX_load_verify_file", c_int, c_void_p, c_char_p), ("SSL_free", None, c_void_p),
        ("SSL_set_bio", None, c_void_p, c_void_p, c_void_p), ("SSL_connect", c_int, c_void_p),
        ("SSL_set_options", c_uint64, c_void_p, c_uint64), ("SSL_shutdown", c_int, c_void_p),
        ("SSL_ctrl", c_long, c_void_p, c_int, c_long, c_char_p),
        ("SSL_set_cipher_list", c_int, c_void_p, c_char_p),
        ("SSL_set_verify", None, c_void_p, c_int, c_void_p),
        ("SSL_set1_host", c_int, c_void_p, c_char_p), ("SSL_get_error", c_int, c_void_p, c_int),
        ("SSL_use_certificate_file", c_int, c_void_p, c_char_p, c_int),
        ("SSL_use_PrivateKey_file", c_int, c_void_p, c_char_p, c_int),
        ("SSL_set_psk_client_callback", None, c_void_p, PSK_CALLBACK),
        ("DTLS_set_timer_cb", None, c_void_p, TIMER_CALLBACK),
        ("SSL_read", c_int, c_void_p, c_char_p, c_int),
        ("SSL_write", c_int, c_void_p, c_char_p, c_int)):
    getattr(libssl, name).restype, getattr(libssl, name).argtypes = result, arguments


def must(result):
    if result != 1:
        raise AssertionError("libssl refuses a setting of the client")


class DtlsLink:
    """Like the UdpLink `udp`, through DTLS. `psk`: (identity, key); `certificate`: (cert, key).
    With `authority`, the server's certificate has to be one for `host`."""

    def __init__(self, udp, psk=None, certificate=None, authority=None, host="localhost",
                 ciphers=None, mtu=1200):
        self.udp, self.psk = udp, psk
        self.buffer = ctypes.create_string_buffer(65536)
        context = libssl.SSL_CTX_new(libssl.DTLS_client_method())
        if authority:
            must(libssl.SSL_CTX_load_verify_file(context, authority.encode()))
        self.ssl = libssl.SSL_new(context)
        libssl.SSL_CTX_free(context)
        self.input, self.output = (libssl.BIO_new(libssl.BIO_s_mem()) for _ in range(2))
        libssl.SSL_set_bio(self.ssl, self.input, self.output)
        libssl.SSL_set_options(self.ssl, OP_NO_QUERY_MTU)
        libssl.SSL_ctrl(self.ssl, CTRL_SET_MTU, mtu, None)
        libssl.SSL_ctrl(self.ssl, CTRL_SET_HOSTNAME, 0, host.encode())
        libssl.DTLS_set_timer_cb(self.ssl, RETRANSMIT_SOON)
        ciphers = ciphers or ("PSK-AES128-CCM8" if psk else "DEFAULT")
        must(libssl.SSL_set_cipher_list(self.ssl, f"{ciphers}:@SECLEVEL=0".encode()))
        self.psk_callback = PSK_CALLBACK(self.give_key)
        if psk:
            libssl.SSL_set_psk_client_callback(self.ssl, self.psk_callback)
        if authority:
            libssl.SSL_set_verify(self.ssl, VERIFY_PEER, None)
            must(libssl.SSL_set1_host(self.ssl, host.encode()))
        if certificate:
            must(libssl.SSL_use_certificate_file(self.ssl, certificate[0].encode(), FILETYPE_PEM))
            must(libssl.SSL_use_PrivateKey_file(self.ssl, certificate[1].encode(), FILETYPE_PEM))
        self.last_record = b""

    def give_key(self, _ssl, _hint, identity, _identity_room, key, _key_room):
        ctypes.memmove(identity, self.psk[0].encode() + b"\0", len(self.psk[0]) + 1)
        ctypes.memmove(key, self.psk[1], len(self.psk[1]))
        return len(self.psk[1])

    def flush(self):
        """Sends each record in a datagram of its own."""
        size = libssl.BIO_read(self.output, self.buffer, len(self.buffer))
        data = self.buffer.raw[:max(size, 0)]
        while data:
            size = RECORD_HEADER + int.from_bytes(data[11:13], "big")
            self.last_record, data = data[:size], data[size:]
            self.udp.send(self.last_record)

    def complete(self, call, deadline):
        """The positive result of `call`, which gets datagrams until it has one."""
        while True:
            libssl.ERR_clear_error()
            result = call()
            if result > 0:
                return result
            error = libssl.SSL_get_error(self.ssl, result)
            self.flush()
            if error != ERROR_WANT_READ:
                raise Closed
            try:
                data = self.udp.receive(min(deadline, time.monotonic() + 0.05))
                libssl.BIO_write(self.input, data, len(data))
            except Timeout:
                if time.monotonic() >= deadline:
                    raise
                libssl.SSL_ctrl(self.ssl, CTRL_HANDLE_TIMEOUT, 0, None)

    def handshake(self, timeout=DEADLINE):
        """Raises Closed if the server refuses."""
        self.complete(lambda: libssl.SSL_connect(self.ssl), time.monotonic() + timeout)
        self.flush()
        return self

    def send(self, data):
        if libssl.SSL_write(self.ssl, data, len(data)) != len(data):
            raise Closed
        self.flush()

    def receive(self, deadline):
        size = self.complete(lambda: libssl.SSL_read(self.ssl, self.buffer, len(self.buffer)),
                             deadline)
        return self.buffer.raw[:size]

    def shut_down(self):
        """Sends close_notify."""
        libssl.SSL_shutdown(self.ssl)
        self.flush()

    def close(self):
        """Vanishes without a word."""
        libssl.SSL_free(self.ssl)
        self.ssl = None
        self.udp.close()
