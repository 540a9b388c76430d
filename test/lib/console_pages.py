"""What the tests of the console's tabs Commands and Activity share."""

import urllib.parse

from browser import ENTER, TAB, Browser
from tap import expect, expect_equal
from web_pages import HAS_TEXT

MARKUP = "<img src=x onerror=alert(1)>"
PATIENCE_S = 60
SHIFT, UP, DOWN = "\ue008", "\ue013", "\ue015"
FOCUS = """const node = document.activeElement;
    return node === document.body ? '' : node.ariaLabel ?? node.innerText"""


def wait_for(browser: Browser, place: str, text: str) -> None:
    try:
        browser.wait(HAS_TEXT, place, text, seconds=PATIENCE_S)
    except AssertionError as error:
        raise AssertionError(f"{error}; the page has: {browser.text('body')[-2000:]}") from None


def press_with_shift(browser: Browser, key: str) -> None:
    strokes = [{"type": way, "value": value} for way, value in (
        ("keyDown", SHIFT), ("keyDown", key), ("keyUp", key), ("keyUp", SHIFT))]
    browser.call("/actions", {"actions": [{"type": "key", "id": "keys", "actions": strokes}]})


def paste(browser: Browser, text: str) -> None:
    browser.run("document.execCommand('insertText', false, arguments[0])", text)


def submit(browser: Browser, line: str) -> None:
    """Runs a command in the tab Commands."""
    browser.wait("return document.activeElement.tagName === 'TEXTAREA'", seconds=PATIENCE_S)
    paste(browser, line)
    browser.press(ENTER)


def tab_to(browser: Browser, label: str) -> None:
    """Presses Tab until the control whose label begins like this has the focus."""
    for _ in range(80):
        if browser.run(FOCUS).startswith(label):
            return
        browser.press(TAB)
    raise AssertionError("Tab does not reach " + label)


def answer_dialog(browser: Browser, text: str, action: str) -> None:
    """Waits for a dialog with this text, and presses one of its buttons with the keyboard."""
    wait_for(browser, "dialog", text)
    expect_equal(browser.run(FOCUS), "Cancel", "the button that Enter alone would press")
    expect_no_markup(browser)
    if action != "Cancel":
        press_with_shift(browser, TAB)
        expect_equal(browser.run(FOCUS), action)
    browser.press(ENTER)
    browser.wait("return !document.querySelector('dialog')")


def linked_keys(browser: Browser, place: str) -> list[tuple[str, bytes]]:
    """Returns the keyspace and the key of each link to a key in the key browser."""
    addresses = browser.run("""return [...document.querySelectorAll(
        `${arguments[0]} a[href^="keys.html"]`)].map((link) => link.hash.slice(1))""", place)
    states = [dict(pair.split("=") for pair in address.split("&")) for address in addresses]
    return [(state["db"], urllib.parse.unquote_to_bytes(state["key"]))
            for state in states if "key" in state]


def expect_no_markup(browser: Browser) -> None:
    expect(browser.run("return !document.querySelector(':is(main, dialog) img')"),
           "users' text stays text")
