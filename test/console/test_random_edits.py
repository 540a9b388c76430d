"""Random edits and undos in the console, while another client writes to the same keys.

Each value is a token that is written only once. The other client writes before each step of a
dialog, and between the page's last read and its write. So any token that a save removes is the
page's doing, and its dialog must have shown that token. `--seed` repeats the choices.
"""

import base64
import itertools
import os
import random
import re
import sys

TESTS = os.path.abspath(os.path.join(os.path.dirname(__file__), ".."))
sys.path[:0] = [os.path.join(TESTS, path) for path in ("lib", "etcd")]

from cluster import Environment
from editing import DIALOG, HOLD_WRITES, WAIT_S, Editor, OtherClient, editing_shards
from tap import case, expect, run

import etcd

ROUNDS = int(os.environ.get("KVAPP_EDIT_ROUNDS", "24"))
CONFLICTS_MAX = 3  # for one edit
LATE = 4100000000000
TOKEN = re.compile(r"t\d+t")
ETCD_KEY = "/etcd"
# By key: the command that reads it, the one that creates it, and other writes. Each @ becomes a new
# token, and # a field's name.
KEYS = {
    "string": ("GET", "SET string @", ["SET string @ KEEPTTL"]),
    "hash": ("HVALS", "HSET hash f0 @ f1 @", ["HSET hash # @", "HDEL hash #"]),
    "set": ("SMEMBERS", "SADD set @ @", ["SADD set @"]),
    "zset": ("ZRANGE 0 -1", "ZADD zset 1 @ 2 @", ["ZADD zset 0 @", "ZPOPMIN zset"]),
    "list": ("LRANGE 0 -1", "RPUSH list @ @ @", ["RPUSH list @", "LPUSH list @", "LPOP list"]),
    "stream": ("XRANGE - +", "XADD stream * f @", ["XADD stream * f @"]),
    "json": ("JSON.GET", 'JSON.SET json $ ["@","@","@"]',
             ['JSON.ARRINSERT json $ 0 "@"', "JSON.ARRPOP json $ 0"]),
}
# Returns the dialog's step once it waits for the user, or 'held' or 'closed'.
STEP = """const dialog = document.querySelector('dialog');
    const has = (selector) => dialog.querySelector(selector);
    return window.isHeld ? 'held' : !dialog ? 'closed' : dialog.ariaBusy || !dialog.open ? null
        : has('.notice.bad:not([hidden])') ? 'error' : has('.inputs:not([hidden]) label') ? 'form'
        : has('.sides') ? 'conflict' : has('.review h3') ? 'diff' : null;"""
ACTIONS = """return [...document.querySelectorAll('#value [data-action]')].filter((node) =>
    !['exportKeys', 'expire', 'rename'].includes(node.dataset.action))"""
FILL = """for (const input of document.querySelectorAll('dialog .inputs .bytes')) {
        const title = input.closest('label').firstChild.textContent;
        input.value = { Field: input.value || arguments[1], Score: '7',
            JSON: `"${arguments[0]}"` }[title] ?? arguments[0];
    }"""


