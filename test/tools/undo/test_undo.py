"""kvapp undo, and the commands of its manual page."""

import base64
import json
import os
import re
import signal
import sys
import time
import urllib.request
from typing import Any

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..")
sys.path.insert(0, os.path.join(ROOT, "test", "lib"))

import resp
from archives import Archive
from certificates import Authority
from cluster import HOST, Cluster, Environment, check_all_there
from tap import case, expect, expect_equal, run, wait_until
from undoing import Shell, ask, check_flushall, counts, fill_users, suggested

MISSING = "to restore, missing now"
OVERWRITTEN = "to restore, replacing the current value"
SAME = "skipped, already have the old value"
UNAFFECTED = "skipped, not changed by the mistake"
WRITTEN = "kept, written after the mistake"
DELETED = "left deleted, deleted after the mistake"
EXPIRED = "skipped, TTL or lease has expired"
RACED = "kept, the cluster has a newer value"


class Site:
    """A cluster, and a shell in which `data` is its first server's directory."""

    def __init__(self, env: Environment, *arguments: str, size: int = 1) -> None:
        self.port = env.ports.take()
        gateway = ["--etcd-port", str(self.port)] if size == 1 else []
        self.cluster: Cluster = env.cluster(size=size, arguments=[*gateway, *arguments])
        self.shell = Shell(env, KVAPP_CLUSTER=self.cluster.text)
        os.symlink(self.cluster.servers[0].data, os.path.join(env.folder, "data"))

    def ask(self, *words: Any) -> Any:
        return ask(self.cluster, words)[0]

    def revision(self) -> int:
        with self.cluster.client() as client:
            return int(client.put(b"mark", b""))

    def wait_for_history(self) -> int:
        """Waits until `data` has all writes so far, and returns the last revision."""
        mark = self.revision()
        wait_until(lambda: "SET mark" in self.shell.run(
            "kvapp inspect data --key mark --from %d" % mark), 30, "the history has the mark")
        return mark

    def freeze(self) -> None:
        """Makes `data` a copy, whose history ends here."""
        self.wait_for_history()
        self.shell.run("cp -rL data copy && rm data && mv copy data")

    def etcd(self, path: str, **request: Any) -> Any:
        body = json.dumps(request, default=lambda data: base64.b64encode(data).decode()).encode()
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open("http://%s:%d/v3/%s" % (HOST, self.port, path), body, timeout=20) as reply:
            return json.load(reply)

    def etcd_keys(self) -> dict[bytes, tuple[bytes, int]]:
        found = self.etcd("kv/range", key=b"\0", range_end=b"\0").get("kvs", [])
        return {base64.b64decode(one["key"]): (base64.b64decode(one["value"]),
                                               int(one.get("lease", 0))) for one in found}


@case(timeout=120)
def three_commands_undo_a_flushall_while_clients_write(env: Environment) -> None:
    check_flushall(env, 3000, rate=50)


@case(timeout=120)
def the_commands_of_the_manual_page_work(env: Environment) -> None:
    with open(os.path.join(ROOT, "docs", "UNDO.md"), encoding="utf-8") as file:
        page = file.read()
    mkdir, archive, find, preview, undo, deployment, rewind, restore = re.findall(
        r"^    \$ (.*)", page, re.M)
    site = Site(env)
    shell = site.shell

    def paste(output: str, shown: str) -> str:
        line = suggested(output, shown.split()[1])
        expect_equal(re.sub(r"\d+", "N", line), re.sub(r"\d+", "N", shown), "the suggestion")
        return shell.run(line)

    fill_users(site.cluster, 20)
    site.etcd("kv/put", key=b"/app/mode", value=b"good")
    shell.run(mkdir)
    with shell.start(archive) as archiver:
        try:
            wait_until(lambda: "revisions" in shell.run("kvapp inspect archive || true"), 60,
                       "the first backup")
            start_s = time.time() + 0.01
            time.sleep(0.02)
            site.etcd("kv/put", key=b"/app/mode", value=b"bad")
            end_s = time.time() + 0.01
            site.ask("FLUSHALL")
            ask(site.cluster, ("SET", "user:7", "new"), ("DEL", "user:9"))
            wait_until(lambda: time.sleep(0.5) or "FLUSHALL" in shell.run(find), 60, "the archive")
        finally:
            archiver.terminate()
    found = shell.run(find)
    previewed = paste(found, preview)
    expect_equal(counts(previewed), {MISSING: 18, WRITTEN: 1, DELETED: 1}, "the preview")
    expect(all(text in page for text in counts(previewed)), "the page shows these lines")
    expect_equal(counts(paste(previewed, undo))["restored"], 18, "the restored keys")
    expect_equal(site.ask("MGET", "user:1", "user:7", "user:9"), [b"old 1", b"new", None], "values")

    shell.undo(deployment.replace("10m ago", "@%.3f" % start_s).replace("5m ago", "@%.3f" % end_s))
    expect_equal(site.etcd_keys(), {b"/app/mode": (b"good", 0)}, "the etcd key")

    backup = suggested(found, "rewind").split()[-1]
    paste(found, rewind)
    new = env.cluster(size=1, start=False)
    Shell(env, KVAPP_CLUSTER=new.text).run(re.sub(r"before-\d+\.backup", backup, restore))
    shell.run("rm -rf %s && mv new1 %s" % ((new.servers[0].data,) * 2))
    new.start()
    expect_equal(ask(new, ("DBSIZE",), ("GET", "user:7")), [20, b"old 7"], "the rewound cluster")


