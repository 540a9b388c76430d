"""The etcd port as clients of HTTP/1.1 see it: JSON, streams, errors, pages and refusals."""

import json
import os
import socket
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

from cluster import HOST
from tap import case, expect, expect_equal, run, wait_until

import etcd

ALL_KEYS = {"key": b"\0", "range_end": b"\0"}


def one_server(env):
    return etcd.cluster(env, size=1).servers[0]


def connect(server):
    return socket.create_connection((HOST, server.etcd_port), timeout=20)


def head(path, *headers):
    lines = ["POST /v3/%s HTTP/1.1" % path, "Host: localhost", *headers, "", ""]
    return "\r\n".join(lines).encode()


def request(path, message, *headers):
    body = etcd.encode(message)
    return head(path, "Content-Length: %d" % len(body), *headers) + body


def chunk(data):
    return b"%x\r\n%s\r\n" % (len(data), data)


def read_head(file):
    return b"".join(iter(lambda: file.readline() or b"\r\n", b"\r\n"))


def read_chunk(file):
    data = file.read(int(file.readline(), 16))
    expect_equal(file.read(2), b"\r\n")
    return data


@case()
def the_port_is_closed_unless_it_is_chosen_and_cannot_be_another_one_of_the_server(env):
    server = env.cluster(size=1).servers[0]
    with socket.create_connection((HOST, server.port + 1000), timeout=20) as connection:
        connection.sendall(request("kv/put", {"key": b"a"}))
        expect(b"HTTP/1.1 200" not in connection.makefile("rb").read(), "the clients' port serves")
    done = env.run("server", "--bind", server.address, "--data-dir", server.data, "--etcd-port",
                   str(server.port + 1000))
    expect(b"uses this port for clients" in done.stderr, "the error", done.stderr)


@case()
def json_has_base64_numbers_as_strings_and_no_empty_fields(env):
    server = one_server(env)
    etcd.post(server, "kv/put", {"key": b"a\xff", "value": b"1", "unknown": [{"x": None}]})
    found = etcd.post(server, "kv/range", {"key": "Yf8", "rangeEnd": b"b", "limit": "5",
                                           "sort_order": "DESCEND", "sortTarget": 3})
    expect_equal(found.pop("header")["revision"], "2")
    expect_equal(found, {"kvs": [{"key": "Yf8=", "create_revision": "2", "mod_revision": "2",
                                  "version": "1", "value": "MQ=="}], "count": "1"})
    expect_equal(list(etcd.post(server, "kv/range", {"key": b"none"})), ["header"])
    expect_equal(etcd.ctl(server, "get", "a", "b", "--print-value-only"), "1\n")


@case()
def a_nested_transaction_gets_a_response_for_each_operation(env):
    server = one_server(env)
    inner = {"success": [{"requestPut": {"key": b"a", "value": b"1"}}]}
    done = etcd.post(server, "kv/txn", {
        "compare": [{"key": b"a", "target": "CREATE", "result": "GREATER", "createRevision": 0}],
        "failure": [{"request_txn": inner}, {"request_range": {"key": b"a", "count_only": True}}]})
    expect("succeeded" not in done, "the comparison", done)
    expect_equal(done["responses"][0]["response_txn"]["succeeded"], True)
    expect_equal(done["responses"][1]["response_range"]["count"], "1")


@case()
def errors_have_the_fields_of_both_versions_and_name_the_cause(env):
    server = one_server(env)
    text = "etcdserver: requested lease not found"
    expect_equal(etcd.try_post(server, "kv/put", {"key": b"a", "lease": 7}),
                 (404, {"error": text, "code": 5, "message": text}))
    for body, cause in [(b'{"key": "my key"}', "base64"), (b'{"key": "YQ=="', "comma"),
                        (b"key=a", "not valid JSON"),
                        (etcd.encode({"value": bytes(4 << 20)}), "large")]:
        status, error = etcd.try_post(server, "kv/put", body)
        expect(status == 400 and cause in error["message"], cause, status, error)
    status, error = etcd.try_post(server, "watch", {"create_request": 5})
    expect_equal((status, error["error"]["grpc_code"], error["error"]["code"],
                  error["error"]["http_code"]), (400, 3, 3, 400))
    expect_equal([etcd.get(server, path)[0] for path in ("/v3/kv/range", "/v3alpha/kv/range")],
                 [405, 404])


@case()
def no_web_page_may_call(env):
    server = one_server(env)
    put = {"key": b"a"}
    expect_equal(etcd.try_post(server, "kv/put", put, {"Origin": "http://localhost"})[0], 403)
    expect_equal(etcd.try_post(server, "kv/put", put, {"Origin": "null"})[0], 403)
    expect_equal(etcd.try_post(server, "kv/put", put, {"Host": "other.example"})[0], 421)
    expect_equal(etcd.get(server, "/version", {"Host": "other.example"})[0], 421)
    expect("kvs" not in etcd.post(server, "kv/range", put), "a refused put has happened")


