"""A witness as released clients show it, and in a cluster whose upgrade is not finished."""

import subprocess

import released  # puts test/lib into the path

from cluster import Environment, environment_of
from tap import Skip, expect, run, wait_until


@released.case_with_binary("6c11fd36", timeout=120)
def released_clients_show_a_witness_and_its_need_for_an_upgrade(
        env: Environment, release: str) -> None:
    try:
        old = released.build(release)
    except released.NoHistory as error:
        raise Skip(str(error)) from error
    cluster = env.cluster(binary=old)
    for server in cluster.servers:
        server.terminate()
        server.binary = env.binary
    cluster.server(3).arguments.append("--witness")
    cluster.start(wait=False)

    def ask(*words: str) -> str:
        return subprocess.run([old, "client", "--cluster", cluster.text, *words], check=False,
                              capture_output=True, text=True, env=environment_of(),
                              timeout=20).stdout

    wait_until(lambda: "witness_level: node 3" in ask("health"), 20, "the level is too low")
    wait_until(lambda: env.client(cluster, "upgrade", "finish").returncode == 0, 20, "the upgrade")
    wait_until(lambda: ask("health") == "OK, the cluster serves reads and writes\n", 20, "health")
    wait_until(lambda: "witness" in ask("status"), 20, "status shows the witness")
    expect(cluster.server(3).address in ask("member", "list"), "it is listed")


if __name__ == "__main__":
    run()