@case(timeout=120)
def every_type_size_and_database_comes_back(env: Environment) -> None:
    site = Site(env)
    large = os.urandom(1200 * 1024)
    ask(site.cluster, ("SET", "string", "1", "EX", 5000), ("SET", "large", large),
        ("RPUSH", "list", "a", "b"), ("RPUSH", "long", *[large[:500000]] * 4),
        ("HSET", "huge", "field", large), ("SADD", "set", 1, 2), ("ZADD", "zset", 1.5, "a"),
        ("HSET", "hash", "a", 1, "b", 2), ("HEXPIRE", "hash", 5000, "FIELDS", 1, "a"),
        ("XADD", "stream", "1-1", "a", "b"), ("XGROUP", "CREATE", "stream", "group", 0),
        ("SET", b"\0\xff\n", ""), ("SELECT", 5), ("SET", "string", "five"))
    keys = site.ask("KEYS", "*")

    def content() -> list[Any]:
        return ask(site.cluster, *[(read, key) for key in keys for read in ("DUMP", "PEXPIRETIME")],
                   ("HPEXPIRETIME", "hash", "FIELDS", 2, "a", "b"), ("DBSIZE",), ("SELECT", 5),
                   ("GET", "string"))

    before = content()
    site.ask("FLUSHALL")
    preview = suggested(site.shell.run("kvapp inspect data --command flushall"))
    expect_equal(site.shell.undo(preview), ({MISSING: 11}, {"restored": 11}), "after a flush")
    expect(content() == before, "the keys are as before the flush")
    expect_equal(counts(site.shell.run(preview + " --yes")), {"restored": 0, SAME: 11}, "a rerun")

    moment = site.revision()
    ask(site.cluster, ("MULTI",), ("MSET", *[word for key in keys for word in (key, "bad")]),
        ("SELECT", 5), ("SET", "string", "bad"), ("EXEC",))
    expect_equal(site.shell.undo("kvapp undo data --to-revision %d --pattern '*'" % moment),
                 ({OVERWRITTEN: 11, UNAFFECTED: 1}, {"restored": 11, UNAFFECTED: 1}), "overwritten")
    site.ask("DEL", "mark")
    expect(content() == before, "the keys are as before they were overwritten")


@case(timeout=60)
def later_writes_and_deletes_are_kept_even_after_the_end_of_the_history(env: Environment) -> None:
    site = Site(env)
    fill_users(site.cluster, 6)
    moment = site.revision()
    site.freeze()
    ask(site.cluster, ("FLUSHALL",), ("SET", "user:0", "new"), ("DEL", "user:1"),
        ("SET", "user:2", "new"), ("DEL", "user:2"))
    line = "kvapp undo data --to-revision %d --pattern 'user:[0-4]'" % moment
    preview = site.shell.run(line)
    expect_equal(counts(preview), {MISSING: 2, WRITTEN: 1, DELETED: 2}, "the preview")
    expect_equal(site.ask("KEYS", "*"), [b"user:0"], "the keys after a preview")
    site.shell.run(suggested(preview))
    users = ["user:%d" % number for number in range(6)]
    expect_equal(site.ask("MGET", *users), [b"new", None, None, b"old 3", b"old 4", None], "values")
    expect_equal(site.shell.undo(line + " --replace")[0], {MISSING: 2, OVERWRITTEN: 1, SAME: 2},
                 "the preview of --replace")
    expect_equal(site.ask("MGET", *users[:3]), [b"old 0", b"old 1", b"old 2"], "replaced values")


