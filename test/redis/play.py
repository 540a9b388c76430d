"""
Plays requests on several connections to one server, and tells what each of them receives. Two
servers are alike if the same lines give the same:

    told(address, '''
        a3 GET k        connection a3 speaks RESP3, and is opened when a line first names it
        b2 SET k $a3    $a3 is the id of that client
        ''')

gives [("a3 GET k", {"a3": [b"_\\r\\n"]}), ...]. Ids of clients are shown as their names.
"""

import re
import shlex

import resp

SILENCE_S = 0.5


class Player:
    def __init__(self, address):
        self.address = address
        self.connections, self.ids = {}, {}
        self.queueing = set()  # connections between MULTI and EXEC
        self.count = 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for connection in self.connections.values():
            connection.close()

    def connection(self, name):
        if name not in self.connections:
            self.connections[name] = resp.Connection(self.address, protocol=int(name[-1]))
            self.ids[name] = self.connections[name].ask("CLIENT", "ID")
        return self.connections[name]

    def named(self, raw, line):
        """
        Two servers give a client different ids, but its name is the same. Lines of MONITOR have no
        time and address.
        """
        raw = re.sub(rb"^\+[\d.]+ \[(\d+) [\d.:]+\]", rb"[\1]", raw)
        if b"redir" in raw or "GETREDIR" in line:
            for name, number in self.ids.items():
                raw = raw.replace(b":%d\r\n" % number, b":<%s>\r\n" % name.encode())
        return raw

    def received(self, name, line, has_asked):
        """
        Everything up to the answer to a PING, which is sent when the request has its reply: in a
        pipeline with it, the PING could be answered before what the request brings about.
        """
        connection = self.connections[name]
        self.count += 1
        mark = b"mark %d" % self.count
        found = []
        try:
            if has_asked:
                found.append(self.named(self.first_reply(connection), line))
            connection.send(resp.encode("PING", mark))
            while True:
                value, raw = connection.take()
                if value == mark or (isinstance(value, list) and mark in value):
                    return found
                found.append(self.named(raw, line))
        except resp.Closed:
            return found + ["closed"]

    @staticmethod
    def first_reply(connection):
        try:
            return connection.receive_raw(SILENCE_S)
        except resp.NoAnswer:  # Some requests have none.
            return b""

    def play(self, line):
        name, *words = shlex.split(line)
        connection = self.connection(name)
        words = [str(self.ids[word[1:]]) if word[:1] == "$" else word for word in words]
        connection.send(resp.encode(*words))
        command = words[0].upper()
        if command in ("MULTI", "EXEC", "DISCARD", "RESET"):
            (self.queueing.add if command == "MULTI" else self.queueing.discard)(name)
        heard = {}
        if name in self.queueing:
            heard[name] = [connection.receive_raw()]
        # The others may hear of what the request has done, so it must have been executed.
        for other in [name] + [other for other in self.connections if other != name]:
            if other not in self.queueing:
                heard[other] = self.received(other, line, other == name)
        for other, found in heard.items():
            if "closed" in found:
                self.connections.pop(other).close()
        return {other: found for other, found in heard.items() if found}


def lines_of(text):
    return [line.strip() for line in text.strip().splitlines() if line.strip()]


def told(address, text):
    with Player(address) as player:
        return [(line, player.play(line)) for line in lines_of(text)]
