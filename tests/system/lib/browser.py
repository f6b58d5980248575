"""Debian's headless Chromium, driven as a person uses the console: by what the page says."""

import os
import shutil

from lib.wait import wait_until

try:
    from selenium import webdriver
    from selenium.common.exceptions import (ElementClickInterceptedException,
                                            ElementNotInteractableException,
                                            StaleElementReferenceException)
    from selenium.webdriver.chrome.service import Service
    from selenium.webdriver.common.keys import Keys
    MISSING = None if shutil.which("chromedriver") else "chromium-driver is not installed"
except ImportError:
    MISSING = "python3-selenium is not installed"

PAGE_DEADLINE = 40.0
DESKTOP, PHONE = (1360, 900), (375, 740)
ARGUMENTS = ("--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
             "--no-proxy-server", "--disable-background-networking", "--disable-component-update",
             "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost")
# Searches the open dialog if there is one, as the rest of the page is inert then.
FIND = """
const [selector, text, row] = arguments;
const named = (each) => (each.labels?.[0]?.querySelector("span") ?? each.labels?.[0] ?? each)
  .textContent.trim() === text || each.getAttribute("aria-label") === text;
return [...(document.querySelector("dialog[open]") ?? document).querySelectorAll(selector)].find(
  (each) => each.checkVisibility() && !each.disabled && named(each) &&
    (row === null || each.parentElement.closest("[data-key]")?.textContent.includes(row))) ?? null;
"""


class Browser:
    def __init__(self):
        options = webdriver.ChromeOptions()
        for argument in ARGUMENTS:
            options.add_argument(argument)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")),
                                       options=options)
        self.resize(DESKTOP)

    def stop(self):
        self.driver.quit()

    def script(self, text, *arguments):
        return self.driver.execute_script(text, *arguments)

    def resize(self, size):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": size[0], "height": size[1], "deviceScaleFactor": 1, "mobile": False})

    def prefer(self, scheme):
        """The system's colour scheme: light or dark."""
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {
            "features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def texts(self, selector):
        return self.script("return [...document.querySelectorAll(arguments[0])]"
                           ".map((each) => each.innerText)", selector)

    def text(self, selector="body"):
        return "\n".join(self.texts(selector))

    def rows(self, selector="main"):
        """The cells of each table row."""
        return self.script("return [...document.querySelectorAll(`${arguments[0]} tbody tr`)]"
                           ".map((row) => [...row.cells].map((cell) => cell.innerText))", selector)

    def wait(self, condition, what):
        return wait_until(condition, lambda: f"{what}; the page says:\n{self.text()[:3000]}",
                          PAGE_DEADLINE)

    def await_text(self, wanted, selector="body"):
        self.wait(lambda: wanted in self.text(selector), f"{wanted!r} in {selector}")

    def await_gone(self, unwanted, selector="body"):
        self.wait(lambda: unwanted not in self.text(selector), f"no {unwanted!r} in {selector}")

    def control(self, name, row=None, selector="button, a, summary, input, select, textarea"):
        """By its text or label; `row` is some text of its table row."""
        return self.wait(lambda: self.script(FIND, selector, name, row), f"the control {name!r}")

    def click(self, name, row=None):
        def clicked():
            try:
                self.control(name, row, "button, a, summary, input[type=checkbox]").click()
            except (StaleElementReferenceException, ElementClickInterceptedException,
                    ElementNotInteractableException):  # the page changed under the pointer
                return False
            return True
        self.wait(clicked, f"a click on {name!r}")

    def fill(self, label, value):
        """As if pasted, which works for any character. Of a select, `value` is the option's."""
        self.script("const [to, value] = arguments; to.focus(); to.value = value;"
                    "for (const kind of ['input', 'change'])"
                    "  to.dispatchEvent(new Event(kind, {bubbles: true}));",
                    self.control(label, selector="input, select, textarea"), value)

    def press(self, *keys):
        """Names such as TAB and ENTER, or text."""
        for key in keys:
            self.driver.switch_to.active_element.send_keys(getattr(Keys, key, key))

    def focused(self):
        return self.script("const at = document.activeElement;"
                           "return at.getAttribute('aria-label') ?? "
                           "(at.labels?.[0] ?? at).innerText")

    def tab_to(self, name):
        for _ in range(100):
            if self.focused().startswith(name):
                return
            self.press("TAB")
        raise AssertionError(f"the Tab key does not reach {name!r}")

    def errors(self):
        """Exceptions and violations of the Content Security Policy since the last call."""
        return [each["message"] for each in self.driver.get_log("browser")
                if each["level"] == "SEVERE" and each["source"] != "network"]

    def too_wide(self):
        return self.script("const page = document.documentElement;"
                           "return page.scrollWidth > page.clientWidth")

    def screenshot(self, name):
        """Saved if QUORATE_SCREENSHOTS names a folder."""
        if folder := os.environ.get("QUORATE_SCREENSHOTS"):
            os.makedirs(folder, exist_ok=True)
            self.driver.save_screenshot(os.path.join(folder, f"{name}.png"))
