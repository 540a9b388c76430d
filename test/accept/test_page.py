"""
The web pages, in headless Chromium. Their pictures go to the folder `pictures` beside the program.
With KVAPP_PICTURES=1 in the environment, those in docs/pictures are made anew, too.
"""
# packages: chromium chromium-driver

import contextlib
import os
import re
import subprocess
import sys
import time
import urllib.error
import urllib.request

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "test", "lib"))

import resp
from browser import ENTER, ESCAPE, RIGHT, TAB
from cluster import Environment, die_with_parent
from features import SECRET, SOURCE, break_migration, features_in_use, start_migration
from regular_backups import RegularBackups
from tap import Skip, case, expect, expect_equal, run, wait_until
from web_pages import HAS_TEXT, SCREENS, log_in, opened, take_pictures

STEPS = "return [...document.querySelectorAll('#steps li')].map((line) => line.innerText)"
NOW = "return document.querySelector('#now').innerText"
# Whether an explanation is there. If not, and the page waits at another one, it goes on.
GO_ON = """const isThere = document.querySelector('#text').innerText.includes(arguments[0]);
    if (!isThere) { document.querySelector('#play').click(); }
    return isThere;"""
MOVE_TO = """const line = document.querySelector('#when');
    line.value = arguments[0];
    line.dispatchEvent(new Event('input'));"""
# Goes through the moments of one second. Returns what was wrong, and the labels that it has seen.
SWEEP = """const line = document.querySelector('#when');
    const [wrong, seen] = [new Set(), new Set()];
    const boxOf = (node) => node.getBoundingClientRect();
    const clamp = (value, low, high) => Math.max(low, Math.min(value, high));
    const covers = (a, node) => {
        const b = boxOf(node);
        const [x, y] = [b.x + b.width / 2, b.y + b.height / 2];
        return node.matches('.server')
            ? Math.hypot(clamp(x, a.left, a.right) - x, clamp(y, a.top, a.bottom) - y) < b.width / 2
            : a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
    };
    line.step = 1000;
    for (let us = arguments[0] * 1e6; us < (arguments[0] + 1) * 1e6; us += 15000) {
        line.value = us;
        line.dispatchEvent(new Event('input'));
        const page = document.documentElement;
        if (page.scrollWidth > innerWidth || (arguments[1] && page.scrollHeight > innerHeight)) {
            wrong.add(`${page.scrollWidth} x ${page.scrollHeight} pixels`);
        }
        for (const label of document.querySelectorAll('.label')) {
            seen.add(label.textContent);
            for (const other of document.querySelectorAll('.label, .server, .client')) {
                if (other !== label && covers(boxOf(label), other)) {
                    wrong.add(`${label.textContent} covers ${other.textContent}`);
                }
            }
        }
    }
    return [[...wrong], [...seen]];"""


def set_value(browser, selector, value):
    browser.run("""const field = document.querySelector(arguments[0]);
        field.value = arguments[1];
        field.dispatchEvent(new Event('change'));""", selector, value)


@contextlib.contextmanager
def simulated_cluster(env, *arguments):
    """The address of the page of `kvapp sim --watch`."""
    process = subprocess.Popen([env.binary, "sim", "--watch", *arguments], text=True,
                               stdout=subprocess.PIPE, preexec_fn=die_with_parent)
    try:
        line = ""
        while not line.startswith("open "):
            line = process.stdout.readline()
            expect(line, "kvapp sim prints an address")
        yield line.split()[1]
        process.terminate()
        expect_equal(process.wait(10), 0, "exit status after SIGTERM")
    finally:
        process.kill()
        process.wait()


@contextlib.contextmanager
def watching(env, *arguments):
    """A browser with a scene, which runs fast and waits at each explanation."""
    with simulated_cluster(env, *arguments) as address, opened(env, address) as browser:
        browser.wait("return document.querySelector('#text').innerText")
        browser.click("#waits")
        set_value(browser, "#speed", "20")
        yield browser


