"""The console's command line in a real browser, used with the keyboard only."""

import contextlib
import os
import sys
from collections.abc import Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from browser import ENTER, ESCAPE, TAB, Browser
from browsing import Viewer, add_sessions, raw, send
from cluster import Environment, Server
from console import EDITABLE
from console_pages import (DOWN, FOCUS, MARKUP, PATIENCE_S, UP, answer_dialog, expect_no_markup,
                           linked_keys, press_with_shift, submit, wait_for)
from tap import case, expect, expect_equal, run, wait_until
from web_pages import log_in, opened, take_pictures

LAST = ".entry:last-child"
IS_IDLE = """return document.querySelector('#transcript').ariaBusy === 'false' &&
    document.activeElement.name === 'text'"""
INPUT = "return document.querySelector('#prompt textarea').value"
SUGGESTED = "return [...document.querySelectorAll('#suggestions code')].map((one) => one.innerText)"
ERASE = "document.querySelector('#prompt textarea').select(); document.execCommand('delete')"


@contextlib.contextmanager
def command_line(env: Environment, server: Server, *login: str) -> Iterator[Browser]:
    with opened(env, "http://%s/commands.html" % server.http_address, may_fail=True) as browser:
        if login:
            log_in(browser, *login)
        browser.wait(IS_IDLE, seconds=PATIENCE_S)
        yield browser


def outcome(browser: Browser) -> str:
    browser.wait(IS_IDLE, seconds=PATIENCE_S)
    return browser.text(LAST + " .output").strip()


def enter(browser: Browser, text: str) -> str:
    """Runs the lines, and returns the output of the last one."""
    submit(browser, text)
    return outcome(browser)


def get(server: Server, key: str | bytes) -> bytes | None:
    return resp.ask(server.client_address, "GET", key)


def cells(browser: Browser) -> list[list[str]]:
    return browser.run("""return [...document.querySelectorAll(`${arguments[0]} tr`)]
        .map((row) => [...row.cells].map((cell) => cell.innerText))""", LAST)


@case()
def the_command_table_has_help_only_for_what_the_user_may_run(env: Environment) -> None:
    cluster = env.cluster()
    server = cluster.wait_settled()
    followers = cluster.followers()
    send(server, "ACL SETUSER reader on >pw ~app:* &news +@read +publish +client|list",
         "ACL SETUSER default >chief")
    expect_equal(Viewer(server).status("commands"), 401)
    table = Viewer(server, "reader:pw").get("commands")
    allowed, denied = ({one["name"]: one for one in table[part]} for part in ("commands", "denied"))
    expect({"get", "publish", "client|list", "ft.aggregate"} <= allowed.keys(), list(allowed))
    expect_equal((raw(allowed["mget"]["syntax"]), allowed["mget"]["keys"]), (b"key...", [1, -1, 1]))
    expect_equal(denied["set"], {"name": "set", "keys": [1, 1, 1]})
    expect_equal(denied["client|kill"], {"name": "client|kill", "is_dangerous": True})
    names = {one["name"] for one in Viewer(server, "default:chief").get("commands")["commands"]}
    expect({"set", "client|kill"} <= names and "replicaof" not in names, names)
    for follower in followers:
        follower.kill()
    expect_equal(Viewer(server, "reader:pw").status("keys"), 503, "keys need a leader")
    expect_equal(Viewer(server, "reader:pw").status("commands"), 503, "the rules may be old")


