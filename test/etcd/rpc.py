"""
A client of etcd's API by Debian's grpcio. A message is a dict from field numbers to numbers, bytes,
messages or lists of these. What comes back is a Message.
"""

import functools
import os
import queue

os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"  # Tests fork only to start programs.

import grpc

TIMEOUT_S = 60
SERVICES = {"Lock": "v3lockpb.Lock", "Election": "v3electionpb.Election"}


def varint(number):
    number &= 2**64 - 1
    out = bytearray()
    while number >= 0x80:
        out.append(number & 0x7f | 0x80)
        number >>= 7
    return bytes(out) + bytes([number])


def encode(message):
    parts = []
    for field, values in message.items():
        for value in values if isinstance(values, list) else [values]:
            if isinstance(value, int):
                parts += [varint(field << 3), varint(value)]
            else:
                value = encode(value) if isinstance(value, dict) else value
                parts += [varint(field << 3 | 2), varint(len(value)), value]
    return b"".join(parts)


class Message:
    def __init__(self, data):
        self.fields = {}
        self.data, self.at = data, 0
        while self.at < len(data):
            tag, value = self.read_varint(), self.read_varint()
            if tag & 7 == 2:
                value, self.at = data[self.at:self.at + value], self.at + value
            self.fields.setdefault(tag >> 3, []).append(value)

    def read_varint(self):
        number, shift = 0, 0
        while True:
            byte = self.data[self.at]
            self.at += 1
            number |= (byte & 0x7f) << shift
            shift += 7
            if byte < 0x80:
                return number - 2**64 if number >= 2**63 else number

    def number(self, field):
        return self.fields.get(field, [0])[-1]

    def bytes(self, field):
        return self.fields.get(field, [b""])[-1]

    def part(self, field):
        return Message(self.bytes(field))

    def parts(self, field):
        return [Message(data) for data in self.fields.get(field, [])]

    @property
    def revision(self):
        return self.part(1).number(3)


def path_of(method):
    service, name = method.split("/")
    return "/%s/%s" % (SERVICES.get(service, "etcdserverpb." + service), name)


def prefix(key):
    """The fields `key` and `range_end` of all keys that begin so."""
    return {1: key, 2: key[:-1] + bytes([key[-1] + 1])}


class Stream:
    """A call with messages in both directions."""

    def __init__(self, channel, method, metadata):
        self.requests = queue.SimpleQueue()
        self.call = channel.stream_stream(path_of(method), encode, Message)(
            iter(self.requests.get, None), timeout=10 * TIMEOUT_S, metadata=metadata)

    def send(self, message):
        self.requests.put(message)

    def receive(self):
        return next(self.call)

    def ask(self, message):
        self.send(message)
        return self.receive()


@functools.cache
def keep_grpc_running() -> grpc.Channel:
    """
    gRPC stops its threads after its last channel is closed, and a fork at that moment can abort the
    process. This channel stays open, and never connects.
    """
    return grpc.insecure_channel("127.0.0.1:1")


class Client:
    def __init__(self, server, compression=None):
        keep_grpc_running()
        self.channel = grpc.insecure_channel(server.client_address, [
            ("grpc.enable_http_proxy", 0), ("grpc.max_receive_message_length", -1),
            ("grpc.use_local_subchannel_pool", 1), ("grpc.http2.bdp_probe", 0)], compression)

    def begin(self, method, message):
        """Returns a future."""
        return self.channel.unary_unary(path_of(method), encode, Message).future(
            message, timeout=TIMEOUT_S, wait_for_ready=True)

    def call(self, method, message):
        return self.begin(method, message).result()

    def stream(self, method, message=None, metadata=()):
        stream = Stream(self.channel, method, metadata)
        if message is not None:  # the only one
            stream.send(message)
            stream.send(None)
        return stream

    def put(self, key, value, lease=0):
        return self.call("KV/Put", {1: key, 2: value, 3: lease}).revision

    def grant(self, seconds):
        return self.call("Lease/LeaseGrant", {1: seconds}).number(2)


def error_of(function, *arguments):
    """The code's name and the text of the error with which the function ends; None: it returns."""
    try:
        function(*arguments)
    except grpc.RpcError as error:
        return error.code().name, error.details()  # pylint: disable=no-member
    return None
