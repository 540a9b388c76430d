"""Health checks, INFO and metrics cover all shards, and an outage makes only one shard unready."""

import json
import os
import sys
import urllib.error
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import Environment, Server
from sharded_cluster import SLOTS, Shards
from small_disk import frozen, own_volumes
from tap import case, expect, expect_equal, release_of, run, wait_until

WAIT_S = 30


def fetch(server: Server, path: str) -> tuple[int, str]:
    try:
        with urllib.request.urlopen(f"http://{server.http_address}{path}", timeout=20) as reply:
            return reply.status, reply.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def problems_of(server: Server) -> dict[str, str]:
    found = json.loads(fetch(server, "/status")[1])["problems"]
    return {one["problem"]: one["message"] for one in found}


def await_problem(server: Server, problem: str, text: str) -> None:
    wait_until(lambda: text in problems_of(server).get(problem, ""), WAIT_S, f"{problem}: {text}")


def await_health(*servers: Server) -> None:
    wait_until(lambda: not any(map(problems_of, servers)), WAIT_S, "no server has a problem")


def metrics_of(server: Server) -> dict[str, str]:
    lines = fetch(server, "/metrics")[1].splitlines()
    return dict(line.rsplit(" ", 1) for line in lines if not line.startswith("#"))


@case(timeout=90)
def a_shard_is_ready_only_after_the_assembly_and_despite_the_outage_of_another(
        env: Environment) -> None:
    shards = Shards(env, 2).start(assemble=False)
    first, second = shards.servers
    await_problem(second, "shard_not_serving", "kvapp client shard assemble")
    for path in ("/health/ready", "/health/ready?routing", "/health/leader"):
        status, body = fetch(second, path)
        expect(status == 503 and "shard 1 is new" in body, path, status, body)
    # Kubernetes must be able to finish a rollout before the assembly.
    wait_until(lambda: fetch(second, "/health/voter")[0] == 200, WAIT_S, "a voter")
    expect("ready to accept" not in second.log(), "the log", second.log())
    shards.succeed("shard", "assemble")
    await_health(first, second)
    wait_until(lambda: "redis-cli -c" in second.log(), WAIT_S, "the log says how to connect")

    first.kill()
    await_problem(second, "shard_unavailable", "shard 0 is unreachable")
    for path in ("/health/ready", "/health/ready?routing", "/health/leader", "/health/voter"):
        expect_equal(fetch(second, path), (200, "ok\n"), path)
    metrics = metrics_of(second)
    expect_equal([metrics[f'kvapp_shard_up{{of_shard="{n}"}}'] for n in range(2)], ["0", "1"])
    expect('kvapp_shard_keys{of_shard="0"}' not in metrics, "no outdated figures", metrics)
    first.start()
    shards.await_leader(0)
    await_health(first, second)


@case(timeout=120)
def other_shards_report_a_missing_member_and_a_missing_leader(env: Environment) -> None:
    shards = Shards(env, 2, 3, witness=True).start()
    await_health(*(server for server in shards.servers if not server.is_witness))
    witness = shards.clusters[1].servers[2]
    expect_equal(fetch(witness, "/health/ready")[1],
                 "this server is a witness, which serves no clients\n")
    observers = shards.clusters[0].servers[:2]
    witness.kill()
    for observer in observers:
        await_problem(observer, "shard_problem", "shard 1 reports member_away")
    shards.await_leader(1).kill()
    for observer in observers:
        await_problem(observer, "shard_unavailable", "shard 1 has no leader")
        expect_equal(fetch(observer, "/health/ready")[0], 200)


@case(timeout=90)
def other_shards_report_that_one_is_full(env: Environment) -> None:
    env.binary = release_of(env)
    shards = Shards(env, 2, arguments=["--memory-max", "256M"]).start()
    shards.succeed("config", "set", "maxmemory", "64mb")
    keys = shards.keys_of(1)
    with shards.connect(1) as connection:
        def is_reported() -> bool:
            while connection.ask("SET", next(keys), b"x" * 10_000) == b"OK":
                pass
            problem = problems_of(shards.servers[0]).get("shard_problem", "")
            return "shard 1 refuses writes: memory_full" in problem

        wait_until(is_reported, WAIT_S, "shard 0 reports it")
    expect_equal(fetch(shards.servers[0], "/health/ready"), (200, "ok\n"))


