"""A person in front of the console, who uses the mouse, the keyboard, or a browser without script."""
import re
import urllib.parse
from typing import Any

from .browser import Way, check_accessibility, playwright

PATIENCE_MS = 90_000
TABS_MAX = 400


class Visitor:
    """One tab. After each step it fails if the page has opened a dialog, broken its policy or turned to another host."""

    def __init__(self, browser: Any, way: Way, url: str, zone: str = "UTC") -> None:
        self.way, self.url = way, url
        self.context = browser.new_context(java_script_enabled=way is not Way.NO_SCRIPT, viewport={"width": 1280, "height": 900},
                                           timezone_id=zone)
        self.context.set_default_timeout(PATIENCE_MS)
        self.page = self.context.new_page()
        # The origins that pages may turn to. A story adds that of its identity provider.
        self.origins = {_origin(url)}
        # Whether axe-core looks at each new path.
        self.checks_accessibility = way is Way.MOUSE
        self._checked: set[str] = set()
        self._faults: list[str] = []
        self.page.on("dialog", self._on_dialog)
        self.page.on("pageerror", lambda error: self._faults.append(f"the script failed: {error}"))
        self.page.on("console", self._on_message)
        self.context.on("request", self._on_request)

    def open(self, path: str = "/") -> None:
        """Types an address."""
        self.page.goto(urllib.parse.urljoin(self.url, path))
        self.check()

    def follow(self, name: str) -> None:
        """Follows the first link with this name, and waits for the next page."""
        self._navigate(self.page.get_by_role("link", name=name, exact=True).first)

    def press(self, name: str) -> None:
        """Presses the first button with this name, and waits for the next page."""
        self._navigate(self.page.get_by_role("button", name=name, exact=True).first)

    def unfold(self, text: str) -> None:
        """Opens the first folded part whose summary holds the text."""
        self.use(self.page.locator("summary", has_text=text).first)

    def fill(self, label: str, text: str) -> None:
        """Replaces the content of the field whose label begins with `label`."""
        field = self._field(label)
        if self.way is Way.KEYS:
            self._tab_to(field)
            self.page.keyboard.press("Control+a")
            self.page.keyboard.press("Delete")
            self.page.keyboard.type(text)
        else:
            field.fill(text)

    def choose(self, label: str, option: str) -> None:
        """Chooses an option by its text."""
        field = self._field(label)
        if self.way is not Way.KEYS:
            field.select_option(label=option)
            return
        self._tab_to(field)
        for key in ["Home"] + ["ArrowDown"] * field.locator("option").all_inner_texts().index(option):
            self.page.keyboard.press(key)

    def tick(self, label: str) -> None:
        """Toggles a check box or chooses a radio button."""
        self.use(self._field(label), "Space")

    def use(self, element: Any, key: str = "Enter") -> None:
        """Clicks an element, or reaches it with Tab and presses the key."""
        if self.way is Way.KEYS:
            self._tab_to(element)
            self.page.keyboard.press(key)
        else:
            element.click()

    def sees(self, text: str | re.Pattern[str]) -> None:
        """Waits until the page shows the text. Without script, the person loads the page again."""
        expect, body = playwright().expect, self.page.locator("body")
        for _ in range(PATIENCE_MS // 1000 if self.way is Way.NO_SCRIPT else 0):
            try:
                expect(body).to_contain_text(text, use_inner_text=True, timeout=1000)
                break
            except AssertionError:
                self.page.reload()
        expect(body).to_contain_text(text, use_inner_text=True, timeout=1000 if self.way is Way.NO_SCRIPT else PATIENCE_MS)
        self.check()

    def lacks(self, text: str) -> None:
        """Fails if the page has the text now, visible or not."""
        assert text not in self.page.content(), f"{self.page.url} has {text!r}"

    def check(self) -> None:
        assert not self._faults, f"{self.page.url}: {'; '.join(self._faults)}"
        path = urllib.parse.urlsplit(self.page.url).path
        if self.checks_accessibility and path not in self._checked and _origin(self.page.url) == _origin(self.url):
            self._checked.add(path)
            check_accessibility(self.page)

    def _field(self, label: str) -> Any:
        return self.page.get_by_label(re.compile(r"^\s*" + re.escape(label))).filter(visible=True).first

    def _navigate(self, element: Any) -> None:
        with self.page.expect_navigation():
            self.use(element)
        self.check()

    def _tab_to(self, element: Any) -> None:
        element.wait_for()
        for _ in range(TABS_MAX):
            if element.evaluate("element => element == document.activeElement"):
                return
            self.page.keyboard.press("Tab")
        raise AssertionError(f"Tab does not reach {element} on {self.page.url}")

    def _on_dialog(self, dialog: Any) -> None:
        self._faults.append(f"a dialog opened: {dialog.message}")
        dialog.dismiss()

    def _on_message(self, message: Any) -> None:
        if "Content Security Policy" in message.text:
            self._faults.append(message.text)

    def _on_request(self, request: Any) -> None:
        if _origin(request.url) not in self.origins:
            self._faults.append(f"a request went to {request.url}")


def _origin(url: str) -> str:
    return "://".join(urllib.parse.urlsplit(url)[:2])
