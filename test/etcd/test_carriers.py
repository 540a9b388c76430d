"""The JSON gateway over HTTP/2, with curl, and over WebSockets."""

import json
import os
import socket
import struct
import subprocess
import sys
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

from cluster import HOST, die_with_parent
from tap import case, expect, expect_equal, run

import etcd

CONTINUATION, TEXT, CLOSE, PING, PONG = 0, 1, 8, 9, 10
NORMAL, PROTOCOL_ERROR = struct.pack(">H", 1000), struct.pack(">H", 1002)


class WebSocket:
    """Uses the key of the example in RFC 6455."""

    def __init__(self, server: Any, path: str, **more: str) -> None:
        headers = {"Host": etcd.address(server), "Connection": "Upgrade", "Upgrade": "websocket",
                   "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==",
                   **{name.replace("_", "-"): value for name, value in more.items()}}
        self.socket = socket.create_connection((HOST, server.etcd_port), timeout=20)
        lines = ["GET /v3/%s HTTP/1.1" % path] + ["%s: %s" % each for each in headers.items()]
        self.socket.sendall("\r\n".join(lines + ["", ""]).encode())
        self.file = self.socket.makefile("rb")
        self.status = int(self.file.readline().split()[1])
        self.head = b"".join(iter(self.file.readline, b"\r\n"))

    def send_frame(self, opcode: int, payload: bytes, final: bool = True) -> None:
        mask = os.urandom(4)
        size = (bytes([0x80 | len(payload)]) if len(payload) < 126 else
                struct.pack(">BQ", 0xff, len(payload)))
        self.socket.sendall(bytes([final << 7 | opcode]) + size + mask +
                            bytes(byte ^ mask[i % 4] for i, byte in enumerate(payload)))

    def message(self) -> tuple[int, bytes]:
        first, size = self.file.read(2)
        if size >= 126:
            size = int.from_bytes(self.file.read(2 if size == 126 else 8), "big")
        payload = self.file.read(size)
        return first & 15, payload if first & 0x80 else payload + self.message()[1]

    def receive(self) -> Any:
        opcode, payload = self.message()
        expect_equal(opcode, TEXT, "the opcode")
        return json.loads(payload)

    def ask(self, request: dict) -> Any:
        self.send_frame(TEXT, etcd.encode(request))
        return self.receive()


def curl_command(address: str, path: str, *words: str) -> list[str]:
    return ["curl", "--silent", "--no-buffer", "--noproxy", "*", "--max-time", "20",
            "--http2-prior-knowledge", *words, "http://%s%s" % (address, path)]


def over_http2(address: str, path: str, body: dict | None, *words: str) -> tuple[int, bytes]:
    """Returns the status and the body. Without a body, the request is GET."""
    data = () if body is None else ("--data-binary", "@-")
    done = subprocess.run(curl_command(address, path, "-w", "%{http_code}", *data, *words),
                          input=etcd.encode(body), capture_output=True, check=True)
    return int(done.stdout[-3:]), done.stdout[:-3]


@case()
def http2_carries_calls_pages_errors_and_streams(env: Any) -> None:
    server = etcd.cluster(env, size=1).servers[0]
    address, large = etcd.address(server), os.urandom(1400000)
    watch = etcd.encode({"create_request": {"key": b"a"}}).decode()
    with subprocess.Popen(curl_command(address, "/v3/watch", "-d", watch), stdout=subprocess.PIPE,
                          preexec_fn=die_with_parent) as watcher:
        expect(json.loads(watcher.stdout.readline())["result"]["created"], "the watch")
        expect_equal(over_http2(address, "/v3/kv/put", {"key": b"a", "value": large})[0], 200)
        event = json.loads(watcher.stdout.readline())["result"]["events"][0]
        watcher.kill()
    found = json.loads(over_http2(address, "/v3/kv/range", {"key": b"a"})[1])["kvs"][0]
    expect(etcd.decode(found["value"]) == etcd.decode(event["kv"]["value"]) == large, "the value")
    expect(b"[+]" in over_http2(address, "/readyz?verbose", None)[1], "a page with a query")
    for status, path, body, *words in (
            (200, "/health", None, "--head"), (404, "/other", None), (405, "/v3/kv/put", None),
            (400, "/v3/kv/put", {}), (400, "/v3/kv/put", {"key": b"a", "value": large * 4}),
            (403, "/v3/kv/put", {"key": b"a"}, "-H", "Origin: http://example.com"),
            (421, "/v3/kv/put", {"key": b"a"}, "-H", "Host: example.com")):
        expect_equal(over_http2(address, path, body, *words)[0], status, "%s %s" % (path, words))
    expect_equal(over_http2(server.client_address, "/v3/kv/put", {"key": b"a"})[0], 415)
    expect_equal(etcd.post(server, "kv/range", {"key": b"a"})["header"]["revision"], "2")


