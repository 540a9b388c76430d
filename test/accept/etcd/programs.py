"""Builds etcd, and the tests that others have written for it, from Go's modules."""

import contextlib
import json
import os
import shutil
import subprocess

import libraries
from cluster import die_with_parent

HERE = os.path.dirname(os.path.abspath(__file__))
ETCD = "v3.7.4"


def source(name):
    with open(os.path.join(HERE, name), encoding="utf-8") as file:
        return file.read()


def newest(env, name):
    """The path of the program `server` or `etcdctl`."""
    libraries.need("go")
    module = "go.etcd.io/etcd/%s/v3" % name
    project = libraries.Project(env, module + ETCD)
    if not os.path.exists(project.path(name)):
        project.write("go.mod", "module main\n")
        project.fetch("go", "get", module + "@" + ETCD)
        project.compile("go", "build", "-buildvcs=false", "-o", name, module)
    return project.path(name)


@contextlib.contextmanager
def running_etcd(env):
    """Starts an etcd of one member, and gives its address for clients."""
    address, peer = "127.0.0.1:%d" % env.ports.take(), "http://127.0.0.1:%d" % env.ports.take()
    url = "http://" + address
    with subprocess.Popen(
            [newest(env, "server"), "--data-dir", os.path.join(env.folder, "etcd"),
             "--listen-client-urls", url, "--advertise-client-urls", url,
             "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
             "--initial-cluster", "default=" + peer], stderr=subprocess.DEVNULL,
            preexec_fn=die_with_parent) as process:
        try:
            yield address
        finally:
            process.kill()


class Suite(libraries.Project):
    """A copy of a module with its tests, which get their servers from servers.go."""

    def __init__(self, env, module):
        libraries.need("go")
        super().__init__(env, module)
        self.folder = os.path.realpath(self.folder)
        self.binary = env.binary
        self.fetch("go", "mod", "download", module)
        if not os.path.exists(self.path("go.mod")):
            found = subprocess.check_output(["go", "mod", "download", "-json", module],
                                            cwd=self.folder)
            shutil.copytree(json.loads(found)["Dir"], self.folder, dirs_exist_ok=True)
            self.compile("chmod", "-R", "u+w", ".")
        os.makedirs(self.path("kvapp/servers"), exist_ok=True)
        self.write("kvapp/servers/servers.go", source("servers.go"))

    def build(self, package, *options):
        program = self.path(os.path.basename(package) + ".test")
        self.compile("go", "test", "-c", "-mod=mod", "-vet=off", "-buildvcs=false", "-o", program,
                     *options, "./" + package)
        self.write(program + ".log", "")
        return program

    def tests(self, package, program):
        return subprocess.check_output([program, "-test.list=^Test"], cwd=self.path(package),
                                       text=True).split()

    def verdicts(self, package, program, *options):
        """Runs tests. Returns "pass", "fail" or "skip" for each, and the end of its output. A
        subtest is listed, too, if it fails."""
        done = subprocess.run(
            ["go", "tool", "test2json", program, "-test.v=test2json", "-test.timeout=30m",
             "-test.parallel=4", *options], cwd=self.path(package), capture_output=True,
            check=False, env=dict(os.environ, KVAPP=self.binary))
        verdicts, outputs = {}, {}
        for event in map(json.loads, done.stdout.splitlines()):
            name = event.get("Test", "")
            outputs.setdefault(name, []).append(event.get("Output", ""))
            if name and event["Action"] in ("run", "pass", "fail", "skip"):
                verdicts[name] = event["Action"].replace("run", "fail")  # unless it ends
        with open(program + ".log", "ab") as log:
            log.write(done.stdout)
        return {name: (verdict, "".join(outputs[name])[-1500:])
                for name, verdict in verdicts.items() if "/" not in name or verdict == "fail"}


def having(verdicts, wanted):
    """The names of the tests with this verdict, without subtests."""
    return [name for name, (verdict, _) in verdicts.items()
            if verdict == wanted and "/" not in name]


def count(verdicts):
    return "%d pass, %d fail, %d are skipped" % tuple(
        len(having(verdicts, verdict)) for verdict in ("pass", "fail", "skip"))