@case(timeout=120)
def deletes_during_the_undo_hold(env: Environment) -> None:
    site = Site(env)
    large = os.urandom(1200 * 1024)
    fill_users(site.cluster, 6)
    ask(site.cluster, ("SET", "large", large), ("RPUSH", "long", *[large[:500000]] * 4),
        ("SELECT", 5), ("SET", "five", 5))
    line = "kvapp undo data --to-revision %d --pattern '[^m]*' --yes" % site.revision()
    site.ask("FLUSHALL")
    with site.shell.held(line) as undo:
        ask(site.cluster, ("DEL", "user:0", "large", "long"), ("SET", "user:1", "new"),
            ("DEL", "user:1"), ("SET", "user:2", "new", "PX", 1), ("DEL", "user:3"),
            ("SET", "user:3", "old 3"), ("SELECT", 5), ("UNLINK", "five"))
        wait_until(lambda: site.ask("EXISTS", "user:2") == 0, 30, "the key expires")
        expect_equal(counts(undo.finish()), {"restored": 2, DELETED: 6, RACED: 1}, "the outcomes")
    expect_equal(sorted(site.ask("KEYS", "*")), [b"user:3", b"user:4", b"user:5"], "the keys")
    expect_equal(ask(site.cluster, ("SELECT", 5), ("DBSIZE",))[1], 0, "the keys of database 5")


@case(timeout=120)
def a_second_flush_during_the_undo_holds_even_after_an_interruption(env: Environment) -> None:
    site = Site(env)

    def check(is_interrupted: bool) -> None:
        fill_users(site.cluster, 10000)
        line = "kvapp undo data --to-revision %d --pattern '*' --yes" % site.revision()
        site.ask("FLUSHALL")
        with site.shell.held(line) as undo:
            ask(site.cluster, ("FLUSHALL",), ("SET", "user:1", "new"))
            undo.release()
            if is_interrupted:
                wait_until(lambda: site.ask("DBSIZE") > 1 or undo.process.poll() is not None, 60,
                           "the first keys")
                undo.process.send_signal(signal.SIGINT)
            output = undo.finish()
        expect_equal((site.ask("KEYS", "*"), counts(output)["restored"]), ([b"user:1"], 0), output)

    check(is_interrupted=False)
    check(is_interrupted=True)


@case(timeout=60)
def etcd_deletes_during_the_undo_hold(env: Environment) -> None:
    site = Site(env, "--etcd-max-txn-ops", "4")
    for name in b"abcdefgh":
        site.etcd("kv/put", key=b"%c" % name, value=b"old")
    site.etcd("kv/deleterange", key=b"a", range_end=b"z")
    with site.shell.held(suggested(site.shell.run("kvapp inspect data --command del"))
                         + " --yes") as undo:
        site.etcd("kv/deleterange", key=b"a", range_end=b"g")
        site.etcd("kv/put", key=b"b", value=b"old")
        site.etcd("lease/grant", ID=7, TTL=5000)
        site.etcd("kv/put", key=b"g", value=b"new", lease=7)
        site.etcd("lease/revoke", ID=7)
        expect_equal(counts(undo.finish()), {"restored": 1, DELETED: 6, RACED: 1}, "the outcomes")
    expect_equal(site.etcd_keys(), {b"b": (b"old", 0), b"h": (b"old", 0)}, "the keys")