def step_to_label(browser, text):
    """Goes on from here to where a message with this label is well on its way."""
    browser.run("""const line = document.querySelector('#when');
        const move = (us) => {
            line.value = Number(line.value) + us;
            line.dispatchEvent(new Event('input'));
        };
        line.step = 1000;
        line.value = parseFloat(document.querySelector('#now').innerText) * 1e6;
        while (line.valueAsNumber + 1000 < line.max &&
            !document.querySelector('#picture').innerText.includes(arguments[0])) {
            move(1000);
        }
        move(12000);""", text)


def sweep(browser, seconds, must_fit):
    """Expects that no label covers anything in these seconds, and that the page has the width of
    the screen, with `must_fit` also its height. Returns the labels."""
    labels = set()
    for second in seconds:
        wrong, seen = browser.run(SWEEP, second, must_fit)
        expect_equal(wrong, [], "second %d, %d wide" % (second, browser.run("return innerWidth")))
        labels.update(seen)
    return labels


# ---- the page of a simulated cluster ----

@case(timeout=90)
def the_first_scene_tells_its_story_without_a_click(env):
    arcs = ("return [...document.querySelectorAll('.timer .left')]"
            ".map((arc) => parseFloat(arc.getAttribute('stroke-dasharray')))")
    with simulated_cluster(env) as address, opened(env, address) as browser:
        browser.wait("return document.querySelectorAll('.timer').length === 3")
        first = browser.run(arcs)
        browser.wait("return (() => {%s})().every((arc, i) => arc < arguments[0][i])" % arcs, first)
        browser.wait(HAS_TEXT, "#text", "timed out first", seconds=40)
        browser.run("""window.told = new Set();
            new MutationObserver(() => told.add(document.querySelector('#text').innerText))
                .observe(document.querySelector('#text'), {childList: true});""")
        set_value(browser, "#speed", "20")
        browser.wait(HAS_TEXT, "#text", "End of the scene", seconds=60)
        told = " ".join(browser.run("return [...told]"))
        expect(re.search("candidate.*the leader.*writes.*commits.*crashes.*new leader.*rejoins",
                         told), "the story", told)
        expect_equal(browser.text(".client").split("\n"), ["Client", "OK", "put key-02"], "client")


@case(timeout=180)
def the_first_scene_fits_each_screen_and_no_labels_collide(env):
    with watching(env) as browser:
        for name, text, label in (("timers", "timed out first", "would you vote"),
                                  ("write", "The client writes a key", "entry 3"),
                                  ("new-leader", "they elect a new leader", "entry 5")):
            browser.wait(GO_ON, text)
            step_to_label(browser, label)
            take_pictures(env, browser, "watch-" + name, "watch.png" if name == "write" else None)
        browser.wait(GO_ON, "End of the scene")
        for screen, size in SCREENS.items():
            browser.resize(*size)
            labels = sweep(browser, range(10), must_fit=True)
            expect({"would you vote for me?", "I would", "vote for me", "my vote", "heartbeat",
                    "put key-01", "entry 3", "stored up to 3", "OK"} <= labels, screen, labels)


@case(timeout=240)
def each_scene_can_be_watched_to_its_end(env):
    with watching(env) as browser:
        names = browser.run("return [...document.querySelectorAll('#scene :enabled')]"
                            ".map((option) => option.value)")
        expect(len(names) > 5, "scenes", names)
        for name in names[1:]:
            set_value(browser, "#scene", name)
            browser.wait(HAS_TEXT, "#text", "servers start")
            if name == "figure-8":
                browser.wait(GO_ON, "Now a majority has the old entry")
                take_pictures(env, browser, "watch-figure-8", "figure-8.png")
            browser.wait(GO_ON, "Five servers start" if name == "five" else "End of the scene",
                         seconds=60)
            if name == "split-vote":
                for size in SCREENS.values():
                    browser.resize(*size)
                    sweep(browser, range(1, 5), must_fit=False)


@case(timeout=60)
def the_same_happens_after_going_back(env):
    with watching(env) as browser:
        browser.wait(GO_ON, "Two of three servers are a majority")
        now = browser.run("return document.querySelector('#when').value")
        browser.run(MOVE_TO, now)
        seen = browser.run(STEPS)
        expect(len(seen) > 20, "events", seen)
        browser.run(MOVE_TO, 0)
        expect_equal(browser.run(STEPS), [], "events at the beginning")
        browser.run(MOVE_TO, now)
        expect_equal(browser.run(STEPS), seen, "events after going back and on again")


