"""A cluster of the last release, whose upgrade is not finished yet."""

import released  # puts test/lib into the path

import resp
from cluster import Environment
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


run()