@case()
def each_message_of_a_stream_is_a_chunk_and_the_request_may_go_on(env):
    server = one_server(env)
    with connect(server) as connection, connection.makefile("rb") as file:
        create = etcd.encode({"create_request": {"key": b"a", "filters": ["NODELETE"]}})
        connection.sendall(head("watch", "Transfer-Encoding: chunked") + chunk(create[:9]))
        connection.sendall(chunk(create[9:]))
        expect(b"Transfer-Encoding: chunked" in read_head(file), "no chunks")
        expect_equal(json.loads(read_chunk(file))["result"]["created"], True)
        for value in b"1", bytes(1 << 20):
            etcd.post(server, "kv/put", {"key": b"a", "value": value})
            etcd.post(server, "kv/deleterange", {"key": b"a"})
            message = read_chunk(file)
            expect(message.endswith(b"}\n"), "no line feed")
            expect_equal([etcd.decode(event["kv"]["value"])
                          for event in json.loads(message)["result"]["events"]], [value])
        connection.sendall(chunk(etcd.encode({"cancel_request": {}})))
        expect_equal(json.loads(read_chunk(file))["result"]["canceled"], True)
        server.terminate()
        expect_equal(json.loads(read_chunk(file))["error"]["message"], "etcdserver: server stopped")
        expect_equal(read_chunk(file), b"")


@case()
def a_keepalive_ends_with_its_request(env):
    server = one_server(env)
    lease = etcd.post(server, "lease/grant", {"TTL": 60})["ID"]
    with etcd.stream(server, "lease/keepalive", {"ID": lease}, {"ID": 1}) as objects:
        expect_equal({each["result"]["ID"]: each["result"].get("TTL") for each in objects},
                     {lease: "60", "1": None})


@case(timeout=60)
def a_large_list_comes_in_chunks_or_until_the_connection_ends(env):
    server = one_server(env)
    for number in range(12):
        etcd.post(server, "kv/put", {"key": b"%02d" % number, "value": bytes([number]) * 900000})
    found = etcd.post(server, "kv/range", ALL_KEYS)
    expect_equal([etcd.decode(kv["value"]) == bytes([number]) * 900000
                  for number, kv in enumerate(found["kvs"])], [True] * 12)
    with connect(server) as connection, connection.makefile("rb") as file:
        connection.sendall(request("kv/range", ALL_KEYS).replace(b"HTTP/1.1", b"HTTP/1.0"))
        read_head(file)
        expect(json.loads(file.read()) == found, "HTTP/1.0 gets another list")


@case()
def requests_may_follow_each_other_arrive_byte_by_byte_and_wait_for_continue(env):
    server = one_server(env)
    with connect(server) as connection, connection.makefile("rb") as file:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for byte in head("kv/put", "Content-Length: 14", "Expect: 100-continue"):
            connection.sendall(bytes([byte]))
        expect_equal(read_head(file), b"HTTP/1.1 100 Continue\r\n")
        connection.sendall(b'{"key":"YQ=="}' + request("nothing", {"key": b"a"}) +
                           request("kv/put", {"key": b"b"}) +
                           request("kv/range", ALL_KEYS, "Connection: close"))
        responses = file.read().split(b"HTTP/1.1 ")[1:]
    expect_equal([response[:3] for response in responses], [b"200", b"404", b"200", b"200"])
    expect(b'"count":"2"' in responses[3], "the list", responses[3])


@case()
def the_pages_tell_the_version_and_whether_there_is_a_leader(env):
    cluster = etcd.cluster(env, size=2)
    server = cluster.servers[0]
    expect_equal(json.loads(etcd.get(server, "/version")[1]),
                 {"etcdserver": "3.6.11", "etcdcluster": "3.6.0", "storage": "3.6.0"})
    wait_until(lambda: etcd.get(server, "/health") == (200, '{"health":"true","reason":""}'), 10,
               "health")
    expect_equal(etcd.get(server, "/readyz"), (200, "ok\n"))
    expect("[+]linearizable_read ok\n" in etcd.get(server, "/readyz?verbose")[1], "no checks")
    cluster.servers[1].kill()
    wait_until(lambda: etcd.get(server, "/readyz")[0] == 503, 10, "not ready")
    # A follower notices the broken connection immediately, but keeps its leader until a timeout.
    no_leader = (503, '{"health":"false","reason":"RAFT NO LEADER"}')
    wait_until(lambda: etcd.get(server, "/health") == no_leader, 10, "no leader")
    expect_equal([etcd.get(server, path)[0] for path in (
        "/livez", "/health?serializable=true", "/readyz?exclude=linearizable_read",
        "/readyz/non_learner", "/readyz/other")], [200, 200, 200, 200, 404])


if __name__ == "__main__":
    run()
