"""kvapp migrate etcd://...: copies a real etcd with its revisions, follows it, and cuts over."""

import os
import re
import shlex
import signal
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../../lib", "../../etcd")]

import resp
import rpc
from certificates import Authority, openssl
from cluster import Cluster, Environment
from etcd_copies import ALL, contents, following, put_many, wait_equal
from migrating import Migrate, Process, losses
from sources import Etcd, Relay
from tap import case, expect, expect_equal, run, wait_until

import etcd

FOLLOWING = "the cluster is read-only while it follows a source"
COMPACTED = "etcdserver: mvcc: required revision has been compacted"
RAISES_ALARM = re.compile(rb"\x08\x01\x10.{9}\x18\x02", re.DOTALL)


def migrate(env: Environment, cluster: Cluster, *words: str, status: int = 0) -> str:
    return Migrate(env, cluster, *words).expect_exit(status)


def restore_backup(env: Environment, cluster: Cluster) -> tuple[Cluster, bytes]:
    """Starts a new cluster from a backup of this one. Also returns the restore's warnings."""
    path = os.path.join(tempfile.mkdtemp(dir=env.folder), "backup")
    env.client(cluster, "backup", path).check_returncode()
    restored = env.cluster(size=1, start=False)
    done = env.run("restore", path, "--node-id", "1", "--cluster", restored.text,
                   "--data-dir", restored.servers[0].data)
    done.check_returncode()
    return restored.start(), done.stderr


def history(client: rpc.Client, first: int, last: int) -> list[bytes]:
    """The encoded events of these revisions, with their previous values."""
    stream = client.stream("Watch/Watch")
    stream.ask({1: {**ALL, 3: first, 6: 1}})
    events: list[rpc.Message] = []
    while not events or events[-1].part(2).number(3) < last:
        events += stream.receive().parts(11)
    stream.call.cancel()
    return [event.data for event in events if event.part(2).number(3) <= last]


@case(timeout=90)
def revisions_leases_and_acknowledged_writes_survive_the_cut_over(env: Environment) -> None:
    cluster = env.cluster()
    with Etcd(env) as source:
        old, new = rpc.Client(source), rpc.Client(cluster.followers()[0])
        put_many(old, b"jobs/", 1500, 1000)
        lock, idle = old.grant(300), old.grant(400)
        old.put(b"large", b"x" * 1500000)
        old.put(b"\0binary\xff", b"")
        old.put(b"lock", b"first", lock)
        first = old.put(b"lock", b"second", lock)
        expect("1503 keys" in migrate(env, cluster, source.url, "--check"), "the check's count")
        acknowledged = []

        def write() -> None:
            while rpc.error_of(lambda: acknowledged.append(old.put(b"counter", b"1"))) is None:
                time.sleep(0.005)

        with following(env, cluster, source.url) as follower:
            expect_equal(rpc.error_of(new.put, b"a", b"1"), ("FAILED_PRECONDITION", FOLLOWING))
            old.put(b"large", b"y" * 1500000)
            revoked = old.grant(500)
            old.put(b"session", b"", revoked)
            old.call("Lease/LeaseRevoke", {1: revoked})
            old.call("KV/DeleteRange", rpc.prefix(b"jobs/00"))
            writer = threading.Thread(target=write, daemon=True)
            writer.start()
            wait_until(lambda: acknowledged, 20, "a write")
            expect("keys are equal" in migrate(env, cluster, source.url, "--verify"), "--verify")
            output = migrate(env, cluster, source.url, "--cut-over")
            follower.wait_for("Keep this command running, and stop etcd")
            env.client(cluster, "kv.follow", "release").check_returncode()
            follower.expect_exit(0)
            writer.join()
        last = acknowledged[-1]
        expect(f"at revision {last}." in output and "none expires" in output, "output", output)
        expect(contents(old) == contents(new), "the keyspaces differ")
        expect(history(old, first + 1, last) == history(new, first + 1, last), "histories differ")
        expect(rpc.error_of(old.call, "KV/DeleteRange", ALL) is not None, "etcd takes deletes")
        expect_equal(len(history(new, first, first)), 1, "events of the oldest revision")
        expect_equal(rpc.error_of(new.call, "KV/Range", {1: b"a", 4: first - 1}),
                     ("OUT_OF_RANGE", COMPACTED))
        expect_equal([new.call("Lease/LeaseTimeToLive", {1: lease}).number(4)
                      for lease in (lock, idle, revoked)], [300, 400, 0], "granted TTLs")
        expect_equal(new.put(b"a", b"1"), last + 1, "the next revision")
        new.call("Lease/LeaseRevoke", {1: lock})
        expect_equal(new.call("KV/Range", {1: b"lock"}).number(4), 0, "keys of a revoked lease")
        expect("--replace" in migrate(env, cluster, source.url, status=1), "a second migration")
        etcd.ctl(source.client_address, "alarm", "disarm")
        old.put(b"b", b"1")
        expect_equal(migrate(env, cluster, source.url, "--verify", status=1).splitlines()[:2],
                     ["only in kvapp: a", "only in etcd: b"])
    cluster.wait_equal()


