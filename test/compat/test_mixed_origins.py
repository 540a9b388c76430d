"""The log names users and scripts only after an upgrade from feature level 10 is finished."""

import json

import released  # puts test/lib into the path

import resp
from cluster import Cluster, Environment, Server
from tap import Skip, expect_equal, run, wait_until
from undoing import Shell, ask

SCRIPT = "redis.call('PUBLISH', 'news', 'x') return redis.call('INCR', KEYS[1])"


def restart(cluster: Cluster, server: Server, binary: str, *arguments: str) -> None:
    server.terminate()
    server.binary = binary
    server.start(*arguments)
    cluster.wait_settled()


def write_at_every_server(cluster: Cluster, key: str) -> None:
    for number, server in enumerate(cluster.servers):
        with resp.Connection(server.client_address, timeout=60) as client:
            wait_until(lambda one=client: one.ask("AUTH", "shop", "secret") == b"OK", 30, "a login")
            expect_equal([client.ask("INCR", key), client.ask("EVAL", SCRIPT, 1, key)],
                         [2 * number + 1, 2 * number + 2], "the replies")
    cluster.wait_equal(60)


@released.case_with_binary("e2670409", timeout=300)
def users_and_scripts_write_at_every_step_of_an_upgrade(env: Environment, release: str) -> None:
    try:
        old = released.build(release)
    except released.NoHistory as error:
        raise Skip(str(error)) from error
    cluster = env.cluster(binary=old)
    cluster.wait_settled()
    ask(cluster, ("ACL", "SETUSER", "shop", "on", ">secret", "~*", "&*", "+@all"))
    server = cluster.followers()[0]
    restart(cluster, server, env.binary)
    write_at_every_server(cluster, "new follower")

    restart(cluster, server, env.binary, "--priority", "9")
    wait_until(lambda: cluster.wait_leader() is server, 30, "the upgraded leader")
    write_at_every_server(cluster, "new leader")

    for other in cluster.followers():
        restart(cluster, other, env.binary)
    write_at_every_server(cluster, "all new")
    other = cluster.followers()[0]
    restart(cluster, other, old)
    write_at_every_server(cluster, "rolled back")

    restart(cluster, other, env.binary)
    expect_equal(env.client(cluster, "upgrade", "finish").returncode, 0, "upgrade finish")
    write_at_every_server(cluster, "finished")
    search = f"kvapp inspect {server.data} --json --key finished --by-user shop"
    shell = Shell(env)
    wait_until(lambda: len(json.loads(shell.run(search))["writes"]) == 6, 30, "all are found")


if __name__ == "__main__":
    run()
