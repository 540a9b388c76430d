"""A server keeps the graphs of its vector indexes in files, which are only a cache."""

import os
import pathlib
import random
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import resp
import small_disk
from cluster import Environment, Server
from indexes import succeed
from tap import case, expect, expect_equal, run, wait_until

COUNT = 1000
LOADED = "loaded the graph of a vector index"  # Only --verbose logs the same line twice.


def vector(number: int) -> bytes:
    generator = random.Random(number)
    return struct.pack("<4f", *(generator.random() for _ in range(4)))


def connect(server: Server) -> resp.Connection:
    return resp.Connection(server.client_address, timeout=30)


def graphs(server: Server) -> list[pathlib.Path]:
    return sorted(pathlib.Path(server.data).glob("graph-*"))


def create(server: Server, index: str = "i") -> None:
    with connect(server) as client:
        client.pipeline([("HSET", f"k{i}", "v", vector(i)) for i in range(COUNT)])
        succeed(client, f"FT.CREATE {index} SCHEMA v VECTOR HNSW 12 TYPE FLOAT32 DIM 4 "
                        "DISTANCE_METRIC L2 M 8 EF_CONSTRUCTION 24 EF_RUNTIME 32")


def expect_searchable(server: Server, offset: int = 0) -> None:
    """The first keys must have the vectors from `offset` on."""
    def is_linked() -> bool:
        info = client.ask("FT.INFO", "i")
        return not isinstance(info, resp.Error) and int(info[info.index(b"indexing") + 1]) == 0

    with connect(server) as client:
        wait_until(is_linked, 30, "all vectors are linked")
        for key in range(20):
            expect_equal(client.ask("FT.SEARCH", "i", "*=>[KNN 1 @v $q]", "NOCONTENT", "PARAMS", 2,
                                    "q", vector(offset + key), "DIALECT", 2), [1, b"k%d" % key])


def wait_saved(server: Server, count: int = 1) -> None:
    wait_until(lambda: len(graphs(server)) == count, 30, f"there are {count} graph files")


def wait_logged(server: Server, text: str, count: int = 1) -> None:
    wait_until(lambda: server.log().count(text) >= count, 30, f"the log says {text!r}")


@case(timeout=60)
def a_graph_survives_a_crash_and_a_change_of_the_schema(env: Environment) -> None:
    server = env.cluster(size=1, arguments=["--verbose"]).wait_settled()
    create(server)
    wait_saved(server)
    connect(server).pipeline([("HSET", f"k{i}", "v", vector(COUNT + i)) for i in range(20)])
    server.kill()
    inspection = env.run("inspect", server.data)
    expect(inspection.returncode == 0 and b"graph-" not in inspection.stdout,
           "inspect has no remark on the file", inspection)
    server.start()
    wait_logged(server, LOADED)
    expect_searchable(server, COUNT)
    succeed(connect(server), "FT.ALTER i SCHEMA ADD n NUMERIC")
    expect_searchable(server, COUNT)
    server.kill()
    server.start()
    wait_logged(server, LOADED, 2)
    expect_searchable(server, COUNT)


@case(timeout=60)
def a_graph_survives_the_installation_of_a_snapshot(env: Environment) -> None:
    cluster = env.cluster(arguments=["--verbose", "--snapshot-entries", "20",
                                     "--undo-retention", "0"])
    leader = cluster.wait_settled()
    follower = cluster.followers()[0]
    create(leader)
    wait_saved(follower)
    follower.kill()
    first = min(pathlib.Path(leader.data).glob("log-*"))
    with connect(leader) as client:
        while first.exists():
            client.ask("SET", "filler", bytes(100_000))
    follower.start()
    cluster.wait_equal()
    expect_searchable(follower)
    wait_until(lambda: LOADED in follower.log().partition("is sending a snapshot")[2], 30,
               "the graph is loaded after the snapshot")


@case(timeout=60)
def a_damaged_file_is_replaced(env: Environment) -> None:
    server = env.cluster(size=1).wait_settled()
    create(server)
    wait_saved(server)
    server.kill()
    path = graphs(server)[0]
    damaged = bytearray(path.read_bytes())
    damaged[-100] ^= 1
    path.write_bytes(damaged)
    path.with_name("graph.tmp").write_bytes(b"unfinished")
    server.start()
    wait_logged(server, "the vectors are linked again")
    expect_searchable(server)
    wait_until(lambda: path.read_bytes() != damaged, 30, "the file is replaced")


@case(timeout=60)
def a_failed_save_is_only_a_warning(env: Environment) -> None:
    server = env.cluster(size=1).wait_settled()
    obstacle = pathlib.Path(server.data, "graph.tmp")
    obstacle.mkdir()
    create(server)
    wait_logged(server, "cannot save the graph")
    expect_searchable(server)
    obstacle.rmdir()


@case(timeout=60)
def the_file_of_a_dropped_index_is_removed_even_after_a_restart(env: Environment) -> None:
    server = env.cluster(size=1).wait_settled()
    create(server)
    wait_saved(server)
    kept = graphs(server)
    create(server, "dropped")
    wait_saved(server, 2)
    succeed(connect(server), "FT.DROPINDEX dropped")
    server.kill()
    server.start()
    wait_saved(server)
    expect_equal(graphs(server), kept)


@case(timeout=60)
def graph_files_give_way_before_the_disk_is_full(env: Environment) -> None:
    cluster = env.cluster(size=1, start=False)
    with small_disk.small_disks(cluster):
        cluster.start()
        server = cluster.wait_settled()
        create(server)
        wait_saved(server)
        space = os.statvfs(server.data)
        pathlib.Path(small_disk.ballast(server)).write_bytes(
            bytes(space.f_bavail * space.f_frsize - (12 << 20)))
        wait_saved(server, 0)
        expect_searchable(server)
        small_disk.make_room(server)
        wait_saved(server)


if __name__ == "__main__":
    run()