@case(timeout=60)
def inspect_suggests_the_range_and_the_keys_of_the_search(env: Environment) -> None:
    site = Site(env)
    keys = ("cfg:1", "cfg:2", "cfg:3", "-[a]*", "other")
    site.ask("MSET", *[word for key in keys for word in (key, "old")])
    time.sleep(0.01)
    since = "kvapp inspect data --since @%.3f" % time.time()
    time.sleep(0.01)
    ask(site.cluster, ("SET", "cfg:3", "bad"), ("DEL", "cfg:1", "cfg:2"), ("DEL", "-[a]*", "other"),
        ("SET", "cfg:2", "bad"), ("SET", "cfg:4", "bad"))
    site.shell.run("kvapp client backup one.backup")
    expect("KV.BACKUP" not in site.shell.run(since), "internal writes are hidden")
    found = site.shell.run(since + " --command kv.backup")
    expect("KV.BACKUP" in found and "kvapp undo" not in found, "they are listed on request", found)
    found = site.shell.run(since + " --key cfg:1")
    expect("DEL cfg:1  (one of several" in found, "the request had more keys", found)
    preview = site.shell.run(suggested(site.shell.run(since + " --until now --pattern 'cfg:*'")))
    expect("even if the mistake created them" in preview, "created keys are mentioned", preview)
    site.shell.run(suggested(preview))
    site.shell.undo(suggested(site.shell.run(since + " --key='-[a]*'")))
    expect_equal(site.ask("MGET", *keys), [b"old"] * 4 + [None], "the values")


@case(timeout=60)
def no_undo_is_suggested_for_functions_users_and_settings(env: Environment) -> None:
    site = Site(env)
    library = "#!lua name=tax\nredis.register_function('vat', function() return 19 end)"
    for mistake in (("FUNCTION", "DELETE", "tax"), ("FUNCTION", "FLUSH"), ("ACL", "DELUSER", "ada"),
                    ("KV.CONFIGURE", "maxmemory-samples", 7)):
        ask(site.cluster, ("FUNCTION", "LOAD", "REPLACE", library), ("ACL", "SETUSER", "ada"))
        start = site.revision()
        ask(site.cluster, mistake, ("INCR", "stock"))
        window = " --from %d --to %d" % (start, site.wait_for_history())
        search = "kvapp inspect data --command " + mistake[0]
        for found in (site.shell.run(search), site.shell.run(search + window)):
            expect("kvapp undo" not in found and "restores only keys" in found, mistake[0], found)
            expect(suggested(found, "rewind"), "a rewind is suggested")


@case(timeout=60)
def the_undo_of_a_write_without_effect_leaves_the_next_write_alone(env: Environment) -> None:
    site = Site(env)
    ask(site.cluster, ("SET", "stock", 5), ("SADD", "admins", "ada"), ("SREM", "admins", "bob"),
        ("DECR", "stock"))
    site.wait_for_history()
    site.shell.run(suggested(site.shell.run("kvapp inspect data --command srem")) + " --yes")
    expect_equal(site.ask("GET", "stock"), b"4", "the later write")


@case(timeout=60)
def a_range_is_suggested_only_if_it_has_no_other_writes(env: Environment) -> None:
    site = Site(env)
    site.ask("MSET", "job:1", "old", "job:2", "old", "stock", 5)
    start = site.revision()
    ask(site.cluster, ("DEL", "job:1"), ("DECR", "stock"), ("DEL", "job:2"), ("SET", "job:3", 1))
    search = "kvapp inspect data --command del --from %d --to %d" % (start, site.wait_for_history())
    found = site.shell.run(search)
    expect("kvapp undo" not in found and "revert other writes" in found, "no undo", found)
    site.shell.undo(suggested(site.shell.run(search + " --pattern 'job:*'")))
    expect_equal(site.ask("MGET", "job:1", "job:2", "stock"), [b"old", b"old", b"4"], "the values")


@case(timeout=60)
def common_slips_are_explained(env: Environment) -> None:
    site = Site(env)
    site.etcd("kv/put", key=b"/app/a", value=b"old")
    moment = " --to-revision %d " % site.revision()
    site.shell.run("mkdir empty data/inner")
    undo = "kvapp undo data" + moment
    for line, status, text in (
        ("kvapp undo data --pattern '*' --to-time '1m ago' --until '2m ago'", 2,
         "--until must be after --to-time"),
        (undo + "--pattern '*' --until '1h ago'", 2, "--until must be after the moment"),
        (undo + "--pattern 'usr:*' --yes", 1, "no Redis key matches 'usr:*'"),
        (undo + "--pattern '/app/*'", 1, "use --etcd-prefix"),
        (undo + "--etcd-prefix /b", 1, "no etcd key matches '/b'"),
        (undo + "--pattern *", 2, "quote the pattern"),
        ("kvapp inspect data --pattern *", 2, "quote the pattern"),
        ("kvapp undo empty --pattern a" + moment, 2, "not an archive or a data directory"),
        ("kvapp rewind data/inner --output x" + moment, 2, "which is a data directory"),
        ("kvapp rewind data --output x" + moment, 0, "restore it on each one"),
    ):
        output = site.shell.run(line, status)
        expect(text in output, "%s says %s" % (line, text), output)


