"""Differences between members' protections, in a cluster that is upgraded from feature level 9."""

import subprocess

import released  # puts test/lib into the path

from cluster import Environment, Server, environment_of
from tap import Skip, expect_equal, run, wait_until


@released.case_with_binary("6c11fd36", timeout=120)
def only_upgraded_members_are_compared_and_released_clients_show_it(
        env: Environment, release: str) -> None:
    try:
        old = released.build(release)
    except released.NoHistory as error:
        raise Skip(str(error)) from error
    cluster = env.cluster(binary=old)
    first, second, _ = cluster.servers

    def restart(server: Server, binary: str, *options: str) -> None:
        server.terminate()
        server.binary = binary
        server.start(*options)
        cluster.wait_settled()

    def report(binary: str) -> list[str]:
        done = subprocess.run([binary, "client", "--cluster", cluster.text, "health"], check=False,
                              capture_output=True, text=True, env=environment_of(), timeout=20)
        return [line.split(":")[0] for line in done.stdout.splitlines()]

    healthy = ["OK, the cluster serves reads and writes"]
    restart(first, env.binary, "--enable-debug-command", "yes")
    wait_until(lambda: report(env.binary) == healthy, 10, "no false alarm")
    restart(second, env.binary)
    for client in env.binary, old:
        wait_until(lambda client=client: report(client) == healthy + ["protections_differ"], 10,
                   "the difference")
    restart(first, old)
    wait_until(lambda: report(env.binary) == healthy, 10, "no alarm after the rollback")
    expect_equal([server.id for server in cluster.servers if "malformed" in server.log()], [],
                 "servers that have rejected a message")


if __name__ == "__main__":
    run()
