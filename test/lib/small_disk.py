"""
Small file systems for the directories of servers, which a test fills up and gives room again.

    with small_disks(cluster):
        cluster.start()
        fill(server)
        make_room(server)
"""

import contextlib
import errno
import os
import subprocess
from collections.abc import Iterator

from cluster import Cluster, Server
from tap import Skip, expect, expect_equal

DISK_MIB = 64


@contextlib.contextmanager
def small_disk(folder, mib=DISK_MIB):
    """A new folder that is a file system of this size."""
    os.makedirs(folder)
    done = subprocess.run(
        ["mount", "-t", "tmpfs", "-o", "size=%dM" % mib, "kvapp-test", folder],
        capture_output=True, check=False)
    if done.returncode != 0:
        raise Skip("no file system can be mounted: %s" % done.stderr.decode().strip())
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", folder], check=False)


@contextlib.contextmanager
def small_disks(cluster):
    """The cluster's directories as such file systems."""
    with contextlib.ExitStack() as mounted:
        for server in cluster.servers:
            mounted.enter_context(small_disk(server.data))
        try:
            yield
        finally:
            for server in cluster.running:
                server.kill()  # It may be making a segment, and would miss its directory.


@contextlib.contextmanager
def volume(path: str, mib: int = 1024) -> Iterator[None]:
    """
    A new directory that is an ext4 file system. Unlike a small disk, it can be frozen, and its
    files do not count toward the memory limit of a control group.
    """
    done = subprocess.run(
        f"mkdir {path} && truncate -s {mib}M {path}.img && mkfs.ext4 -q -m 0 {path}.img && "
        f"mount -o loop {path}.img {path}", shell=True, capture_output=True, check=False)
    if done.returncode != 0:
        raise Skip("no volume can be mounted: %s" % done.stderr.decode().strip())
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", path], check=False)


@contextlib.contextmanager
def hidden(path: str) -> Iterator[None]:
    """Covers a volume with an empty file system, as if it were not mounted."""
    subprocess.run(["mount", "-t", "tmpfs", "none", path], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)


@contextlib.contextmanager
def own_volumes(cluster: Cluster) -> Iterator[None]:
    """Gives each server of a cluster that has not started a volume that `frozen` can stall."""
    with contextlib.ExitStack() as mounted:
        for server in cluster.servers:
            mounted.enter_context(volume(server.data))
        yield


@contextlib.contextmanager
def frozen(server: Server) -> Iterator[None]:
    """The shell thaws the volume when its input closes, even if this test is killed."""
    path = server.data
    # Given a plain directory, fsfreeze would freeze the file system that contains it, such as /.
    expect(os.path.ismount(path), f"{path} is a volume")
    with subprocess.Popen(f"fsfreeze -f {path} && echo && read line; fsfreeze -u {path}",
                          shell=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          start_new_session=True) as freezer:
        expect(freezer.stdout.readline(), "the volume is frozen")
        yield


def ballast(server):
    return os.path.join(server.data, "ballast")


def fill(server):
    """Takes all the space that is left."""
    with open(ballast(server), "ab") as file:
        for size in 1 << 20, 4096:
            try:
                while True:
                    os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, size)
            except OSError as error:
                expect_equal(error.errno, errno.ENOSPC, "the error")


def make_room(server):
    os.remove(ballast(server))
