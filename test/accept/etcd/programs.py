"""Builds etcd, and the tests that others have written for it, from Go's modules."""

import json
import os
import shutil
import subprocess

import libraries

HERE = os.path.dirname(os.path.abspath(__file__))
ETCD = "v3.7.4"


def source(name):
    with open(os.path.join(HERE, name), encoding="utf-8") as file:
        return file.read()


def newest(env, name):
    """The path of the program `server` or `etcdctl`."""
    libraries.need(["go", "version"], (1, 21))
    module = "go.etcd.io/etcd/%s/v3" % name
    project = libraries.Project(env, module + ETCD)
    if not os.path.exists(project.path(name)):
        project.write("go.mod", "module main\n")
        project.fetch("go", "get", module + "@" + ETCD)
        project.compile("go", "build", "-buildvcs=false", "-o", name, module)
    return project.path(name)


class Suite(libraries.Project):
    """A copy of a module with its tests, which get their servers from servers.go."""

    def __init__(self, env, module):
        libraries.need(["go", "version"], (1, 21))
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
        return program

    def verdicts(self, package, program, *options):
        """Runs tests. Returns "pass", "fail" or "skip" for each, and the end of its output."""
        done = subprocess.run(
            ["go", "tool", "test2json", program, "-test.v=test2json", "-test.timeout=30m",
             "-test.parallel=4", *options], cwd=self.path(package), capture_output=True,
            check=False, env=dict(os.environ, KVAPP=self.binary))
        verdicts, outputs = {}, {}
        for event in map(json.loads, done.stdout.splitlines()):
            name = event.get("Test", "")
            outputs.setdefault(name.split("/")[0], []).append(event.get("Output", ""))
            if name and "/" not in name and event["Action"] in ("run", "pass", "fail", "skip"):
                verdicts[name] = event["Action"].replace("run", "fail")  # unless it ends
        with open(program + ".log", "wb") as log:
            log.write(done.stdout)
        return {name: (verdict, "".join(outputs[name])[-1500:])
                for name, verdict in verdicts.items()}


def count(verdicts):
    kinds = [verdict for verdict, _ in verdicts.values()]
    return "%d pass, %d fail, %d are skipped" % tuple(map(kinds.count, ("pass", "fail", "skip")))
