"""Runs the chart's containers as processes in private network namespaces, with a name server."""

import contextlib
import json
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from certificates import Authority
from cluster import Environment, die_with_parent, environment_of
from tap import Skip, expect_equal, wait_until

import yaml

import chart

GENERATED = "kvapp-password"  # the secret that the chart creates
FOUNDING = "kvapp-founding"  # and its ConfigMap
NETWORK, GATEWAY = "10.77.%d.%d", "10.77.0.1"
NAMESPACE = "default"
# How long after its start a pod's name can be resolved.
NAME_DELAY = 0.3


# ---- the network ----

def enter_namespaces():
    """Starts this program again, in a network and with mounts of its own."""
    if os.environ.pop("PODS_INSIDE", None):
        return
    user = [] if os.geteuid() == 0 else ["--map-root-user"]
    os.environ["PODS_INSIDE"] = "1"
    os.execvp("unshare", ["unshare", "--net", "--mount"] + user + [sys.executable] + sys.argv)


def run_ip(*words):
    subprocess.run(["ip"] + [str(word) for word in words], check=True, capture_output=True)


def make_network():
    """A bridge for the pods, and a resolv.conf that names this program."""
    resolver, path = os.path.realpath("/etc/resolv.conf"), "/run/pods.conf"
    subprocess.run(["mount", "-t", "tmpfs", "none", "/run"], check=True)
    os.makedirs("/run/netns")
    with open(path, "w", encoding="ascii") as file:
        file.write("nameserver %s\noptions timeout:1\n" % GATEWAY)
    if not os.path.exists(resolver):
        os.makedirs(os.path.dirname(resolver), exist_ok=True)
        with open(resolver, "w", encoding="ascii"):
            pass
    subprocess.run(["mount", "--bind", path, resolver], check=True)
    run_ip("link", "set", "lo", "up")
    # Without an address of its own, the bridge would take that of a pod, and lose it with the pod.
    run_ip("link", "add", "pods", "address", "02:00:00:00:00:01", "type", "bridge")
    run_ip("address", "add", GATEWAY + "/16", "dev", "pods")
    run_ip("link", "set", "pods", "up")


class NameServer(threading.Thread):
    """Answers with the address of a name, or that there is none."""

    def __init__(self):
        super().__init__(daemon=True)
        self.addresses = {}
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((GATEWAY, 53))

    @staticmethod
    def name_of(question):
        labels, at = [], 0
        while question[at] != 0:
            labels.append(question[at + 1:at + 1 + question[at]].decode())
            at += 1 + question[at]
        return ".".join(labels), struct.unpack("!H", question[at + 1:at + 3])[0], at + 5

    def run(self):
        while True:
            query, sender = self.socket.recvfrom(512)
            name, kind, size = self.name_of(query[12:])
            address = self.addresses.get(name)
            answer = b""
            if address is not None and kind == 1:
                answer = b"\xc0\x0c" + struct.pack("!HHIH", 1, 1, 0, 4) + socket.inet_aton(address)
            flags = 0x8580 if address is not None else 0x8583
            self.socket.sendto(query[:2] + struct.pack("!HHHHH", flags, 1, 1 if answer else 0, 0, 0)
                               + query[12:12 + size] + answer, sender)


def start_network() -> None:
    with contextlib.suppress(Skip):
        chart.find_helm()  # A download needs the real network.
    enter_namespaces()
    make_network()
    NameServer.the_one = NameServer()
    NameServer.the_one.start()


# ---- pods ----

def plain_servers():
    """The pod of the servers in deploy/kubernetes.yaml, with the chart's generated secret."""
    with open(chart.MANIFESTS, encoding="utf-8") as file:
        pod = chart.pod_of(chart.find(yaml.safe_load_all(
            file.read().replace("/data/password", "/users/password")), "StatefulSet"))
    pod["spec"]["volumes"] = [{"name": "users", "secret": {"secretName": GENERATED}}]
    pod["spec"]["containers"][0]["volumeMounts"].append({"name": "users", "mountPath": "/users"})
    return pod


