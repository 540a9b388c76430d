"""gRPC as a transport: frames of HTTP/2, limits, deadlines, TLS, and a server that stops."""

import collections
import gzip
import http.client
import os
import socket
import ssl
import struct
import sys
import threading
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
import rpc
from cluster import HOST
from tap import case, expect, expect_equal, release_of, run, wait_until

import etcd

DATA, HEADERS, RESET, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
CHECK, WATCH = "/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch"
SERVING = b"\0\0\0\0\2\x08\1"

Frame = collections.namedtuple("Frame", "kind flags stream payload")


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


PREFACE = (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0) +
           frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))


def call(stream, path, message=b"", **metadata):
    """The frames of a call with one message. Each header is a literal of less than 127 bytes. With
    a grpc-encoding, the message is marked as compressed."""
    headers = {":method": "POST", ":scheme": "http", ":path": path, ":authority": "localhost",
               "content-type": "application/grpc",
               **{name.replace("_", "-"): value for name, value in metadata.items()}}
    block = b"".join(b"\0%c%s%c%s" % (len(name), name.encode(), len(value), value.encode())
                     for name, value in headers.items())
    return (frame(HEADERS, END_HEADERS, stream, block) +
            frame(DATA, END_STREAM, stream,
                  struct.pack(">BI", "grpc_encoding" in metadata, len(message)) + message))


class Connection:
    """HTTP/2 without a library, which would hide the frames."""

    def __init__(self, server, preface=PREFACE, port=None):
        self.socket = socket.create_connection((HOST, port or server.port + 1000), timeout=30)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.file = self.socket.makefile("rb")
        self.socket.sendall(preface)

    def send(self, data):
        """Does not wait, since the server may want to be read first."""
        threading.Thread(target=self.socket.sendall, args=(data,), daemon=True).start()

    def send_slowly(self, data):
        for byte in data:
            self.socket.sendall(bytes([byte]))
            time.sleep(0.002)

    def frames(self):
        while head := self.file.read(9):
            yield Frame(*struct.unpack(">BBI", head[3:]),
                        self.file.read(int.from_bytes(head[:3], "big")))

    def response(self, stream):
        """Returns the body, once the trailers have come."""
        body = b""
        for each in self.frames():
            expect(each.kind != GOAWAY, "the server has gone away", each)
            body += each.payload if (each.kind, each.stream) == (DATA, stream) else b""
            if (each.kind, each.stream) == (HEADERS, stream) and each.flags & END_STREAM:
                return body
        raise AssertionError("the connection has ended")


def one_server(env):
    return etcd.cluster(env, size=1).servers[0]


def streams(count):
    return range(1, 2 * count, 2)


@case()
def the_protocol_is_recognized_when_bytes_come_one_by_one(env):
    server = one_server(env)
    connection = Connection(server, b"")
    connection.send_slowly(PREFACE + call(1, CHECK))
    expect_equal(connection.response(1), SERVING)
    for line, reply in (b"PING\r\n", b"+PONG"), (b"PRI *\r\n", b"-ERR unknown command 'PRI'"):
        connection = Connection(server, b"")
        connection.send_slowly(line)
        expect(connection.file.readline().startswith(reply), "the reply of Redis", line)


@case()
def any_number_of_pings_and_cancelled_calls_is_fine(env):
    connection = Connection(one_server(env))
    cancel = struct.pack(">I", 8)
    connection.send(frame(PING, 0, 0, bytes(8)) * 20000 +
                    b"".join(call(stream, WATCH) + frame(RESET, 0, stream, cancel)
                             for stream in streams(5000)) + call(10001, CHECK))
    pings = 0
    for each in connection.frames():
        pings += (each.kind, each.flags) == (PING, ACK)
        if (each.kind, each.stream) == (DATA, 10001):
            break
    expect_equal(pings, 20000)


@case()
def the_server_ends_a_call_at_its_deadline(env):
    connection = Connection(one_server(env))
    began = time.monotonic()
    connection.send(call(1, WATCH, grpc_timeout="300m"))
    expect_equal(connection.response(1), SERVING)
    expect(time.monotonic() - began >= 0.29, "it has ended early")


@case()
def what_the_server_cannot_take_gets_its_status_and_the_connection_goes_on(env):
    client = rpc.Client(one_server(env))
    put = client.channel.unary_unary(rpc.path_of("KV/Put"))

    def code_of(message, **options):
        return rpc.error_of(lambda: put(message, timeout=30, wait_for_ready=True, **options))[0]
    expect_equal(rpc.error_of(client.call, "KV/Other", {})[0], "UNIMPLEMENTED")
    expect_equal(code_of(rpc.encode({1: b"a", 2: bytes(5000)}),
                         compression=rpc.grpc.Compression.Deflate), "UNIMPLEMENTED")
    expect_equal(code_of(rpc.encode({1: b"a", 2: bytes(2 << 20)})), "RESOURCE_EXHAUSTED")
    expect_equal(code_of(rpc.encode({1: b"a", 2: bytes(1800000)})), "INVALID_ARGUMENT")
    expect(code_of(b"\x0a\x09a") in ("INTERNAL", "INVALID_ARGUMENT"), "a cut message")
    expect_equal(client.put(b"a", bytes(1500000)), 2)