@case()
def a_websocket_carries_streams_in_both_directions_and_single_calls(env: Any) -> None:
    server = etcd.cluster(env, size=1).servers[0]
    watch = WebSocket(server, "watch", Origin="http://" + etcd.address(server))
    expect(watch.status == 101 and b"s3pPLMBiTxaQ9kYGzzhZRbK+xOo=" in watch.head, watch.head)
    expect(watch.ask({"create_request": {"key": b"a"}})["result"]["created"], "the first watch")
    second = etcd.encode({"create_request": {"key": b"b"}})
    watch.send_frame(TEXT, second[:9], final=False)
    watch.send_frame(PING, b"here?")
    watch.send_frame(CONTINUATION, second[9:])
    expect_equal(watch.message(), (PONG, b"here?"))
    expect_equal(watch.receive()["result"]["watch_id"], "1")

    large = os.urandom(600000)
    put = WebSocket(server, "kv/put")
    expect_equal(put.ask({"key": b"b", "value": large})["header"]["revision"], "2")
    expect_equal(put.message(), (CLOSE, NORMAL))
    event = watch.receive()["result"]["events"][0]
    found = WebSocket(server, "kv/range").ask({"key": b"b"})["kvs"][0]
    expect(etcd.decode(found["value"]) == etcd.decode(event["kv"]["value"]) == large, "the value")
    expect_equal(watch.ask({"progress_request": {}})["result"]["watch_id"], "-1")
    watch.send_frame(CLOSE, NORMAL)
    expect_equal((watch.message(), watch.file.read()), ((CLOSE, NORMAL), b""))

    lease = etcd.post(server, "lease/grant", {"TTL": 60})["ID"]
    keeper = WebSocket(server, "lease/keepalive")
    expect_equal([keeper.ask({"ID": lease})["result"]["TTL"] for _ in range(2)], ["60", "60"])
    etcd.post(server, "election/campaign", {"name": b"e", "lease": lease, "value": b"me"})
    leader = WebSocket(server, "election/observe").ask({"name": b"e"})["result"]["kv"]
    expect_equal(etcd.decode(leader["value"]), b"me")
    keeper.send_frame(CONTINUATION, b"{}")
    expect_equal(keeper.message(), (CLOSE, PROTOCOL_ERROR))
    expect_equal(WebSocket(server, "kv/put").ask({})["code"], 3)
    expect_equal([WebSocket(server, "watch", **headers).status for headers in (
        {"Origin": "http://example.com"}, {"Host": "example.com", "Origin": "http://example.com"},
        {"Sec_WebSocket_Version": "8"}, {"Sec_WebSocket_Key": "short"})], [403, 421, 426, 400])


@case()
def every_carrier_takes_a_token_in_each_of_its_headers(env: Any) -> None:
    server = etcd.cluster(env, size=1).servers[0]
    root = {"name": "root", "password": "a password"}
    etcd.post(server, "auth/user/add", root)
    etcd.post(server, "auth/user/grant", {"user": "root", "role": "root"})
    etcd.post(server, "auth/enable")
    token, get = etcd.post(server, "auth/authenticate", root)["token"], {"key": b"a"}
    for name in "Authorization", "Grpc-Metadata-Token", "Grpc-Metadata-Authorization", "Other":
        reply = WebSocket(server, "kv/range", **{name: token}).ask(get)
        statuses = [etcd.try_post(server, "kv/range", get, {name: token})[0],
                    over_http2(etcd.address(server), "/v3/kv/range", get, "-H",
                               name + ": " + token)[0],
                    400 if "code" in reply else 200]
        expect_equal(statuses, [400 if name == "Other" else 200] * 3, name)
    bearer = WebSocket(server, "kv/range", Sec_WebSocket_Protocol="Bearer, " + token)
    expect(b"Protocol: Bearer\r\n" in bearer.head and "header" in bearer.ask(get), "as a protocol")
    expect("header" in WebSocket(server, "kv/range", Cookie="a=b; token=" + token).ask(get),
           "as a cookie")


if __name__ == "__main__":
    run()
