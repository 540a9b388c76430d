"""etcd's services Cluster and Maintenance, at followers as at the leader."""

import functools
import hashlib
import json
import os
import re
import sys
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
from tap import case, expect, expect_equal, run, wait_until

import etcd


def members(server):
    listed = etcd.post(server, "cluster/member/list", {"linearizable": True})["members"]
    return {int(member["ID"]): member for member in listed}


def client_urls(listed):
    return [member.get("clientURLs") for member in listed["members"]]


def error_of(server, path, request):
    status, response = etcd.try_post(server, path, request)
    expect(status != 200, "the call succeeded", response)
    return response["message"]


@case()
def members_have_urls_of_the_port_by_which_the_client_came(env):
    cluster = etcd.cluster(env)
    first = cluster.servers[0]
    at_etcd_ports = [["http://" + etcd.address(server)] for server in cluster.servers]
    wait_until(lambda: client_urls(etcd.post(first, "cluster/member/list")) == at_etcd_ports, 10,
               "the URLs of the etcd ports")
    expect_equal(client_urls(etcd.ctl_json(first.client_address, "member", "list")),
                 [["http://" + server.client_address] for server in cluster.servers])
    expect_equal(len(etcd.ctl(first, "endpoint", "status", "--cluster").splitlines()), 3)
    cluster.servers[2].kill()
    expect_equal(client_urls(etcd.ctl_json(first, "member", "list")), at_etcd_ports)


@case()
def a_member_without_an_etcd_port_is_named_to_grpc_but_not_to_the_gateway(env):
    cluster = env.cluster(size=2, start=False)
    first, second = cluster.servers
    etcd.open_port(env, first)
    cluster.start()
    own = ["http://" + etcd.address(first)]
    expect_equal(client_urls(etcd.post(first, "cluster/member/list")), [own, None])
    expect_equal(client_urls(etcd.ctl_json(first, "member", "list")),
                 [own, ["http://" + second.client_address]])


@case(timeout=90)
def a_follower_adds_moves_promotes_and_removes_members(env):
    record = os.path.join(env.folder, "audit")
    cluster = etcd.cluster(env, arguments=["--audit", record])
    follower = cluster.followers()[0]
    elsewhere = "http://127.0.0.1:%d" % env.ports.take()
    added = etcd.ctl_json(follower, "member", "add", "new", "--learner", "--peer-urls", elsewhere)
    new = env.joiner(cluster, added["member"]["ID"])
    digits = "%x" % new.id
    expect_equal(added["member"], {"ID": new.id, "peerURLs": [elsewhere], "isLearner": True})
    expect("in sync with leader" in etcd.ctl_error(follower, "member", "promote", digits), "early")
    for _ in range(2):
        etcd.ctl(follower, "member", "update", digits, "--peer-urls", "http://" + new.address)
    new.start()
    wait_until(lambda: etcd.ctl_run(follower, "member", "promote", digits).returncode == 0, 30,
               "the promotion")
    expect_equal([members(follower)[new.id].get(name) for name in ("name", "isLearner")],
                 ["node-%d" % new.id, None])
    new.expected_end = True
    etcd.ctl(follower, "member", "remove", digits)
    expect_equal(new.wait(), 0)
    expect_equal(sorted(members(follower)), [1, 2, 3])
    with open(record, encoding="utf-8") as file:
        lines = [json.loads(line) for line in file]
    expect_equal({line["node"] for line in lines if line["event"] == "members"}, {follower.id})


@case(timeout=60)
def the_leader_and_the_member_that_is_asked_can_be_removed(env):
    cluster = etcd.cluster(env, size=4)
    leader = cluster.wait_leader()
    asked, leaving, _ = cluster.followers()
    for server, gone in (leaving, leaving), (asked, leader):
        cluster.wait_stored()
        gone.expected_end = True
        left = etcd.post(server, "cluster/member/remove", {"ID": gone.id})["members"]
        expect(str(gone.id) not in [member["ID"] for member in left], "still a member", left)
        expect_equal(gone.wait(), 0)
    expect_equal(len(members(asked)), 2)


