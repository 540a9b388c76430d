"""Runs a test program in network and mount namespaces of its own."""

import fcntl
import os
import shutil
import socket
import struct
import subprocess
import sys

from tap import Skip

INSIDE = "KVAPP_TEST_IN_NAMESPACE"
SIOCSIFFLAGS = 0x8914
SIOCSIFADDR = 0x8916
UP_AND_RUNNING = 0x41


def enter_namespaces():
    """Starts this program again in namespaces of its own, if the system lets it."""
    if INSIDE in os.environ:
        with socket.socket() as any_socket:
            fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack("16sH14x", b"lo", UP_AND_RUNNING))
    if INSIDE in os.environ or shutil.which("unshare") is None:
        return
    command = ["unshare", "--mount", "--net"] + (["--map-root-user"] if os.geteuid() else [])
    if subprocess.run(command + ["true"], check=False, capture_output=True).returncode == 0:
        os.environ[INSIDE] = "yes"
        os.execvp(command[0], command + [sys.executable] + sys.argv)


def need_namespaces():
    if INSIDE not in os.environ:
        raise Skip("network namespaces are forbidden here")


def add_address(number, address):
    """Gives the loopback interface one more address."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
        fcntl.ioctl(any_socket, SIOCSIFADDR,
                    struct.pack("16sHH4s8x", b"lo:%d" % number, socket.AF_INET, 0,
                                socket.inet_aton(address)))