def container_of(env, pod, name):
    """
    The arguments and the environment of a pod's container. Its volumes are folders in env.folder,
    and its secrets and ConfigMaps come from the folders there that have their names.
    """
    container, root = pod["spec"]["containers"][0], os.path.join(env.folder, name)
    mounts = {one["name"]: one["mountPath"] for one in container.get("volumeMounts", [])}
    if not os.path.exists(os.path.join(env.folder, GENERATED)):
        write_secret(env, GENERATED, {"password": "a-generated-password"})
    if not os.path.exists(os.path.join(env.folder, FOUNDING)):
        write_secret(env, FOUNDING, {"founding": "manual"})
    for volume in pod["spec"].get("volumes", []):
        folder = root + mounts[volume["name"]]
        os.makedirs(folder, exist_ok=True)
        if "secret" in volume:
            source = os.path.join(env.folder, volume["secret"]["secretName"])
            every = [{"key": key, "path": key} for key in os.listdir(source)]
            for item in volume["secret"].get("items", every):
                shutil.copy(os.path.join(source, item["key"]), os.path.join(folder, item["path"]))
    os.makedirs(root, exist_ok=True)

    def expand(value):
        value = value.replace("$(POD_NAME)", name).replace("$(NAMESPACE)", NAMESPACE)
        return root + value if value.startswith(tuple(mounts.values())) else value

    variables = {one["name"]: expand(one["value"]) for one in container["env"] if "value" in one}
    for one in container["env"]:
        source = one.get("valueFrom", {})
        if reference := source.get("secretKeyRef") or source.get("configMapKeyRef"):
            path = pathlib.Path(env.folder, reference["name"], reference["key"])
            if path.exists() or not reference["optional"]:
                variables[one["name"]] = path.read_text("utf-8")
    return [expand(word) for word in container["args"]], variables


class Pod:
    """A server that keeps its name and its volume, but not its address."""

    starts = 0

    def __init__(self, env, names, number, template):
        self.binary, self.names = env.binary, names
        self.name = "kvapp-%s" % number
        self.log_path = os.path.join(env.folder, self.name + ".log")
        self.arguments, self.environment = container_of(env, template, self.name)
        self.probe = template["spec"]["containers"][0]["readinessProbe"]
        self.volume = self.environment["KVAPP_DATA_DIR"]
        self.host = self.environment["KVAPP_BIND"].split(":")[0]
        self.process = self.address = None

    def start(self):
        Pod.starts += 1
        number = Pod.starts
        space, link = "pod%d" % number, "p%d" % number
        self.address = NETWORK % (1 + number // 200, 1 + number % 200)
        run_ip("netns", "add", space)
        run_ip("link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", space)
        run_ip("link", "set", link, "master", "pods", "up")
        for words in (("address", "add", self.address + "/16", "dev", "eth0"),
                      ("link", "set", "eth0", "up"), ("link", "set", "lo", "up")):
            run_ip("-n", space, *words)
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                ["ip", "netns", "exec", space, self.binary] + self.arguments, stdout=log,
                stderr=log, stdin=subprocess.DEVNULL, env=environment_of(**self.environment),
                preexec_fn=die_with_parent)
        address = self.address
        threading.Timer(NAME_DELAY, lambda: self.names.addresses.update({self.host: address}),
                        ()).start()

    def vanish(self):
        """Its node loses power: nobody learns that its connections are gone."""
        run_ip("link", "set", "p%d" % Pod.starts_of(self.address), "down")
        self.stop(signal.SIGKILL)

    def stop(self, number=signal.SIGTERM):
        """Its address disappears with it."""
        self.process.send_signal(number)
        status = self.process.wait(20)
        time.sleep(NAME_DELAY)  # It may have been short-lived, and then got its name only now.
        self.names.addresses.pop(self.host, None)
        run_ip("netns", "delete", "pod%d" % (Pod.starts_of(self.address)))
        self.process = None
        return status

    @staticmethod
    def starts_of(address):
        high, low = (int(part) for part in address.split(".")[2:])
        return (high - 1) * 200 + low - 1

    def lose_volume(self):
        shutil.rmtree(self.volume)

    def log(self):
        with open(self.log_path, encoding="utf-8") as file:
            return file.read()

    def is_ready(self):
        """As the readiness probe sees it."""
        if "exec" in self.probe:
            return self.execute(*self.probe["exec"]["command"][1:]).returncode == 0
        try:
            url = "http://%s:10080%s" % (self.address, self.probe["httpGet"]["path"])
            return urllib.request.urlopen(url, timeout=2).status == 200
        except (OSError, urllib.error.URLError):
            return False

    def command(self) -> list[str]:
        return ["ip", "netns", "exec", "pod%d" % Pod.starts_of(self.address), self.binary]

    def execute(self, *words, stdin=b""):
        """As `kubectl exec POD -- kvapp` does."""
        return subprocess.run([*self.command(), *words], input=stdin, capture_output=True,
                              env=environment_of(**self.environment), check=False)


