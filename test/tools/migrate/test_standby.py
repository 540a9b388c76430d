"""A standby site has both keyspaces of its primary site, and the sites can swap their roles."""

import os
import shlex
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../../lib", "../../etcd")]

import resp
import rpc
from cluster import Cluster, Environment
from manual import commands_of
from migrating import Migrate, Redis, info
from sources import tokens_of
from tap import case, expect, expect_equal, run, wait_until

ALL = {1: b"\0", 2: b"\0"}


def url_of(site: Cluster, login: str = "") -> str:
    return f"redis://{login}" + ",".join(server.client_address for server in site.servers)


def etcd_keys(site: Cluster) -> list[bytes]:
    """The encoded KeyValues, with their revisions and leases."""
    client = rpc.Client(site.running[0])
    return [] if rpc.error_of(client.call, "KV/Range", ALL) else client.call(
        "KV/Range", ALL).fields.get(2, [])


def writable(site: Cluster) -> tuple[bool, bool]:
    """For Redis clients, and for etcd clients."""
    server = site.running[0]
    return (resp.ask(server.client_address, "SET", "probe", 1) == b"OK",
            rpc.error_of(rpc.Client(server).put, b"probe", b"1") is None)


@case(timeout=120)
def etcd_keys_follow_through_a_failover_a_switchover_and_a_failback(env: Environment) -> None:
    first, second = env.cluster(), env.cluster(size=1)
    migrate = Migrate(env, second, url_of(first)).wait_for("caught up")
    client = rpc.Client(first.servers[1])
    client.call("Lease/LeaseGrant", {1: 600, 2: 7})
    client.call("KV/Put", {1: b"lock", 2: b"held", 3: 7})
    migrate.wait_for("Following at revision")
    first.servers[0].kill()
    first.wait_leader()
    migrate.wait_for("Following at revision", 2)
    client.put(b"after", b"the failover")
    client.call("Lease/LeaseGrant", {1: 600, 2: 8})
    Migrate(env, second, url_of(first), "--verify").expect_exit(0, "All 2 keys are equal")
    Migrate(env, second, url_of(first), "--cut-over").expect_exit(0)
    migrate.expect_exit(0)
    expect_equal(etcd_keys(second), etcd_keys(first), "the etcd keys")
    leases = rpc.Client(second.servers[0]).call("Lease/LeaseLeases", {}).parts(2)
    expect_equal([lease.number(1) for lease in leases], [7, 8], "the leases")
    expect_equal((writable(first), writable(second)), ((False, False), (True, True)), "switched")
    migrate = Migrate(env, first, url_of(second), "--replace").wait_for("caught up")
    Migrate(env, first, url_of(second), "--cut-over").expect_exit(0)
    migrate.expect_exit(0)
    expect(len(etcd_keys(first)) == 3 and etcd_keys(first) == etcd_keys(second), "the keys")
    expect_equal((writable(first), writable(second)), ((True, True), (False, False)), "and back")
    Migrate(env, first, url_of(second), "--roll-back", "--force").expect_exit(0)
    expect_equal((writable(first), writable(second)), ((False, False), (True, True)), "forced")


def expect_higher_tokens(site: Cluster, old: tuple[int, int]) -> tuple[int, int]:
    new = tokens_of(site.running[0].client_address)
    expect(new[0] > old[0] and new[1] > old[1], "fencing tokens went back", old, new)
    return new


@case(timeout=120)
def fencing_tokens_increase_through_promotions_restarts_and_restores(env: Environment) -> None:
    first, second = env.cluster(size=1), env.cluster(size=1)
    tokens = [tokens_of(first.servers[0].client_address) for _ in range(100)][-1]
    for old, new in (first, second), (second, first):
        migrate = Migrate(env, new, url_of(old), "--replace").wait_for("caught up")
        Migrate(env, new, url_of(old), "--cut-over").expect_exit(0)
        migrate.expect_exit(0)
        tokens = expect_higher_tokens(new, tokens)
    Migrate(env, first, url_of(second), "--roll-back", "--force").expect_exit(0)
    tokens = expect_higher_tokens(second, tokens)
    for requests in [], [("SAVE",)]:
        with resp.Connection(second.servers[0].client_address) as connection:
            connection.pipeline(requests)
        second.servers[0].kill()
        tokens = expect_higher_tokens(second.start(), tokens)
    path, restored = os.path.join(env.folder, "backup"), env.cluster(size=1, start=False)
    env.client(second, "backup", path).check_returncode()
    tokens = expect_higher_tokens(second, tokens)
    env.run("restore", path, "--node-id", "1", "--cluster", restored.text, "--data-dir",
            restored.servers[0].data).check_returncode()
    tokens = expect_higher_tokens(restored.start(), tokens)
    restored = env.cluster(size=1, start=False)
    done = env.run("restore", path, "--node-id", "1", "--cluster", restored.text, "--data-dir",
                   restored.servers[0].data, "--new-revision", "1000000")
    expect(b"warning: this data already has revision" in done.stderr, "a low number", done.stderr)
    expect_higher_tokens(restored.start(), tokens)


