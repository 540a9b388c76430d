"""Clients that reconnect, measure how long they wait, and count their writes for promise 3."""

import base64
import http.client
import json
import random
import select
import socket
import urllib.parse
from collections.abc import Sequence
from typing import Any, Self

import etcd
import resp
from activity import Meter
from deployment import ETCD_PORT, GONE, TIMEOUT_S, Deployment
from machine import Member
from promises import Counter
from sharded_cluster import slot_of

QUICK_S = 0.05  # A shorter wait is not worth measuring.
TICK_S = 0.1
FORMS = ("alone", "transaction", "script 2", "script 3")
SCRIPT = ("local count = redis.call('INCR', KEYS[1]) redis.setresp(%s) "
          "return {count, redis.pcall(unpack(ARGV))}")
RETRYABLE = ("CLUSTERDOWN", "EXECABORT", "LOADING", "MOVED", "OOM", "READONLY", "TRYAGAIN")
CONSOLE_HEAD = (b"POST /command HTTP/1.1\r\nHost: localhost\r\nOrigin: https://localhost\r\n"
                b"X-Requested-With: soak\r\nContent-Type: application/json\r\n"
                b"Authorization: Basic %s\r\nContent-Length: %d\r\n\r\n")

Request = Sequence[Any]


def error_of(reply: Any) -> str:
    return reply.decode(errors="replace") if isinstance(reply, resp.Error) else ""


def invites_retry(reply: Any) -> bool:
    return error_of(reply).startswith(RETRYABLE)


class Waiter:
    """
    Measures the wait for a reply in ways that do not grow when the machine is busy:

        cpu_s      how long the server computed while the reply had certainly not arrived, and no
                   member was waiting for its disk
        stalled_s  how long all members were idle meanwhile
    """

    def __init__(self, site: Deployment, member: Member) -> None:
        self.site, self.member = site, member
        self.cpu_s = self.stalled_s = 0.0

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        raise NotImplementedError

    def wait_for_reply(self, connection: socket.socket) -> None:
        def has_arrived(seconds: float) -> bool:
            return bool(select.select([connection], [], [], seconds)[0])

        if has_arrived(QUICK_S):
            return
        meter = Meter(self.site.members_of(self.member.shard))
        for _ in range(round(TIMEOUT_S / TICK_S)):
            if has_arrived(TICK_S):
                return
            tick = meter.tick()
            if has_arrived(0):
                return
            self.cpu_s += 0 if tick.waits_for_disk else tick.busy.get(self.member.id, 0)
            self.stalled_s += TICK_S * tick.is_idle
            self.site.pause(0)
        raise resp.NoAnswer("no reply")


class Redis(Waiter):
    """A client of one server. A broken connection results in the error UNKNOWN."""

    def __init__(self, site: Deployment, member: Member, user: str = "app") -> None:
        super().__init__(site, member)
        self.user = user
        self.connection: resp.Connection | None = None

    def close(self) -> None:
        if self.connection:
            self.connection.close()
            self.connection = None

    def connect(self) -> resp.Connection:
        return self.site.connect(self.member, self.user)

    def exchange(self, requests: Sequence[Request]) -> list[Any]:
        self.connection = self.connection or self.connect()
        self.connection.send(b"".join(resp.encode(*words) for words in requests))
        self.wait_for_reply(self.connection.socket)
        return [self.connection.receive() for _ in requests]

    def pipeline(self, requests: Sequence[Request]) -> list[Any]:
        self.cpu_s = self.stalled_s = 0.0
        try:
            return self.exchange(requests)
        except GONE as error:
            self.close()
            return [resp.Error(f"UNKNOWN {error}".encode())] * len(requests)

    def ask(self, *words: Any) -> Any:
        return self.pipeline([words])[0]


