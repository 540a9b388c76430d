"""
This version serves no clients below feature level 11, so its leader raises older clusters to that
level, and no further. test_mixed_floor.py has the cases with a leader of the last release.
"""

import socket
import struct

import released  # puts test/lib into the path
import samples

import doors
import native
import resp
from cluster import HOST, Cluster, Environment
from tap import case, expect, expect_equal, run

FLOOR = 11


def expect_serves_at_floor(env: Environment, cluster: Cluster) -> None:
    for server in cluster.running:
        expect_equal(resp.ask(server.client_address, "SET", "new", server.id), b"OK", "a write")
    expect_equal(env.json(cluster, "upgrade")["level"], FLOOR, "the feature level")


@released.case_for_each(timeout=60)
def a_quorum_raises_the_level_while_a_member_is_down(env: Environment, release: str) -> None:
    samples.unpack(release, env.folder, "three")
    cluster, joined = samples.three(env)
    cluster.servers[2] = joined
    for server in cluster.servers[1:]:
        server.start()
    cluster.wait_leader()
    expect_serves_at_floor(env, cluster)
    cluster.servers[0].start()
    cluster.wait_settled()
    expect_serves_at_floor(env, cluster)


@released.case_for_each(timeout=60)
def a_recovered_directory_is_raised_and_keeps_its_keys(env: Environment, release: str) -> None:
    expected = samples.unpack(release, env.folder, "alone")["alone"]["contents"]
    cluster = samples.alone(env)
    env.run("recover", "--yes", cluster.servers[0].data).check_returncode()
    found = samples.strings(cluster.start())
    for key, item in expected["strings"].items():
        if item["expires"] == 0:
            expect_equal(found[key]["value"], item["value"], "the key " + key)
    expect_serves_at_floor(env, cluster)


@case()
def a_peer_must_speak_the_protocol_of_the_last_release(env: Environment) -> None:
    server = samples.start_empty(env, released.LAST, FLOOR).servers[0]

    def greet(protocol_max: int) -> bytes:
        hello = struct.pack("<HHIQQQQQIIQQ", 2, protocol_max, doors.JOIN, 0, 2, 0, 7, 2 ** 64 - 1,
                            0, 0, 0, 0) + native.sized(b"127.0.0.1:1")
        with socket.create_connection((HOST, server.port), 10) as stream:
            stream.sendall(native.frame(native.PEER_HELLO, hello))
            return doors.next_frame(stream)[1]

    refusal = greet(FLOOR - 1)
    expect(b"upgrade through each release" in refusal, "the remedy", refusal)
    expect_equal(struct.unpack_from("<i", greet(FLOOR))[0], 0, "the status of the welcome")


@case(timeout=60)
def a_script_that_needs_a_higher_level_logs_none_of_its_changes(env: Environment) -> None:
    cluster = samples.start_empty(env, released.LAST, FLOOR)
    script = ("for i = 1, 24 do redis.call('SET', 'large' .. i, string.rep('x', 900000)) end "
              "redis.call('XADD', 's', '1-1', 'f', 'v') "
              "return redis.call('XIDMPRECORD', 's', ARGV[1], 'message', '1-1')")
    request = ("EVAL", script, 0, b"\xffkvapp-digest:" + bytes(16))
    with resp.Connection(cluster.servers[0].client_address, timeout=30) as connection:
        def logged_bytes() -> int:
            return int(connection.ask("INFO", "persistence").split(b"log_bytes:")[1].split()[0])

        before = logged_bytes()
        expect("upgrade finish" in str(reply := connection.ask(*request)), "the refusal", reply)
        expect(logged_bytes() - before < 900000, "bytes in the log", logged_bytes() - before)
        env.client(cluster, "upgrade", "finish").check_returncode()
        expect_equal(connection.ask(*request), b"OK", "the script after the upgrade")
        expect_equal(connection.ask("STRLEN", "large24"), 900000, "its last string")


@case(timeout=60)
def no_request_raises_the_level_above_the_floor(env: Environment) -> None:
    cluster = samples.start_empty(env, released.LAST, FLOOR)
    choose = "CONFIG", "SET", "notify-keyspace-events", "Eoc"
    remove = "JSON.DEL", "doc", r"$[?(@ =~ '\\pL')]"
    script = "EVAL", "redis.call('SET', 'k', 1) return redis.call(unpack(ARGV))", 0
    with resp.Connection(cluster.client_addresses[0], timeout=30) as connection:
        expect_equal(connection.ask("JSON.SET", "doc", "$", '["x"]'), b"OK", "JSON.SET")
        for requests in ([choose], [(*choose, "lfu-log-factor", 3)], [remove], [(*script, *remove)],
                         [("MULTI",), ("SET", "k", 1), remove, ("EXEC",)]):
            reply = connection.pipeline(requests)[-1]
            expect("kvapp client upgrade finish" in str(reply), "a refusal", requests, reply)
        expect_equal(connection.pipeline([("GET", "k"), remove, (*choose[:3], "En")])[::2],
                     [None, b"OK"], "the other requests of a pipeline")
        expect_equal(env.json(cluster, "upgrade")["level"], FLOOR, "the feature level")
        env.client(cluster, "upgrade", "finish").check_returncode()
        expect_equal(connection.pipeline([(*choose, "lfu-log-factor", 3), (*script, *remove)]),
                     [b"OK", 1], "the requests after the upgrade")
        env.client(cluster, "config", "set", choose[2], "Eo").check_returncode()
        expect_equal(connection.ask("CONFIG", "GET", choose[2])[1], b"oE")


if __name__ == "__main__":
    run()