@case()
def a_change_waits_for_the_one_before_it(env):
    leader = etcd.cluster(env).wait_leader()
    urls = ["http://127.0.0.1:%d" % env.ports.take() for _ in range(4)]
    added = [etcd.post(leader, "cluster/member/add", {"peerURLs": [url], "isLearner": True})
             for url in urls]
    with ThreadPoolExecutor(len(added)) as pool:
        list(pool.map(lambda one: etcd.post(leader, "cluster/member/remove",
                                            {"ID": one["member"]["ID"]}), added))
    expect_equal(sorted(members(leader)), [1, 2, 3])
    added.append(etcd.post(leader, "cluster/member/add", {"peerURLs": urls[:1], "isLearner": True}))
    expect_equal(len({one["member"]["ID"] for one in added}), len(added), "different ids")


@case()
def wrong_changes_get_the_errors_of_etcd_or_the_cause(env):
    cluster = etcd.cluster(env)
    follower, other = cluster.followers()
    for path, request, text in [
            ("add", {"peerURLs": ["http://" + other.address]}, "Peer URLs already exists"),
            ("add", {"peerURLs": ["http://127.0.0.1"]}, "given member URLs are invalid"),
            ("add", {}, "given member URLs are invalid"),
            ("remove", {"ID": 9}, "member not found"),
            ("remove", {}, "member not found"),
            ("promote", {"ID": 1}, "can only promote a learner member")]:
        expect_equal(error_of(follower, "cluster/member/" + path, request), "etcdserver: " + text)
    leader = cluster.wait_leader()
    other.kill()
    wait_until(lambda: "member_away" in env.client(cluster, "--json", "health").stdout.decode(), 15,
               "the leader misses the member")
    cause = error_of(follower, "cluster/member/remove", {"ID": leader.id})
    expect(cause.endswith("caught up (unavailable: node %d)" % other.id), "the cause", cause)
    expect_equal(error_of(etcd.cluster(env, size=1).servers[0], "cluster/member/remove", {"ID": 1}),
                 "etcdserver: re-configuration failed due to not enough started members")


@case()
def status_hashes_and_moving_the_leader_work_at_every_member(env):
    cluster = etcd.cluster(env)
    leader = cluster.wait_leader()
    asked, target = cluster.followers()
    etcd.ctl(asked, "put", "a", "1")
    cluster.wait_equal()
    status = etcd.ctl_json(asked, "endpoint", "status")[0]["Status"]
    expect_equal((status["version"], status["leader"], status["header"]["revision"]),
                 ("3.6.11", leader.id, 2))
    hashes = {etcd.post(server, "maintenance/hashkv")["hash"] for server in cluster.servers}
    expect_equal(hashes, {etcd.post(asked, "maintenance/hash")["hash"]})
    etcd.ctl(asked, "put", "a", "2")
    expect(etcd.post(asked, "maintenance/hashkv")["hash"] not in hashes, "the hash is the same")
    expect("future" in error_of(asked, "maintenance/hashkv", {"revision": 99}), "revision 99")
    etcd.ctl(asked, "defrag")
    etcd.ctl(asked, "endpoint", "health")
    expect("kvapp" in error_of(asked, "maintenance/downgrade", {"version": "3.5"}), "downgrade")
    expect_equal(error_of(asked, "maintenance/transfer-leadership", {"targetID": 9}),
                 "etcdserver: bad leader transferee")
    etcd.post(asked, "maintenance/transfer-leadership", {"targetID": target.id})
    expect_equal(cluster.wait_leader().id, target.id)


@case(timeout=60)
def full_memory_of_one_member_is_an_alarm_at_all_which_ends_by_itself(env):
    cluster = etcd.cluster(env)
    small, asked = cluster.followers()
    expect_equal(etcd.ctl(asked, "alarm", "list"), "")

    def limit(size):
        done = env.run("client", "--cluster", cluster.text, "config", "set", "memory-max", size,
                       "--node-id", str(small.id))
        expect_equal(done.returncode, 0, done.stderr)
    limit("1M")
    wait_until(lambda: etcd.try_post(asked, "kv/put", {"key": b"a"})[0] == 429, 15, "full memory")
    expect_equal(etcd.ctl(asked, "alarm", "list").split(),
                 ["memberID:%d" % small.id, "alarm:NOSPACE"])
    leader = cluster.wait_leader()
    expect("ALARM NOSPACE" in etcd.get(leader, "/health")[1], "healthy")
    expect_equal(etcd.get(leader, "/health?exclude=NOSPACE")[0], 200)
    etcd.ctl(asked, "alarm", "disarm")
    limit("0")
    wait_until(lambda: etcd.ctl(asked, "alarm", "list") == "", 30, "the end of the alarm")