@case(timeout=120)
def a_site_that_has_failed_is_fenced_and_becomes_the_standby(env: Environment) -> None:
    first, second = env.cluster(size=1), env.cluster(size=1)
    tokens_of(first.servers[0].client_address)
    migrate = Migrate(env, second, url_of(first)).wait_for("caught up").wait_for("at revision", 2)
    migrate.stop_quietly()
    lost = [tokens_of(first.servers[0].client_address) for _ in range(20)][-1]
    resp.ask(second.servers[0].client_address, "KV.FOLLOW", "STOP")
    tokens = expect_higher_tokens(second, lost)
    Migrate(env, first, url_of(second), "--roll-back", "--force").expect_exit(0)
    expect_equal((writable(first), writable(second)), ((False, False), (True, True)), "fenced")
    Migrate(env, first, url_of(second), "--replace").wait_for("caught up")
    Migrate(env, first, url_of(second), "--cut-over").expect_exit(0)
    expect_equal(etcd_keys(first), etcd_keys(second), "the etcd keys")
    expect_higher_tokens(first, tokens)


@case(timeout=120)
def a_promoted_site_works_although_its_revisions_are_no_log_indexes(env: Environment) -> None:
    first, second = env.cluster(size=1), env.cluster()
    Migrate(env, second, url_of(first)).wait_for("caught up")
    lagging = second.followers()[1]
    lagging.kill()
    Migrate(env, second, url_of(first), "--cut-over").expect_exit(0)
    address = next(one for one in second.followers() if one.running).client_address
    replica = Redis(env, "--replicaof", *address.split(":"))
    with resp.Connection(address, protocol=3) as cached, resp.Connection(address) as other:
        expect_equal(cached.pipeline([("SET", "a", 1), ("WAIT", 1, 0)]), [b"OK", 1], "WAIT")
        cached.pipeline([("CLIENT", "TRACKING", "ON", "NOLOOP"), ("SET", "a", 2), ("GET", "a")])
        other.send(resp.encode("BLPOP", "jobs", 0))
        wait_until(lambda: info(address, "blocked_clients") == "1", 30, "BLPOP waits")
        resp.ask(address, "EVAL", "redis.call('INCR', 'a') redis.call('RPUSH', 'jobs', 1)", 0)
        expect_equal(other.receive(), [b"jobs", b"1"], "BLPOP")
        expect_equal(list(cached.receive()), [b"invalidate", [b"a"]], "the invalidation")
    wait_until(lambda: replica.ask("GET", "a") == b"3", 30, "a Redis replica has the key")
    resp.ask(second.wait_leader().client_address, "SAVE")
    lagging.start()
    second.wait_equal()


@case(timeout=60)
def users_and_settings_keep_following(env: Environment) -> None:
    first, second = env.cluster(size=1), env.cluster(size=1)
    source, standby = first.servers[0].client_address, second.servers[0].client_address
    resp.ask(source, "ACL", "SETUSER", "old", "on", ">secret")
    migrate = Migrate(env, second, url_of(first)).wait_for("caught up")
    resp.ask(source, "ACL", "DELUSER", "old")
    resp.ask(source, "ACL", "SETUSER", "new", "on", ">secret")
    resp.ask(source, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
    migrate.wait_for("Set maxmemory-policy to allkeys-lru")
    wait_until(lambda: resp.ask(standby, "ACL", "USERS") == [b"default", b"new"], 30, "the users")


@case(timeout=60)
def a_standby_keeps_etcd_keys_of_its_own(env: Environment) -> None:
    first, second = env.cluster(size=1), env.cluster(size=1)
    for site in first, second:
        rpc.Client(site.servers[0]).put(b"site", site.text.encode())
    own = etcd_keys(second)
    Migrate(env, second, url_of(first), "--check").expect_exit(1, "etcd keys are not copied")
    Migrate(env, second, url_of(first), "--replace").wait_for("not copied").wait_for("caught up")
    Migrate(env, second, url_of(first), "--cut-over").expect_exit(1, "etcd keys are not copied")
    Migrate(env, second, url_of(first), "--cut-over", "--skip", "type:etcd").expect_exit(0)
    expect_equal(etcd_keys(second), own, "its etcd keys")
    expect_equal((writable(first), writable(second)), ((False, True), (True, True)), "writable")


@case(timeout=60)
def the_user_of_the_manual_can_take_every_step(env: Environment) -> None:
    rules = shlex.split(commands_of("REPLICAS.md", "A standby site")[0].partition(" standby ")[2])
    user = ("ACL", "SETUSER", "standby", "on", ">secret", *rules)
    first, second = env.cluster(size=1), env.cluster(size=1)
    address, url = first.servers[0].client_address, url_of(first, "standby:secret@")
    rpc.Client(first.servers[0]).put(b"key", b"of etcd")
    keys = etcd_keys(first)
    for request in ("HSET", "hash", "a", 1), user, ("ACL", "SETUSER", "default", ">closed"):
        expect(not isinstance(resp.ask(address, *request), resp.Error), "preparing", request)
    publish = ("--publish-data", "--skip", "user:default")
    Migrate(env, second, url, "--check", *publish).expect_exit(0, "etcd has 1 keys")
    migrate = Migrate(env, second, url, *publish).wait_for("Created the user standby")
    migrate.wait_for("caught up")
    wait_until(lambda: etcd_keys(second) == keys, 30, "the etcd key")
    Migrate(env, second, url, "--verify").expect_exit(0, "Compared 1 keys: 0 differ")
    Migrate(env, second, url, "--cut-over", "--publish-data").expect_exit(0)
    migrate.expect_exit(0)
    Migrate(env, second, url, "--roll-back", "--force").expect_exit(0)


if __name__ == "__main__":
    run()
