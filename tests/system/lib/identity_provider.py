"""A mock identity provider on loopback."""

import http.server
import json
import ssl
import threading
import time


class IdentityProvider:
    """Serves `pages`, by path: (status, body), where the body of a redirect is its location.
    It answers while `awake` is set. `server_pair`: certificate and key, for https."""

    def __init__(self, server_pair=None):
        self.pages, self.requests = {}, []  # requests: (path, when)
        self.awake = threading.Event()
        self.awake.set()
        provider = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):  # pylint: disable=invalid-name
                path = self.path.partition("?")[0]
                status, text = provider.pages.get(path, (404, "<html>not found</html>"))
                provider.requests.append((path, time.monotonic()))
                provider.awake.wait()
                self.send_response(status)
                if status // 100 == 3:
                    self.send_header("Location", text)
                self.send_header("Content-Length", str(len(text.encode())))
                self.end_headers()
                self.wfile.write(text.encode())

            def log_message(self, *arguments):
                pass

        class Server(http.server.ThreadingHTTPServer):
            def handle_error(self, request, client_address):
                pass  # brokers hang up on what they refuse

        self.server = Server(("127.0.0.1", 0), Handler)
        if server_pair:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*server_pair)
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.url = f"{'https' if server_pair else 'http'}://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def publish(self, *keys, **more):
        self.pages["/keys"] = (200, json.dumps({"keys": list(keys), **more}))

    def stop(self):
        self.awake.set()
        self.server.shutdown()
        self.server.server_close()
