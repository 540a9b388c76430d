"""Edits keys in the console as a user does: with its buttons, forms and dialogs."""

import contextlib
import glob
import json
import os
import urllib.parse
from collections.abc import Iterator
from typing import Any

import resp
from browser import Browser
from cluster import Environment
from sharded_cluster import Shards
from tap import expect, wait_until
from web_pages import HAS_TEXT, opened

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
# The page updates live, so something else may move under the mouse just before the click.
IGNORE_MISS = """const [title, row] = arguments;
    window.aim = new AbortController();
    window.hasMissed = false;
    addEventListener('click', (event) => {
        const button = event.target.closest('button');
        window.aim.abort();
        window.hasMissed = !button?.innerText.startsWith(title)
            || (row !== '' && !button.closest('tr, .path')?.innerText.includes(row));
        if (window.hasMissed) {
            event.preventDefault();
            event.stopPropagation();
        }
    }, { capture: true, signal: window.aim.signal });"""
FILL = """const input = [...document.querySelectorAll('dialog label')].findLast((label) =>
        label.firstChild.textContent.startsWith(arguments[0]))?.control;
    if (input) {
        input.value = arguments[1];
        for (const name of ['input', 'change']) {
            input.dispatchEvent(new Event(name, { bubbles: true }));
        }
    }
    return Boolean(input);"""
# Delays the next write until the test sets `window.isHeld` to false again.
HOLD_WRITES = """const plain = window.plainFetch ??= window.fetch;
    window.isHeld = false;
    window.fetch = async (url, options) => {
        if (/"MULTI"|"compare"/.test(options?.body)) {
            window.fetch = plain;
            for (window.isHeld = true; window.isHeld;) {
                await new Promise((resolve) => setTimeout(resolve, 10));
            }
        }
        return plain(url, options);
    };"""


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
        self.browser.run(IGNORE_MISS, title, row)
        self.browser.click_at(*center)
        if self.browser.run("window.aim?.abort(); return window.hasMissed"):
            self.press(title, place, row)

    def buttons(self, place: str) -> list[str]:
        return self.browser.run("return [...document.querySelectorAll(`${arguments[0]} button`)]"
                                ".map((node) => node.innerText)", place)

    def fill(self, **fields: str) -> None:
        """The names are the beginnings of labels."""
        for label, text in fields.items():
            try:
                self.browser.wait(FILL, label, text, seconds=WAIT_S)
            except AssertionError:
                raise AssertionError(f"no field {label} in {self.browser.text('body')!r}") from None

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

    def download(self) -> Any:
        """Waits for an export, and returns its contents."""
        # The browser reserves the name with an empty file, which it then replaces.
        pattern = self.browser.downloads + "/*.json"
        path = wait_until(lambda: list(filter(os.path.getsize, glob.glob(pattern))), WAIT_S,
                          "a download")[0]
        with open(path, encoding="utf-8") as file:
            contents = json.load(file)
        os.remove(path)
        return contents


class OtherClient:
    """An application that uses the same keys as the page."""

    def __init__(self, shards: Shards, connection: resp.Connection) -> None:
        self.shards, self.connection = shards, connection

    def ask(self, *commands: str | list) -> Any:
        """A command is a text with spaces, or a list of words. Returns the last reply."""
        for words in commands:
            reply = self.connection.ask(*(words.split() if isinstance(words, str) else words))
            expect(not isinstance(reply, resp.Error), "a command failed", words, reply)
        return reply

    def etcd(self, *words: str) -> str:
        return self.shards.succeed("--keyspace", "etcd", *words).strip()


@contextlib.contextmanager
def editing_shards(env: Environment) -> Iterator[tuple[Editor, OtherClient]]:
    """Opens the key browser in a cluster of two shards. Only shard 0 edits etcd's keys."""
    shards = Shards(env, 2, arguments=["--http-edit", "yes"])
    server = shards.servers[0]
    server.etcd_port = env.ports.take()
    server.arguments += ["--etcd-port", str(server.etcd_port)]
    shards.start()
    origin = "http://" + server.http_address
    with (shards.connect_plainly(0) as connection,
          opened(env, origin + "/keys.html", may_fail=True) as browser):
        yield Editor(browser, origin), OtherClient(shards, connection)
