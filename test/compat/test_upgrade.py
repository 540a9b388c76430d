"""
The last release and this version as members of one cluster: servers are upgraded one by one while
clients write, and in between each version leads, follows, forwards, sends and restores what the
other one does.
"""

import contextlib
import copy
import os
import struct

from released import binary_of, case_with_last  # puts test/lib into the path

import native
import resp
from counters import PipelineCounter, RedisCounter, ShellCounter, full_speed, wait_for_writes
from surface import check_holds, use_client
from cluster import Environment, check_all_there, fill, members
from migrating import Migrate, Redis, expect_same, redis_cluster
from regular_backups import RegularBackups
from tap import expect, expect_equal, run, wait_until

import etcd

WRITES_BETWEEN_RESTARTS = 50
# So that each version reads snapshots of the other, and logs that it began.
SNAPSHOTS = ["--snapshot-entries", "300", "--snapshot-bytes", "10K", "--segment-size", "4M"]


def of_version(env, binary):
    """The same environment, whose clients and new servers are of that version."""
    other = copy.copy(env)
    other.binary = binary
    return other


def exchange(cluster, server, binary, load):
    """As docs/UPGRADING.md says: stop it, start the other version, wait until it has caught up."""
    with full_speed(load):
        expect_equal(server.terminate(), 0, "exit status of server %d" % server.id)
    start_version(cluster, server, binary, load)


def start_version(cluster, server, binary, load):
    server.binary = binary
    server.start()
    leader = cluster.wait_leader()
    reached = leader.status().commit
    wait_until(lambda: (server.status() or leader.status()._replace(applied=0)).applied >= reached,
               20, "server %d has caught up" % server.id)
    wait_for_writes(load, WRITES_BETWEEN_RESTARTS)


@case_with_last(timeout=900)
def the_released_version_is_built(env, release):
    version = of_version(env, binary_of(release)).run("--version")
    expect_equal(version.returncode, 0, "exit status")


def finish(env, cluster):
    return env.client(cluster, "upgrade", "finish")


def ask(server, *words):
    return resp.ask(server.client_address, *words)


def use_collections(cluster):
    for server in cluster.servers:
        for words in (["HSET", "hash", "field", server.id], ["RPUSH", "list", "element"],
                      ["ACL", "SETUSER", "user%d" % server.id, "on", ">secret", "+@all"]):
            answer = ask(server, *words)
            expect(not isinstance(answer, resp.Error), "%r:" % words, answer)
    share_among_servers(cluster)


def share_among_servers(cluster):
    """What one server has or does concerns the clients of all."""
    last = b"%d" % cluster.servers[-1].id
    listeners = [resp.Connection(server.client_address) for server in cluster.servers]
    for listener in listeners:
        listener.ask("SUBSCRIBE", "news")
    for server in cluster.servers:
        expect_equal(ask(server, "HGET", "hash", "field"), last, "HGET")
        expect_equal(ask(server, "PUBLISH", "news", server.id), len(listeners), "PUBLISH")
        for listener in listeners:
            expect_equal(listener.receive(), [b"message", b"news", b"%d" % server.id], "a message")
        for other in cluster.servers:
            with resp.Connection(other.client_address) as connection:
                expect_equal(connection.ask("AUTH", "user%d" % server.id, "secret"), b"OK", "AUTH")
    for listener in listeners:
        listener.close()


@contextlib.contextmanager
def waiting_client(cluster, server):
    """It asks another server for an element before the block, and gets one from this server."""
    other = cluster.servers[server.id % len(cluster.servers)]
    with resp.Connection(other.client_address, timeout=20) as connection:
        connection.send(resp.encode("BLPOP", "awaited", 0))
        yield
        expect_equal(ask(server, "RPUSH", "awaited", "element"), 1, "RPUSH")
        expect_equal(connection.receive(), [b"awaited", b"element"], "BLPOP")


def feature_level(env, cluster):
    return env.json(cluster, "upgrade")["level"]


