"""Members compare their security options, and report differences wherever operators look."""

import base64
import json
import os
import sys
import time
import urllib.error
import urllib.request
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from certificates import Authority
from cluster import Cluster, Environment, Server
from tap import case, expect, expect_equal, run, wait_until

PREFIX = "the members differ in "
METRIC = 'kvapp_problem{problem="protections_differ"} '
PASSWORD = "a-long-password"


def start(env: Environment, *options: list[str], common: tuple[str, ...] = ()) -> Cluster:
    """Starts one server for each list of options. Node 1 leads."""
    cluster: Cluster = env.cluster(size=len(options), arguments=common, start=False)
    for server, own in zip(cluster.servers, options):
        server.arguments += own + ["--priority", "9" if server.id == 1 else "1"]
        server.start()
    for server in cluster.servers:
        wait_until(lambda server=server: "ready to accept" in server.log(), 30, "a ready server")
    return cluster


def differences(env: Environment, server: Server, *options: str,
                password: str | None = None) -> list[str]:
    """What `health` says after PREFIX, if it is given only this server's address."""
    done = env.run("client", "--cluster", server.address, *options, "--json", "health",
                   environment={"KVAPP_PASSWORD": password} if password else {})
    return [problem["message"].removeprefix(PREFIX)
            for problem in json.loads(done.stdout)["problems"]
            if problem["problem"] == "protections_differ"]


def page(server: Server, path: str, login: str = "") -> str:
    headers = {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()}
    request = urllib.request.Request(f"http://{server.http_address}{path}",
                                     headers=headers if login else {})
    try:
        with urllib.request.urlopen(request, timeout=10) as response:
            return str(response.read().decode())
    except urllib.error.HTTPError as error:
        return error.read().decode()


def tls(authority: Authority, name: str, names: str = "", trusted: str = "") -> list[str]:
    return ["--tls-ca", trusted or authority.path,
            "--tls-cert", authority.sign(name, "IP:127.0.0.1" + names)]


def bundle(env: Environment, name: str, *files: str) -> str:
    path = Path(env.folder, name)
    path.write_bytes(b"".join(Path(file).read_bytes() for file in files))
    return str(path)


@case(timeout=60)
def each_option_that_differs_is_reported_with_members_values_and_remedy(env: Environment) -> None:
    def audit(name: str, keys: str) -> list[str]:
        return ["--audit", os.path.join(env.folder, name), "--audit-keys", keys]

    cluster = start(env, audit("a", "user:,cart:"), audit("b", "user:") + ["--http-port", "0"], [
        "--enable-debug-command", "local", "--http-browse", "anywhere", "--http-names", "*",
        "--etcd-port", str(env.ports.take()), "--etcd-token-ttl", "0"])
    found = differences(env, cluster.servers[0])
    expect_equal([each.split(". ")[0] for each in found], [
        "audit: disabled on node 3; enabled on node 1 and node 2",
        "audit-keys: user: on node 2; cart:,user: on node 1",
        "enable-debug-command: local on node 3; no on node 1 and node 2",
        "etcd-port: enabled on node 3; disabled on node 1 and node 2",
        "etcd-token-ttl: 0 ms on node 3; 300000 ms on node 1 and node 2",
        "http-port: disabled on node 2; enabled on node 1 and node 3",
        "http-browse: anywhere on node 3; auto on node 1",
        "http-names: * on node 3; restricted on node 1"])
    expect(found[2].endswith(". Set enable-debug-command = no on node 3"), "the remedy", found[2])
    done = env.client(cluster, "health")
    expect_equal((done.returncode, done.stdout.count(b"\nprotections_differ: " + PREFIX.encode())),
                 (0, len(found)), "the exit status and the lines")


@case(timeout=60)
def equivalent_options_are_no_difference(env: Environment) -> None:
    authority, other = Authority(env.folder), Authority(env.folder, "other")
    intermediate = os.path.join(env.folder, "intermediate.pem")
    Authority.make(intermediate, "intermediate", (0, 100), ["basicConstraints=critical,CA:TRUE"],
                   authority.path)
    members = [
        (",DNS:db1,DNS:localhost,DNS:lb.example", (authority.path, other.path), "a,b"),
        (",DNS:db2,DNS:localhost,DNS:LB.example", (other.path, authority.path), "b*,a"),
        (",DNS:db3,DNS:*.example", (authority.path, intermediate, other.path), "a,ab,,b")]
    cluster = start(env, *(
        tls(authority, f"server{i}", names, bundle(env, f"trusted{i}", *trusted))
        + ["--audit", os.path.join(env.folder, f"audit{i}"), "--audit-keys", keys,
           "--etcd-port", str(env.ports.take()), "--http-names", f"db{i}"]
        for i, (names, trusted, keys) in enumerate(members)), common=("--tls", "allow"))
    time.sleep(4)  # A server that has just started would have logged a warning by now.
    expect_equal(differences(env, cluster.servers[0]), [])
    for server in cluster.servers:
        expect(METRIC + "0" in page(server, "/metrics"), "the metric")
        expect(PREFIX not in server.log(), "a warning")