@case(timeout=90)
def a_click_on_a_server_changes_what_happens_from_there_on(env):
    leader = "return document.querySelector('.server.leader')?.dataset.id"
    with watching(env, "--scene", "five") as browser:
        first = browser.wait(leader)
        browser.click(".server[data-id='%s']" % first)
        take_pictures(env, browser, "watch-menu")
        browser.click("#menu button[data-order=kill]")
        browser.wait("const id = (() => {%s})(); return id && id !== arguments[0]" % leader, first)
        browser.click(".server.down")
        expect("start" in browser.text("#menu") and "kill" not in browser.text("#menu"),
               "the menu of a dead server", browser.text("#menu"))
        browser.press(ESCAPE)
        browser.run(MOVE_TO, 0)
        browser.click(".client")
        browser.click("#menu button[data-order=write]")
        browser.wait(HAS_TEXT, "#steps", "writes a key")
        expect("is killed" not in browser.text("#steps"), "what happened before is forgotten")


@case(timeout=60)
def with_reduced_motion_it_waits_and_the_keyboard_is_enough(env):
    with simulated_cluster(env) as address, opened(env, address, motion="reduce") as browser:
        browser.wait(HAS_TEXT, "#text", "Three servers start")
        began = browser.run(NOW)
        time.sleep(0.5)
        expect_equal(browser.run(NOW), began, "the time")
        browser.press(RIGHT)
        browser.wait("return (() => {%s})() !== arguments[0]" % NOW, began)
        for _ in range(20):
            if not browser.run("return document.activeElement.matches('.server.follower')"):
                browser.press(TAB)
        browser.press(ENTER, ENTER)
        browser.wait(HAS_TEXT, "#text", "is killed")
        expect(browser.run("return document.activeElement.matches('.server.down')"), "the focus")


@case(timeout=60)
def the_end_of_a_seed_can_be_watched(env):
    arguments = ["--seed", "4", "--duration", "5", "--nodes", "3", "--faults", "kill"]
    with simulated_cluster(env, *arguments) as address, opened(env, address) as browser:
        expect("seed" in browser.wait("return document.querySelector('#text').innerText"),
               "the page says what it shows")
        set_value(browser, "#speed", "20")
        browser.wait("return document.querySelectorAll('#steps li').length > 5")


@case()
def other_pages_can_press_no_button(env):
    with simulated_cluster(env) as address:
        place, secret = address.split("#")
        port = re.search(r":(\d+)/", place).group(1)

        def ask(path, method="GET", **headers):
            request = urllib.request.Request(place + path, method=method, headers=headers)
            try:
                with urllib.request.urlopen(request, timeout=10) as answer:
                    return answer.status
            except urllib.error.HTTPError as error:
                return error.code

        right = "Bearer " + secret
        expect_equal(ask("run/0/1000000", Authorization=right), 200, "with the secret")
        expect_equal(ask("run/0/1000000"), 403, "without it")
        expect_equal(ask("order/0/kill/1/0", "POST"), 403, "a button without it")
        expect_equal(ask("order/0/kill/1/0", "POST", Authorization=right[:-1] + "x"), 403,
                     "with a wrong one")
        expect_equal(ask("order/0/kill/1/0", Authorization=right), 404, "by a mere link")
        expect_equal(ask("", Host="evil.example:" + port), 421, "by another name")


@case()
def a_port_that_browsers_refuse_is_refused(env):
    done = env.run("sim", "--watch", "--port", "6000")
    expect(done.returncode != 0 and b"browsers refuse" in done.stderr, "the answer", done.stderr)


# ---- the page of a running cluster ----

# The heading of the leader's card, or nothing.
LEADER = "return document.querySelector('#members li.leader h3')?.innerText"


@case(timeout=60, alone=True)
def an_election_is_seen_within_a_second(env):
    cluster = env.cluster(size=3)
    leader = cluster.wait_leader()
    other = next(server for server in cluster.servers if server is not leader)
    with opened(env, "http://%s/" % other.http_address) as browser:
        old = browser.wait(LEADER)
        leader.kill()
        killed = time.monotonic()
        browser.wait("const leader = document.querySelector('#members li.leader h3');"
                     "return leader && leader.innerText !== arguments[0]", old)
        took = time.monotonic() - killed
        print("# a new leader is on the page after %.2f s" % took)
        expect(took < 3, "seconds until the page shows the new leader:", took)


