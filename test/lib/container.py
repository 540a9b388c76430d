"""
Containers of an image that `./dev image` has made, run by crun as Docker runs them: an ordinary
user, who has no rights outside either, a read-only root, Docker's default rules for system calls,
and a control group that limits the memory where this machine allows one.
"""

import contextlib
import gzip
import io
import json
import os
import signal
import subprocess
import tarfile

from cluster import die_with_parent
from tap import Skip, expect_equal, wait_until

USER = 31999  # outside the container; no one on this machine
MEMORY = "/sys/fs/cgroup/memory"  # of version 1
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}

# What Docker's default profile refuses to a container without more rights, with EPERM. It allows
# the rest. Of these, io_uring concerns kvapp.
REFUSED = """
    io_uring_setup io_uring_enter io_uring_register acct add_key bpf delete_module fanotify_init
    finit_module fsconfig fsmount fsopen fspick init_module ioperm iopl kcmp kexec_file_load
    kexec_load keyctl lookup_dcookie mbind mount mount_setattr move_mount move_pages
    name_to_handle_at nfsservctl open_by_handle_at open_tree perf_event_open pivot_root quotactl
    quotactl_fd reboot request_key set_mempolicy setns settimeofday swapoff swapon syslog
    umount2 unshare userfaultfd vhangup""".split()
# What Linux has got since 5.4, the oldest one that must do. Docker, too, hides clone3.
UNKNOWN = """clone3 close_range epoll_pwait2 faccessat2 futex_waitv openat2 pidfd_getfd
    process_madvise""".split()
EPERM, ENOSYS = 1, 38


def run(*words, **options):
    return subprocess.run(words, check=False, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, **options)


class Image:
    """One processor's image in the archive."""

    def __init__(self, path, processor):
        with tarfile.open(path) as archive:
            files = {entry.name: archive.extractfile(entry).read()
                     for entry in archive if entry.isfile()}

        def load(descriptor):
            return files["blobs/" + descriptor["digest"].replace(":", "/")]

        index = json.loads(load(json.loads(files["index.json"])["manifests"][0]))
        found = [entry for entry in index["manifests"]
                 if entry["platform"]["architecture"] == ARCHITECTURES[processor]]
        expect_equal(len(found), 1, "images for " + processor)
        manifest = json.loads(load(found[0]))
        self.config = json.loads(load(manifest["config"]))["config"]
        self.layers = [gzip.decompress(load(layer)) for layer in manifest["layers"]]

    def unpack(self, folder):
        for layer in self.layers:
            with tarfile.open(fileobj=io.BytesIO(layer)) as archive:
                archive.extractall(folder)


def namespaces(shares_network):
    kinds = ["pid", "ipc", "uts", "mount", "user"] + ([] if shares_network else ["network"])
    return [{"type": kind} for kind in kinds]


def mount(kind, source, path, *options):
    return {"destination": path, "type": kind, "source": source,
            "options": ["nosuid", "noexec", "nodev"] + list(options)}


def specification(image, folder, words, environment, shares_network):
    """What Docker asks a runtime for, when somebody types `docker run --read-only`."""
    user, group = (int(number) for number in image.config["User"].split(":"))
    variables = dict(entry.split("=", 1) for entry in image.config["Env"])
    variables.update(environment)
    return {
        "ociVersion": "1.0.0",
        "process": {
            "args": image.config["Entrypoint"] + (list(words) or image.config["Cmd"]),
            "env": ["%s=%s" % pair for pair in variables.items()],
            "cwd": image.config["WorkingDir"],
            "user": {"uid": user, "gid": group},
            "capabilities": {},
            "noNewPrivileges": True,
        },
        "root": {"path": os.path.join(folder, "root"), "readonly": True},
        "mounts": [
            mount("proc", "proc", "/proc"),
            {"destination": "/dev", "type": "tmpfs", "source": "tmpfs",
             "options": ["nosuid", "mode=755", "size=65536k"]},
            # Only who has made a network may mount its view of the system.
            mount("none", "/sys", "/sys", "rbind", "ro") if shares_network
            else mount("sysfs", "sysfs", "/sys", "ro"),
            mount("cgroup", "cgroup", "/sys/fs/cgroup", "ro"),
            mount("none", os.path.join(folder, "data"), "/data", "rbind", "rw"),
            *([mount("none", os.path.join(folder, "etc"), "/etc/kvapp", "rbind", "rw")]
              if os.path.isdir(os.path.join(folder, "etc")) else []),
        ],
        "linux": {
            "namespaces": namespaces(shares_network),
            "uidMappings": [{"containerID": user, "hostID": USER, "size": 1}],
            "gidMappings": [{"containerID": group, "hostID": USER, "size": 1}],
            "seccomp": {"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [
                {"names": REFUSED, "action": "SCMP_ACT_ERRNO", "errnoRet": EPERM},
                {"names": UNKNOWN, "action": "SCMP_ACT_ERRNO", "errnoRet": ENOSYS}]},
        },
    }


