"""A Debian of its own in a folder, to build in it and to run its systemd. Only root can do it."""

import os
import re
import shutil
import subprocess
import tempfile

from cluster import die_with_parent
from namespaces import in_network
from tap import expect_equal, wait_until


def call(*words, status=0, **options):
    options.setdefault("env", {name: value for name, value in os.environ.items()
                               if not name.startswith("KVAPP_")})
    done = subprocess.run(words, check=False, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, timeout=3000, **options)
    text = done.stdout.decode("utf-8", "replace")
    expect_equal(done.returncode, status, "status of %s: %s" % (" ".join(words), text[-3000:]))
    return text


def mirror():
    """The mirror that this machine's apt uses."""
    return call("apt-get", "indextargets", "--format", "$(REPO_URI)", "Created-By: Packages",
                "Origin: Debian").split("\n")[0]


def bootstrap(folder, suite, packages):
    call("unshare", "--mount", "debootstrap", "--variant=minbase",
         "--include=" + ",".join(sorted(packages)), suite, folder, mirror())


def needs_of(package):
    """The names of the packages on which a package file depends."""
    fields = call("dpkg-deb", "--field", package, "Depends")
    return {re.match(r"[\w.+-]+", entry.strip()).group(0) for entry in fields.split(",")}


# Its own processes, mounts, network and control group: all of it ends with the first process.
BOOT = """
set -e
echo $$ >"$1/cgroup.procs"
exec unshare --mount --pid --fork --kill-child --uts --ipc --cgroup --net bash -ec '
    ip link set lo up
    mount --bind "$0" "$0"
    cd "$0"
    mount -t proc proc proc
    mount -t sysfs sysfs sys
    mount -t cgroup2 cgroup2 sys/fs/cgroup
    for folder in run tmp dev; do mount -t tmpfs tmpfs $folder; done
    for name in null zero full random urandom tty; do
        touch dev/$name
        mount --bind /dev/$name dev/$name
    done
    mkdir dev/shm dev/pts
    mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
    ln -s pts/ptmx dev/ptmx
    pivot_root . .
    umount --lazy .
    cd /
    exec env container=kvapp-test /lib/systemd/systemd --unit=multi-user.target' "$0"
"""


class Debian:
    """The system in a folder, whose systemd runs."""

    def __init__(self, folder):
        self.folder = folder
        groups = call("findmnt", "--noheadings", "--types", "cgroup2", "--output", "TARGET")
        self.group = tempfile.mkdtemp(prefix="kvapp-test-", dir=groups.split()[0])
        self.process = subprocess.Popen(["bash", "-c", BOOT, self.folder, self.group],
                                        stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                        stderr=subprocess.DEVNULL, preexec_fn=die_with_parent)
        try:
            wait_until(lambda: subprocess.run(
                self.command("systemctl", "is-active", "basic.target"), capture_output=True,
                check=False).returncode == 0, 60, "its systemd runs")
        except BaseException:
            self.stop()
            raise

    def stop(self):
        self.process.kill()
        self.process.wait()
        call("sh", "-c", 'while grep -q . $(find "$0" -name cgroup.procs); do sleep 0.1; done; '
                         'find "$0" -depth -type d -exec rmdir {} +', self.group)

    def first_process(self):
        return subprocess.run(["pgrep", "--parent", str(self.process.pid)], capture_output=True,
                              check=False).stdout.decode().strip() or "0"

    def command(self, *words):
        return ["nsenter", "--target", self.first_process(), "--all", "--root", "--wdns=/", *words]

    def network(self):
        return in_network(int(self.first_process()))

    def run(self, *words, **options):
        return call(*self.command(*words), **options).strip()

    def install(self, *paths):
        for path in paths:
            shutil.copy(path, os.path.join(self.folder, "root"))
        return self.run("dpkg", "--install",
                        *("/root/" + os.path.basename(path) for path in paths))

    def has(self, name):
        return os.path.exists(self.folder + name)

    def write(self, name, text):
        os.makedirs(os.path.dirname(self.folder + name), exist_ok=True)
        with open(self.folder + name, "w", encoding="utf-8") as file:
            file.write(text)


def with_version(folder, path, version, change=None):
    """The same package with another version. `change` gets the folder with its files."""
    unpacked = os.path.join(folder, "unpacked-" + version)
    call("dpkg-deb", "--raw-extract", path, unpacked)
    control = os.path.join(unpacked, "DEBIAN", "control")
    with open(control, encoding="utf-8") as file:
        text = file.read()
    with open(control, "w", encoding="utf-8") as file:
        file.write(re.sub(r"(?m)^Version: .*$", "Version: " + version, text))
    if change:
        change(unpacked)
    result = os.path.join(folder, "kvapp_%s_all.deb" % version)
    call("dpkg-deb", "--root-owner-group", "--build", unpacked, result)
    return result