@case(timeout=60)
def a_shard_that_cannot_store_new_users_is_reported(env: Environment) -> None:
    shards = Shards(env, 2)
    first, second = shards.servers
    with own_volumes(shards.clusters[1]):
        shards.start()
        await_health(first, second)
        with frozen(second):
            shards.run("acl", "setuser", "late")
            await_problem(first, "shard_users_behind", "shard 1 lacks the newest users")
        await_health(first, second)


@case(timeout=90)
def info_and_metrics_describe_every_shard(env: Environment) -> None:
    shards = Shards(env, 3).start()
    for number in range(3):
        for key, _ in zip(shards.keys_of(number), range(number + 1)):
            shards.ask(number, "SET", key, "value")
    server = shards.servers[1]

    def series(name: str) -> list[int]:
        metrics = metrics_of(server)
        return [int(metrics.get(f'kvapp_shard_{name}{{of_shard="{n}"}}', -1)) for n in range(3)]

    wait_until(lambda: series("keys") == [1, 2, 3], WAIT_S, "the keys of all shards")
    expect_equal([series(name) for name in ("up", "has_leader", "serves")], [[1, 1, 1]] * 3)
    expect_equal(sum(series("slots")), SLOTS)
    expect(min(series("memory_bytes")) > 0, "memory", series("memory_bytes"))
    before = series("users_version")
    shards.succeed("acl", "setuser", "new")
    wait_until(lambda: min(series("users_version")) > max(before), WAIT_S, "newer users")
    expect_equal(metrics_of(server)["kvapp_shard_number"], "1")
    info = shards.ask(1, "INFO", "cluster").decode()
    for line in ("shard:1\r", "shards:3\r", "shard2:state=ok,slots=5461,leader=1,keys=3,"):
        expect("\n" + line in info, line, info)


@case(timeout=60)
def a_cluster_without_shards_does_not_mention_them(env: Environment) -> None:
    server = env.cluster(1).servers[0]
    info = resp.ask(server.client_address, "INFO", "kvapp", "cluster").decode()
    for text in (info, fetch(server, "/metrics")[1], fetch(server, "/cluster")[1]):
        expect("serves_reads" in text and "shard" not in text, text)


@case(timeout=90)
def a_shard_stays_reachable_while_a_lost_member_and_its_successor_share_an_address(
        env: Environment) -> None:
    shards = Shards(env, 2, 3, ["--replace-lost", "--snapshot-rate", "64K"]).start()
    key, first = shards.key_of(1), shards.clusters[0].servers[0]
    shards.ask(1, "SET", shards.key_of(1, "large"), os.urandom(8 << 20))
    shards.succeed("snapshot", "compact")
    leader = shards.await_leader(1)
    lost = next(server for server in shards.clusters[1].servers if server is not leader)
    lost.destroy()
    lost.start()

    def lists_both() -> bool:
        return bool(shards.ask(0, "CLUSTER", "NODES").count(lost.direct_address.encode()) == 2)

    def output(*words: str) -> bytes:
        return bytes(env.run("client", "--cluster", first.address, *words).stdout)

    wait_until(lists_both, WAIT_S, "shard 0 has heard of the successor")
    output("put", key, "value")
    expect_equal(output("get", key), b"value\n")
    members = json.loads(output("--shard", "1", "--json", "member", "list"))["members"]
    expect_equal([member["id"] for member in members], [1, 2, 3, 1000 + lost.id])
    for server in shards.servers:
        expect(server.address.encode() in output("status"), "status omits", server.address)
    expect(lists_both(), "the replacement has ended too early for this test")


if __name__ == "__main__":
    run()