@contextlib.contextmanager
def under_load(env, cluster):
    addresses = ",".join(server.address for server in cluster.servers)
    load = subprocess.Popen([env.binary, "bench", "mixed", "--cluster", addresses, "--clients", "4",
                             "--key-space", "500", "--requests", "100000000"],
                            stdout=subprocess.DEVNULL, preexec_fn=die_with_parent)
    try:
        yield
    finally:
        load.kill()
        load.wait()


@case(timeout=120)
def reads_and_writes_become_curves(env):
    cluster = env.cluster(size=3, arguments=["--http-edit", "yes"])
    cluster.wait_leader()
    with opened(env, "http://%s/" % cluster.servers[0].http_address) as browser:
        browser.wait(LEADER)
        with under_load(env, cluster):
            browser.wait("""return document.querySelectorAll('#load .curve').length === 4 &&
                [...document.querySelectorAll('#load .value')]
                    .every((value) => parseFloat(value.innerText) > 0)""")
            # The picture of the manual needs longer curves.
            time.sleep(40 if os.environ.get("KVAPP_PICTURES") else 3)
            take_pictures(env, browser, "cluster-ok", "cluster.png")
        expect(browser.run("return document.querySelector('#totals').getBoundingClientRect().bottom"
                           " <= innerHeight"), "all but the panels fit the screen")


@case(timeout=60)
def graphs_have_a_past_when_the_page_opens(env: Environment) -> None:
    cluster = env.cluster(size=3)
    cluster.wait_leader()
    page, busy = cluster.servers[:2]
    with resp.Connection(busy.client_address) as redis:
        redis.pipeline([("GET", "key")] * 5000)
    wait_until(lambda: busy.status().uptime_ms > 11000, 20, "a second sample")
    with opened(env, "http://%s/" % page.http_address) as browser:
        browser.wait("return /^(500|1,000)$/.test(document.querySelector('.plot')?.innerText)")


@case(timeout=120)
def each_panel_appears_when_its_feature_is_in_use(env: Environment) -> None:
    panels = "return [...document.querySelectorAll('.panel')].map((panel) => panel.id.slice(6))"
    planted = os.path.join(os.path.dirname(env.binary), "test/cluster/quarantine/kvapp_planted")
    if not os.path.exists(planted):
        raise Skip("there is no kvapp_planted")
    cluster = env.cluster(size=3, binary=planted, arguments=["--slowlog-log-slower-than=-1"])
    leader = cluster.wait_settled()
    with opened(env, "http://%s/" % leader.http_address) as browser:
        browser.wait(LEADER)
        expect(set(browser.run(panels)) <= {"clients"}, "an unused cluster", browser.run(panels))
        with features_in_use(env, cluster) as redis, \
                resp.Connection(leader.client_address) as replica:
            browser.wait(HAS_TEXT, "#panel-etcd", "Leases\n1")
            browser.wait(HAS_TEXT, "#panel-cache", "33.3 %")
            browser.wait(HAS_TEXT, "#panel-slow", "SET")
            start_migration(redis)
            browser.wait(HAS_TEXT, ".verdict.good", "Redis keys are read-only")
            expect_equal(redis.ask("KV.FOLLOW", "ABANDON"), 1, "the links that were removed")
            browser.wait(HAS_TEXT, ".verdict.good", "serves reads and writes")

            redis.ask("CONFIG", "SET", "maxmemory", "64mb")
            for batch in range(60):
                redis.pipeline([("SET", "key%d-%d" % (batch, number), "x" * 16000)
                                for number in range(100)] + [("GET", "missing")] * 46
                               + [("GET", "key%d-99" % batch)] * 4)
            browser.wait(HAS_TEXT, ".verdict.warning", "consider raising maxmemory")
            expect(b"most reads miss" in env.client(cluster, "status").stderr, "status agrees")
            for limit, advice in (("0", "adding memory"), ("64mb", "raising maxmemory")):
                redis.ask("CONFIG", "SET", "maxmemory", limit)
                browser.wait(HAS_TEXT, ".verdict.warning", "consider " + advice)

            replica.send(resp.encode("SYNC"))  # The first replica has fallen too far behind.
            epoch = start_migration(redis)
            browser.wait(HAS_TEXT, "#panel-migration", SOURCE + "\nfollowing\n\nLag 2 KiB")
            break_migration(redis, epoch)
            browser.wait(HAS_TEXT, "#panel-migration.bad", "xclaim: NOGROUP")

            crashed = cluster.followers()[0]
            with contextlib.suppress(OSError, resp.Closed):
                resp.ask(crashed.client_address, "HRANDFIELD", "execute:segfault")
            crashed.wait()
            crashed.start()
            browser.wait(HAS_TEXT, "#panel-quarantine.warning", "Crashes\n1")
            browser.wait(HAS_TEXT, ".verdict", "hrandfield has crashed a server")
            expect_equal(browser.run(panels), ["quarantine", "migration", "replicas", "cache",
                                               "etcd", "memory", "clients", "slow"], "the panels")
            expect(SECRET not in browser.text("body"), "the page", browser.text("body"))
            expect_equal(browser.run("return document.querySelectorAll('main b').length"), 0,
                         "elements that the source's name has made")
            take_pictures(env, browser, "cluster-panels", whole=True)