@case(timeout=90)
def a_snapshot_that_etcdctl_saves_at_a_follower_is_a_backup(env):
    cluster = etcd.cluster(env)
    values = {b"key%d" % number: os.urandom(700000) for number in range(5)}
    for key, value in values.items():
        etcd.post(cluster.wait_leader(), "kv/put", {"key": key, "value": value})
    path = os.path.join(env.folder, "snapshot.db")
    etcd.ctl(cluster.followers()[0], "snapshot", "save", path)
    with open(path, "rb") as file:
        saved = file.read()
    expect_equal(hashlib.sha256(saved[:-32]).digest(), saved[-32:], "the sum at the end")
    expect(b"valid backup" in env.run("verify", path).stdout, "verify")
    expect_equal(env.run("verify", "-", stdin=saved[:-1]).returncode, 1, "a cut backup")
    cluster.stop()
    restored = etcd.cluster(env, size=1, start=False)
    server = restored.servers[0]
    done = env.run("restore", path, "--node-id", "1", "--cluster", restored.text, "--data-dir",
                   server.data)
    expect_equal(done.returncode, 0, done.stderr)
    restored.start()
    found = etcd.post(server, "kv/range", {"key": b"key", "range_end": b"kez"})["kvs"]
    expect({etcd.decode(kv["key"]): etcd.decode(kv["value"]) for kv in found} == values, "the keys")


@case()
def calls_are_in_the_metrics_under_the_names_of_kvapp_and_of_etcd(env):
    server = etcd.cluster(env, size=1).servers[0]
    etcd.ctl(server, "put", "a", "1")
    etcd.post(server, "kv/put", {"key": b"b"})
    etcd.try_post(server, "kv/put", {"key": b"c", "lease": 7})
    with urllib.request.urlopen("http://%s/metrics" % server.http_address, timeout=20) as page:
        found = dict(re.findall(r"^([^#]\S*) (\S+)$", page.read().decode(), re.MULTILINE))
    put = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"}'
    wanted = {
        'kvapp_request_duration_seconds_count{protocol="etcd",command="Put",result="ok"}': "2",
        "grpc_server_started_total{" + put: "3",
        'grpc_server_handled_total{grpc_code="NotFound",' + put: "1",
        "grpc_server_handling_seconds_count{" + put: "3",
        "etcd_server_has_leader": "1",
        "etcd_debugging_mvcc_keys_total": "2",
    }
    expect_equal({name: found.get(name) for name in wanted}, wanted)


@case()
def the_metrics_of_etcds_alerts_show_disks_peers_and_failed_writes(env: Any) -> None:
    cluster = etcd.cluster(env)
    leader, (follower, lost) = cluster.wait_leader(), cluster.followers()

    def metric(server: Any, name: str) -> float:
        page = etcd.get(server, "/metrics")[1]
        return float(re.search(r"^%s (\S+)$" % re.escape(name), page, re.MULTILINE)[1])

    lost.kill()
    etcd.post(follower, "kv/put", {"key": b"a"})
    to_lost, to_follower = ('{To="%x"}' % server.id for server in (lost, follower))
    for server, name in ((follower, "etcd_disk_wal_fsync_duration_seconds_count"),
                         (leader, "etcd_disk_backend_commit_duration_seconds_count"),
                         (leader, "etcd_network_peer_round_trip_time_seconds_count" + to_follower),
                         (leader, "etcd_network_peer_sent_failures_total" + to_lost),
                         (follower, "etcd_network_peer_sent_failures_total" + to_lost)):
        wait_until(functools.partial(metric, server, name), 10, name + " is above 0")
    expect_equal(metric(leader, "etcd_server_proposals_failed_total"), 0)
    follower.kill()
    etcd.try_post(leader, "kv/put", {"key": b"a"}, {"Grpc-Timeout": "200m"})
    wait_until(lambda: metric(leader, "etcd_server_proposals_failed_total"), 30, "a failed write")


@case()
def the_etcd_port_has_the_metrics_as_long_as_they_need_no_login(env):
    server = etcd.cluster(env, size=1).servers[0]
    with resp.Connection(server.client_address) as admin:
        for rules, status in (("+info", 200), ("-info", 403), ("+info", 200), (">secret", 403)):
            expect_equal(admin.ask("ACL", "SETUSER", "default", rules), b"OK", rules)
            found, text = etcd.get(server, "/metrics")
            expect_equal((found, "process_resident_memory_bytes" in text), (status, status == 200),
                         "the page after " + rules)


if __name__ == "__main__":
    run()
