"""What operators see of a witness: status, health, probes and metrics. Node 3 is the witness."""

import json
import os
import re
import sys
import time
import urllib.error
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from certificates import Authority
from cluster import Cluster, Environment, Server
from small_disk import fill, make_room, small_disk
from store import Store
from tap import case, expect, expect_equal, run, wait_until

PATIENCE = 20
PASSWORD = "a-long-password"


def fetch(server: Server, path: str) -> tuple[int, str]:
    try:
        with urllib.request.urlopen(f"http://{server.http_address}{path}", timeout=10) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def wait_for_page(server: Server, path: str, pattern: str) -> None:
    wait_until(lambda: re.search(pattern, fetch(server, path)[1]), PATIENCE, pattern)


def wait_for_output(env: Environment, cluster: Cluster, command: str, pattern: str) -> None:
    wait_until(lambda: re.search(pattern, env.client(cluster, *command.split()).stdout.decode()),
               PATIENCE, pattern)


def wait_for_problems(server: Server, *names: str) -> None:
    """Waits until all members together report exactly these problems."""
    def found() -> set[str]:
        time.sleep(0.1)  # A server reuses the members' reports for a moment.
        return {problem["problem"] for member in json.loads(fetch(server, "/cluster")[1])["members"]
                for problem in member.get("problems", [])}
    wait_until(lambda: found() == set(names), PATIENCE, f"{names}; at first: {found()}")


@case(timeout=60)
def the_shell_shows_the_witness_but_not_its_empty_state(env: Environment) -> None:
    cluster = env.witness_cluster()
    env.client(cluster, "put", "planet", "earth")
    wait_for_output(env, cluster, "status", r"yes +witness( +\d+){4}( +-){4}\n")
    wait_for_output(env, cluster, "--json status", r'"digest": ?null[^}]*"witness": ?true')
    wait_for_output(env, cluster, "member list", r"3 +\S+ +voter \(witness\) +yes")
    wait_for_output(env, cluster, "top --once", "^2 of 2 servers and 1 witness, ")
    wait_for_output(env, cluster, "health", r"^OK, .*\n$")
    expect_equal([one.get("witness") for one in env.json(cluster, "member", "list")["members"]],
                 [None, None, True])
    expect_equal([one["id"] for one in env.json(cluster, "snapshot")["snapshots"]], [1, 2])
    expect_equal(env.json(cluster, "config", "set", "log-level", "info"),
                 {"ok": True, "servers": 2, "errors": []})
    expect(b"is a witness" in env.client(cluster, "config", "get", "--node-id", "3").stderr,
           "config explains why it cannot ask the witness")


@case(timeout=60)
def it_serves_only_probes_and_data_members_export_its_metrics(env: Environment) -> None:
    first, second, witness = env.witness_cluster().servers
    wait_for_page(witness, "/health/voter", "^ok")
    wait_until(lambda: "ready as a witness" in witness.log(), PATIENCE, "the log line")
    expect("connect with" not in witness.log(), "it invites no clients")
    for path in "ready", "ready?routing", "leader", "leader?routing":
        expect_equal(fetch(witness, "/health/" + path)[0], 503, path)
    for path in ("", "metrics", "status", "cluster", "history", "activity", "keys.html", "session",
                 "browse/keys?db=0", "unknown"):
        expect_equal(fetch(witness, "/" + path)[0], 403, path)
    for server in first, second:
        wait_for_page(server, "/metrics", r'witness_resident_memory_bytes{member="3"} \d+\n')
        wait_for_page(server, "/metrics", 'witness_problem{member="3",problem="disk_full"} 0\n')
    witness.pause()
    wait_until(lambda: "kvapp_witness_problem{" not in fetch(first, "/metrics")[1], PATIENCE,
               "a scrape omits a witness that hangs")
    witness.resume()
    first.kill()
    second.kill()
    wait_until(lambda: fetch(witness, "/health/voter")[0] == 503, PATIENCE, "it is not ready")
    expect_equal(fetch(witness, "/health/live"), (200, "ok\n"))


