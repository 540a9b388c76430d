"""Every command of etcdctl that speaks to servers, with Debian's version and with the newest."""
# packages: etcd-client

import contextlib
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../lib", "../etcd", "etcd")]

import programs
from cluster import die_with_parent, voters
from tap import case, expect, expect_equal, run, wait_until

import etcd
from etcd import ctl, ctl_error, ctl_json


def with_both(function):
    """Makes two cases of a function that takes `env` and a cluster."""
    for version in ("of_debian", "newest"):
        def one(env, version=version):
            etcd.ETCDCTL = "etcdctl" if version == "of_debian" else programs.newest(env, "etcdctl")
            function(env, etcd.cluster(env))
        one.__name__ = "%s_%s" % (function.__name__, version)
        case(timeout=200)(one)


def prints(server, line, *wanted, stdin=""):
    text = ctl(server, *line.split(), stdin=stdin)
    for part in wanted:
        expect(part in text, "`%s` does not print %r:" % (line, part), text)
    return text


@contextlib.contextmanager
def running(server, line):
    """Gives a function that reads the next line of the command's output."""
    with subprocess.Popen(etcd.ctl_command(server, *line.split()), stdout=subprocess.PIPE,
                          text=True, preexec_fn=die_with_parent) as process:
        try:
            yield lambda: process.stdout.readline().strip()
        finally:
            process.terminate()


def all_of(cluster):
    return ",".join(etcd.address(server) for server in cluster.running)


@with_both
def keys_and_history(_env, cluster):
    server = cluster.followers()[0]
    for line in ("put a 1", "put b 2", "put c 3"):
        prints(server, line, "OK")
    prints(server, "put a 4 --prev-kv", "a\n1\n")
    prints(server, "get a --rev 2", "a\n1\n")
    prints(server, "get a --from-key --sort-by MODIFY --order DESCEND --limit 2", "a\n4\nc\n3\n")
    prints(server, "get a c --keys-only --consistency s", "a\n\nb\n")
    prints(server, "txn", "SUCCESS", "b\n2\n", stdin='value("a") = "4"\n\nput d 5\nget b\n\n\n')
    prints(server, "del b d --prev-kv", "2\nb\n2\nc\n3\n")
    with running(server, "watch a z --rev 6") as read:
        expect_equal([read() for _ in range(6)], ["PUT", "d", "5", "DELETE", "b", ""], "events")
    prints(server, "compaction 5 --physical", "compacted revision 5")
    expect("has been compacted" in ctl_error(server, "get", "a", "--rev", 2), "not compacted")


@with_both
def leases_locks_and_elections(_env, cluster):
    server = cluster.followers()[0]
    lease = prints(server, "lease grant 600", "TTL(600s)").split()[1]
    prints(server, "put a 1 --lease " + lease, "OK")
    prints(server, "lease timetolive --keys " + lease, "TTL(600s)", "keys([a])")
    prints(server, "lease keep-alive --once " + lease, "keepalived with TTL(600)")
    prints(server, "lease list", "found 1 leases", lease)
    prints(server, "lease revoke " + lease, "revoked")
    expect_equal(ctl(server, "get", "a"), "", "the lease's key")
    prints(server, "lock door echo inside", "inside")
    with running(server, "elect chair one") as read, running(server, "elect -l chair") as observe:
        expect_equal([observe(), observe()], [read(), "one"], "the leader")


