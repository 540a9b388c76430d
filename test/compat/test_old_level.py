"""A cluster of the last release, whose upgrade is not finished yet."""

import released  # puts test/lib into the path

import resp
import samples
import shards_sample
from cluster import Environment
from console import EDITABLE, admitted_console
from tap import Skip, expect, expect_equal, run, wait_until


@released.case_with_binary("834378b9", timeout=60)
def a_directory_that_has_not_met_all_members_is_recovered(env: Environment, release: str) -> None:
    """Up to 0.8, a majority could found a cluster and accept writes."""
    try:
        cluster = env.cluster(binary=released.build(release), start=False)
    except released.NoHistory as error:
        raise Skip(str(error)) from error
    for server in cluster.servers[:2]:
        server.start()
    survivor = cluster.wait_leader()
    expect_equal(resp.ask(survivor.client_address, "SET", "early", "write"), b"OK")
    for server in cluster.running:
        server.kill()
    done = env.run("recover", survivor.data)
    expect(b"  members    1=" + cluster.servers[0].address.encode() in done.stdout, "members", done)
    env.run("recover", "--yes", survivor.data).check_returncode()
    survivor.binary = env.binary
    survivor.start()
    wait_until(lambda: (status := survivor.status()) and status.role == "leader", 15, "it leads")
    expect_equal(resp.ask(survivor.client_address, "GET", "early"), b"write")


@released.case_with_binary("834378b9", timeout=60)
def a_cached_script_is_invalidated_with_an_old_leader(env: Environment, release: str) -> None:
    """That leader does not report which keys a script has read."""
    try:
        cluster = env.cluster(binary=released.build(release))
    except released.NoHistory as error:
        raise Skip(str(error)) from error
    cluster.wait_settled()
    follower = cluster.followers()[0]
    follower.terminate()
    follower.binary = env.binary
    follower.start()
    cluster.wait_settled()
    leader = cluster.wait_leader()
    expect(leader is not follower, "an old leader")
    resp.ask(leader.client_address, "SET", "price", 1)
    with resp.Connection(follower.client_address, protocol=3) as client:
        client.ask("CLIENT", "TRACKING", "ON")
        expect_equal(client.ask("EVAL_RO", "return redis.call('GET', 'price')", 0), b"1")
        resp.ask(leader.client_address, "SET", "price", 2)
        expect_equal(client.receive(), [b"invalidate", None], "a flush")


@released.case_for_each(timeout=90, since="834378b9")
def the_console_shows_all_shards_and_explains_why_it_cannot_forward_a_write(env: Environment,
                                                                            release: str) -> None:
    samples.unpack(release, env.folder, "split")
    shards = shards_sample.plain_cluster(env)
    shards.clusters.append(shards_sample.child_of(env, shards))
    for server in shards.servers:
        server.arguments += EDITABLE
    shards.start(assemble=False)
    key = next(key for key in map(str, range(100)) if shards.ask(1, "EXISTS", key) == 0)
    with admitted_console(env, shards.text) as console:
        wait_until(lambda: console.request("/browse/keyspaces").status == 200, 30, "both shards")
        expect_equal(console.get("/browse/keyspaces")["keyspaces"][0]["keys"],
                     shards.ask(0, "DBSIZE") + shards.ask(1, "DBSIZE"))
        reply = console.run(["SET", key, "v"])
        expect(reply.startswith(b"-") and b"upgrade finish" in reply, "a refusal", reply)
        expect_equal(shards.ask(1, "EXISTS", key), 0)
        shards.succeed("upgrade", "finish")
        expect_equal(console.run(["SET", key, "v"], ["GET", key]), b"+OK\r\n$1\r\nv\r\n")


run()