def newest_level(env: Environment) -> int:
    """It equals that of the newest release until a change needs a new level."""
    cluster = env.cluster(size=1)
    level: int = feature_level(env, cluster)
    cluster.stop()
    return level


@case_with_last(timeout=240)
def servers_are_upgraded_one_by_one_and_back_under_load(env, release):
    old, new = binary_of(release), env.binary
    cluster = env.cluster(binary=old, arguments=SNAPSHOTS)
    load = [ShellCounter(old, "old-client", KVAPP_CLUSTER=cluster.text),
            ShellCounter(new, "new-client", KVAPP_CLUSTER=cluster.text),
            RedisCounter(cluster, "redis"), PipelineCounter(cluster, "pipeline")]
    writers = env.writers(cluster, count=2, rate=100)
    # Up to here an old leader can finish an upgrade.
    level = of_version(env, old).json(cluster, "upgrade")["level"]
    for binary in (new, old, new):
        for server in cluster.servers:
            with waiting_client(cluster, server):
                exchange(cluster, server, binary, load)
            if any(server.binary == old for server in cluster.servers):
                use_collections(cluster)
                done = finish(env, cluster)
                expect(b"upgrade it first" in done.stderr or b"level %d\n" % level in done.stdout,
                       "the upgrade ends only when all are upgraded", done)
    done = finish(env, cluster)
    expect_equal(done.returncode, 0, "exit status of upgrade finish: %r" % done.stderr)
    expect_equal(feature_level(env, cluster), newest_level(env), "the feature level")
    exchange(cluster, cluster.servers[0], new, load)
    for counter in load:
        counter.stop()
        print("# %s: %d writes, one of which waited for %.2f s" % (
            counter.key, counter.count, counter.longest_wait))
    acknowledged = writers.stop()
    check_all_there(cluster, acknowledged)
    with cluster.client() as client:
        for counter in load:
            expect_equal(client.get(counter.key.encode())[0], b"%d" % counter.count, counter.key)
    cluster.wait_equal()


@case_with_last(timeout=90)
def a_server_that_was_killed_is_started_in_the_other_version(env, release):
    old, new = binary_of(release), env.binary
    cluster = env.cluster(binary=old, arguments=SNAPSHOTS)
    load = [ShellCounter(old, "old-client", KVAPP_CLUSTER=cluster.text),
            ShellCounter(new, "new-client", KVAPP_CLUSTER=cluster.text)]
    for binary in (new, old):
        for server in cluster.servers:
            with full_speed(load):
                server.kill()
            start_version(cluster, server, binary, load)
    for counter in load:
        counter.stop()
    cluster.wait_equal()


@case_with_last(timeout=60)
def an_old_server_is_refused_after_the_upgrade_and_says_why(env, release):
    old = binary_of(release)
    cluster = env.cluster(binary=old)
    for server in cluster.servers:
        exchange(cluster, server, env.binary, [])
    before = feature_level(env, cluster)
    expect_equal(finish(env, cluster).returncode, 0, "exit status of upgrade finish")
    last = cluster.servers[2]
    if before == newest_level(env):  # Then the old version can still serve.
        exchange(cluster, last, old, [])
        cluster.wait_equal()
        return
    last.terminate()
    last.binary = old
    last.start()
    expect_equal(last.wait(), 1, "exit status of the old version")
    expect("start the version that wrote it" in last.log() or
           "version is not supported" in last.log(), "it says why")
    expect("were moved to" not in last.log(), "it leaves the files as they are")
    last.binary = env.binary
    last.start()
    joined = of_version(env, old).joiner(cluster, 4)
    joined.start()
    wait_until(lambda: "upgrade that server" in joined.log(), 20, "it says what to do")
    cluster.wait_equal()


def flush(server):
    """Fills the databases that there are, and deletes all keys."""
    with resp.Connection(server.client_address) as connection:
        expect_equal(connection.ask("SET", "k", "v"), b"OK", "SET")
        expect_equal(connection.pipeline([("FLUSHALL",), ("DBSIZE",)]), [b"OK", 0], "FLUSHALL")