def make_group(name, size):
    """A control group with a limit of its memory, or None where none can be made."""
    path = os.path.join(MEMORY, name)
    try:
        os.mkdir(path)
        with open(os.path.join(path, "memory.limit_in_bytes"), "w", encoding="ascii") as file:
            file.write(str(size))
    except OSError:
        with contextlib.suppress(OSError):
            os.rmdir(path)
        return None
    return path


class Container:
    """A server in a container. Its data stay when it is started again."""

    def __init__(self, env, image, name="kv", memory=None, shares_network=False, **environment):
        if os.geteuid() != 0:
            raise Skip("only root can start programs as another user")
        self.folder = os.path.join(env.folder, name)
        self.name = "kvapp-test-%d-%s" % (os.getpid(), name)
        self.image, self.environment = image, environment
        self.shares_network = shares_network
        self.process = None
        self.group = None if memory is None else make_group(self.name, memory)
        image.unpack(os.path.join(self.folder, "root"))
        for part in ("data", "state"):
            os.mkdir(os.path.join(self.folder, part))
            os.chown(os.path.join(self.folder, part), USER, USER)
        os.chmod(env.folder, 0o755)

    def install_configuration(self, path):
        """Puts the file at /etc/kvapp/kvapp.conf, in a volume, as `kvapp init` advises."""
        os.mkdir(os.path.join(self.folder, "root", "etc", "kvapp"))
        volume = os.path.join(self.folder, "etc")
        run("install", "-d", "-o", str(USER), volume)
        run("install", "-o", str(USER), "-m", "600", path, os.path.join(volume, "kvapp.conf"))

    def command(self, *words):
        """crun of Debian 12 runs nowhere where both versions of control groups are mounted."""
        enter = 'echo $$ >"%s/cgroup.procs"; ' % self.group if self.group else ""
        return ["unshare", "--mount", "sh", "-c",
                enter + 'umount /sys/fs/cgroup/unified 2>/dev/null; exec "$@"', "sh",
                "setpriv", "--reuid", str(USER), "--regid", str(USER), "--clear-groups",
                "env", "XDG_RUNTIME_DIR=" + os.path.join(self.folder, "state"),
                "crun", "--cgroup-manager=disabled", "--root",
                os.path.join(self.folder, "state", "crun")] + list(words)

    def start(self, *words):
        with open(os.path.join(self.folder, "config.json"), "w", encoding="utf-8") as file:
            json.dump(specification(self.image, self.folder, words, self.environment,
                                    self.shares_network), file)
        with open(os.path.join(self.folder, "log"), "ab") as log:
            self.process = subprocess.Popen(
                self.command("run", "--bundle", self.folder, self.name), stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, preexec_fn=die_with_parent)
        return self

    def log(self):
        with open(os.path.join(self.folder, "log"), encoding="utf-8", errors="replace") as file:
            return file.read()

    def first_process(self) -> int:
        return int(json.loads(run(*self.command("state", self.name)).stdout)["pid"])

    def exec_command(self, *words: str) -> list[str]:
        return list(self.command("exec", "--user", self.image.config["User"], self.name, *words))

    def run(self, *words, stdin=b"", timeout=60):
        """As `docker exec`: (exit status, output)."""
        done = subprocess.run(self.exec_command(*words), input=stdin, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=timeout)
        return done.returncode, done.stdout.decode("utf-8", "replace")

    def wait_for(self, *words, timeout=20):
        """Until the command succeeds."""
        def succeeds():
            expect_equal(self.process.poll(), None, "the end of: " + self.log()[-2000:])
            return self.run(*words)[0] == 0
        wait_until(succeeds, timeout, "%s in %s" % (" ".join(words), self.name))

    def stop(self, timeout=10):
        """As `docker stop`; gives the exit status."""
        run(*self.command("kill", self.name, "TERM"))
        return self.process.wait(timeout)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process is not None and self.process.poll() is None:
            run(*self.command("kill", self.name, "KILL"))
            self.process.send_signal(signal.SIGTERM)
            self.process.wait(10)
        if self.group:
            wait_until(lambda: not os.path.exists(self.group) or self.leave(), 5, "an empty group")

    def leave(self):
        with contextlib.suppress(OSError):
            os.rmdir(self.group)
        return not os.path.exists(self.group)