@case()
def gzip_works_in_both_directions_and_a_bomb_fails_only_its_call(env: Any) -> None:
    server = one_server(env)
    client = rpc.Client(server, rpc.grpc.Compression.Gzip)
    watch = client.stream("Watch/Watch")
    watch.ask({1: {1: b"a", 99: bytes(5000)}})
    for value in b"small", os.urandom(5000), b"large" * 250000, b"text" * 5000:
        client.put(b"a", value)
        expect(client.call("KV/Range", {1: b"a"}).part(2).bytes(5) == value, "the value")
        expect(watch.receive().part(11).part(2).bytes(5) == value, "the event")
    expect_equal(rpc.error_of(client.put, b"a", bytes(50 << 20))[0], "RESOURCE_EXHAUSTED")
    calls = [client.begin("KV/Range", {1: b"b", 99: bytes(1400000)}) for _ in range(20)]
    expect_equal([each.result().revision for each in calls], [5] * 20, "many large requests")

    connection = Connection(server)
    get = gzip.compress(rpc.encode({1: b"a"}))
    connection.send(call(1, rpc.path_of("KV/Range"), get[:-1], grpc_encoding="gzip"))
    expect_equal(connection.response(1), b"", "the response to damaged gzip")
    connection.send(call(3, rpc.path_of("KV/Range"), get, grpc_encoding="gzip"))
    body = connection.response(3)
    expect(body[0] == 1 and value in gzip.decompress(body[5:]), "the response is compressed")


@case()
def probes_are_answered_when_no_more_clients_fit(env: Any) -> None:
    server = one_server(env)
    with resp.Connection(server.client_address) as only:
        expect_equal(only.ask("CONFIG", "SET", "maxclients", 1), b"OK")
        silent = [Connection(server, b"") for _ in range(40)]
        for path in "/health", "/livez", "/readyz?verbose":
            expect_equal(etcd.get(server, path)[0], 200, path)
        for port in server.port + 1000, server.etcd_port:
            probe = Connection(server, PREFACE + call(1, CHECK), port)
            expect(SERVING in [each.payload for each in probe.frames()], "gRPC health", port)
        put = Connection(server, PREFACE + call(1, rpc.path_of("KV/Put"), rpc.encode({1: b"a"})))
        refused_stream = Frame(RESET, 0, 1, struct.pack(">I", 7))
        expect(refused_stream in put.frames(), "another call is refused")
        too_many = b"-ERR max number of clients reached\r\n"
        for port, request, reply in (
                (server.port + 1000, b"PING\r\n", too_many),
                (server.etcd_port, b"POST /v3/kv/range HTTP/1.0\r\n\r\n", b"")):
            expect_equal(Connection(server, request, port).file.read(), reply, request)
        expect_equal([each.file.read() for each in silent], [b""] * 40, "silent clients")
        server.pause()  # It then accepts the probe and a burst of clients before it reads any.
        probe = Connection(server, PREFACE + call(1, CHECK))
        burst = [Connection(server, b"PING\r\n") for _ in range(100)]
        server.resume()
        expect(SERVING in [each.payload for each in probe.frames()], "a probe before a burst")
        expect_equal([each.file.read() for each in burst], [too_many] * 100, "the burst")
        expect(b"connected_clients:1\r\n" in only.ask("INFO", "clients"), "probes are no clients")


@case()
def a_large_put_that_is_cancelled_is_dropped_with_its_parts(env: Any) -> None:
    server = etcd.cluster(env, size=1, arguments=["--etcd-max-request-bytes", "4M"]).servers[0]
    put = gzip.compress(rpc.encode({1: b"a", 2: bytes(3 << 20)}))
    connection = Connection(server)
    connection.send(call(1, rpc.path_of("KV/Put"), put, grpc_encoding="gzip") +
                    frame(RESET, 0, 1, struct.pack(">I", 8)) + call(3, CHECK))
    expect_equal(connection.response(3), SERVING)
    expect_equal(rpc.Client(server).put(b"b", bytes(4000000)), 2, "the revision of a later put")


@case()
def frames_that_break_the_protocol_end_only_their_connection(env):
    server = one_server(env)
    good = Connection(server)
    for data in PREFACE[:20] + b"other", PREFACE + frame(DATA, 0, 0, b"a"):
        expect(GOAWAY in [each.kind for each in Connection(server, data).frames()], "no GOAWAY")
    good.send(call(1, CHECK))
    expect_equal(good.response(1), SERVING)


@case(timeout=90)
def many_large_requests_share_one_connection(env):
    client = rpc.Client(one_server(env))
    calls = [client.begin("KV/Range", {1: b"a", 2: b"b", 99: bytes(1400000)}) for _ in range(64)]
    expect_equal([each.result().revision for each in calls], [1] * 64)


