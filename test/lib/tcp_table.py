"""The kernel's table of IPv4 TCP sockets, which shows what a server cannot report itself."""

from typing import NamedTuple

ESTABLISHED = "01"


class Socket(NamedTuple):
    """One end of an established connection."""
    local_port: int
    remote_port: int
    send_queue: int  # bytes that the other end has not acknowledged


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])


def established() -> list[Socket]:
    with open("/proc/net/tcp", encoding="ascii") as table:
        rows = [line.split() for line in table]
    return [Socket(int(local.partition(":")[2], 16), int(remote.partition(":")[2], 16),
                   int(queues.partition(":")[0], 16))
            for _, local, remote, state, queues, *_ in rows if state == ESTABLISHED]


def has_client(address: str) -> bool:
    """Whether a client still has an established connection to the server at this address."""
    return any(socket.remote_port == port_of(address) for socket in established())


def bytes_queued_by(address: str) -> int:
    """The bytes in the send queues of the server at this address."""
    return sum(socket.send_queue for socket in established()
               if socket.local_port == port_of(address))
