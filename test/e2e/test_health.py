"""
What `kvapp client health` and `status` say of a cluster with problems. Full disks and little memory
are in test_full and test_memory.
"""

import json
import os
import shutil
import sys
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from certificates import Authority
from cluster import Environment
from tap import case, expect, expect_equal, run, wait_until


def problems(env, cluster):
    """(exit status, {(problem, member)}) of `client health`."""
    done = env.client(cluster, "--json", "health")
    found = json.loads(done.stdout)
    expect_equal(done.returncode, 0 if found["ok"] else 1, "exit status")
    return found["ok"], {(each["problem"], each["member"]) for each in found["problems"]}


@case()
def a_healthy_cluster_has_nothing_to_report(env):
    cluster = env.cluster()
    done = env.client(cluster, "health")
    expect_equal((done.returncode, done.stdout),
                 (0, b"OK, the cluster serves reads and writes\n"), "health")
    expect_equal(env.client(cluster, "status").stderr, b"", "what status adds")


@case()
def a_killed_member_is_named_until_it_is_back_and_a_lost_majority_is_a_failure(env):
    cluster = env.cluster()
    first, second = cluster.followers()
    first.kill()
    wait_until(lambda: problems(env, cluster) == (True, {("member_away", first.id)}), 10,
               "the killed server is named")
    expect(b"node %d at" % first.id in env.client(cluster, "status").stderr, "status names it, too")
    second.kill()
    wait_until(lambda: not problems(env, cluster)[0], 10, "no quorum")
    done = env.client(cluster, "health")
    expect(done.stdout.startswith(b"The cluster serves neither reads nor writes\nno_leader: "),
           "the reason", done.stdout)
    first.start()
    second.start()
    cluster.wait_leader()
    wait_until(lambda: problems(env, cluster) == (True, set()), 10, "all is well again")


@case(timeout=60)
def a_member_that_stores_nothing_is_behind(env):
    cluster = env.cluster()
    slow = cluster.followers()[0]
    with cluster.client() as client:
        slow.pause()
        client.put(b"planet", b"earth")
        wait_until(lambda: {name for name, member in problems(env, cluster)[1]
                            if member == slow.id} & {"member_behind", "member_away"}, 30,
                   "the paused server is named")
        slow.resume()
        wait_until(lambda: problems(env, cluster) == (True, set()), 20, "it has caught up")


@case(timeout=60)
def a_server_with_an_emptied_disk_says_why_it_waits(env):
    cluster = env.cluster()
    wiped = cluster.followers()[0]
    wiped.kill()
    shutil.rmtree(wiped.data)
    wiped.start()
    ready = "http://%s/health/ready" % wiped.http_address

    def reason():
        try:
            return urllib.request.urlopen(ready, timeout=5).read().decode()
        except urllib.error.HTTPError as error:
            return error.read().decode()
        except OSError:
            return ""  # The server does not listen yet.
    wait_until(lambda: "node %d has an empty data directory" % wiped.id in reason(), 20,
               "the reason")


def report(env: Environment, addresses: str, *options: str) -> tuple[set[tuple[str, int]],
                                                                     dict[int, bool]]:
    """Returns {(problem, member)}, and whether each member was checked."""
    found = json.loads(env.run("client", "--cluster", addresses, *options, "--json",
                               "health").stdout)
    return ({(each["problem"], each["member"]) for each in found["problems"]},
            {each["id"]: each["checked"] for each in found["members"]})


@case(timeout=60)
def all_members_are_asked_from_one_address_or_an_outdated_list(env: Environment) -> None:
    authority = Authority(env.folder)
    trust = ("--tls", "allow", "--tls-ca", authority.path)
    cluster = env.cluster(arguments=[*trust, "--tls-cert", authority.sign("server")])
    learner = env.joiner(cluster, 4, *trust, "--tls-cert", authority.sign("old", days=3, age=362))
    removed, follower = cluster.followers()
    learner.start()
    for words in ("add", f"4={learner.address}", "--learner"), ("remove", str(removed.id)):
        done = env.client(cluster, "member", *words)
        expect_equal(done.returncode, 0, str(done))
        wait_until(lambda: "ready to accept" in learner.log(), 20, "the learner")
    removed.kill()
    expected = ({("certificate", 4)}, {i: True for i in (1, 2, 3, 4) if i != removed.id})
    for addresses in (follower.address, learner.address, cluster.text,
                      f"{removed.address},{follower.address}"):
        wait_until(lambda addresses=addresses: report(env, addresses) == expected, 10, addresses)


@case(timeout=60)
def a_running_member_that_cannot_be_asked_is_reported_with_the_cause(env: Environment) -> None:
    authority = Authority(env.folder)
    cluster = env.cluster(arguments=["--tls", "allow", "--tls-ca", authority.path, "--tls-cert",
                                     authority.sign("server")])
    strict, other = cluster.followers()
    env.client(cluster, "config", "set", "tls", "require", "--node-id", str(strict.id))
    found, checked = report(env, other.address)
    expect(("member_unchecked", strict.id) in found, "the problem", found)
    expect_equal(checked, {i: i != strict.id for i in (1, 2, 3)}, "the checked members")
    done = env.client(cluster, "health")
    expect(done.returncode == 0 and b"could not be asked" in done.stdout
           and b"add --tls-ca FILE" in done.stdout, "the cause and the remedy", done.stdout)


@case(timeout=60)
def a_leader_with_a_log_archive_reports_its_health_during_a_long_command(env: Environment) -> None:
    server = env.cluster(size=1).wait_leader()
    ready = "http://%s/health/ready" % server.http_address
    with resp.Connection(server.client_address, 50) as client, ThreadPoolExecutor() as pool:
        expect_equal(client.ask("KV.BACKUP", "ARCHIVE", "vault", 1, 1000, 1, 0, 0, 0, 0, 0), b"OK")
        count = client.ask("SADD", "set", *range(100_000))
        replies = pool.submit(client.pipeline, [("SUNIONSTORE", "copy", "set", "set")] * 3)
        while not replies.done():
            with urllib.request.urlopen(ready, timeout=30) as response:
                expect_equal(response.read(), b"ok\n", "readiness")
        expect_equal(replies.result(), [count] * 3)


@case()
def without_any_server_there_is_no_answer(env):
    cluster = env.cluster(size=1)
    cluster.servers[0].kill()
    expect_equal(env.client(cluster, "health").returncode, 3, "exit status")


if __name__ == "__main__":
    run()
