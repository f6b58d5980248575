"""The console in Chromium: its login and frame, users, ACL rules and the audit log."""

import http.server
import os
import subprocess
import tempfile
import threading
import unittest

from lib.broker import BINARY, Broker
from lib.browser import DESKTOP, PHONE
from lib.console_case import HOSTILE, HOSTILE_SHOWN, ConsoleCase
from lib.login_fleet import fast_line
from lib.nodes import Node
from lib.users import ctl
from lib.wait import wait_until

PAGES = ("overview", "runbook", "clients", "bans", "topics", "explain", "trace", "nodes",
         "groups", "waiting", "connectors", "users", "tenants", "acl", "audit")
# For a user or a filter, which have no control characters.
HOSTILE_NAME = "-<img src=x onerror=alert(1)>'\"$(id)`&\u202e"
HOSTILE_NAME_SHOWN = HOSTILE_NAME.replace("\u202e", "U+202E")
NOT_AUTHORIZED = 0x87
PLANT_RULES = """\
# Machines use their own topics; operators read all of them.
rules:
  - {allow: all, topic: "plant/${username}/#"}
  - {deny: subscribe, topic: "plant/+/recipe", group: contractors}
  - {allow: subscribe, topic: "plant/#", group: [operators, contractors]}
"""
BROKEN_WORDS = """
return [...document.querySelectorAll("td .literal")].flatMap((name) => [...name.childNodes])
  .filter((word) => {
    const range = new Range();
    range.selectNodeContents(word);
    return range.getClientRects().length > 1;
  }).map((word) => word.textContent);
"""
CHOOSE_KIND = """
const kind = document.querySelector("dialog select");
kind.selectedIndex = arguments[0];
kind.dispatchEvent(new Event("change"));
return document.querySelector("textarea.definition").value;
"""
INLINE_SCRIPT = """
const script = document.createElement("script");
script.text = trustedTypes.createPolicy("test", {createScript: (text) => text})
  .createScript("window.ran = true");
const violation = new Promise((done) => document.addEventListener(
  "securitypolicyviolation", (event) => done(event.effectiveDirective)));
document.body.append(script);
return violation.then((directive) => [directive, window.ran ?? false]);
"""
# Each way in which a page can send a request; this one even knows the CSRF token.
FOREIGN_REQUESTS = """
const [url, name, csrf] = arguments;
const request = {method: "POST", credentials: "include", body: JSON.stringify({name})};
const headers = {"Content-Type": "application/json", "X-CSRF-Token": csrf};
return Promise.allSettled([fetch(url, {...request, headers}),
  fetch(url, {...request, mode: "no-cors"})]).then((all) => all.map(({status}) => status));
"""
FOREIGN_FORM = """
const form = Object.assign(document.createElement("form"),
  {action: arguments[0], method: "post", enctype: "text/plain"});
form.append(Object.assign(document.createElement("input"),
  {name: `{"name": "${arguments[1]}", "x": "`, value: '"}'}));
document.body.append(form);
form.submit();
"""


class Standalone(Node):
    all_options = Broker.all_options