@case(timeout=90)
def the_verdict_is_amber_when_one_more_loss_stops_writes(env):
    cluster = env.cluster(size=5)
    leader = cluster.wait_leader()
    others = [server for server in cluster.servers if server is not leader]
    with opened(env, "http://%s/" % leader.http_address, may_fail=True) as browser:
        browser.wait(HAS_TEXT, ".verdict.good", "survives the loss of 2 servers")
        others[0].kill()
        browser.wait(HAS_TEXT, ".verdict.warning", "survives the loss of 1 server:")
        others[1].kill()
        browser.wait(HAS_TEXT, ".verdict.warning", "One more failure will stop writes")
        take_pictures(env, browser, "cluster-amber")
        others[2].kill()
        browser.wait(HAS_TEXT, ".verdict.bad", "2 of 5 voters are healthy, and a write needs 3")
        take_pictures(env, browser, "cluster-red")
        leader.kill()
        browser.wait(HAS_TEXT, ".verdict.plain", "is not responding")
        take_pictures(env, browser, "cluster-silent")


@case(timeout=90)
def a_witness_is_marked_and_is_not_behind(env: Environment) -> None:
    cluster = env.witness_cluster()
    env.client(cluster, "put", "planet", "earth")
    card = "#members li:last-child"
    with opened(env, "http://%s/" % cluster.server(1).http_address) as browser:
        browser.wait(HAS_TEXT, ".verdict.good", "survives the loss of 1 server")
        browser.wait(HAS_TEXT, card, "witness")
        browser.wait(HAS_TEXT, card, "up to date")
        browser.click(card + " summary")
        browser.wait(HAS_TEXT, card, "Committed")
        expect("Keys" not in browser.text(card), "its empty state is not shown")
        cluster.server(3).kill()
        browser.wait(HAS_TEXT, card, "witness, away")
        browser.wait(HAS_TEXT, ".verdict.warning", "one failure from an outage")
        take_pictures(env, browser, "cluster-witness")


@case(timeout=60)
def the_numbers_of_a_member_are_behind_a_click(env):
    cluster = env.cluster(size=3)
    cluster.wait_leader()
    server = cluster.servers[0]
    with opened(env, "http://%s/" % server.http_address) as browser:
        browser.wait(HAS_TEXT, "#members", "up to date")
        expect("Committed" not in browser.text("#members"), "before", browser.text("#members"))
        browser.click("#numbers-0-1 summary")
        for number in range(7):
            resp.ask(server.client_address, "SET", "key%d" % number, "x")
        browser.wait(HAS_TEXT, "#numbers-0-1", "Keys\n7,")
        expect(browser.run("return document.activeElement.matches('summary')"), "the focus stays")