@case_with_last(timeout=90)
def an_upload_and_a_lease_outlast_the_upgrade(env, release):
    """Both begin in the released version, and end in this one after the feature level has risen."""
    cluster = etcd.cluster(of_version(env, binary_of(release)))
    first, second = b"a" * 1000000, b"b" * 500000
    lease = etcd.post(cluster.wait_settled(), "lease/grant", {"TTL": 600})["ID"]
    etcd.post(cluster.servers[0], "kv/put", {"key": b"leased", "lease": lease})
    with cluster.client() as client:
        client.call(native.PART, value=first, last=7)
    for server in cluster.servers:
        exchange(cluster, server, env.binary, [])
        for other in cluster.servers:
            expect_equal(etcd.post(other, "lease/keepalive", {"ID": lease})["result"]["TTL"], "600")
    expect_equal(finish(env, cluster).returncode, 0, "exit status of upgrade finish")
    with cluster.client() as client:
        client.call(native.PART, value=second, last=7, number=len(first))
        client.call(native.PUT, key=b"uploaded", options=native.UPLOADED,
                    value=struct.pack("<QII", 7, 0, len(first + second)))
    expect(ask(cluster.servers[1], "GET", "uploaded") == first + second, "the uploaded value")
    revoked = etcd.post(cluster.servers[2], "lease/revoke", {"ID": lease})
    expect_equal(revoked["header"]["revision"], "3", "the revision that deletes the lease's key")
    cluster.wait_equal()


@case_with_last(timeout=90)
def a_migration_outlasts_the_upgrade(env: Environment, release: str) -> None:
    old = of_version(env, binary_of(release))
    cluster, redis = old.cluster(size=1), Redis(env)
    follower = Migrate(old, cluster, redis.url).wait_for("caught up")
    redis.send(("RPUSH", "list", "before"))
    exchange(cluster, cluster.servers[0], env.binary, [])
    expect_equal(finish(env, cluster).returncode, 0, "exit status of upgrade finish")
    redis.send(("RPUSH", "list", "after"))
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0, "--roll-back is possible")
    follower.expect_exit(0)
    expect_same(redis, cluster)


@case_with_last(timeout=90)
def one_primary_is_copied_again_only_after_the_upgrade(env: Environment, release: str) -> None:
    cluster, primaries = env.cluster(size=1, binary=binary_of(release)), redis_cluster(env)
    primaries[0].send(("SET", "a", 1))
    follower = Migrate(env, cluster, primaries[0].url).wait_for("caught up", 2)
    primaries[0].send(("FLUSHALL",))
    follower.expect_exit(1, "Nothing was deleted")
    exchange(cluster, cluster.servers[0], env.binary, [])
    expect_equal(ask(cluster.servers[0], "GET", "a"), b"1", "the old copy")
    expect_equal(finish(env, cluster).returncode, 0, "exit status of upgrade finish")
    Migrate(env, cluster, primaries[0].url).wait_for(": copied")
    expect_equal(ask(cluster.servers[0], "GET", "a"), None, "the new copy")


@case_with_last(timeout=90)
def a_rollback_copies_users_before_the_upgrade_is_finished(env: Environment, release: str) -> None:
    old = of_version(env, binary_of(release))
    cluster, redis = old.cluster(size=1), Redis(env)
    redis.send(("ACL", "SETUSER", "app", "on", ">old"))
    Migrate(old, cluster, redis.url).wait_for("caught up")
    Migrate(env, cluster, redis.url, "--cut-over").expect_exit(0)
    exchange(cluster, cluster.servers[0], env.binary, [])
    expect_equal(ask(cluster.servers[0], "ACL", "SETUSER", "app", "resetpass", ">new"), b"OK")
    wait_until(lambda: redis.info("master_link_status") == "up", 30, "the replica")
    Migrate(env, cluster, redis.url, "--roll-back").wait_for("caught up")
    expect_equal(redis.ask("AUTH", "app", "new"), b"OK", "the new password")


# ---- each version with the other ----