@case(timeout=60)
def a_learner_that_admits_clients_without_a_certificate_is_reported(env: Environment) -> None:
    authority = Authority(env.folder)
    own = tls(authority, "server")
    client = tls(authority, "default")
    cluster = start(env, own + ["--tls-clients", "required"])
    first, learner = cluster.servers[0], env.joiner(cluster, 2, *own)
    learner.start()
    done = env.client(cluster, *client, "member", "add", f"2={learner.address}", "--learner")
    expect_equal(done.returncode, 0, str(done))
    expected = ("tls-clients: ignored on node 2; required on node 1. "
                "Set tls-clients = required on node 2")
    wait_until(lambda: differences(env, first, *client) == [expected], 10, "the difference")
    wait_until(lambda: expected in learner.log(), 10, "the new server's warning")
    done = env.client(cluster, *client, "config", "set", "tls-clients", "required")
    expect_equal(done.returncode, 0, str(done))
    wait_until(lambda: not differences(env, first, *client), 10, "the end of the difference")
    wait_until(lambda: "have the same protections" in learner.log(), 10, "the log line")


@case(timeout=60)
def tls_modes_cas_and_shared_names_are_compared_again_after_a_reload(env: Environment) -> None:
    authority, other = Authority(env.folder), Authority(env.folder, "other")
    trusted = bundle(env, "trusted", authority.path, other.path)
    cluster = start(env, tls(authority, "one", ",DNS:db1,DNS:lb.example,IP:192.0.2.1"),
                    tls(authority, "two", ",DNS:db2,DNS:lb.example,IP:192.0.2.1"),
                    tls(authority, "three", ",DNS:db3", trusted) + ["--tls", "allow"])

    def found() -> list[str]:
        return differences(env, cluster.servers[0], "--tls-ca", authority.path)

    mode, authorities, names = found()
    expect(mode.startswith("tls: allow on node 3; require on node 1 and node 2."), mode)
    expect(authorities.startswith("tls-ca: ") and '"other" (key ' in authorities.split(";")[0],
           authorities)
    expect(names.startswith("tls-cert: the certificate of node 3 lacks 192.0.2.1,lb.example,"),
           names)
    bundle(env, "trusted", authority.path)
    tls(authority, "three", ",DNS:db3,DNS:lb.example,IP:192.0.2.1")
    wait_until(lambda: found() == [mode], 20, "the reloaded files")


@case(timeout=60)
def long_values_that_differ_only_at_the_end_are_told_apart(env: Environment) -> None:
    keys = ",".join(f"prefix-é-{i:02}" for i in range(60))
    cluster = start(env, *(["--audit-keys", f"{keys},z{i}"] for i in range(4)),
                    common=("--audit", "-"))
    found, = differences(env, cluster.servers[0])
    expect(found.endswith(". Set the same audit-keys on every member"), found)


@case(timeout=60)
def only_users_with_info_learn_what_differs(env: Environment) -> None:
    first = start(env, [], [], ["--enable-debug-command", "yes"]).servers[0]
    for rules in (("monitor", "+info"), ("app", "+get", "~*"), ("default", "resetpass")):
        resp.ask(first.client_address, "ACL", "SETUSER", *rules, "on", ">" + PASSWORD)
    found, = differences(env, first, "--user", "monitor", password=PASSWORD)
    expect(found.startswith("enable-debug-command: yes on node 3"), found)
    found, = differences(env, first, "--user", "app", password=PASSWORD)
    expect("+info" in found and "debug" not in found and "node" not in found, found)
    login = "monitor:" + PASSWORD
    expect(METRIC + "1" in page(first, "/metrics", login), "the metric")
    for path in "/status", "/cluster":
        expect_equal(page(first, path, login).count(PREFIX), 1, path)
    for path in "/status", "/cluster", "/metrics":
        expect("differ" not in page(first, path), "an anonymous client", path)


@case(timeout=60)
def a_failing_health_check_does_not_show_differences(env: Environment) -> None:
    cluster = start(env, [], [], ["--enable-debug-command", "yes"], [])
    first, second, _, fourth = cluster.servers
    second.kill()
    fourth.kill()
    wait_until(lambda: "no leader" in page(first, "/health/ready"), 10, "the lost quorum")
    expect(PREFIX in page(first, "/status"), "the difference")
    for path in "/health/ready", "/health/leader":
        expect(PREFIX not in page(first, path), path)


@case(timeout=60)
def a_server_that_does_not_know_the_users_yet_shows_no_differences(env: Environment) -> None:
    cluster = env.cluster(size=5)
    cluster.stop()
    first, second = cluster.servers[:2]
    for server in first, second:  # as after a reboot
        os.remove(os.path.join(server.data, "CRASHES"))
    first.start()
    second.start("--enable-debug-command", "yes")
    wait_until(lambda: PREFIX in second.log(), 20, "the warning")
    expect(PREFIX not in page(second, "/status") + page(second, "/cluster"), "the pages")


@case(timeout=60)
def a_member_that_is_down_is_not_compared(env: Environment) -> None:
    first, _, third = start(env, [], [], ["--http-browse", "anywhere"]).servers
    expect_equal(len(differences(env, first)), 1, "differences")
    third.kill()
    wait_until(lambda: not differences(env, first), 10, "the end of the difference")


if __name__ == "__main__":
    run()