@case(timeout=120)
def a_follower_may_overtake_the_revision_that_another_command_has_read(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Etcd(env) as source:
        old, new = rpc.Client(source), rpc.Client(cluster.servers[0])
        first = old.put(b"a", b"1")
        with following(env, cluster, source.url) as follower:
            def has_stopped() -> bool:
                return "Stopped following" in follower.output()

            def overtake(_: bytes) -> None:
                if not has_stopped():
                    revision = old.put(b"a", b"1")
                    wait_until(lambda: has_stopped() or contents(new)[0] >= revision, 40,
                               "the follower copies a write")

            relay = Relay(env, source.client_address, on_response=overtake)
            for mode in ("--check", "--verify", "--cut-over"):
                migrate(env, cluster, "etcd://" + relay.address, mode)
        expect(contents(old)[0] > first, "no write has overtaken a response")
        expect_equal(contents(new), contents(old))


@case(timeout=120)
def following_resumes_after_failures_and_copies_again_after_a_compaction(env: Environment) -> None:
    cluster = env.cluster()
    with Etcd(env) as source:
        old = rpc.Client(source)
        with following(env, cluster, source.url):
            put_many(old, b"a", 300, 10)
            new = rpc.Client(cluster.followers()[0])
            cluster.wait_leader().kill()
            put_many(old, b"a", 200, 20)
            source.stop_quietly()
            source.start()
            old = rpc.Client(source)
            put_many(old, b"b", 200, 20)
            wait_equal(old, new)
        # etcd lets a Txn change a key twice if the range of a delete has no end.
        rpc.error_of(old.call, "KV/Txn", {2: [{3: {1: b"b", 2: b"\0"}}, {2: {1: b"b00001"}}]})
        with following(env, cluster, source.url) as follower:
            expect("Copying" not in follower.output(), "a needless copy", follower.output())
            wait_equal(old, new)
        watch = new.stream("Watch/Watch")
        watch.ask({1: ALL})
        old.call("KV/DeleteRange", rpc.prefix(b"a001"))
        old.call("KV/Compact", {1: old.put(b"c", b"1")})
        with following(env, cluster, source.url) as follower:
            expect("a new copy" in follower.output(), "no new copy", follower.output())
            wait_equal(old, new)
        expect(watch.receive().number(5) > 0, "a watch that has missed events continues")
    with Etcd(env) as other:
        rpc.Client(other).put(b"a", b"1")
        expect("another etcd" in migrate(env, cluster, other.url, status=1), "another source")
        expect("cannot decrease" in migrate(env, cluster, other.url, "--replace", status=1),
               "a lower revision")
    cluster.wait_equal()


@case(timeout=120)
def a_failed_cut_over_explains_its_state_and_can_be_repeated(env: Environment) -> None:
    cluster = env.cluster(size=1)
    server = cluster.servers[0]
    with Etcd(env) as source:
        old, may_respond = rpc.Client(source), threading.Event()
        may_respond.set()
        relay = Relay(env, source.client_address, on_response=lambda _: may_respond.wait(),
                      on_request=lambda data: RAISES_ALARM.search(data) and may_respond.clear())

        def accepts_writes(client: rpc.Client) -> bool:
            return rpc.error_of(client.put, b"a", b"1") is None

        def fail(fault: Callable[[Migrate], Any], *words: str) -> Migrate:
            """Injects a fault while etcd is fenced and the cluster still follows it."""
            cut_over = Migrate(env, cluster, "etcd://" + relay.address, "--cut-over", *words)
            wait_until(lambda: not may_respond.is_set() and not accepts_writes(old), 30, "alarm")
            fault(cut_over)
            may_respond.set()
            return cut_over

        def take_over(_: Migrate) -> None:
            resp.ask(server.client_address, "KV.FOLLOW", "START", "etcd", "ETCD", "other")

        old.put(b"a", b"0")
        with following(env, cluster, source.url):
            pass
        reopened = "etcd accepts writes as before"
        fail(lambda cut_over: cut_over.process.send_signal(signal.SIGTERM)).expect_exit(1, reopened)
        expect(accepts_writes(old), "etcd refuses writes after an interruption")
        fail(lambda _: server.kill(), "--timeout", "8s").expect_exit(1, reopened)
        expect(accepts_writes(old), "etcd refuses writes after the loss of the cluster")
        new = rpc.Client(cluster.start().servers[0])

        fail(Migrate.stop_quietly)
        with following(env, cluster, source.url) as follower:
            expect("left its alarm" in follower.output(), "no warning", follower.output())
        fail(take_over).expect_exit(1, "has taken over", "may refuse writes", "Repeat --cut-over")
        expect(not accepts_writes(old), "a cut-over has cleared the alarm of another one")
        expect(not accepts_writes(new), "the cluster accepts writes too early")
        migrate(env, cluster, source.url, "--cut-over")
        expect("already complete" in migrate(env, cluster, source.url, "--cut-over"), "a repeat")
        expect(contents(old) == contents(new), "the keyspaces differ")
        expect(accepts_writes(new) and not accepts_writes(old), "the wrong side accepts writes")


@case(timeout=90)
def the_commands_of_the_manual_migrate_and_go_back(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with open(os.path.join(HERE, "../../../docs", "MIGRATING.md"), encoding="utf-8") as file:
        page = file.read().split("## From etcd")[1]
    with Etcd(env) as source, Etcd(env) as empty:
        old, new, newest = (rpc.Client(one) for one in (source, cluster.servers[0], empty))
        page = page.replace(" --cacert ca.pem --user app", "")  # This cluster needs neither.
        for name, one in (("old:2379", source), ("db1:9080", cluster.servers[0]),
                          ("new:2379", empty)):
            page = page.replace(name, one.client_address)
        check, follow, verify, cut_over, back, mirror = map(shlex.split,
                                                            re.findall(r"\$ (.*)", page))
        old.put(b"before", b"1")
        migrate(env, cluster, *check[2:])
        with following(env, cluster, *follow[2:]):
            migrate(env, cluster, *verify[2:])
            migrate(env, cluster, *cut_over[2:])
        new.put(b"after", b"2")
        Process(env, mirror, mirror[0])
        new.put(b"last", b"3")
        wait_until(lambda: len(contents(newest)[1]) == 3, 30, "the new etcd has all keys")
        migrate(env, cluster, *back[2:])
        expect_equal(rpc.error_of(new.put, b"a", b"1"), ("FAILED_PRECONDITION", FOLLOWING))
        old.put(b"reopened", b"4")


@case(timeout=90)
def users_come_along_over_tls(env: Environment) -> None:
    authority = Authority(env.folder)
    server, client = authority.sign("etcd"), authority.sign("nobody")
    trusted = os.path.join(env.folder, "ca.pem")  # etcd rejects a CA file that also has the key.
    openssl("x509", "-in", authority.path, "-out", trusted)
    cluster = env.cluster(size=1)
    target = cluster.servers[0].client_address
    with Etcd(env, "--cert-file", server, "--key-file", server, "--client-cert-auth",
              "--trusted-ca-file", trusted, scheme="https") as source:
        def ctl(line: str) -> str:
            return etcd.ctl("https://" + source.client_address, "--cacert", trusted,
                            "--cert", client, "--key", client, *line.split())

        for line in ("put app/a 1", "put other 2", "user add root:secret", "user add app:old",
                     "user grant-role root root", "user add gone:old", "role add reader",
                     "role grant-permission reader read app/ --prefix",
                     "user grant-role app reader", "auth enable"):
            ctl(line)
        tls = ("--source-tls-ca", trusted, "--source-tls-cert", client)
        url = "etcds://root:secret@" + source.client_address
        for login, error in (("", "role root"), ("root:wrong@", "authentication failed")):
            output = migrate(env, cluster, url.replace("root:secret@", login), *tls, status=1)
            expect(error in output, "the error", output)
        for mode in ["--check"], []:
            expect("--publish-data" in migrate(env, cluster, url, *tls, *mode, status=1), mode)
        tls += ("--publish-data",)
        with following(env, cluster, url, *tls) as follower:
            expect_equal(losses(cluster), ["user:app", "user:gone"], follower.output())
            expect("user name is empty" in etcd.ctl_error(target, "get", "other"), "no login")
            expect("failed" in etcd.ctl_error(target, "--user", "app:old", "get", "app/a"), "login")
            etcd.ctl(target, "--user", "root:secret", "user", "passwd", "app",
                     "--interactive=false", stdin="new\n")
            ctl("--user root:secret user delete gone")
            for mode in "--check", "--verify", "--cut-over":
                output = migrate(env, cluster, url, *tls, mode, status=1)
                expect("add --skip user:app\n" in output, mode, output)
            ctl("--user root:secret put still writable")
            migrate(env, cluster, url, *tls, "--cut-over", "--skip", "user:app")
    expect_equal(etcd.ctl(target, "--user", "root:secret", "user", "list"), "app\nroot\n")
    expect_equal(etcd.ctl(target, "--user", "app:new", "get", "app/a"), "app/a\n1\n")
    expect("denied" in etcd.ctl_error(target, "--user", "app:new", "get", "other"), "permissions")


@case(timeout=60)
def an_etcd_with_auth_is_copied_only_into_a_cluster_with_a_password(env: Environment) -> None:
    cluster = env.cluster(size=1)
    target = cluster.servers[0].client_address
    with Etcd(env) as source:
        for line in "put k 1", "user add root:secret", "user grant-role root root", "auth enable":
            etcd.ctl(source.client_address, *line.split())
        url = "etcd://root:secret@" + source.client_address
        for mode in ["--check"], []:
            Migrate(env, cluster, url, *mode).expect_exit(1, "anyone could read its data")
        expect_equal(etcd.ctl(target, "get", "k"), "")
        env.client(cluster, "acl", "setuser", "default", "resetpass", ">closed").check_returncode()
        Migrate(env, cluster, url, KVAPP_PASSWORD="closed").wait_for("Following")
        expect_equal(etcd.ctl(target, "--user", "root:secret", "get", "k"), "k\n1\n")


@case(timeout=60)
def only_replace_deletes_the_users_and_roles_of_the_cluster(env: Environment) -> None:
    with Etcd(env) as source:
        for kind, name in (("user", "mine:secret"), ("role", "mine")):
            cluster = env.cluster(size=1)
            target = cluster.servers[0].client_address
            etcd.ctl(target, kind, "add", name)
            for mode in (["--check"], []):
                Migrate(env, cluster, source.url, *mode).expect_exit(1, "roles: 1", "--replace")
            expect_equal(etcd.ctl(target, kind, "list"), "mine\n")
            with following(env, cluster, source.url, "--replace"):
                expect_equal(etcd.ctl(target, kind, "list"), "")


@case(timeout=60)
def users_and_roles_change_only_in_etcd_until_the_cut_over(env: Environment) -> None:
    cluster = env.cluster(size=1)
    target = cluster.servers[0].client_address
    with Etcd(env) as source:
        etcd.ctl(source.client_address, "user", "add", "app:secret")
        etcd.ctl(source.client_address, "role", "add", "app")
        with following(env, cluster, source.url):
            for line in ("user add new:secret", "user delete app", "user grant-role app app",
                         "role add new", "role grant-permission app read a"):
                expect(FOLLOWING in etcd.ctl_error(target, *line.split()), "the error", line)
            for kind in ("user", "role"):
                etcd.ctl(source.client_address, kind, "delete", "app")
            migrate(env, cluster, source.url, "--cut-over")
    etcd.ctl(target, "user", "add", "new:secret")
    expect_equal([etcd.ctl(target, kind, "list") for kind in ("user", "role")], ["new\n", ""])


@case(timeout=60)
def a_rollback_names_the_users_and_roles_that_differ(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Etcd(env) as source:
        for line in ("user add gone:old", "user add app:old", "user add same:old", "role add a",
                     "role add b"):
            etcd.ctl(source.client_address, *line.split())
        Migrate(env, cluster, source.url, "--check").expect_exit(0, "will be one-way")
        with following(env, cluster, source.url):
            Migrate(env, cluster, source.url, "--cut-over").expect_exit(0, "will be one-way")
        for line in ("user delete gone", "user add new:secret", "user grant-role app a",
                     "role grant-permission a read key"):
            etcd.ctl(cluster.servers[0].client_address, *line.split())
        output = Migrate(env, cluster, source.url, "--roll-back", "--force").expect_exit(
            0, "user gone was deleted", "user new exists only", "user app has other permissions",
            "role a has other permissions", "user same has the password")
        expect("role b" not in output, "an unchanged role", output)


@case(timeout=60)
def a_cluster_with_auth_enabled_never_loses_root(env: Environment) -> None:
    cluster = env.cluster(size=1)
    target = cluster.servers[0].client_address
    with Etcd(env) as source:
        for line in ("user add root:secret", "user grant-role root root"):
            etcd.ctl(source.client_address, *line.split())
            etcd.ctl(target, *line.split())
        env.client(cluster, "acl", "setuser", "mover", "on", ">word", "~*", "+@all")
        etcd.ctl(target, "auth", "enable")
        Migrate(env, cluster, source.url, "--replace").expect_exit(1, "needs a login")
        follower = Migrate(env, cluster, source.url, "--replace", KVAPP_USER="mover",
                           KVAPP_PASSWORD="word").wait_for("Following")
        etcd.ctl(source.client_address, "user", "delete", "root")
        follower.stop_quietly()
        for mode in ("--check", "--cut-over"):
            Migrate(env, cluster, source.url, mode).expect_exit(1, "auth disable")
        etcd.ctl(target, "--user", "root:secret", "auth", "disable")
        migrate(env, cluster, source.url, "--cut-over")


@case(timeout=90)
def a_restore_or_recovery_ends_the_migration_and_reuses_no_revision(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Etcd(env) as source:
        old = rpc.Client(source)
        old.put(b"a", b"1")
        with following(env, cluster, source.url):
            restored, printed = restore_backup(env, cluster)
        unseen = old.put(b"a", b"2")
        cluster.stop()
        recovery = env.run("recover", "--yes", cluster.servers[0].data)
        for one, warning in ((restored, printed), (cluster.start(), recovery.stderr)):
            expect(b"cannot resume" in warning, "no warning", warning)
            for mode in ([], ["--replace"], ["--cut-over"]):
                Migrate(env, one, source.url, *mode).expect_exit(
                    1, "restore or recovery", "new cluster", "its copy of revision 2")
            resp.ask(one.servers[0].client_address, "KV.FOLLOW", "STOP")
            expect(rpc.Client(one.servers[0]).put(b"a", b"3") > unseen, "a reused revision")


@case(timeout=90)
def only_the_cluster_that_cut_over_confirms_it(env: Environment) -> None:
    cluster, other = env.cluster(size=1), env.cluster(size=1)
    with Etcd(env) as source:
        old = rpc.Client(source)
        with following(env, other, source.url):
            migrate(env, other, source.url, "--cut-over")
        rpc.Client(other.servers[0]).put(b"diverged", b"1")
        etcd.ctl(source.client_address, "alarm", "disarm")
        with following(env, cluster, source.url):
            early = restore_backup(env, cluster)[0]
        resp.ask(early.servers[0].client_address, "KV.FOLLOW", "STOP")
        old.put(b"late", b"1")
        migrate(env, cluster, source.url, "--cut-over")
        for wrong in (early, other, restore_backup(env, cluster)[0]):
            Migrate(env, wrong, source.url, "--cut-over").expect_exit(1, "no record")
        rpc.Client(cluster.servers[0]).put(b"new", b"1")
        expect_equal(resp.ask(cluster.servers[0].client_address, "SAVE"), b"OK", "a snapshot")
        cluster.stop()
        Migrate(env, cluster.start(), source.url, "--cut-over").expect_exit(0, "already complete")


@case()
def a_cluster_does_not_follow_itself(env: Environment) -> None:
    cluster = env.cluster(size=1)
    address = cluster.servers[0].client_address
    etcd.ctl(address, "put", "precious", "1")
    Migrate(env, cluster, "etcd://" + address, "--replace").expect_exit(1, "this cluster's id")
    expect_equal(etcd.ctl(address, "get", "precious"), "precious\n1\n")


@case(timeout=60)
def what_does_not_fit_is_named(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Etcd(env) as source:
        old = rpc.Client(source)
        old.put(b"k" * 4001, b"")
        old.put(b"a", b"")
        expect("counting each zero byte twice: kkk" in
               migrate(env, cluster, source.url, "--check", status=1), "the check")
        expect("must first run" in migrate(env, cluster, source.url, "--cut-over", status=1),
               "an early cut-over")
        expect("longer than 4000" in migrate(env, cluster, source.url, status=1), "the copy")
        expect("longer than 4000" in migrate(env, cluster, source.url, "--cut-over", status=1),
               "a cut-over without a complete copy")
        old.put(b"a", b"etcd still accepts writes")


@case(timeout=90)
def a_scan_of_many_prefixes_misses_no_key_and_compactions_follow(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with Etcd(env) as source:
        old, new = rpc.Client(source), rpc.Client(cluster.servers[0])
        for prefix, count in (b"/a/", 200), (b"/a\xff\xff", 10500), (b"\xff\xff", 10500):
            put_many(old, prefix, count, 1)
        for key in b"/", b"/a\xff", b"/b", b"0", b"\xff", b"\xff\xff\xff":
            old.put(key, b"at the edge of a range")
        with following(env, cluster, source.url):
            put_many(old, b"later", 3000, 1)
            wait_equal(old, new)
            revision = old.call("KV/Range", {1: b"a"}).revision - 7
            old.call("KV/Compact", {1: revision})
            wait_until(lambda: rpc.error_of(new.call, "KV/Range", {1: b"a", 4: revision - 1}), 10,
                       "the compaction")
            expect(not rpc.error_of(new.call, "KV/Range", {1: b"a", 4: revision}), "what is left")


# ---- the server's side ----

def imported(redis: resp.Connection, kind: str, *writes: tuple[Any, ...]) -> list[Any]:
    epoch = redis.ask("KV.FOLLOW", "START", kind, kind, "old", "RESET")
    head = [("MULTI",), ("KV.FOLLOW", "AT", kind, epoch, "", "1")]
    return redis.pipeline([*head, *writes, ("EXEC",)])[-1][1:]


def action(name: str, revision: int, *pairs: dict[int, Any]) -> tuple[Any, ...]:
    """All leases have a TTL of two seconds."""
    return ("KV.ETCDIMPORT", name, revision, rpc.encode({1: [{2: pair, 15: 2} for pair in pairs]}))


@case()
def an_import_needs_its_link_and_possible_revisions(env: Environment) -> None:
    good = {1: b"a", 2: 5, 3: 10, 4: 2}
    with resp.Connection(env.cluster(size=1).servers[0].client_address) as redis:
        expect(isinstance(redis.ask(*action("BEGIN", 9)), resp.Error), "an import without a link")
        for kind, write in (("REDIS", action("BEGIN", 9)), ("ETCD", ("SET", "a", 1))):
            expect(imported(redis, kind, write)[0].startswith(b"READONLY"), "the other keyspace")
        redis.ask("KV.FOLLOW", "STOP", "REDIS")
        expect_equal(imported(redis, "ETCD", action("BEGIN", 9)), [b"OK"])
        for bad in (action("BEGIN", 8), action("BEGIN", 2**62), action("LOAD", 9, good),
                    action("APPLY", 11), action("APPLY", 10, good, {**good, 4: 7}),
                    action("APPLY", 10, {**good, 1: b""}), action("APPLY", 10, {**good, 2: 0}),
                    action("USERS", 9), action("SEAL", 9), ("KV.ETCDIMPORT", "APPLY", 10, b"\xff")):
            expect(isinstance(imported(redis, "ETCD", bad)[0], resp.Error), "accepted", bad)
            expect(b"kv.etcdimport: " in redis.ask("KV.FOLLOWING")[0][-1], "the link works", bad)
            expect_equal(redis.ask("KV.ETCDINFO")[:3], [9, 0, 0], "the keyspace")


@case()
def an_incomplete_copy_is_unreadable_until_its_link_is_removed(env: Environment) -> None:
    server = env.cluster(size=1).servers[0]
    client = rpc.Client(server)
    with resp.Connection(server.client_address) as redis:
        imported(redis, "ETCD", action("BEGIN", 9), action("LOAD", 9, {1: b"a", 2: 5, 3: 5, 4: 1}),
                 *(("KV.ETCDIMPORT", "LEASES", 9, rpc.encode({2: {1: 60, 2: lease}}))
                   for lease in (1, 2)))
        for method, request in (("KV/Range", ALL), ("KV/Txn", {2: {1: ALL}})):
            expect_equal(rpc.error_of(client.call, method, request), ("OUT_OF_RANGE", COMPACTED))
        redis.ask("KV.FOLLOW", "STOP")
    expect_equal(len(contents(client)[1]), 1, "keys")
    expect_equal([one.number(1) for one in client.call("Lease/LeaseLeases", {}).parts(2)], [2])


@case()
def an_incomplete_copy_stays_unreadable_after_a_restore(env: Environment) -> None:
    cluster = env.cluster(size=1)
    with resp.Connection(cluster.servers[0].client_address) as redis:
        imported(redis, "ETCD", action("BEGIN", 9), action("LOAD", 9, {1: b"a", 2: 5, 3: 5, 4: 1}))
    server = restore_backup(env, cluster)[0].servers[0]
    client = rpc.Client(server)
    expect_equal(rpc.error_of(client.call, "KV/Range", ALL), ("OUT_OF_RANGE", COMPACTED))
    resp.ask(server.client_address, "KV.FOLLOW", "STOP")
    expect_equal(len(contents(client)[1]), 1, "keys")


@case()
def leases_wait_for_the_cut_over_and_history_is_compacted_meanwhile(env: Environment) -> None:
    cluster = env.cluster(size=1)
    lock = {1: b"lock", 2: 5, 3: 5, 4: 1, 6: 77}
    with resp.Connection(cluster.servers[0].client_address) as redis:
        updates = [action("APPLY", 10 + i, {1: b"a", 2: 10, 3: 10 + i, 4: 1 + i})
                   for i in range(1000)]
        imported(redis, "ETCD", action("BEGIN", 9), action("LOAD", 9, lock), *updates)
        expect_equal(redis.ask("SAVE"), b"OK", "a snapshot")
    cluster.stop()
    server = cluster.start().servers[0]
    client = rpc.Client(server)
    client.call("KV/Compact", {1: 1009, 2: 1})
    wait_until(lambda: client.call("Lease/LeaseTimeToLive", {1: 77}).number(3) == 0, 10, "the TTL")
    time.sleep(1.5)  # TimeToLive rounds down.
    expect_equal(len(contents(client)[1]), 2, "keys after the TTL")
    with resp.Connection(server.client_address) as redis:
        stopped = time.monotonic()
        redis.ask("KV.FOLLOW", "STOP")
    wait_until(lambda: len(contents(client)[1]) == 1, 20, "the lease ends")
    expect(time.monotonic() - stopped > 1.9, "the lease has ended before its full TTL")


if __name__ == "__main__":
    run()