class Session:
    """A user and the other client."""

    def __init__(self, page: Editor, other: OtherClient) -> None:
        self.page, self.other = page, other
        self.server = other.shards.servers[0]
        self.tokens = (f"t{number}t" for number in itertools.count())
        self.key = ""
        self.saved = self.conflicts = 0

    def state(self) -> tuple[set[str], int]:
        """Returns the key's tokens and its PEXPIRETIME."""
        if self.key == ETCD_KEY:
            found = etcd.post(self.server, "kv/range", {"key": ETCD_KEY.encode()}).get("kvs", [])
            values = [base64.b64decode(one["value"]) for one in found]
            return set(TOKEN.findall(repr(values))), -1 if found else -2
        name, *words = KEYS[self.key][0].split()
        return (set(TOKEN.findall(repr(self.other.ask([name, self.key, *words])))),
                self.other.ask(["PEXPIRETIME", self.key]))

    def send(self, command: str) -> None:
        command = command.replace("#", f"f{random.randrange(3)}")
        self.other.ask(re.sub("@", lambda _: next(self.tokens), command))

    def write(self) -> None:
        """Changes the key, or creates it."""
        if self.key == ETCD_KEY:
            etcd.post(self.server, "kv/put",
                      {"key": ETCD_KEY.encode(), "value": next(self.tokens).encode()})
        elif self.other.ask(["EXISTS", self.key]):
            self.send(random.choice(KEYS[self.key][2]))
        else:
            self.send(KEYS[self.key][1])
            if random.random() < 0.5:
                self.send(f"PEXPIREAT {self.key} {LATE}")

    def interfere(self) -> None:
        chance = random.random()
        if chance < 0.3:
            self.write()
        elif chance < 0.34 and self.key == ETCD_KEY:
            etcd.post(self.server, "kv/deleterange", {"key": ETCD_KEY.encode()})
        elif chance < 0.38 and self.key != ETCD_KEY:
            self.send(f"PEXPIREAT {self.key} {random.choice([1, LATE + 1])}")

    def step(self) -> str:
        step: str = self.page.browser.wait(STEP, seconds=WAIT_S)
        return step

    def save(self, shown: str, chosen: str) -> str:
        """Confirms the diff, checks what that has changed, and returns the next step."""
        page = self.page
        page.browser.run(HOLD_WRITES)
        before, expiry = self.state()
        page.press("", f"{DIALOG} .buttons")
        if (step := self.step()) == "held":
            self.interfere()
            before, expiry = self.state()
            page.browser.run("window.isHeld = false")
            step = self.step()
        after, new_expiry = self.state()
        what = (self.key, before, after, shown)
        if step != "closed":
            expect((after, new_expiry) == (before, expiry), "a refused edit has an effect", *what)
        expect(before - after <= set(TOKEN.findall(shown)), "a value was lost unseen", *what)
        if self.key in ("list", "json") and "whole key" not in shown and "\n$\n" not in shown:
            expect(before - after <= set(TOKEN.findall(chosen)), "another element was hit", *what)
        expect(expiry < 0 or new_expiry in (expiry, -2), "the TTL was changed", *what)
        self.saved += step == "closed"
        return step

    def follow_dialog(self) -> bool:
        """Continues at random after conflicts. Returns whether the edit was saved."""
        page, shown, chosen = self.page, "", ""
        page.browser.wait("return document.querySelector('dialog')", seconds=WAIT_S)
        step, conflicts = self.step(), 0
        while step not in ("closed", "error"):
            shown += page.browser.text(DIALOG)
            self.interfere()
            if step == "form":
                page.browser.run(FILL, next(self.tokens), f"f{random.randrange(3)}")
                page.press("Review")
                step = self.step()
            elif step == "diff":
                chosen = chosen or shown
                step = self.save(shown, chosen)
            else:
                self.conflicts += 1
                choices = [title for title in page.buttons(DIALOG)
                           if title.endswith("…") and "another name" not in title]
                if not choices or (conflicts := conflicts + 1) > CONFLICTS_MAX:
                    break
                page.press(random.choice(choices))
                step = self.step()
        if step != "closed":
            page.press(page.buttons(DIALOG)[-1])
            page.wait_closed()
        return step == "closed"

    def edit_and_undo(self, key: str) -> None:
        self.key = key
        self.write()
        if self.state()[1] == -2:
            self.write()
        view = {ETCD_KEY: {"db": "etcd"}, "json": {"expanded": "0 $[0]\n0 $[1]"}}.get(key, {})
        self.page.show(key, **view)
        self.page.browser.run("document.querySelector('#undo button:last-child')?.click()")
        self.page.browser.wait("return document.querySelector('#undo').hidden", seconds=WAIT_S)
        self.page.browser.run(f"const all = (() => {{ {ACTIONS} }})();"
                              "all[Math.floor(arguments[0] * all.length)].click()", random.random())
        if self.follow_dialog() and random.random() < 0.8:
            self.interfere()
            self.page.press("Undo…", "#undo")
            self.follow_dialog()


@case(timeout=600)
def no_value_is_lost_that_the_page_has_not_shown(env: Environment) -> None:
    with editing_shards(env) as (page, other):
        session = Session(page, other)
        keys = [*KEYS, ETCD_KEY]
        random.shuffle(keys)
        for key in itertools.islice(itertools.cycle(keys), ROUNDS):
            session.edit_and_undo(key)
        print(f"# {session.saved} edits and undos were saved, with {session.conflicts} conflicts")
        expect(session.saved >= ROUNDS // 4, "too few edits were saved")


if __name__ == "__main__":
    run()