class Pods:
    """The three servers, and clients beside them."""

    def __init__(self, env, template=None):
        self.env = env
        self.names = NameServer.the_one
        self.names.addresses.clear()
        self.template = template or plain_servers()
        self.all = [Pod(env, self.names, number, self.template) for number in range(3)]
        self.for_clients = {name: value for name, value in self.all[0].environment.items()
                            if name.startswith(("KVAPP_TLS", "KVAPP_INITIAL_PASSWORD_FILE"))}
        self.cluster = self.all[0].environment["KVAPP_CLUSTER"]

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        for pod in self.all:
            if pod.process is not None:
                pod.stop(signal.SIGKILL)
            if kind is not None and os.path.exists(pod.log_path):
                print("".join("# %s: %s\n" % (pod.name, line)
                              for line in pod.log().splitlines()[-40:]), end="")

    def client(self, *words, timeout=10):
        return self.env.run("client", "--cluster", self.cluster, "--timeout", str(timeout * 1000),
                            *words, timeout=timeout + 10, environment=self.for_clients)

    def wait_ready(self):
        for pod in self.all:
            wait_until(pod.is_ready, 30, "%s is ready" % pod.name)

    def start_all(self):
        """In any order. Returns how long after the second start a write was acknowledged."""
        have_data = os.path.exists(self.all[0].volume)
        begun = ended = 0.0
        for count, pod in enumerate(random.sample(self.all, 3)):
            pod.start()
            if count == 1:
                begun = ended = time.monotonic()
                if have_data:
                    # While no name can be resolved, a client fails at once.
                    wait_until(lambda: self.client("put", "start", "1").returncode == 0, 20,
                               "a write")
                    ended = time.monotonic()
        if not have_data:
            self.found()
        self.wait_ready()
        return ended - begun

    def found(self) -> None:
        """Does what the chart's job does, which Kubernetes repeats until it succeeds."""
        wait_until(lambda: self.all[0].execute("client", "found").returncode == 0, 60, "founding")

    def paste(self, command: str, backups: dict[str, str] | None = None) -> str:
        """Runs a `kubectl exec` of the manual. `backups` is the environment of the backup pod."""
        name, rest = re.findall(r"^kubectl exec (?:-i )?(\S+) -- kvapp (.*)", command)[0]
        words, variables = [self.env.binary], backups or {}
        if name != "deployment/kvapp-backup":
            pod, = [one for one in self.all if one.name == name]
            words, variables = pod.command(), pod.environment
        done = subprocess.run(["bash", "-c", '"$@" ' + rest, "bash", *words], cwd=self.env.folder,
                              env=environment_of(**variables), stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False)
        expect_equal(done.returncode, 0, f"exit status of {command}: {done.stderr}")
        return done.stdout

    def admit(self, pods: list[Pod], commands: list[str]) -> None:
        """Adds new pods with the manual's `kubectl exec` commands, as their logs ask."""
        for pod, command in zip(pods, [one for one in commands if " exec " in one], strict=True):
            wait_until(lambda pod=pod: "member add N=" in pod.log(), 20, "what to do")
            self.paste(command)
            wait_until(pod.is_ready, 30, "it is ready")

    def ids(self):
        done = self.client("--json", "member", "list")
        return sorted(member["id"] for member in json.loads(done.stdout)["members"])


class Writer(threading.Thread):
    """A client that writes one key after the other, and must never fail."""

    def __init__(self, pods, name, pause_s=0.0):
        super().__init__(daemon=True)
        self.name, self.count, self.failure, self.ends = name, 0, None, False
        self.slowest, self.pause_s = 0.0, pause_s
        self.client = subprocess.Popen(
            [pods.env.binary, "client", "--quiet", "--cluster", pods.cluster], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment_of(**pods.for_clients),
            preexec_fn=die_with_parent)

    def run(self):
        while not self.ends and self.failure is None:
            begun = time.monotonic()
            self.client.stdin.write("put %s-%06d %d\n" % (self.name, self.count, self.count))
            self.client.stdin.flush()
            reply = self.client.stdout.readline()
            self.slowest = max(self.slowest, time.monotonic() - begun)
            if reply != "OK\n":
                self.failure = reply
            else:
                self.count += 1
            time.sleep(self.pause_s)

    def finish(self, pods):
        """Every call succeeded, and every write is there."""
        self.ends = True
        self.join(20)
        self.client.stdin.close()
        self.client.wait(10)
        expect_equal(self.failure, None, "the failure of a write")
        found = pods.client("--quiet", "list", self.name + "-").stdout.splitlines()
        expect_equal(len(found), self.count, "keys of " + self.name)
        return self.count


def write_secret(env, name, files):
    os.makedirs(os.path.join(env.folder, name), exist_ok=True)
    for key, text in files.items():
        pathlib.Path(env.folder, name, key).write_text(text, encoding="utf-8")


def write_production_secrets(env: Environment) -> None:
    """The secrets kvapp-tls and kvapp-users of the manual."""
    authority = Authority(env.folder)
    own = authority.sign("kvapp", names="DNS:*.kvapp-members.default.svc")
    trusted, own = (pathlib.Path(path).read_text("ascii") for path in (authority.path, own))
    write_secret(env, "kvapp-tls", {"ca.crt": trusted, "tls.crt": own, "tls.key": own})
    write_secret(env, "kvapp-users", {"password": "a long password", "commands":
                                      chart.from_manual(r"\$ cat commands\n(.*?\n) +\$ ")})