class Client(Redis):
    """
    An application's client of one hash tag. It moves to another data member if its server fails,
    and follows MOVED with its next request.
    """

    def __init__(self, site: Deployment, member: Member, name: str, tag: str,
                 user: str = "app") -> None:
        super().__init__(site, member, user)
        self.tag = tag
        self.key = f"Counter:{name}{self.tag}"
        self.counter = Counter(site.timeline, self.key)

    def pipeline(self, requests: Sequence[Request]) -> list[Any]:
        self.site.pause(0)
        replies = super().pipeline(requests)
        if self.connection is None:
            members = self.site.data_members(self.member.shard)
            position = members.index(self.member) if self.member in members else 0
            self.member = members[(position + 1) % len(members)]
        # Drawn commands also name keys of other slots, whose MOVED is ignored.
        moved = f"MOVED {slot_of(self.tag)} "
        if errors := [error for error in map(error_of, replies) if error.startswith(moved)]:
            self.follow(errors[0].removeprefix(moved))
        return replies

    def follow(self, address: str) -> None:
        self.close()
        for machine in self.site.machines:
            for server in [*machine.members.values(), *machine.former_members]:
                if server.has_data and server.direct_address == address:
                    self.member = server
                    return
        self.site.timeline.violate(6, f"MOVED names {address}, which is not a data member")

    def send(self, form: str, *requests: Request) -> Any:
        """
        Sends requests in one of the FORMS, and returns the reply to the last one. A transaction or
        script also increments the counter. A script takes only one request.
        """
        if form == "alone":
            return self.pipeline(requests)[-1]
        if form == "transaction":
            replies = self.pipeline([["MULTI"], ["INCR", self.key], *requests, ["EXEC"]])
            # If MULTI fails, the other commands run outside of a transaction.
            result = replies[-1] if replies[0] == b"OK" else [replies[1], replies[-2]]
        else:
            [request] = requests
            result = self.ask("EVAL", SCRIPT % form[-1], 1, self.key, *request)
        self.count(result[0] if isinstance(result, list) else result)
        return result[-1] if isinstance(result, list) else result

    def increment(self) -> Any:
        reply = self.ask("INCR", self.key)
        self.count(reply)
        return reply

    def count(self, reply: Any) -> None:
        if isinstance(reply, int):
            self.counter.acknowledged(reply)
        elif invites_retry(reply):
            self.counter.refused(error_of(reply))
        else:
            self.counter.unknown()


class PlainClient(Client):
    """
    Connects to the client port of any data member of any shard, and is never redirected. `member`
    only tells the actions which shard has its keys.
    """

    def connect(self) -> resp.Connection:
        entry = random.choice([member for member in self.site.members if member.has_data])
        return self.site.connect(entry, self.user, is_plain=True)

    def pipeline(self, requests: Sequence[Request]) -> list[Any]:
        for shard, slots in enumerate(self.site.slots):
            if slot_of(self.tag) in slots:
                self.member = next(iter(self.site.data_members(shard)), self.member)
        return super().pipeline(requests)

    def follow(self, address: str) -> None:
        self.site.timeline.violate(6, f"a plain client was redirected to {address}")


class Console(Client):
    """Sends each pipeline as `kvapp console` does: to the write route, through the client port."""

    def exchange(self, requests: Sequence[Request]) -> list[Any]:
        body = json.dumps([[urllib.parse.quote(word) for word in resp.words_of(words)]
                           for words in requests]).encode()
        login = base64.b64encode(f"{self.user}:{self.site.passwords[self.user]}".encode())
        self.close()
        self.connection = resp.Connection(self.member.client_address, TIMEOUT_S, tls=self.site.tls)
        self.connection.send(b"KV.CONSOLE\r\n")
        if (greeting := self.connection.receive()) != b"OK":
            raise resp.Closed(greeting)
        self.connection.send(CONSOLE_HEAD % (login, len(body)) + body)
        self.wait_for_reply(self.connection.socket)
        with http.client.HTTPResponse(self.connection.socket) as response:
            try:
                response.begin()
                replies = response.read()
            except http.client.HTTPException as error:
                raise resp.Closed(str(error)) from error
        if response.status != 200:
            return [resp.Error(b"TRYAGAIN " + replies)] * len(requests)
        self.connection.received += replies
        return [self.connection.receive() for _ in requests]


class Http(Waiter):
    """A client of one server's HTTP port, or of its etcd gateway."""

    def __init__(self, site: Deployment, member: Member, address: str) -> None:
        super().__init__(site, member)
        self.connection = http.client.HTTPSConnection(address, timeout=TIMEOUT_S, context=site.tls)
        self.headers: dict[str, str] = {}

    def close(self) -> None:
        self.connection.close()

    def request(self, path: str, body: bytes | None = None) -> tuple[int, str]:
        """Returns the status and the text. The status is 0 if there is no response."""
        self.cpu_s = self.stalled_s = 0.0
        try:
            self.connection.request("POST" if body else "GET", path, body, self.headers)
            self.wait_for_reply(self.connection.sock)
            response = self.connection.getresponse()
            return response.status, response.read().decode()
        except (*GONE, http.client.HTTPException) as error:
            self.close()
            return 0, f"no response: {error}"


class Etcd(Http):
    def __init__(self, site: Deployment, member: Member) -> None:
        super().__init__(site, member, f"{member.host}:{ETCD_PORT}")

    def post(self, path: str, **request: Any) -> dict[str, Any]:
        """Logs in if necessary. If the call fails, the result has the field "error"."""
        if not self.headers:
            login = self.call("auth/authenticate", name="app", password=self.site.passwords["app"])
            if "error" in login:
                return login
            self.headers = {"Authorization": login["token"]}
        return self.call(path, **request)

    def call(self, path: str, **request: Any) -> dict[str, Any]:
        status, text = self.request("/v3/" + path, etcd.encode(request))
        if status != 200 or not text:
            self.headers = {}
            return {"error": text or "an empty response"}
        response = json.loads(text.splitlines()[0])
        return response.get("result", response)
