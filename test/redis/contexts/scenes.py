"""
A step is one request under test, and a scene is a list of steps that do not affect each other.
Each step has its own keys and index, whose names begin with its number: 17:hash0, 17:i.
"""

import re
from typing import Any, NamedTuple

import resp
import rows
from cluster import Environment
from table_requests import Row
from tap import expect
from ways import ALONE, MULTI, WAYS, Request, Way

Data = list[tuple[Request, Any]]  # requests that read all data, with their replies

# A busy machine must not cause an election, which would fail requests.
ARGUMENTS = ["--election-timeout-min", "2000", "--election-timeout-max", "2500",
             "--enable-debug-command", "local"]
TIMEOUT_S = 60


class Context(NamedTuple):
    way: Way
    protocol: int
    server: str

    def __str__(self) -> str:
        return f"{self.way}, RESP{self.protocol}, at the {self.server}"


CONTEXTS = [Context(way, protocol, server) for way in WAYS for server in ("leader", "follower")
            for protocol in (2, 3)]


class Step(NamedTuple):
    row: Row
    prefix: bytes
    request: Request
    prelude: tuple[Request, ...] = ()  # is sent first, on the same connection

    def is_forbidden(self, way: Way) -> bool:
        name, flags = self.row.name, self.row.flags
        if way.version != 0:
            # Blocking rows have the flags of Redis 7.0, but Redis 8 runs them in scripts.
            return (("noscript" in flags and "blocking" not in flags) or "shows_revision" in flags
                    or name in rows.NOT_IN_SCRIPTS)
        return way == MULTI and ("no_multi" in flags or name in rows.NOT_IN_MULTI)

    def prepare(self, connection: resp.Connection) -> Request:
        """Sends the prelude, and returns the request."""
        if not self.prelude:
            return self.request
        value = connection.pipeline(self.prelude)[0]
        value = value[-1] if isinstance(value, list) else value
        return resp.words_of(value if word == b"<reply>" else word for word in self.request)


class Actor(resp.Connection):
    """A follower that lags may tell a tracking client to flush its cache, between any replies."""

    def receive(self, timeout: float | None = None) -> Any:
        while True:
            value = super().receive(timeout)
            if not isinstance(value, resp.Push) or value != [b"invalidate", None]:
                return value


class Stage:
    """A leader and a follower, which play scenes."""

    def __init__(self, env: Environment) -> None:
        self.cluster = env.cluster(size=2, arguments=ARGUMENTS)
        self.addresses = {"leader": self.cluster.wait_leader().client_address,
                          "follower": self.cluster.followers()[0].client_address}
        self.admin = resp.Connection(self.addresses["follower"], TIMEOUT_S)
        self.connections: dict[tuple[str, int], resp.Connection] = {}
        self.send(rows.requests(rows.LOAD_LIBRARY) + rows.KEYS)
        self.values = {key: [b"%d" % max(0, self.admin.ask("PEXPIRETIME", key)),
                             self.admin.ask("DUMP", key), b"ABSTTL"]
                       for key in self.admin.ask("KEYS", "*")}

    def send(self, requests: list[Request]) -> None:
        for request, reply in zip(requests, self.admin.pipeline(requests)):
            expect(not isinstance(reply, resp.Error), "the setup fails:", request, reply)

    def reset(self, scene: list[Step]) -> None:
        """Creates the keys that the steps name, and documents for steps that name no keys."""
        requests = [[b"FLUSHALL"]]
        for step in scene:
            names = {word.removeprefix(step.prefix) for word in step.request}
            if step.row.group == "search" and names & {b"i", b"a"}:
                requests += [[word.replace(b"@@", step.prefix) for word in request]
                             for request in [rows.INDEX, rows.SYNONYMS]
                             + [rows.ALIAS] * (b"a" in names)]
            if "store" in step.row.flags and "keys" not in step.row.flags:
                names |= {b"hash0", b"hash1"}
            requests += [[b"RESTORE", step.prefix + name, *self.values[name]]
                         for name in sorted(names & self.values.keys())]
        self.send(requests)

    def read_data(self) -> Data:
        """Reads at the follower, which has only what the leader has logged."""
        requests = list(rows.READ_REST)
        # Unlike INFO, DBSIZE waits until the follower has caught up.
        keyspace = self.admin.pipeline([("DBSIZE",), ("INFO", "keyspace")])[1]
        for database in re.findall(rb"db(\d+):", keyspace):
            keys = self.admin.pipeline([("SELECT", database), ("KEYS", "*")])[1]
            requests.append([b"SELECT", database])
            for key, kind in zip(keys, self.admin.pipeline([("TYPE", key) for key in keys])):
                requests += [[key if word == b"<key>" else word for word in request]
                             for request in rows.READ_KEY.get(kind, rows.READ_ANY_KEY)]
        requests.append([b"SELECT", b"0"])
        return list(zip(requests, self.admin.pipeline(requests)))

    def play(self, scene: list[Step], context: Context) -> list[Any]:
        """Returns the reply of each step."""
        way, place = context.way, (context.server, context.protocol)
        connection = self.connections.pop(place, None) or Actor(
            self.addresses[context.server], TIMEOUT_S, context.protocol)
        if way == ALONE:
            replies = [connection.ask(*step.prepare(connection)) for step in scene]
        else:
            requests = [step.request if step.is_forbidden(way) else step.prepare(connection)
                        for step in scene]
            connection.send(b"".join(resp.encode(*wrapped) for request in requests
                                     for wrapped in way.wrap(request)))
            replies = [way.receive(connection) for _ in scene]
        if way.version == 0 and scene[0].row.name in rows.CHANGE_CONNECTION:
            connection.close()
        else:
            self.connections[place] = connection
        return replies

    def clean_up(self, scene: list[Step]) -> None:
        self.send(rows.requests(rows.CLEANUPS.get(scene[0].row.name, "")))
