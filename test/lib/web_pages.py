"""What the tests of the web pages share: opening a page, and taking checked pictures of it."""

import contextlib
import itertools
import os
import shutil

from browser import ENTER, TAB, Browser
from firefox import Firefox
from tap import expect, expect_equal

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BROWSERS = {"chromium": Browser, "firefox": Firefox}
SCREENS = {"phone": (390, 844), "desktop": (1280, 800)}
HAS_TEXT = "return document.querySelector(arguments[0])?.innerText.includes(arguments[1])"
SHOWS_LOGIN = "return document.querySelector('#login')?.checkVisibility()"
LINK_CENTER = """const found = [...document.querySelectorAll(`${arguments[0]} a`)]
        .find((node) => node.checkVisibility() && node.innerText.startsWith(arguments[1]));
    found?.scrollIntoView({ block: 'nearest' });
    const box = found?.getClientRects()[0];
    return box && [box.x + box.width / 2, box.y + box.height / 2].map(Math.round);"""


def click_link(browser: Browser, place: str, text: str) -> None:
    """Waits for a link that begins with the text, and clicks it with the mouse."""
    browser.click_at(*browser.wait(LINK_CENTER, place, text, seconds=60))


def log_in(browser: Browser, user: str, password: str) -> None:
    """Waits for the login form, and submits it with the keyboard."""
    browser.wait(SHOWS_LOGIN)
    browser.run("const { user } = document.querySelector('#login'); user.value = ''; user.focus()")
    browser.press(*user, TAB, *password, ENTER)


def search_keys(browser: Browser, text: str) -> None:
    browser.click("#search input")
    browser.run("document.querySelector('#search input').select()")
    browser.press(*text, ENTER)
    browser.wait("return document.querySelector('#list h2')?.innerText.includes(arguments[0])",
                 text)


def take_pictures(env, browser, name, manual=None, whole=False):
    """Takes one for each screen in both modes, and checks contrast and width. The last one becomes
    the picture `manual` of the documentation. With `whole`, they include what is off screen."""
    folder = os.path.join(os.path.dirname(os.path.abspath(env.binary)), "pictures")
    os.makedirs(folder, exist_ok=True)
    for screen, scheme in itertools.product(SCREENS, ("dark", "light")):
        browser.resize(*SCREENS[screen])
        browser.media(scheme)
        if whole:
            browser.resize(SCREENS[screen][0],
                           browser.run("return document.documentElement.scrollHeight"))
        path = os.path.join(folder, "%s-%s-%s.png" % (name, screen, scheme))
        browser.picture(path)
        expect_equal(browser.low_contrast(), [], "texts with a low contrast in " + path)
        expect(browser.run("return document.documentElement.scrollWidth") <= SCREENS[screen][0],
               "the page is not wider than the screen in", path)
    if manual and os.environ.get("KVAPP_PICTURES"):
        shutil.copy(path, os.path.join(ROOT, "docs", "pictures", manual))


@contextlib.contextmanager
def opened(env, address, motion="no-preference", may_fail=False):
    """A browser with this page, which must write nothing into its console but, with `may_fail`,
    that requests have failed. $KVAPP_BROWSER chooses one of BROWSERS."""
    with BROWSERS[os.environ.get("KVAPP_BROWSER", "chromium")](env.ports.take()) as browser:
        browser.resize(*SCREENS["desktop"])
        browser.media("light", motion)
        browser.open(address)
        yield browser
        expect_equal([line for line in browser.console()
                      if not (may_fail and "Failed to load resource" in line)], [], "the console")