@case(timeout=60)
def a_time_finds_the_flush_or_spans_a_bad_deployment(env: Environment) -> None:
    site = Site(env)

    def now() -> str:
        time.sleep(0.01)
        text = "@%.3f" % time.time()
        time.sleep(0.01)
        return text

    fill_users(site.cluster, 4)
    start = now()
    ask(site.cluster, ("SET", "user:0", "bad"), ("DEL", "user:1"), ("SET", "user:2", "bad"))
    end = now()
    site.ask("SET", "user:2", "new")
    line = "kvapp undo data --pattern '*' --to-time "
    expect("--until TIME" in site.shell.run(line + start), "the preview suggests --until")
    preview = site.shell.run(line + start + " --until " + end)
    expect("@" not in suggested(preview), "the times are pinned", preview)
    site.shell.run(suggested(preview))
    users = ["user:%d" % number for number in range(4)]
    expect_equal(site.ask("MGET", *users), [b"old 0", b"old 1", b"new", b"old 3"], "the values")

    start = now()
    ask(site.cluster, ("DEL", "user:0"), ("SWAPDB", 0, 1), ("FLUSHDB",))
    expect_equal(counts(site.shell.run(line + start)), {UNAFFECTED: 1, DELETED: 3}, "two flushes")
    expect_equal(site.shell.undo(line + start + " --until now")[1], {"restored": 4}, "all of it")


@case(timeout=60)
def expired_keys_are_skipped_unless_their_ttls_are_shifted(env: Environment) -> None:
    site = Site(env)
    ask(site.cluster, ("SET", "forever", 1), ("HSET", "hash", "a", 1, "b", 2), ("MULTI",),
        ("SET", "short", 1, "PX", 3000), ("HPEXPIRE", "hash", 3000, "FIELDS", 1, "a"), ("EXEC",),
        ("MULTI",), ("DEL", "short", "hash"), ("PEXPIRE", "forever", 1), ("EXEC",))
    time.sleep(3)
    line = suggested(site.shell.run("kvapp inspect data --command del"))
    preview = site.shell.run(line)
    expect_equal(counts(preview), {MISSING: 2, EXPIRED: 1}, "the preview")
    expect("--shift-ttls" in preview, "the preview offers the shift", preview)
    earliest_ms = time.time() * 1000
    expect_equal(site.shell.undo(line + " --shift-ttls")[1], {"restored": 3}, "with the shift")
    # The log still shows the writes if a slow machine has let the keys expire again.
    loads = site.shell.run("kvapp inspect data --command kv.load --key short")
    expect(int(re.findall(r"string (\d+)", loads)[0]) > earliest_ms, "the new expiry", loads)
    expect_equal(site.ask("TTL", "forever"), -1, "the TTL that the mistake had set")
    field_ms = site.ask("HPEXPIRETIME", "hash", "FIELDS", 1, "a")[0]
    expect(field_ms > earliest_ms or time.time() * 1000 > earliest_ms + 2000, "the field's TTL")


@case(timeout=60)
def etcd_keys_come_back_with_their_leases(env: Environment) -> None:
    site = Site(env, "--etcd-max-txn-ops", "4")
    for lease in (7, 8):
        site.etcd("lease/grant", ID=lease, TTL=5000)
        site.etcd("kv/put", key=b"/app/%d" % lease, value=b"leased", lease=lease)
    for name in b"abcdefg":
        site.etcd("kv/put", key=b"/app/%c" % name, value=b"old")
    moment = site.etcd("kv/put", key=b"/other", value=b"old")["header"]["revision"]
    wanted = site.etcd_keys()
    site.etcd("kv/deleterange", key=b"/", range_end=b"0")
    site.etcd("lease/revoke", ID=8)
    site.etcd("kv/put", key=b"/app/a", value=b"new")
    site.etcd("kv/deleterange", key=b"/app/b")
    line = "kvapp undo data --to-etcd-revision %s --etcd-prefix /app/" % moment
    expect_equal(site.shell.undo(line)[1], {"restored": 6, WRITTEN: 1, DELETED: 1, EXPIRED: 1},
                 "the outcomes")
    expect_equal(site.shell.undo(line + " --shift-ttls")[1]["restored"], 1, "with a new lease")
    expect(b"/other" not in site.etcd_keys(), "a key outside the prefix stays deleted")
    site.shell.undo(suggested(site.shell.run("kvapp inspect data --key /other")))
    del wanted[b"/app/b"]
    expect_equal(site.etcd_keys(), wanted | {b"/app/a": (b"new", 0)}, "the keys")