class Access(ConsoleCase):
    options = {**ConsoleCase.options, "auth.cluster_users": True, "auth.allow_anonymous": True,
               "audit.client_rate": "off"}

    def users(self):
        return {each["name"]: each["groups"] for each in self.ctl("user", "list")["users"]}

    def put_users(self, groups_by_name):
        """All with the password `secret`; removed after the test."""
        line = subprocess.run([BINARY, "--hash-password", "x"], input="secret", text=True,
                              capture_output=True, check=True).stdout.strip()
        self.run_command("quoratectl user put", stdin="".join(
            f"{name}{line[1:]}{':' if groups else ''}{groups}\n"
            for name, groups in groups_by_name.items()))
        self.addCleanup(self.remove_all, "user", "users")
        wait_until(lambda: groups_by_name.keys() <= self.users().keys(), "the users are listed")

    def put_plant_rules(self):
        """Returns when they are in force on the console's node; removed after the test."""
        self.run_command("quoratectl acl put plant", stdin=PLANT_RULES)
        self.addCleanup(self.remove_all, "acl", "lists")
        probe = ("acl", "test", "subscribe", "plant/#", "group=operators")
        wait_until(lambda: "plant:5:" in self.nodes[0].ctl(*probe)[1], "the rules are in force")

    def remove_all(self, kind, key):
        flags = ("--open", "--yes") if kind == "acl" else ()
        if flags:  # Only the removal of a last list can open the cluster again.
            ctl(self.nodes[0], "acl", "put", "last", given="rules: [{allow: all}]")
        for each in self.ctl(kind, "list")[key]:
            self.nodes[0].ctl(kind, "remove", *flags, "--", each["name"])
        wait_until(lambda: not any(self.ctl(kind, "list", node=node)[key] for node in self.nodes),
                   f"no {key} are left")
        if kind == "acl":
            wait_until(lambda: all("no ACL rules" in node.ctl("acl", "test", "publish", "x")[1]
                                   for node in self.nodes), "no rules are in force")

    def await_connect(self, user, password):
        """A client of that user on another node than the console's."""
        def attempt():
            client = self.raw(self.nodes[1])
            connack = client.connect(self.new_id(), username=user, password=password.encode())
            return client if connack.code == 0 else client.close()
        return wait_until(attempt, f"{user} can connect")

    def await_rows(self, condition, what):
        return self.browser.wait(lambda: (rows := self.browser.rows()) and condition(rows) and rows,
                                 what)

    def await_login_form(self):
        self.browser.control("Admin token")
        self.assertEqual(self.browser.texts("aside"), [])

    def theme(self):
        return self.browser.script("return document.documentElement.dataset.theme")

    # the login and the frame

    def test_the_login_form_works_by_keyboard_and_the_session_lasts_until_logout(self):
        browser, token = self.browser, self.token("operate")
        browser.driver.get(self.url())
        browser.script("localStorage.clear()")
        browser.driver.get(f"{self.url()}?again#/users")
        self.await_login_form()
        browser.wait(lambda: browser.focused().startswith("Admin token"), "the focus in the field")
        browser.press("wrong", "ENTER")
        browser.await_text("the token is unknown", "[role=alert]")
        self.assert_presentable("login")
        browser.press(token["token"], "ENTER")  # replaces the wrong one, which is selected
        browser.await_text("Cluster users", "main")
        self.assertIn(f"{token['name']} operate", browser.text("aside"))
        self.assertNotIn(token["token"], browser.script(
            "return JSON.stringify([localStorage, sessionStorage, document.cookie])"))

        browser.driver.refresh()
        browser.await_text("Cluster users", "main")
        browser.press("TAB")
        self.assertEqual(browser.focused(), "Skip to content")
        browser.press("ENTER")
        self.assertEqual(browser.focused(), "Access")
        self.assertEqual(browser.script("return document.activeElement.tagName"), "H1")

        browser.click("Log out")
        self.await_login_form()
        self.assert_audited(token, "console logout")
        browser.driver.refresh()
        self.await_login_form()

    def test_a_login_link_leaves_no_token_in_the_address_or_its_history_entry(self):
        token = self.log_in()
        history = self.browser.driver.execute_cdp_cmd("Page.getNavigationHistory", {})
        addresses = [self.browser.driver.current_url, *(each["url"] for each in history["entries"])]
        self.assertEqual([each for each in addresses if token["token"] in each], [])
        self.browser.driver.get(f"{self.url()}#token=wrong")
        self.browser.await_text("the token is unknown", ".login")
        self.assertNotIn("wrong", self.browser.driver.current_url)

    def test_revoking_the_token_ends_an_open_page(self):
        token = self.log_in()
        self.visit("users")
        self.browser.click("Add user")
        self.ctl("token", "revoke", token["name"])
        self.browser.await_text("Your session has ended")
        self.await_login_form()
        self.assertEqual(self.browser.texts("dialog"), [])

    def test_each_node_has_its_own_session_and_tabs_share_it(self):
        browser, driver = self.browser, self.browser.driver
        first, second = self.log_in("admin"), self.log_in("read", self.nodes[1])
        driver.get(self.url())
        browser.await_text(first["name"], "aside")
        tab = driver.current_window_handle
        driver.switch_to.new_window("tab")
        third = self.log_in("operate")
        driver.close()
        driver.switch_to.window(tab)
        browser.await_text(third["name"], "aside")
        browser.click("Log out")
        self.await_login_form()
        driver.get(self.url(self.nodes[1]))
        browser.await_text(second["name"], "aside")

    def test_the_theme_follows_the_system_until_the_user_chooses(self):
        browser = self.browser
        self.addCleanup(browser.prefer, "light")
        self.log_in("read")
        browser.prefer("dark")
        browser.click("Light theme")
        browser.driver.refresh()
        browser.control("Dark theme")
        self.assertEqual(self.theme(), "light")
        browser.click("Dark theme")
        self.assertEqual(self.theme(), "dark")
        browser.prefer("light")
        browser.wait(lambda: self.theme() == "light", "the system's theme")

    def test_the_content_security_policy_blocks_inline_scripts_and_markup(self):
        self.log_in("read")
        self.assertEqual(self.browser.script(INLINE_SCRIPT), ["script-src-elem", False])
        self.assertIn("TrustedHTML", self.browser.script(
            "try { document.body.innerHTML = '<b>x</b>'; } catch (error) { return `${error}`; }"))
        self.assertTrue(self.browser.errors())

    def serve_foreign_page(self, html):
        """On another port of the same host, whose requests do carry the console's cookie."""
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_response(200)
                self.send_header("Content-Type", "text/html")
                self.end_headers()
                self.wfile.write(html.encode())

            def log_message(self, *_):
                pass
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"http://127.0.0.1:{server.server_port}/"

    def test_a_page_of_another_origin_can_neither_act_nor_frame_the_console(self):
        browser, driver = self.browser, self.browser.driver
        self.put_users({"victim": ""})
        self.log_in()
        request = (f"{self.url()}api/Admin/UserRemove", "victim",
                   browser.script("return localStorage.csrf"))
        driver.get(self.serve_foreign_page(f"<iframe src='{self.url()}'></iframe>"))
        driver.switch_to.frame(0)
        self.assertFalse(browser.script("return location.href").startswith(self.url()))
        driver.switch_to.default_content()
        self.assertEqual(browser.script(FOREIGN_REQUESTS, *request)[0], "rejected")
        browser.script(FOREIGN_FORM, *request)
        browser.await_text("PERMISSION_DENIED")
        self.assertIn("frame-ancestors", "\n".join(browser.errors()))
        self.assertIn("victim", self.users())

        driver.get(self.url())  # the same requests do work from the console's own origin
        browser.script(FOREIGN_REQUESTS, *request)
        wait_until(lambda: "victim" not in self.users(), "the user is removed")

    def test_a_standalone_node_serves_every_page_from_its_own_origin(self):
        browser, node = self.browser, Standalone(1, ConsoleCase.options)
        self.addCleanup(node.stop)
        self.log_in(node=node.start())
        browser.script("performance.setResourceTimingBufferSize(10000)")
        for page in PAGES:
            self.visit(page)
            self.assertEqual((page, browser.text(".page-errors"), len(browser.texts("main h1"))),
                             (page, "", 1))
        self.assertEqual(set(browser.script(
            "return performance.getEntriesByType('resource').map(({name}) => new URL(name).origin)"
        )), {self.url(node).rstrip("/")})

        self.visit("users")
        browser.await_text("Cluster users are turned off")
        self.assertIn("auth.cluster_users: true", browser.text("main .notice"))
        self.assertNotIn("Add user", browser.texts("button"))
        browser.screenshot("users-off")

        self.visit("audit")
        browser.await_text("the start of each answering node's log")
        with open(os.path.join(node.data_dir, "audit.log"), "a", encoding="utf-8") as log:
            log.write("x" * (256 << 10) + '\n{"n":900,"time":"<img src=x>\n')
        self.ctl("token", "issue", "later", node=node)
        rows = self.await_rows(lambda rows: rows[0][5] == "later", "the log is followed")
        self.assertEqual([row[5] for row in rows if row[6] == "Unreadable"],
                         ['{"n":900,"time":"<img src=x>'])
        self.visit("audit")  # the earlier lines are out of reach
        browser.await_text(f"This is complete back to {rows[0][0]}")

    # users

    def test_a_user_is_added_changed_and_removed(self):
        browser, token = self.browser, self.log_in()
        self.addCleanup(self.remove_all, "user", "users")
        self.visit("users")
        browser.await_text("There are no cluster users yet")
        browser.tab_to("Add user")
        browser.press("ENTER", "press-7", "TAB", "first secret", "TAB", "TAB", "machines, hall-2")
        self.assertNotIn("secret", self.shown_command())
        self.assert_presentable("user-add")
        browser.press("ENTER")
        self.await_rows(lambda rows: [row[:2] for row in rows] == [["press-7", "machines\nhall-2"]],
                        "the new user")
        self.assert_audited(token, "user put")
        before = self.await_connect("press-7", "first secret")

        browser.click("Add user")
        browser.fill("User name", "press-7")
        self.assertIn("exists", browser.control("User name").get_attribute("validationMessage"))
        browser.click("Cancel")

        browser.click("Edit", "press-7")
        browser.fill("Groups", "machines")
        self.confirm("Save")
        self.await_rows(lambda rows: rows[0][1] == "machines", "the new groups")
        self.await_connect("press-7", "first secret").disconnect()

        browser.click("Edit", "press-7")
        browser.fill("New password", "second secret")
        self.assertIn("user set-password press-7", self.shown_command())
        self.ctl("user", "set-groups", "press-7", "machines,night")  # while the dialog is open
        self.confirm("Save")
        before.wait_closed()
        after = self.await_connect("press-7", "second secret")
        self.assertEqual(self.users(), {"press-7": "machines,night"})

        browser.click("Remove", "press-7")
        browser.await_text("This would disconnect 1 client.", "dialog")
        self.assertIn("press-7", self.users())
        browser.screenshot("user-remove")
        self.confirm("Remove user")
        after.wait_closed()
        browser.await_text("There are no cluster users yet")

        browser.click("Show removed users, whose names are refused")
        browser.click("Forget", "press-7")
        browser.await_text("without the groups machines,night", "dialog")
        self.confirm("Forget user")
        self.assertNotIn("press-7", str(self.ctl("user", "list", "--removed")))
        self.assertNotIn("secret", self.nodes[0].ctl("audit", "tail", "--lines", "0")[1])

    def test_a_tenant_is_added_shown_against_its_quotas_and_removed(self):
        browser, token = self.browser, self.log_in()
        self.visit("tenants")
        browser.await_text("There are no tenants")
        browser.click("Add tenant")
        browser.fill("Name", "acme")
        browser.fill("Connections", "1")
        self.assertIn("--max-connections 1", self.shown_command().replace("=", " "))
        self.assert_presentable("tenant-add")
        self.confirm("Add tenant")
        self.assert_audited(token, "tenant create")
        self.put_users({"acme-pump": "$tenant:acme"})
        pump = self.await_connect("acme-pump", "secret")
        self.await_rows(lambda rows: rows[0][:3] == ["acme", "tenants/acme/", "1 of 1"], "its use")
        self.assert_presentable("tenants")
        browser.click("Change", "acme")
        browser.click("Open: allow its clients what no ACL rule denies")
        browser.fill("Connections", "20")
        self.confirm("Save")
        self.await_rows(lambda rows: rows[0][2] == "1 of 20" and "Open" in rows[0], "the change")
        browser.click("Remove", "acme")
        browser.click("Delete its users and all of its data")
        browser.await_text("This would delete 1 user", "dialog")
        self.confirm("Remove tenant")
        pump.wait_closed()
        browser.await_text("There are no tenants")
        browser.click("Show removed tenants, whose names are reserved")
        self.await_rows(lambda rows: rows[0][:2] == ["acme", "tenants/acme/"], "its tombstone")
        browser.click("Purge", "acme")
        self.confirm("Purge messages")
        browser.click("Forget", "acme")
        self.confirm("Forget tenant")
        browser.await_text("There are no removed tenants")

    def test_a_queue_is_declared_shown_with_its_backlog_and_deleted(self):
        browser, token = self.browser, self.log_in()
        self.visit("waiting")
        browser.await_text("No queue is declared")
        browser.click("Declare queue")
        browser.fill("Name", "mailer")
        browser.fill("Topic filter", f"{HOSTILE_NAME}/#")
        self.assert_presentable("queue-create")
        self.confirm("Create queue")
        self.assert_audited(token, "queue create")
        self.nodes[0].ctl("topic", "publish", "--", f"{HOSTILE_NAME}/1", "paid")
        self.await_rows(lambda rows: rows[0][:5] == ["mailer", "", f"{HOSTILE_NAME_SHOWN}/#", "0",
                                                     "1"], "its backlog")
        self.assert_presentable("waiting")
        browser.click("Delete", "mailer")
        browser.click("Delete its messages and dead letters")
        browser.await_text("This would delete 1 waiting message", "dialog")
        self.confirm("Delete queue")
        browser.await_text("No queue is declared")

    def test_a_device_gets_a_generated_secret_or_no_password(self):
        browser = self.browser
        self.addCleanup(self.remove_all, "user", "users")
        self.log_in()
        self.visit("users")
        for name, kind in (("x509", "certificate"), ("pump", "secret")):
            browser.click("Add user")
            for label, value in (("Logs in with", kind), ("User name", name), ("Groups", "acme")):
                browser.fill(label, value)
            browser.click("Add user")
            browser.await_text(name, "main")
        browser.await_text("only once", "dialog")
        self.await_connect("pump", self.shown_command())
        self.assert_presentable("user-secret")
        self.confirm("Close")
        self.assertEqual([row[:2] for row in browser.rows()],
                         [["pump", "acme"], ["x509\nno password", "acme\n$login:certificate"]])

    def test_a_star_in_a_user_name_is_no_pattern(self):
        self.put_users({"plant*": "", "plant-1": ""})
        for name in ("plant*", "plant-1"):
            self.await_connect(name, "secret")
        self.log_in()
        self.visit("users")
        self.browser.click("Remove", "plant*")
        self.browser.await_text("This would disconnect 1 client.", "dialog")

    def test_the_commands_for_a_user_with_a_hostile_name_work(self):
        browser = self.browser
        self.addCleanup(self.remove_all, "user", "users")
        self.log_in()
        self.visit("users")
        browser.click("Add user")
        browser.fill("User name", HOSTILE_NAME)
        browser.fill("Groups", "$(id), it's")
        self.run_command(self.shown_command(), stdin="secret\n")
        self.await_connect(HOSTILE_NAME, "secret")
        wait_until(lambda: self.users() == {HOSTILE_NAME: "$(id),it's"}, "the user is stored")

        self.visit("users")
        self.assertEqual(browser.rows()[0][0], HOSTILE_NAME_SHOWN)
        browser.click("Edit", "onerror")
        browser.fill("Groups", "")
        self.run_command(self.shown_command())
        wait_until(lambda: self.users() == {HOSTILE_NAME: ""}, "the groups are removed")
        browser.click("Cancel")
        browser.click("Remove", "onerror")
        self.run_command(self.shown_command())
        wait_until(lambda: not self.users(), "the user is removed")

    def test_users_are_searched_and_paged(self):
        browser = self.browser
        self.put_users({"alice": "operators,engineering", "grafana": "readers", "historian": "",
                        **{f"press-{n:02}": f"machines,hall-{n % 2 + 1}" for n in range(49)}})
        self.log_in()
        self.visit("users")
        self.assertEqual(len(browser.rows()), 50)
        self.assert_presentable("users")
        browser.click("Next")
        browser.await_text("51–52 of 52")
        self.assertEqual([row[0] for row in browser.rows()], ["press-47", "press-48"])
        for text, names in (("ENGIN", ["alice"]), ("ss-07", ["press-07"]), ("nobody", [])):
            browser.fill("Search users", text)
            browser.wait(lambda: [row[0] for row in browser.rows()] == names, text)

    def test_users_are_imported_after_a_check_of_the_whole_file(self):
        browser, folder = self.browser, self.enterContext(tempfile.TemporaryDirectory())
        self.addCleanup(self.remove_all, "user", "users")
        self.log_in()
        self.visit("users")
        browser.click("Import users")
        for name, last, shown in (("bad", "c:plain", "bad:4: expected a hash"),
                                  ("good", "", "2 users would be created")):
            with open(os.path.join(folder, name), "w", encoding="utf-16") as file:
                file.write(f"# pumps\n{fast_line('a')}{fast_line('b', groups='pumps')}{last}")
            browser.control("Password file").send_keys(file.name)
            browser.await_text(shown, "dialog")
        self.assertEqual(self.ctl("user", "list")["users"], [])
        self.assert_presentable("user-import")
        self.confirm("Import")
        browser.await_text("pumps", "main")
        self.ctl("user", "ban", "a")
        self.visit("bans")
        browser.click("Unban")
        self.confirm("Unban")
        browser.await_text("No client is banned")

    def test_groups_show_members_and_backlog_and_names_break_between_words(self):
        browser, user = self.browser, "maintenance_contractor"
        self.addCleanup(self.remove_all, "user", "users")
        ctl(self.nodes[0], "user", "put", given=fast_line(user))
        clients = {name: self.nodes[1].client() for name in ("f" * 33, "billing-worker-1")}
        for name, client in clients.items():
            self.addCleanup(self.nodes[0].ctl, "session", "delete", "--yes", name)
            self.addCleanup(client.close)
            client.connect(name, username=user, password=b"right", props={"session_expiry": 3600})
        client.subscribe("$share/billing/orders/#", "orders/x", qos=1)
        client.disconnect()
        wait_until(lambda: not self.ctl("session", "show", name)["node"], "it is offline")
        clients["f" * 33].publish("orders/1", b"x", qos=1)
        self.log_in()
        self.visit("groups")
        (row,) = browser.rows()
        self.assertEqual((row[:2], int(row[2]) + int(row[4])),
                         (["$share/billing/orders/#", "1"], 1))
        self.assert_presentable("groups")
        browser.click(row[0])
        browser.await_text("Offline", "main")
        self.assertEqual([each[0] for each in browser.rows()], [name])
        self.assert_presentable("group-members")
        self.visit("clients")
        self.assert_presentable("clients-long-names")
        self.assertEqual(browser.script(BROKEN_WORDS), [])
        ctl(self.nodes[0], "user", "put", given=fast_line("0a" * 20) + fast_line("acme"))
        self.await_connect("0a" * 20, "right")
        self.visit("clients")
        self.assertEqual(browser.script("const list = document.querySelector('.scroll');"
                                        "return list.scrollWidth - list.clientWidth"), 0)
        self.addCleanup(browser.resize, DESKTOP)
        browser.resize(PHONE)
        self.visit("users")
        self.assertEqual(browser.script(BROKEN_WORDS), ["0a" * 20])
        self.assertLess(browser.script("return document.querySelector('aside').offsetHeight"), 60)
        browser.click("Menu")
        browser.control("Audit log")

    def test_every_kind_of_connector_has_a_valid_starting_text(self):
        browser = self.browser
        self.log_in()
        self.visit("connectors")
        browser.click("Add connector")
        texts = set()
        for at in range(len(browser.texts("dialog > form > label option"))):
            texts.add(text := browser.script(CHOOSE_KIND, at))
            code, _, errors = ctl(self.nodes[0], "connector", "put", "--dry-run", given=text)
            self.assertTrue(code == 0 or "built without" in errors, text + errors)
        self.assertEqual(len(texts), 9)
        self.assert_presentable("connector-kinds")

    def test_lower_roles_look_but_do_not_change(self):
        browser = self.browser
        self.put_users({"alice": ""})
        self.put_plant_rules()
        for role in ("read", "operate"):
            token = self.log_in(role)
            self.visit("users")
            for button in ("Add user", "Edit", "Remove"):
                self.assert_needs_role(button, "admin")
            self.visit("acl")
            for button in ("Create list", "Edit", "Remove"):
                self.assert_needs_role(button, "admin")
            browser.fill("Topic or filter", "plant/x")
            browser.click("Test")
            browser.await_text("Denied: no rule allows it")
            self.visit("audit")
            browser.await_text("needs the role admin")
            self.assertNotIn(token["name"], self.nodes[0].ctl("audit", "tail", "--clients")[1])

    # ACL rules

    def dry_run(self, rules, expected):
        self.browser.fill("Rules", rules)
        self.browser.click("Dry run")
        self.browser.await_text(expected, "dialog .result")

    def test_a_list_is_tried_saved_changed_and_removed(self):
        browser, token = self.browser, self.log_in()
        self.addCleanup(self.remove_all, "acl", "lists")
        reader = self.client(self.nodes[1], "hmi-hall-2")
        reader.subscribe("plant/#", "office/#")
        hostile = self.client(self.nodes[2], HOSTILE)
        hostile.subscribe(HOSTILE_NAME)
        self.visit("acl")
        browser.click("Create list")
        browser.fill("Name", "plant")
        self.dry_run("rules:\n  - {allow: everything}", "Line 2: - {allow: everything}")
        self.assertEqual(browser.texts("dialog button:disabled"), ["Save list"])
        rules = 'rules:\n  - {allow: all, topic: "plant/#"}\n  - {allow: all, topic: "lab/*"}\n'
        self.dry_run(rules, "would end 2 subscriptions of 2 connected clients")
        self.assertIn("Line 3:", browser.text("dialog .warning"))
        self.assertEqual(browser.rows("dialog"), [[HOSTILE_SHOWN, "", HOSTILE_NAME_SHOWN],
                                                  ["hmi-hall-2", "", "office/#"]])
        self.assertIn("Loses publish #", browser.text("dialog .result"))
        self.assert_presentable("acl-dry-run")
        reader.ping()
        self.confirm("Save list")
        self.assertEqual(reader.wait_closed().code, NOT_AUTHORIZED)
        self.assert_audited(token, "acl put")
        writer = self.client(self.nodes[1])
        self.assertEqual(writer.publish("office/door", qos=1).code, NOT_AUTHORIZED)

        browser.click("Edit", "plant")
        self.assertEqual(browser.control("Rules").get_attribute("value"), rules)
        self.put_plant_rules()
        self.dry_run("rules: [{allow: all}]", "has changed since you opened it")
        self.confirm("Save list")
        wait_until(lambda: writer.publish("office/door", qos=1).code < 0x80, "it is allowed")

        browser.click("Remove", "plant")
        browser.await_text("the cluster stays closed", "dialog")
        self.assertEqual(self.shown_command(), "quoratectl acl remove plant")
        self.confirm("Remove list")
        browser.await_text("The cluster has no lists")

    def test_the_command_for_a_list_carries_any_text(self):
        self.addCleanup(self.remove_all, "acl", "lists")
        self.log_in()
        self.visit("acl")
        self.browser.click("Create list")
        self.browser.fill("Name", "-odd")
        for text in ("# $(id) `id` '\" \\ !!\nEOF\nEOF1\necho injected\n",
                     "#\t\u202e$(id) ' \\n %s\nrules: [{allow: all}]\n"):
            self.browser.fill("Rules", text)
            command = self.shown_command()
            self.assertEqual(self.run_command(f"quoratectl() {{ cat; }}\n{command}"), text)
        self.assertTrue(command.isprintable())
        self.run_command(command)
        wait_until(lambda: self.ctl("acl", "list")["lists"], "the list is stored")
        self.visit("acl")
        self.assertIn("U+202E$(id)", self.browser.text(".acl-text"))

    def test_a_request_is_tested_against_the_rules(self):
        browser = self.browser
        self.put_users({"alice": "operators"})
        self.run_command("quoratectl acl put monitoring", stdin=(
            'rules:\n  - {allow: subscribe, topic: "$SYS/#", address: 10.0.0.0/8}\n'))
        self.put_plant_rules()
        self.log_in()
        self.visit("acl")
        browser.fill("Topic or filter", "plant/+/recipe")
        browser.click("Test")
        browser.await_text("Not tested: expected a topic name without wildcards")
        browser.fill("Action", "subscribe")
        browser.fill("User name", "alice")
        browser.press("ENTER")
        browser.await_text("Allowed: plant:5:", ".acl-verdict")
        self.assert_presentable("acl")
        browser.fill("Client ID", HOSTILE)
        browser.click("Test")
        self.assertIn("allowed: plant:5:", self.run_command(self.shown_command()))
        browser.click("More conditions")
        browser.fill("Groups", "contractors")
        browser.click("Test")
        browser.await_text("Denied: plant:4:", ".acl-verdict")
        browser.fill("Topic or filter", "$SYS/#")
        browser.fill("IP address", "10.1.2.3")
        browser.click("Test")
        browser.await_text("Allowed: monitoring:2:", ".acl-verdict")

    # the audit log

    def test_the_audit_logs_are_merged_filtered_and_followed(self):
        browser, token = self.browser, self.log_in()
        self.visit("audit")
        self.put_users({"historian": "readers"})
        self.put_plant_rules()
        self.nodes[1].ctl("user", "remove", "histrian")
        self.ctl("topic", "tree")  # is hidden at first
        self.ctl("acl", "remove", "plant", "--dry-run", node=self.nodes[2])
        rows = self.await_rows(lambda rows: [(row[1], row[4], row[6].split("\n")[0])
                                             for row in rows[:4]] == [
            ("n3", "acl remove (dry run)", "Dry run"), ("n2", "user remove", "Failed"),
            ("n1", "acl put", "Done"), ("n1", "user put", "Done")], "the newest entries first")
        self.assertEqual(rows[4][2], f"token {token['name']}")  # following has added none
        self.assertEqual(rows[4][3:5], ["127.0.0.1", "console login"])
        self.assert_presentable("audit")

        browser.click("Details", "acl put")
        self.assertEqual(browser.texts("dialog .block")[:2], ["none", PLANT_RULES])
        self.assert_presentable("audit-details")
        browser.press("ENTER")
        browser.wait(lambda: browser.focused() == "Details", "the focus returns")

        browser.fill("Filter", "HISTRIAN")
        self.assertEqual([row[5] for row in browser.rows()], ["histrian"])
        browser.fill("Filter", "")
        browser.fill("Show", "failed")
        self.assertEqual({row[6].split("\n")[0] for row in browser.rows()}, {"Failed"})
        browser.fill("Show", "")
        self.assertIn("topic tree", [row[4] for row in browser.rows()])
        browser.fill("Node", str(self.nodes[0].listed()["n3"]["id"]))
        self.assertEqual({row[1] for row in browser.rows()}, {"n3"})
        self.assertIn("acl remove (dry run)", self.run_command(self.shown_command()))

    def test_client_events_show_denials_and_name_a_dead_node(self):
        browser, dead = self.browser, self.nodes[2]
        self.log_in()
        refused = self.raw(self.nodes[1]).connect(HOSTILE, username="intruder", password=b"guess")
        self.assertNotEqual(refused.code, 0)
        self.visit("audit")
        browser.click("Client events")
        browser.await_text("Failed logins")
        browser.fill("Filter", "intruder")
        [row] = self.await_rows(lambda rows: len(rows) == 1, "the refused client")
        self.assertEqual((row[1], row[2].strip(), row[4], row[6].split("\n")[0]),
                         ("n2", f"client {HOSTILE_SHOWN}", "connect", "Denied"))
        self.assertIn("intruder", self.run_command(self.shown_command()))
        dead.kill()
        try:
            browser.await_text("no full answer from n3", "main")
            self.assert_presentable("audit-clients")
        finally:
            dead.start()
            self.nodes.await_ready()


if __name__ == "__main__":
    unittest.main()