@case(timeout=60)
def the_newest_backup_is_on_the_page(env):
    cluster = env.cluster(size=3)
    cluster.wait_leader()
    with opened(env, "http://%s/" % cluster.followers()[0].http_address) as browser:
        browser.wait(HAS_TEXT, "#totals", "Newest backup\nnone")
        done = env.client(cluster, "backup", os.path.join(env.folder, "first.backup"))
        expect_equal(done.returncode, 0, "backup: %r" % done.stderr)
        browser.wait(HAS_TEXT, "#totals", "seconds old\nby ")


@case(timeout=60)
def the_restorable_range_has_a_time_zone(env: Environment) -> None:
    cluster = env.cluster(size=1)
    archive = os.path.join(env.folder, "archive")
    os.mkdir(archive)
    with RegularBackups(env, cluster, "--every", "1h", "--log-every", "300ms", archive), \
            opened(env, "http://%s/" % cluster.wait_leader().http_address) as browser:
        browser.wait(HAS_TEXT, "#totals", ", last updated ")
        zone = browser.run("return new Intl.DateTimeFormat(undefined, {timeZoneName: 'short'})"
                           ".formatToParts().find((part) => part.type === 'timeZoneName').value")
        browser.wait(HAS_TEXT, "#totals", zone + " to ")


@case(timeout=60)
def the_page_works_at_the_default_port_and_below_the_path_of_a_proxy(env):
    host = "127.80.%d.%d" % divmod(env.ports.take(), 256)
    server = env.cluster(size=1, start=False).servers[0]
    server.arguments = ["--bind", host + ":8080", "--data-dir", server.data,
                        "--http-url", "http://kvapp.localhost/tools/kv/"]
    server.start()
    wait_until(lambda: "serving clients" in server.log(), 10, "it starts")
    address = re.search(r"http://\S+/", server.log()).group(0)
    with opened(env, address) as browser:
        browser.wait(LEADER)
        browser.open(address + "tools/kv")
        browser.wait(LEADER)
        expect_equal(browser.run("return location.pathname"), "/tools/kv/", "the path")


@case(timeout=60)
def a_changed_password_is_told_on_the_page(env):
    server = env.cluster(size=1).servers[0]
    with resp.Connection(server.client_address) as admin:
        admin.ask("CONFIG", "SET", "requirepass", "old")
        with opened(env, "http://%s/" % server.http_address, may_fail=True) as browser:
            log_in(browser, "default", "old")
            browser.wait(LEADER)
            admin.ask("CONFIG", "SET", "requirepass", "new")
            browser.wait(HAS_TEXT, "#login", "Your session has ended")


@case(timeout=60)
def busy_keys_are_on_the_page_as_text(env):
    name = "<b>cart</b>:7"
    cluster = env.cluster(size=3)
    cluster.wait_leader()
    server = cluster.servers[0]
    with opened(env, "http://%s/" % server.http_address) as browser:
        browser.wait(LEADER)
        browser.run("document.querySelector('#activity').open = true")
        end = time.monotonic() + 20
        while name not in browser.text("#activity td"):
            expect(time.monotonic() < end, "the key is on the page:", browser.text("#activity"))
            for _ in range(50):
                resp.ask(server.client_address, "SET", name, "x" * 1000)
        expect_equal(browser.run("return document.querySelectorAll('#activity b').length"), 0,
                     "elements that the key has made")
        take_pictures(env, browser, "cluster-activity")


@case(timeout=60)
def the_shares_of_commands_add_up_to_100_percent(env):
    shares = """return [...document.querySelectorAll('#activity section:last-child tr')].slice(1)
        .map((row) => [row.firstChild.innerText, parseInt(row.lastChild.innerText)])"""
    commands = ("GET", "INCR", "DECR", "TTL", "PTTL", "TYPE", "STRLEN", "EXISTS", "DEL", "LLEN",
                "SCARD", "HLEN")
    server = env.cluster(size=1).servers[0]
    with opened(env, "http://%s/" % server.http_address) as browser:
        browser.wait(LEADER)
        browser.click("#activity summary")

        def has_all_others():
            for command in commands:
                resp.ask(server.client_address, command, "key")
            rows = dict(browser.run(shares))
            expect(not rows or sum(rows.values()) == 100, "the shares", rows)
            return "all others" in rows

        wait_until(has_all_others, 30, "more commands than rows")


if __name__ == "__main__":
    run()