def mixed(env, leading, following, **how):
    """A cluster of the older version, in which a server of one version leads two of the other."""
    cluster = env.cluster(binary=following if leading == env.binary else leading, **how)
    first = cluster.servers[0]
    for server in [first] if leading == env.binary else cluster.servers[1:]:
        server.terminate()
        server.binary = env.binary
        server.start()
        cluster.wait_settled()
    wait_until(lambda: lead(env, cluster, first), 20, "server 1 leads")
    cluster.wait_settled()
    return cluster


def lead(env, cluster, server):
    env.client(cluster, "leader", "transfer", str(server.id))
    return cluster.wait_leader() is server


def check_consumers(cluster):
    """Each server has a waiting consumer of two groups, and each consumer gets another entry."""
    ask(cluster.servers[0], "XADD", "jobs", "*", "job", "old")
    consumers = {"first": [], "second": []}
    for group, waiting in consumers.items():
        expect_equal(ask(cluster.servers[0], "XGROUP", "CREATE", "jobs", group, "$"), b"OK")
        for server in cluster.servers:
            waiting.append(resp.Connection(server.client_address))
            waiting[-1].send(resp.encode("XREADGROUP", "GROUP", group, server.id, "COUNT", 1,
                                         "BLOCK", 0, "STREAMS", "jobs", ">"))
            expect(waiting[-1].is_silent(), "the consumer waits")
    added = [ask(server, "XADD", "jobs", "*", "job", "new") for server in cluster.servers]
    for group, waiting in consumers.items():
        got = [consumer.receive()[0][1][0][0] for consumer in waiting]
        expect_equal(sorted(got), sorted(added), "the entries of the group " + group)


@case_with_last(timeout=60)
def consumers_of_both_versions_share_the_entries_of_a_stream(env, release):
    old = binary_of(release)
    for leading, following in ((env.binary, old), (old, env.binary)):
        cluster = mixed(env, leading, following)
        check_consumers(cluster)
        cluster.stop()


def use_redis(server, name):
    """Writes and reads of each kind, whichever server it is."""
    with resp.Connection(server.client_address) as connection:
        expect_equal(connection.ask("SET", name, "1", "PX", 100000), b"OK", "SET")
        expect_equal(connection.ask("INCR", name), 2, "INCR")
        expect_equal(connection.ask("GET", name), b"2", "GET")
        connection.ask("WATCH", name)
        connection.ask("MULTI")
        connection.ask("APPEND", name, "0")
        connection.ask("GET", name)
        expect_equal(connection.ask("EXEC"), [2, b"20"], "EXEC")
        script = "return redis.call('INCRBY', KEYS[1], ARGV[1])"
        expect_equal(connection.ask("EVAL", script, 1, name, 5), 25, "EVAL")
        expect(connection.ask("WAIT", 1, 5000) >= 1, "WAIT")
        expect(connection.ask("PTTL", name) > 0, "PTTL")
        expect_equal(connection.ask("DEL", name), 1, "DEL")


def check_together(env, release, leading, following):
    old = binary_of(release)
    cluster = mixed(env, leading, following)
    before = [len(server.log()) for server in cluster.servers]
    for server in cluster.servers:
        use_redis(server, "redis%d" % server.id)
        flush(server)
    said = use_client(of_version(env, old), cluster, release, unit="")
    check_holds(use_client(env, cluster, release), said, "what the client says")
    use_collections(cluster)
    cluster.wait_equal()
    # At a message that it does not know a server ends the connection; a new one follows at once.
    for server, size in zip(cluster.servers, before):
        expect("cannot reach node" not in server.log()[size:], "a member ended a connection:",
               server.log()[size:])


@case_with_last(timeout=60)
def a_new_leader_serves_old_followers_and_clients(env, release):
    check_together(env, release, env.binary, binary_of(release))


@case_with_last(timeout=60)
def an_old_leader_serves_new_followers_and_clients(env, release):
    check_together(env, release, binary_of(release), env.binary)


