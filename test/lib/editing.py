"""Edits keys in the console as a user does: with its buttons, forms and dialogs."""

import urllib.parse

from browser import Browser
from web_pages import HAS_TEXT

WAIT_S = 60
DIALOG = "dialog[open]:last-of-type"
# The center of an idle button with this text, within a row that has the other text.
BUTTON_CENTER = """const [place, title, row] = arguments;
    const found = [...document.querySelectorAll(`${place} button`)].find((node) =>
        node.checkVisibility() && node.innerText.startsWith(title) && !node.closest('[aria-busy]')
        && (!row || node.closest('tr, .path').innerText.includes(row)));
    found?.scrollIntoView({ block: 'center' });
    const box = found?.getBoundingClientRect();
    return box && [box.x + box.width / 2, box.y + box.height / 2].map(Math.round);"""
FILL = """const input = [...document.querySelectorAll('dialog label')].findLast((label) =>
        label.firstChild.textContent.startsWith(arguments[0]))?.control;
    if (input) {
        input.value = arguments[1];
        for (const name of ['input', 'change']) {
            input.dispatchEvent(new Event(name, { bubbles: true }));
        }
    }
    return Boolean(input);"""


class Editor:
    """The key browser at `origin`."""

    def __init__(self, browser: Browser, origin: str) -> None:
        self.browser, self.origin = browser, origin

    def wait(self, place: str, text: str, seconds: int = WAIT_S) -> None:
        try:
            self.browser.wait(HAS_TEXT, place, text, seconds=seconds)
        except AssertionError as error:
            raise AssertionError(f"{error}; the page has: {self.browser.text('body')!r}") from None

    def show(self, key: str | bytes | None = None, **state: str | int) -> None:
        """Opens a key, or the list, and waits until its buttons can have appeared."""
        fragment = urllib.parse.urlencode({**state, **({} if key is None else {"key": key})},
                                          quote_via=urllib.parse.quote)
        # The detour discards what the page has, even if it shows the same key.
        self.browser.open(f"{self.origin}/keys.html#db=15")
        self.wait("#value", "Select a key")
        self.browser.open(f"{self.origin}/keys.html#{fragment or 'db=0'}")
        self.wait("#keyspaces [aria-current]", str(state.get("db", 0)))
        self.browser.wait("return document.querySelector(arguments[0])",
                          "#list .status:not(:has(progress))" if key is None else "#value > h2 + p",
                          seconds=WAIT_S)

    def press(self, title: str, place: str = DIALOG, row: str = "") -> None:
        try:
            center = self.browser.wait(BUTTON_CENTER, place, title, row, seconds=WAIT_S)
        except AssertionError:
            raise AssertionError(f"no button {title} in {self.browser.text('body')!r}") from None
        self.browser.click_at(*center)

    def buttons(self, place: str) -> list[str]:
        return self.browser.run("return [...document.querySelectorAll(`${arguments[0]} button`)]"
                                ".map((node) => node.innerText)", place)

    def fill(self, **fields: str) -> None:
        """The names are the beginnings of labels."""
        for label, text in fields.items():
            self.browser.wait(FILL, label, text, seconds=WAIT_S)

    def review(self, title: str, row: str = "", place: str = "#value", **fields: str) -> None:
        """Presses a button, fills in its form, and waits for the diff."""
        self.press(title, place, row)
        if fields:
            self.fill(**fields)
            self.press("Review")
        self.browser.wait("return document.querySelector('dialog .review h3')", seconds=WAIT_S)

    def wait_closed(self) -> None:
        self.browser.wait("return !document.querySelector('dialog:not(:has(.notice.bad:not("
                          "[hidden]), .sides))')", seconds=WAIT_S)
        if text := self.browser.text(DIALOG):
            raise AssertionError(f"the dialog is still open: {text}")

    def confirm(self) -> None:
        """Presses the first button below the diff, and waits until the edit has been saved."""
        self.press("", f"{DIALOG} .buttons")
        self.wait_closed()

    def edit(self, title: str, row: str = "", place: str = "#value", **fields: str) -> None:
        self.review(title, row, place, **fields)
        self.confirm()

    def undo(self) -> None:
        """Undoes the newest entry of the history."""
        self.press("Undo history", "#tools")
        self.edit("Undo…", place="dialog .history")