@with_both
def maintenance(env, cluster):
    server, everyone = cluster.followers()[0], all_of(cluster)
    prints(server, "put a 1")
    ctl(server, "endpoint", "health", "--cluster")
    statuses = [one["Status"] for one in ctl_json(server, "endpoint", "status", "--cluster")]
    expect_equal([one["leader"] for one in statuses], [cluster.wait_leader().id] * 3, "leaders")
    cluster.wait_equal()
    hashes = [one["HashKV"]["hash"] for one in ctl_json(everyone, "endpoint", "hashkv")]
    expect_equal(hashes, hashes[:1] * 3, "the hashes")
    expect_equal(ctl(server, "alarm", "list") + ctl(server, "alarm", "disarm"), "", "alarms")
    prints(server, "defrag --cluster", "Finished defragmenting")
    prints(everyone, "move-leader %x" % server.id, "Leadership transferred")
    expect(cluster.wait_leader() is server, "another server leads")
    backup = os.path.join(env.folder, "backup")
    prints(server, "snapshot save " + backup, "Snapshot saved")
    expect_equal(env.run("verify", backup).returncode, 0, "the status of kvapp verify")
    prints(server, "version", "API version")
    if etcd.ETCDCTL != "etcdctl":
        for words in (("validate", "3.5"), ("enable", "3.5"), ("cancel",)):
            expect("kvapp" in ctl_error(server, "downgrade", *words), "no reason is given")


@with_both
def members(env, cluster):
    server = cluster.followers()[0]
    prints(server, "member list", "http://" + etcd.address(server))
    port = env.ports.take()
    added = ctl_json(server, "member", "add", "4", "--learner", "--peer-urls",
                     "http://127.0.0.1:%d" % port)
    new = env.joiner(cluster, added["member"]["ID"])
    digits = "%x" % new.id
    prints(server, "member update %s --peer-urls http://%s" % (digits, new.address), "updated")
    new.start()
    wait_until(lambda: etcd.ctl_run(server, "member", "promote", digits).returncode == 0, 30,
               "the learner is promoted")
    expect_equal(sorted(voters(env, cluster)), [1, 2, 3, new.id], "the voters")
    new.terminate()
    prints(server, "member remove " + digits, "removed")
    expect_equal(len(ctl_json(server, "member", "list")["members"]), 3, "members")


@with_both
def users_and_roles(_env, cluster):
    server = cluster.followers()[0]
    for line in ("user add root:r", "role add root", "user grant-role root root",
                 "user add app:a", "role add app", "user grant-role app app",
                 "role grant-permission app readwrite app/ --prefix", "auth enable"):
        prints(server, line)
    prints(server, "--user app:a put app/a 1", "OK")
    expect("permission denied" in ctl_error(server, "--user", "app:a", "put", "a", 1), "allowed")
    root = "--user root:r "
    prints(server, root + "user list", "app\nroot\n")
    prints(server, root + "role list", "app\nroot\n")
    prints(server, root + "user get app", "Roles: app")
    prints(server, root + "role get app", "[app/, app0)")
    prints(server, root + "user passwd app --interactive=false", "updated", stdin="b\n")
    prints(server, "--user app:b get app/a", "1")
    if etcd.ETCDCTL != "etcdctl":
        prints(server, root + "auth status", "Status: true")
    for line in ("role revoke-permission app app/ --prefix", "user revoke-role app app",
                 "role delete app", "user delete app", "auth disable"):
        prints(server, root + line)
    prints(server, "put a 1", "OK")


@with_both
def checks(_env, cluster):
    # Their verdict depends on the machine's other load; every request must succeed.
    for words in (("perf", "--load", "s"), ("datascale", "--load", "s")):
        done = subprocess.run(etcd.ctl_command(all_of(cluster), "check", *words), check=False,
                              capture_output=True, text=True)
        print("# " + " ".join(line for line in done.stdout.splitlines() if ": " in line)[-200:])
        expect("PASS" in done.stdout and "errors" not in done.stdout, "it fails:",
               done.stdout[-300:], done.stderr)


@with_both
def make_mirror_moves_keys_from_etcd(env, cluster):
    server = cluster.followers()[0]
    with programs.running_etcd(env) as source:
        for key in "abc":
            prints(source, "put %s old" % key)
        with running(source, "make-mirror " + etcd.address(server)):
            wait_until(lambda: ctl(server, "get", "c"), 30, "the keys are copied")
            prints(source, "put a new")
            prints(source, "del b")
            wait_until(lambda: ctl(server, "get", "a", "z") == "a\nnew\nc\nold\n", 30,
                       "the changes are copied")


run()