@case_with_last(timeout=60)
def an_old_client_gets_along_with_a_cluster_of_the_new_version(env, release):
    """Also after the upgrade was finished: clients are elsewhere, and upgraded when they like."""
    client = of_version(env, binary_of(release))
    wanted = use_client(client, env.cluster(size=1, binary=client.binary), release, unit="")
    check_holds(use_client(client, env.cluster(size=1), release, unit=""), wanted,
                "the old client")


def check_snapshot_for_a_new_member(env, leading, following, joining):
    """The log does not reach back to its beginning, so a server that is added needs a snapshot."""
    cluster = mixed(env, leading, following, arguments=["--segment-size", "4M"])
    written = {}
    for turn in range(3):
        written.update(fill(cluster, 60, 100000, prefix=b"%d-" % turn))
        expect_equal(env.client(cluster, "snapshot").returncode, 0, "exit status of snapshot")
    joined = of_version(env, joining).joiner(cluster, 4)
    joined.start()
    done = env.client(cluster, "member", "add", "4=" + joined.address)
    expect_equal(done.returncode, 0, "exit status of member add: %r" % done.stderr)
    cluster.servers.append(joined)
    wait_until(lambda: members(env, cluster)[4]["voter"], 30, "server 4 votes")
    expect(any(words in joined.log() for words in ("sends a snapshot", "is sending a snapshot")),
           "it got a snapshot")
    check_all_there(cluster, written)
    cluster.wait_equal()


@case_with_last(timeout=90)
def a_new_leader_sends_a_snapshot_to_an_old_server(env, release):
    old = binary_of(release)
    check_snapshot_for_a_new_member(env, env.binary, old, old)


@case_with_last(timeout=90)
def an_old_leader_sends_a_snapshot_to_a_new_server(env, release):
    old = binary_of(release)
    check_snapshot_for_a_new_member(env, old, old, env.binary)


@case_with_last(timeout=60)
def a_backup_of_either_version_is_restored_by_the_other(env, release):
    """Of one cluster, which was upgraded and may still go back."""
    old = binary_of(release)
    cluster = env.cluster(size=1, binary=old)
    written = {}
    for taking, restoring in ((old, env.binary), (env.binary, old)):
        if cluster.servers[0].binary != taking:
            exchange(cluster, cluster.servers[0], taking, [])
        written.update(fill(cluster, 100, 1000))
        path = os.path.join(env.folder, "backup%d" % env.clusters)
        done = of_version(env, taking).client(cluster, "backup", path)
        expect_equal(done.returncode, 0, "exit status of backup: %r" % done.stderr)
        restored = env.cluster(size=1, binary=restoring, start=False)
        done = of_version(env, restoring).run("restore", path, "--node-id", "1", "--cluster",
                                              restored.text, "--data-dir",
                                              restored.servers[0].data)
        expect_equal(done.returncode, 0, "exit status of restore: %r" % done.stderr)
        restored.start()
        check_all_there(restored, written)


@case_with_last(timeout=60)
def regular_backups_of_an_older_cluster_work_and_leave_the_way_back_open(env, release):
    old = binary_of(release)
    cluster = env.cluster(size=1, binary=old)
    folder = os.path.join(env.folder, "backups")
    os.mkdir(folder)
    with RegularBackups(env, cluster, "--every", "1s", "--keep", "1", folder) as regular:
        for binary in (env.binary, old):
            regular.wait_for_more(2)
            exchange(cluster, cluster.servers[0], binary, [])
        regular.wait_for_more()


@case_with_last(timeout=60)
def the_shell_runs_transactions_on_a_released_server(env, release):
    cluster = env.cluster(size=1, binary=binary_of(release))
    done = env.client(cluster, "--quiet", stdin="\n".join((
        "MULTI", "INCR n", "DISCARD", "MULTI", "INCR n", "FROB", "EXEC",
        "WATCH n m", "SET m 1", "MULTI", "INCR n", "EXEC",
        "WATCH n m", "MULTI", "INCR n", "INCR n", "EXEC", "MULTI", "GET n", "EXEC")))
    expect_equal(done.stdout.split()[-5:], [b"1", b"2", b"OK", b"QUEUED", b"2"], "replies")


run()