@case(timeout=60)
def an_etcd_user_restores_keys_and_keeps_newer_ones(env: Environment) -> None:
    site = Site(env)
    for key in (b"a", b"b"):
        site.etcd("kv/put", key=key, value=b"old")
    site.etcd("kv/deleterange", key=b"a", range_end=b"c")
    site.freeze()
    site.etcd("kv/put", key=b"b", value=b"new")
    site.etcd("auth/user/add", name="root", password="s3cret")
    site.etcd("auth/role/add", name="root")
    site.etcd("auth/user/grant", user="root", role="root")
    site.etcd("auth/enable")
    shell = Shell(env, KVAPP_CLUSTER=site.cluster.text, KVAPP_PASSWORD="s3cret")
    line = suggested(shell.run("kvapp inspect data --command del")) + " --user root"
    expect_equal(shell.undo(line)[1], {"restored": 1, RACED: 1}, "the outcomes")
    get = "kvapp client --user root --keyspace etcd get "
    expect_equal([shell.run(get + key) for key in "ab"], ["old\n", "new\n"], "the values")


@case(timeout=180)
def etcd_keys_are_restored_across_a_failover(env: Environment) -> None:
    site = Site(env, "--etcd-max-txn-ops", "2", size=3)
    client = "kvapp client --keyspace etcd "
    site.shell.run("seq 150 | sed 's/.*/put k& old/' | %s && %s delete-range k"
                   % (client, client))
    find = "kvapp inspect data --command del"
    wait_until(lambda: "kvapp undo" in site.shell.run(find), 60, "the server has the deletion")
    line = suggested(site.shell.run(find)) + " --yes"
    leader = site.cluster.wait_leader()
    with site.shell.start(line) as undo:
        wait_until(lambda: resp.ask(leader.client_address, "KV.ETCDINFO")[1], 60, "the first keys")
        leader.kill()
        output = undo.communicate()[0]
    expect_equal((undo.returncode, counts(output)), (0, {"restored": 150}), output)
    expect_equal(site.shell.run(client + "scan k").count("old"), 150, "the keys")


@case(timeout=60)
def the_server_keeps_writes_that_undo_cannot_see(env: Environment) -> None:
    """Without a backup's permissions, only the conditions of the writes protect newer values."""
    site = Site(env)
    large = os.urandom(1200 * 1024)
    ask(site.cluster, ("SET", "small", 1), ("SET", "large", large), ("HSET", "huge", "a", large),
        ("MSET", "gone", 1, "fine", 1), ("ACL", "SETUSER", "ada", "on", ">s3cret", "~*", "+@all",
                                         "-@admin"))
    moment = site.revision()
    ask(site.cluster, ("MULTI",), ("MSET", "small", 0, "large", 0, "huge", 0, "fine", 0),
        ("DEL", "gone"), ("EXEC",))
    site.freeze()
    site.ask("MSET", "small", 2, "large", 2, "huge", 2, "gone", 2)
    shell = Shell(env, KVAPP_PASSWORD="s3cret")
    preview = shell.run("kvapp undo data --cluster %s --user ada --to-revision %d --pattern '[^m]*'"
                        % (site.cluster.text, moment))
    expect("Warning" in preview and "s3cret" not in preview, "a warning, and no secret", preview)
    expect_equal(counts(shell.run(suggested(preview))), {"restored": 1, RACED: 4}, "the outcomes")
    expect_equal(site.ask("MGET", "small", "large", "huge", "gone", "fine"), [b"2"] * 4 + [b"1"],
                 "the values")
    expect_equal(site.ask("DBSIZE"), 6, "the keys, without temporary ones")