@case(timeout=300)
def quoting_is_that_of_redis_cli_and_replies_stay_text(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    with command_line(env, server) as browser:
        for typed, stored in ((r'"\x00\xff\n\"\\\q é"', b'\0\xff\n"\\q \xc3\xa9'), ('""', b""),
                              (r"'it\'s \n'", b"it's \\n"), ('a"b c"', b"ab c"), ("%41#", b"%41#"),
                              ('"two\nlines"', b"two\nlines"), ("à", b"\xc3\xa0")):
            expect_equal((enter(browser, "SET k " + typed), get(server, "k")), ("OK", stored))
            send(server, "DEL k")
            enter(browser, browser.text(LAST + " .command"))
            expect_equal(get(server, "k"), stored, "the echo, entered again")
        submit(browser, 'SET k before\nSET k "a"b')
        wait_for(browser, "#hint", "a closing quote must be followed by a space")
        expect_equal(get(server, "k"), stored, "no line has run")
        browser.run(ERASE)
        send(server, ["SET", MARKUP, MARKUP.encode() + b"\xff\0"], ["HSET", "h", MARKUP, MARKUP])
        expect_equal(enter(browser, f"GET '{MARKUP}'"), MARKUP + r"\xff\x00")
        expect_equal(enter(browser, "HGETALL h").split("\n"), [MARKUP, MARKUP])
        expect(MARKUP in enter(browser, f"'{MARKUP}'"), "an error with the name")
        expect_equal(enter(browser, "INCRBY n 9223372036854775807"),
                     "(integer) 9223372036854775807")
        expect_equal(enter(browser, "GET missing"), "(nil)")
        expect("# Keyspace\ndb0:keys=4" in enter(browser, "INFO keyspace"), "INFO as text")
        expect_no_markup(browser)


@case(timeout=300)
def keys_in_commands_and_replies_are_links(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    odd = b"a&b=\xff:" + MARKUP.encode()
    send(server, "SELECT 2", ["SET", odd, "v"])
    send(server, "RPUSH jobs first", "XADD events 1-1 f v")
    with command_line(env, server) as browser:
        for line, in_command, in_reply in (
                ("MSET a 1 b 2", "a b", ""), ("BLPOP none jobs 1", "none jobs", "jobs"),
                ("XREAD COUNT 1 STREAMS events other 0 0", "events other", "events"),
                ("EVAL 'return KEYS' 2 a b c", "a b", ""), ("OBJECT ENCODING a", "a", ""),
                ("ZUNIONSTORE z 1 y WEIGHTS 2", "z y", ""), ("SPUBLISH news a", "", "")):
            enter(browser, line)
            expect_equal([b" ".join(key for _, key in linked_keys(browser, LAST + part)).decode()
                          for part in (" header", " .output")], [in_command, in_reply], line)
        press_with_shift(browser, TAB)
        browser.press(DOWN)
        wait_for(browser, LAST, "SELECT 1")
        browser.wait("return document.activeElement.name === 'database'")
        browser.press(TAB)
        expect_equal(enter(browser, "DBSIZE"), "(integer) 0")
        for line in ("SELECT 2\nRANDOMKEY", "SCAN 0"):
            enter(browser, line)
            expect_equal(linked_keys(browser, LAST), [("2", odd)], line)
        expect_equal(browser.run("return document.querySelector('#prompt select').value"), "2")
        expect_no_markup(browser)
        press_with_shift(browser, TAB)
        press_with_shift(browser, TAB)
        browser.press(ENTER)
        wait_until(lambda: len(browser.call("/window/handles")) == 2, 20, "the key browser")
        browser.call("/window", {"handle": browser.call("/window/handles")[1]})
        wait_for(browser, "#value", MARKUP)


@case(timeout=300)
def searches_are_tables_and_large_replies_are_cut(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    goods = ("Sencha", "tea", 14), ("Assam", "tea", 8), ("Espresso", "coffee", 12), (
        "Teapot", "kitchen", 35)
    send(server, "FT.CREATE products PREFIX 1 product: SCHEMA name TEXT kind TAG price NUMERIC",
         *(f"HSET product:{n} name {name} kind {kind} price {price}"
           for n, (name, kind, price) in enumerate(goods, 1)), "ZADD sales 41 Sencha 17 Teapot")
    with command_line(env, server) as browser:
        take_pictures(env, browser, "commands-empty")
        enter(browser, "ZRANGE sales 0 -1 REV WITHSCORES")
        enter(browser, "FT.SEARCH products @kind:{tea} SORTBY price RETURN 2 name price")
        expect_equal([dict(zip(cells(browser)[0], row)) for row in cells(browser)[1:]],
                     [{"Key": "product:2", "name": "Assam", "price": "8"},
                      {"Key": "product:1", "name": "Sencha", "price": "14"}])
        expect_equal(linked_keys(browser, LAST), [("0", b"product:2"), ("0", b"product:1")])
        enter(browser, "FT.AGGREGATE products * GROUPBY 1 @kind REDUCE AVG 1 @price AS average "
              "SORTBY 2 @average DESC")
        expect_equal(cells(browser), [["kind", "average"], ["kitchen", "35"], ["coffee", "12"],
                                      ["tea", "11"]])
        browser.press(*"HSCAN product:1 ")
        take_pictures(env, browser, "commands", manual="commands.png")
        browser.run(ERASE)
        send(server, ["HSET", "product:5", MARKUP, MARKUP, "price", "99"])
        output = enter(browser, "FT.AGGREGATE products '@price:[99 99]' LOAD * WITHCURSOR")
        expect(output.count(MARKUP) == 2 and "cursor" in output and cells(browser), output)
        expect_no_markup(browser)
        enter(browser, "CLEAR\nXADD log 1-1 a b c d\nXRANGE log - +\nHGETALL product:1\nNOSUCH")
        take_pictures(env, browser, "commands-replies")

        with resp.Connection(server.client_address) as client:
            add_sessions(client, 20000)
        send(server, ["SET", "large", os.urandom(900_000)],
             ["RPUSH", "blobs", *(os.urandom(2000) for _ in range(400))])
        expect("(the first 32 KiB of 879 KiB)" in enter(browser, "GET large"), "a note")
        expect("of 400 elements." in enter(browser, "LRANGE blobs 0 -1"), "a note")
        submit(browser, "KEYS session:*")
        answer_dialog(browser, "KEYS visits every key", "Run")
        expect("of 20,000 elements." in outcome(browser), "a note")
        expect(browser.run("return document.querySelectorAll('*').length") < 40000, "a small page")


@case(timeout=300)
def completion_help_and_history_work_by_keyboard(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    with command_line(env, server) as browser:
        browser.press(*"ft.a")
        take_pictures(env, browser, "commands-completion")
        browser.press("g", TAB, *"i * gr", TAB)
        expect_equal(browser.run(INPUT), "FT.AGGREGATE i * GROUPBY ")
        wait_for(browser, "#hint", "FT.AGGREGATE index query [VERBATIM]")
        wait_for(browser, "#hint", "Complexity: O(")
        take_pictures(env, browser, "commands-hint")
        browser.press(TAB)
        expect_equal(browser.run(FOCUS), "Run", "without suggestions, Tab moves the focus")
        browser.run(ERASE)
        browser.click("#prompt textarea")
        browser.press(*"slowlog ")
        expect_equal(browser.run(SUGGESTED), ["GET", "HELP", "LEN", "RESET"])
        browser.press(DOWN, DOWN, DOWN, ENTER)
        expect_equal(browser.run(INPUT), "slowlog LEN ")
        browser.press(ENTER, *"SET k e")
        expect_equal(browser.run(SUGGESTED), ["EX", "EXAT"])
        outcome(browser)
        browser.press(ENTER)
        expect_equal((outcome(browser), get(server, "k")), ("OK", b"e"), "Enter does not complete")
        expect("CLIENT KILL {ip:port |" in enter(browser, "help client"), "subcommands")
        expect("HSET" in enter(browser, "HELP"), "all commands")
        take_pictures(env, browser, "commands-help")

        secrets = ("AUTH hunter2", "AUHT hunter2", "HSET u password hunter2",
                   "ACL DRYRUN default \"\\x41UTH\" hunter2", "ACL SETUSER u >hunter2")
        for line in secrets[:-1]:
            enter(browser, line)
        submit(browser, secrets[-1])
        answer_dialog(browser, "ACL SETUSER", "Cancel")
        outcome(browser)
        browser.press(*"12", UP)
        expect_equal(browser.run(INPUT), secrets[-1])
        browser.press(DOWN)
        expect_equal(browser.run(INPUT), "12", "the draft")
        stored = browser.run("return [sessionStorage, localStorage].map((s) => JSON.stringify(s))")
        expect("SET k e" in stored[0] and "hunter2" not in stored[0] and "SET" not in stored[1],
               stored)
        browser.call("/refresh", {})
        browser.wait(IS_IDLE)
        browser.press(UP)
        expect_equal(browser.run(INPUT), "HELP", "the history after a reload")


@case(timeout=300)
def dangerous_commands_run_only_after_a_confirmation(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    send(server, "SET k v", "RPUSH list 1")
    with command_line(env, server) as browser:
        for line in ("INFO", "CONFIG GET maxmemory", "CLIENT LIST", "SORT list", "ACL LOG"):
            expect(not enter(browser, line).startswith("Not sent"), "no dialog for", line)
        for line in ("flushall", '"FLUSH\\x44B"', "SHUTDOWN", "CONFIG SET maxmemory 1",
                     "FT.DROPINDEX i DD", "SORT list STORE k", "ACL LOG RESET", "FUNCTION FLUSH",
                     f"ACL SETUSER '{MARKUP}'"):
            submit(browser, line)
            answer_dialog(browser, "The console cannot undo this", "Cancel")
            expect_equal((outcome(browser), get(server, "k")), ("Not sent.", b"v"), line)
        submit(browser, "FLUSHALL\nDEL k")
        wait_for(browser, "dialog", f"Run 1 dangerous command on node {server.id}?")
        take_pictures(env, browser, "commands-confirmation")
        browser.press(ESCAPE)
        wait_for(browser, LAST, "Skipped the remaining 1 line")
        outcome(browser)
        submit(browser, "MULTI\nFLUSHALL\nSET other v\nEXEC")
        answer_dialog(browser, "FLUSHALL", "Cancel")
        expect_equal((outcome(browser), get(server, "k")),
                     ("Not sent. The transaction is still open.", b"v"))
        submit(browser, "EXEC")
        answer_dialog(browser, "FLUSHALL", "Run")
        outcome(browser)
        expect_equal((get(server, "k"), get(server, "other")), (None, b"v"))


@case(timeout=300)
def a_transaction_is_one_request_and_a_failed_line_ends_a_paste(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    with command_line(env, server) as browser:
        expect_equal(enter(browser, "# A comment.\nMULTI\n\nINCR n\nSELECT 3\nINCR n"), "QUEUED")
        wait_for(browser, "#state", "Transaction with 3 commands")
        expect_equal(get(server, "n"), None)
        expect_equal(enter(browser, "EXEC").count("(integer) 1"), 2)
        expect_equal(linked_keys(browser, LAST), [("0", b"n"), ("3", b"n")])
        expect_equal(enter(browser, "INCR n"), "(integer) 2", "in database 3")
        enter(browser, "MULTI\nINCR n")
        take_pictures(env, browser, "commands-transaction")
        enter(browser, "DISCARD\nSELECT 0")
        for lines, text in (("SELECT 99\nINCR n", "out of range"),
                            ("WATCH n\nMULTI\nINCR n\nEXEC", "send KV.FENCE"),
                            ("CLIENT TRACKING ON", "the setting would not last"),
                            ("MULTI\nINCR n\nGET\nEXEC", "wrong number of arguments"),
                            ("MULTI\nKV.FENCE n 1\nINCR n\nEXEC", "A fence has failed"),
                            ("MULTI\nINCR n\nCLIENT REPLY OFF", "EXEC will discard it")):
            enter(browser, "CLEAR\n" + lines)
            wait_for(browser, "#terminal", text)
        expect("was discarded" in enter(browser, "EXEC"), "after a declined command")
        expect_equal(get(server, "n"), b"1")
        output = enter(browser, "MULTI\n" + "INCR n\n" * 300 + "LLEN n\nEXEC")
        expect("Showing 101 of 301 replies" in output and "WRONGTYPE" in output, output[-200:])
        expect_equal(get(server, "n"), b"301")


@case(timeout=300)
def waiting_commands_can_be_stopped_and_nothing_is_sent_twice(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]

    def wait_for_clients(flag: str, count: int) -> None:
        wait_until(lambda: resp.ask(server.client_address, "CLIENT", "LIST").count(
            f"flags={flag} ".encode()) == count, 20, f"{count} clients with the flag {flag}")

    with command_line(env, server) as browser:
        submit(browser, "BLPOP jobs 0")
        wait_for_clients("b", 1)
        browser.press(ESCAPE)
        expect("Stopped before the reply arrived" in outcome(browser), "a note")
        wait_for_clients("b", 0)

        submit(browser, "INCR n\nBLPOP jobs 0\nINCR n")
        wait_for_clients("b", 1)
        send(server, "CLIENT KILL TYPE normal")
        outcome(browser)
        wait_for(browser, "#transcript", "lost before the reply arrived, so the outcome is unknown")
        send(server, "RPUSH jobs job")
        expect_equal(enter(browser, "LLEN jobs"), "(integer) 1", "no second BLPOP")
        expect_equal(get(server, "n"), b"1")

        for line, flag, command in (("SUBSCRIBE news", "P", "PUBLISH"), ("MONITOR", "O", "SET")):
            submit(browser, "CLEAR\n" + line)
            wait_for_clients(flag, 1)
            send(server, *([command, "news", f"{MARKUP}{n}"] for n in range(300)))
            wait_for(browser, LAST, "The last 200 of 301 messages")
            wait_for(browser, ".messages p:last-child", MARKUP + "299")
            expect_no_markup(browser)
            take_pictures(env, browser, "commands-" + line.split()[0].lower())
            browser.press(TAB)
            expect_equal(browser.run(FOCUS), "Stop")
            browser.press(ENTER)
            expect(outcome(browser).endswith("Stopped."), line)
            wait_for_clients(flag, 0)


@case(timeout=300)
def a_reader_is_offered_and_allowed_only_reads(env: Environment) -> None:
    server = env.cluster(size=1, arguments=EDITABLE).servers[0]
    send(server, "MSET app:k v secret v", "ACL SETUSER reader on >pw ~app:* +@read +incr",
         "ACL SETUSER default >chief")
    with command_line(env, server, "reader", "pw") as browser:
        browser.press(*"get")
        expect_equal(browser.run(SUGGESTED), ["GET", "GETBIT", "GETRANGE"])
        browser.run(ERASE)
        expect("HGETALL" in enter(browser, "HELP") and "HSET" not in outcome(browser), "the help")
        expect(browser.run("return document.querySelector('#prompt select').disabled"), "no SELECT")
        expect_equal(enter(browser, "GET app:k"), "v")
        for line in ("GET secret", "SET app:k changed", "SELECT 1", "MONITOR"):
            expect("NOPERM" in enter(browser, line), line, outcome(browser))
        enter(browser, "MULTI\nINCR app:n\nEXEC")
        with resp.Connection(server.client_address) as chief:
            chief.ask("AUTH", "chief")
            expect_equal(chief.ask("MGET", "app:k", "app:n"), [b"v", None])
        browser.click("#user button")
        log_in(browser, "default", "chief")
        wait_for(browser, "#user", "default")
        browser.wait(IS_IDLE)
        browser.press(UP)
        expect_equal(browser.run(INPUT), "", "the history of the previous user")


if __name__ == "__main__":
    run()
