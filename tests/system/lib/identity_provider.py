"""A mock identity provider on loopback."""

import json
import ssl
import threading
import time

from lib.webhook import Webhook, reply


class IdentityProvider:
    """Serves `pages`, by path: (status, body), where the body of a redirect is its location.
    It answers while `awake` is set. `server_pair`: certificate and key, for https."""

    def __init__(self, server_pair=None):
        self.pages, self.requests = {}, []  # requests: (path, when)
        self.awake = threading.Event()
        self.awake.set()
        context = None
        if server_pair:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*server_pair)
        self.server = Webhook(self.answer, context).start()
        self.url = self.server.url

    def answer(self, request):
        path = request.path.partition("?")[0]
        status, text = self.pages.get(path, (404, "<html>not found</html>"))
        self.requests.append((path, time.monotonic()))
        self.awake.wait()
        return reply(status, text.encode(), **({"Location": text} if status // 100 == 3 else {}))

    def publish(self, *keys, **more):
        self.pages["/keys"] = (200, json.dumps({"keys": list(keys), **more}))

    def stop(self):
        self.awake.set()
        self.server.stop()