@case(timeout=90)
def responses_that_nobody_reads_take_limited_memory_and_stop_no_other_client(env):
    server = env.cluster(1, binary=release_of(env)).servers[0]
    client = rpc.Client(server)
    client.put(b"a", bytes(1400000))
    before = server.resident_kib()
    connection = Connection(server)
    get = rpc.encode({1: b"a"})
    connection.send(b"".join(call(stream, rpc.path_of("KV/Range"), get) for stream in streams(400)))
    next(each for each in connection.frames() if each.kind == DATA)
    for _ in range(20):
        expect_equal(client.call("KV/Range", {1: b"a", 9: 1}).number(4), 1)
    grown = server.resident_kib() - before
    expect(grown < 250 * 1024, "KiB for responses of 560 MB", grown)
    cancel = struct.pack(">I", 8)
    connection.send(b"".join(frame(RESET, 0, stream, cancel) for stream in streams(399)) +
                    frame(WINDOW_UPDATE, 0, 799, struct.pack(">I", 1 << 21)))
    expect(len(connection.response(799)) > 1400000, "the last response is not whole")


@case(timeout=60)
def a_server_that_stops_sends_its_clients_away_and_ends_their_streams(env):
    server = one_server(env)
    connection = Connection(server)
    connection.send(b"".join(call(stream, WATCH) for stream in streams(5000)))
    next(each for each in connection.frames() if (each.kind, each.stream) == (DATA, 9999))
    server.expected_end = True
    server.ask_to_end()
    last = list(connection.frames())
    expect_equal([each.payload[:8] for each in last if each.kind == GOAWAY],
                 [struct.pack(">II", 9999, 0)])
    expect_equal(sum(each.kind == HEADERS and each.flags & END_STREAM for each in last), 5000)
    expect_equal(server.wait(), 0)


@case(timeout=60)
def few_snapshots_are_sent_at_a_time_and_unread_ones_let_the_server_stop(env):
    server = one_server(env)
    client = rpc.Client(server)
    client.put(b"a", os.urandom(1400000))
    connection = Connection(server)
    path = rpc.path_of("Maintenance/Snapshot")
    connection.send(b"".join(call(stream, path) for stream in streams(4)))
    next(each for each in connection.frames() if each.kind == DATA)
    expect_equal(etcd.try_post(server, "maintenance/snapshot")[0], 429)
    connection.send(frame(RESET, 0, 1, struct.pack(">I", 8)) + call(9, CHECK))
    connection.response(9)
    with etcd.stream(server, "maintenance/snapshot", {}) as objects:
        saved = b"".join(etcd.decode(each["result"]["blob"]) for each in objects)
    expect_equal(env.run("verify", "-", stdin=saved).returncode, 0)
    expect_equal(server.terminate(), 0)


@case(timeout=60)
def tls_works_at_both_ports_and_plain_clients_are_told_why_they_are_refused(env):
    expect_equal(env.run("cert", "--dir", env.folder).returncode, 0)
    authority, own = (os.path.join(env.folder, name) for name in ("ca.pem", "server-" + HOST))
    server = etcd.cluster(env, size=1, start=False, arguments=[
        "--tls-cert", own + ".pem", "--tls-key", own + "-key.pem", "--tls-ca", authority
    ]).servers[0]
    server.start()
    trust = ["--cacert", authority]
    urls = ["https://" + server.client_address, "https://" + etcd.address(server)]
    wait_until(lambda: " leader" in server.log(), 20, "an election")
    etcd.ctl(urls[0], *trust, "put", "a", "1")
    for url in urls:
        expect_equal(etcd.ctl_json(url, *trust, "member", "list")["members"][0]["clientURLs"],
                     [url])
    context = ssl.create_default_context(cafile=authority)
    both, http_port = ["http/1.1", "h2"], int(server.http_address.split(":")[1])
    for port, offer, selected in ((server.port + 1000, both, "h2"), (server.etcd_port, both, "h2"),
                                  (http_port, both, "http/1.1"),
                                  (server.etcd_port, ["http/1.1"], "http/1.1")):
        context.set_alpn_protocols(offer)
        with context.wrap_socket(socket.create_connection((HOST, port), timeout=20),
                                 server_hostname=HOST) as secure:
            expect_equal(secure.selected_alpn_protocol(), selected, "ALPN at port %d" % port)
    web = http.client.HTTPSConnection(HOST, server.etcd_port, timeout=20, context=context)
    web.request("POST", "/v3/kv/range", etcd.encode({"key": b"a"}))
    expect(b'"value":"MQ=="' in web.getresponse().read(), "the value")
    expect("requires TLS" in etcd.get(server, "/version")[1], "the gateway's refusal")
    expect(any(b"requires TLS" in each.payload for each in Connection(server).frames()), "GOAWAY")


if __name__ == "__main__":
    run()