@case(timeout=60)
def health_works_with_users_and_tls(env: Environment) -> None:
    authority = Authority(env.folder)
    tls = ["--tls-ca", authority.path]
    cluster = env.witness_cluster(start=False, arguments=[
        "--tls", "allow", "--tls-cert", authority.sign("server"), *tls])
    witness = cluster.server(3)
    witness.arguments += ["--http-port", "0", "--memory-max", "64M"]
    cluster.start()
    env.client(cluster, "acl", "setuser", "default", "resetpass", ">" + PASSWORD)

    def health(address: str, password: str) -> str:
        done = env.run("client", "--cluster", address, *tls, "health",
                       environment={"KVAPP_PASSWORD": password})
        return f"{done.returncode} {(done.stdout + done.stderr).decode()}"

    for address in cluster.text, witness.address:
        wait_until(lambda address=address: re.fullmatch("0 OK, .*\n", health(address, PASSWORD)),
                   PATIENCE, "no problem is reported")
    witness.terminate()
    witness.start("--tls-clients", "required")
    wait_until(lambda: "differ in tls-clients" in health(cluster.text, PASSWORD), PATIENCE,
               "its TLS options are compared")
    witness.terminate()
    witness.start()
    wait_until(lambda: (status := witness.status()) and status.leader, PATIENCE, "it is back")
    for address in cluster.text, witness.address:
        wait_until(lambda address=address: re.match("3 .*password", health(address, "wrong")),
                   PATIENCE, "a wrong password is not reported as an outage")


@case(timeout=60)
def health_says_when_one_more_failure_is_an_outage(env: Environment) -> None:
    cluster = env.witness_cluster(size=5)
    first = cluster.server(1)
    wait_for_problems(first)
    cluster.server(5).kill()
    wait_for_problems(first, "member_away")
    cluster.server(2).kill()
    wait_for_problems(first, "member_away", "no_redundancy")


@case(timeout=60)
def removing_the_second_data_voter_needs_force(env: Environment) -> None:
    cluster = env.witness_cluster()
    cluster.server(2).kill()
    cluster.wait_leader()
    wait_until(lambda: b"one data voter" in env.client(cluster, "member", "remove", "2").stderr,
               PATIENCE, "the refusal")
    expect_equal(env.client(cluster, "member", "remove", "2", "--force").returncode, 0)
    wait_for_problems(cluster.server(1), "one_data_voter", "no_redundancy")


@case(timeout=90)
def health_explains_a_slow_failover_before_and_while_it_happens(env: Environment) -> None:
    cluster = env.witness_cluster(start=False, arguments=["--segment-size", "4M"])
    first, second, witness = cluster.servers
    first.arguments += ["--priority", "9"]
    with small_disk(second.data):
        cluster.start()
        fill(second)
        Store(cluster, 1).write(12)
        wait_for_problems(first, "disk_full", "member_behind", "slow_failover", "no_redundancy")
        first.kill()
        wait_for_output(env, cluster, "health", "witness_leading: node 3")
        wait_for_output(env, cluster, "status", "witness-leader")
        expect_equal(fetch(witness, "/health/leader?routing")[0], 503)
        make_room(second)
        wait_for_problems(second, "member_away", "no_redundancy")
        second.kill()


@case(timeout=60)
def health_says_when_a_snapshot_does_not_fit_on_the_witness(env: Environment) -> None:
    cluster = env.witness_cluster(start=False, arguments=["--segment-size", "4M"])
    first, _, witness = cluster.servers
    with small_disk(witness.data):
        cluster.start()
        Store(cluster, 1).write(1)
        fill(witness)
        wait_for_page(first, "/metrics", 'member="3",problem="witness_disk_low"} 1')
        make_room(witness)
        wait_for_problems(first)
        witness.kill()


if __name__ == "__main__":
    run()