@case(timeout=60)
def the_suggested_command_keeps_tls_options_and_odd_words(env: Environment) -> None:
    authority = Authority(env.folder)
    site = Site(env, "--tls=allow", "--tls-cert", authority.sign("server"), "--tls-ca",
                authority.path)
    ask(site.cluster, ("SELECT", 3), ("SET", "-it's $x", 1), ("SELECT", 0), ("SET", "-it's $x", 1))
    moment = site.revision()
    site.ask("FLUSHALL")
    preview = site.shell.run("mv data 'my data' && kvapp undo 'my data' --tls --tls-ca %s "
                             "--database 3 --to-revision %d --pattern='-it'\\''s $*'"
                             % (authority.path, moment))
    expect("--tls=require" in suggested(preview), "the command uses TLS", preview)
    site.shell.run(suggested(preview))
    expect_equal(ask(site.cluster, ("DBSIZE",), ("SELECT", 3), ("DBSIZE",))[::2], [0, 1], "keys")


@case(timeout=60)
def another_cluster_and_wrong_options_are_refused(env: Environment) -> None:
    site = Site(env)
    fill_users(site.cluster, 3)
    line = "kvapp undo data --to-revision %d " % site.revision()
    other = env.cluster(size=1)
    ask(other, ("SET", "user:0", "theirs"))
    copy = line + "--pattern 'user:*' --cluster " + other.text
    expect("--other-cluster" in site.shell.run(copy + " --yes", 1), "the refusal names the option")
    expect_equal(site.shell.undo(copy + " --other-cluster")[1], {"restored": 2, RACED: 1}, "copy")
    expect_equal(ask(other, ("MGET", "user:0", "user:1")), [[b"theirs", b"old 1"]], "the values")
    for words in ("", "--pattern a --etcd-prefix b", "--etcd-prefix a --database 1",
                  "--pattern a --mistake 9-", "--pattern a --mistake 9-8",
                  "--pattern a --mistake 1", "--pattern a --mistake 9999",
                  "--pattern a --until now --replace"):
        expect("kvapp undo: " in site.shell.run(line + words, 2), "a message for " + words)
    expect("nothing to restore" in site.shell.run(line + "--pattern '*'"), "without a mistake")
    expect("Restorable" in site.shell.run("kvapp undo data --to-time '1h ago' --pattern a", 1),
           "an unreachable time names the range")


@case(timeout=120)
def a_run_continues_after_full_memory(env: Environment) -> None:
    site = Site(env)
    for number in range(40):
        site.ask("SET", number, b"x" * 500000)
    site.ask("FLUSHALL")
    line = suggested(site.shell.run("kvapp inspect data --command flush")) + " --yes"
    site.ask("CONFIG", "SET", "maxmemory", "12mb")
    stopped = site.shell.run(line, 3)
    expect("memory" in stopped and site.ask("DBSIZE") < 40, "memory is full", stopped)
    site.ask("CONFIG", "SET", "maxmemory", "1gb")
    site.shell.run(suggested(stopped))
    expect_equal(site.ask("DBSIZE"), 40, "the keys")


@case(timeout=180)
def a_run_survives_an_interruption_and_a_failover(env: Environment) -> None:
    cluster = env.cluster()
    shell = Shell(env, KVAPP_CLUSTER=cluster.text)
    count = 20000
    archive = Archive(env)
    fill_users(cluster, count)
    find = "kvapp inspect archive --command flush"
    with archive.archiver(cluster):
        archive.wait_for()
        ask(cluster, ("FLUSHALL",))
        wait_until(lambda: "FLUSHALL" in shell.run(find), 60, "the archive")
    line = suggested(shell.run(find)) + " --yes"
    leader = cluster.wait_leader()

    def size() -> int:
        return int(resp.ask(leader.client_address, "DBSIZE"))

    with shell.start(line) as undo:
        wait_until(size, 60, "the first keys")
        undo.send_signal(signal.SIGINT)
        expect("restored" in undo.communicate()[0], "it reports what it has done")
    restored = size()
    with shell.start(line) as undo:
        wait_until(lambda: size() > restored or undo.poll() is not None, 60, "more keys")
        leader.kill()
        output = undo.communicate()[0]
    expect_equal(undo.returncode, 0, "the exit status after " + output)
    check_all_there(cluster, {b"user:%d" % number: b"old %d" % number for number in range(count)})


run()
