"""Base class of the tests of the console's pages: Chromium against three real nodes."""

import json
import subprocess
import unittest
import urllib.parse

from lib.browser import DESKTOP, MISSING, PHONE, Browser
from lib.cluster_case import ClusterCase
from lib.nodes import BARE_ENVIRONMENT
from lib.wait import wait_until

# A valid client ID, and how a page has to show it. A topic cannot have its control characters.
HOSTILE = "-<img src=x onerror=alert(1)>'\"$(id)`&\u202e\n\x1b[31m"
HOSTILE_SHOWN = "-<img src=x onerror=alert(1)>'\"$(id)`&U+202EU+000AU+001B[31m"
UNNAMED = """return [...document.querySelectorAll("button, a, input, select, textarea, canvas")]
  .filter((each) => !(each.textContent.trim() || each.labels?.length || each.ariaLabel))
  .map((each) => each.tagName);"""


@unittest.skipIf(MISSING, MISSING)
class ConsoleCase(ClusterCase):
    """`self.browser` is shared by the tests of a class. A test fails on any error in the page."""

    options = {"console.listen": "127.0.0.1:0", "node.loops": 1, "node.workers": 1}

    @classmethod
    def setUpClass(cls):
        cls.browser = Browser()
        cls.addClassCleanup(cls.browser.stop)

    def tearDown(self):
        errors = self.browser.errors()
        injected = self.browser.script("return document.querySelectorAll('img[src=x]').length")
        self.browser.driver.get("about:blank")
        self.browser.errors()
        super().tearDown()
        self.assertEqual((errors, injected), ([], 0))

    def ctl(self, *arguments, node=None):
        """The JSON output of a command that has to succeed."""
        code, out, err = (node or self.nodes[0]).ctl("-o", "json", *arguments)
        self.assertEqual(code, 0, out + err)
        return json.loads(out) if out.strip() else None

    def token(self, role, node=None):
        """A new token, named ROLE-..., once the node knows it."""
        node = node or self.nodes[0]
        token = self.ctl("token", "issue", self.new_id(f"{role}-"), "--role", role, node=node)
        wait_until(lambda: node.ctl("--token", token["token"], "role", "show")[0] == 0,
                   "the node knows the token")
        return token

    def url(self, node=None):
        return f"http://127.0.0.1:{(node or self.nodes[0]).console_port}/"

    def log_in(self, role="admin", node=None):
        """By a login link. Returns the token's record."""
        token = self.token(role, node)
        self.browser.driver.get(f"{self.url(node)}#token={token['token']}")
        self.browser.await_text(token["name"], "aside")
        return token

    def visit(self, page, **params):
        """Returns when the page has loaded its data."""
        self.browser.script(
            "document.querySelector('.page')?.removeAttribute('data-page');"
            "history.pushState(null, '', arguments[0]); dispatchEvent(new Event('hashchange'))",
            f"#/{page}?{urllib.parse.urlencode(params)}")
        self.browser.wait(lambda: self.browser.texts(f"[data-page={page}]") and
                          not self.browser.texts(".loading"), f"the page {page}")

    def shown_command(self):
        """That of the open dialog, or else the page's first."""
        return self.browser.wait(lambda: self.browser.texts("dialog .command code") or
                                 self.browser.texts(".command code"), "a command")[0]

    def run_command(self, command, node=None, stdin="", cwd=None):
        """Pastes a command into bash, and returns its output."""
        node = node or self.nodes[0]
        done = subprocess.run(
            ["bash", "-c", command], input=stdin, capture_output=True, text=True, timeout=120,
            cwd=cwd or node.home, check=False,
            env={**BARE_ENVIRONMENT, "LC_ALL": "C.UTF-8",
                 "QUORATECTL_SERVER": f"127.0.0.1:{node.admin_port}"})
        self.assertEqual(done.returncode, 0, f"{command}: {done.stderr}")
        return done.stdout

    def confirm(self, button):
        """Clicks the dialog's button, and waits until the action has succeeded."""
        self.browser.click(button)
        self.browser.wait(lambda: not self.browser.texts("dialog"), "the dialog closes")

    def assert_audited(self, token, act, node=None):
        """Some line of the audit log has the token's name and the act, which was no dry run."""
        def found():
            lines = (node or self.nodes[0]).ctl("audit", "tail", "--lines", "200")[1].splitlines()
            return any(token["name"] in line and act in line and "dry run" not in line
                       for line in lines)
        wait_until(found, f"{act} by {token['name']} is audited")

    def assert_needs_role(self, button, role, row=None):
        control = self.browser.control(button, row)
        self.assertEqual((control.get_attribute("aria-disabled"), control.get_attribute("title")),
                         ("true", f"Needs the role {role}"))

    def assert_presentable(self, name):
        """Every control has a name and the page fits a phone. Takes three screenshots."""
        self.assertEqual(self.browser.script(UNNAMED), [])
        for size, scheme, suffix in ((PHONE, "light", "-phone"), (DESKTOP, "dark", "-dark"),
                                     (DESKTOP, "light", "")):
            self.browser.resize(size)
            self.browser.prefer(scheme)
            self.browser.wait(lambda: not self.browser.too_wide() and scheme == self.browser.script(
                "return document.documentElement.dataset.theme"), f"{scheme} fits into {size}")
            self.browser.script("return new Promise((done) => "
                                "requestAnimationFrame(() => requestAnimationFrame(done)))")
            self.browser.screenshot(name + suffix)
