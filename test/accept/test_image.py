"""
The container image, run as Docker runs it, but by crun and without root's rights: io_uring
forbidden, a read-only root, 64 MB of memory.

KVAPP_IMAGE names an image that `./dev image` made before, or KVAPP_DIST the directory of
`./dev release`. Either saves a build.
"""
# packages: crun etcd-client redis-tools skopeo

import glob
import json
import os
import platform
import re
import shlex
import ssl
import subprocess
import sys
from types import SimpleNamespace

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "test", "lib"))

import container
from cluster import HOST, PORT_FIRST, Environment
from container import Container, Image
from index_definitions import send
from manual import program_of
from namespaces import in_network
from quick_start import installation_of, run_quick_start
from tap import Skip, case, expect, expect_equal, run, wait_until
from terminal import PROMPT, Terminal

import yaml

PREBUILT = os.environ.get("KVAPP_IMAGE")
if "KVAPP_DIST" in os.environ and not PREBUILT:
    PREBUILT, = glob.glob(os.path.join(os.environ["KVAPP_DIST"], "kvapp-*-image.tar"))
PATH = PREBUILT or os.path.join(ROOT, "build-image", "kvapp.tar")
MIB = 1024 * 1024
MEMORY = 64 * MIB
VALUE = "v" * 100000
FOLDERS = {"bin", "data", "dev", "etc", "proc", "sys", "tmp"}


def image(processor=platform.machine()):
    return Image(PATH, processor)


def image_name() -> str:
    return "kvapp:" + str(image().config["Labels"]["org.opencontainers.image.version"])


@case()
def the_image_has_only_the_program_and_authorities_for_both_processors(env):
    for processor, architecture in container.ARCHITECTURES.items():
        shown = subprocess.run(["skopeo", "--override-arch", architecture, "inspect", "--config",
                                "oci-archive:" + PATH], check=True, capture_output=True)
        expect_equal(json.loads(shown.stdout)["architecture"], architecture, "what skopeo finds")
        folder = os.path.join(env.folder, processor)
        image(processor).unpack(folder)
        expect_equal(set(os.listdir(folder)), FOLDERS, "folders")
        files = sorted(os.path.join(path, name)
                       for path, _, names in os.walk(folder) for name in names)
        bundle = "/etc/public-authorities.pem"  # Servers must not find it at a path of the system.
        expect_equal(files, [folder + "/bin/kvapp", folder + bundle], "files")
        expect("AWS_CA_BUNDLE=" + bundle in image(processor).config["Env"], "buckets trust it")
        trusted = ssl.create_default_context(cafile=files[1]).get_ca_certs()
        expect("Amazon Root CA 1" in str(trusted), "backups can trust S3")
        expect(os.path.getsize(files[0]) < 16 * MIB, "a small program:", os.path.getsize(files[0]))


@case(timeout=60)
def search_and_backups_work_with_the_static_libraries(env: Environment) -> None:
    root = os.path.join(env.folder, "root")
    image().unpack(root)
    env.binary = os.path.join(root, "bin", "kvapp")
    cluster = env.cluster(size=1)
    replies = send(cluster, "FT.CREATE texts LANGUAGE german SCHEMA text TEXT",
                   "HSET key text H\u00c4USER", "FT.SEARCH texts haus NOCONTENT")
    expect_equal(replies[-1], [1, b"key"], "the lowercased and stemmed word")
    done = env.run("client", "--cluster", cluster.text, "backup", os.path.join(root, "backup"))
    expect(done.returncode == 0, "a compressed backup", done)


@case()
def utf_16_needs_no_modules_of_glibc(env: Environment) -> None:
    if os.geteuid() != 0:
        raise Skip("only root can leave out the files of this system")
    root = os.path.join(env.folder, "root")
    image().unpack(root)
    with open(os.path.join(root, "kvapp.conf"), "w", encoding="utf-16") as file:
        file.write("# \u65e5\u672c \U0001f600\nbind = 127.0.0.1:8080\n")
    done = subprocess.run(["chroot", root, "/bin/kvapp", "config", "check", "/kvapp.conf"],
                          capture_output=True, text=True, check=False)
    expect_equal(done.returncode, 0, str(done))


@case()
def its_shell_needs_no_files_for_names_characters_and_terminals(env):
    if os.geteuid() != 0:
        raise Skip("only root can leave out the files of this system")
    server = env.cluster(size=1).wait_leader()
    root = os.path.join(env.folder, "root")
    starter = os.path.join(env.folder, "starter")
    image().unpack(root)
    with open(os.path.join(root, "etc", "hosts"), "w", encoding="ascii") as file:
        file.write("%s kv-one\n" % HOST)
    with open(starter, "w", encoding="ascii") as file:
        file.write('#!/bin/sh\nexec chroot %s /bin/kvapp "$@"\n' % root)
    os.chmod(starter, 0o755)
    address = server.address.replace(HOST, "kv-one")
    with Terminal(SimpleNamespace(binary=starter), SimpleNamespace(text=address), "/") as terminal:
        terminal.wait_for(PROMPT)
        terminal.type("put \u00f6 \u65e5\u672c\x7f\u8a9e\n")  # One key removes one character.
        terminal.wait_for("OK")
        terminal.wait_for(PROMPT)
        terminal.type("get \u00f6\n")
        terminal.wait_for("\n\u65e5\u8a9e\r\n")


@case(timeout=60)
def a_server_keeps_its_data_and_ends_when_it_is_asked_to(env):
    with Container(env, image(), memory=MEMORY) as server:
        for value in ("earth", "mars"):
            server.start().wait_for("kvapp", "server", "--probe", "ready")
            expect("Operation not permitted" in server.log(), "io_uring is forbidden", server.log())
            if value == "mars":
                expect_equal(server.run("kvapp", "client", "get", "planet"), (0, "earth\n"), "get")
            expect_equal(server.run("kvapp", "client", "put", "planet", value), (0, "OK\n"), "put")
            expect_equal(server.stop(timeout=10), 0, "exit status")


@case(timeout=60)
def the_image_runs_the_quick_start(env: Environment) -> None:
    """The clients enter the container's network, which takes the place of published ports."""
    start, kvapp, data = installation_of("container image")
    expect_equal((start[:2], start[-1]), (["docker", "run"], image_name()), "the manual's command")
    expect({"127.0.0.1:9080:9080", "127.0.0.1:11080:11080"} <= set(start), "published ports", start)
    expect_equal(kvapp[:3], ["docker", "exec", start[start.index("--name") + 1]], "the container")
    with Container(env, image()) as server:
        server.start().wait_for("kvapp", "server", "--probe", "ready")
        exports = program_of("DEPLOYING.md", "Starting a single server").replace(
            shlex.join(kvapp), shlex.join(server.exec_command(*kvapp[3:])))
        redis, etcd = subprocess.run(
            ["bash", "-ec", exports + "\necho $REDISCLI_AUTH $ETCDCTL_USER"], capture_output=True,
            text=True, check=True).stdout.split()
        with in_network(server.first_process()):
            run_quick_start(env, server.exec_command(*kvapp[3:]), data, REDISCLI_AUTH=redis,
                            ETCDCTL_USER=etcd)
        expect_equal(server.stop(), 0, "exit status")


@case(timeout=60)
def the_health_check_asks_the_server_that_the_command_has_started(env):
    with Container(env, image()) as server:
        for options in (("--listen", "0.0.0.0:7000"), ("--http-port", "7777"), ("--http-port=0",)):
            server.start("server", *options).wait_for(*image().config["Healthcheck"]["Test"][1:])
            expect_equal(server.stop(), 0, "exit status")


@case(timeout=90)
def a_server_refuses_writes_before_its_container_has_no_memory(env):
    with Container(env, image(), memory=MEMORY) as server:
        cause = "out of 64 MiB (cgroup limit)"
        if server.group is None:
            # No control group can be made here: an option takes its place.
            server.environment["KVAPP_MEMORY_MAX"] = "64M"
            cause = "out of 64 MiB (--memory-max or maxmemory)"
        server.start().wait_for("kvapp", "server", "--probe", "ready")
        puts = "".join("put k%03d %s\n" % (number, VALUE) for number in range(1000))
        output = server.run("kvapp", "client", "--quiet", stdin=puts.encode())[1]
        stored = output.count("OK\n")
        expect(stored * len(VALUE) > MEMORY // 3, "there was room for more:", stored)
        expect(cause in output, "the cause", output[-300:])
        server.run("kvapp", "client", "delete-range", "k0")
        expect_equal(server.run("kvapp", "client", "get", "k100"), (0, VALUE + "\n"), "a read")
        expect_equal(server.stop(), 0, "exit status")
        # It can hold the same when it starts again.
        server.start().wait_for("kvapp", "server", "--probe", "ready")
        expect_equal(server.run("kvapp", "client", "get", "k100"), (0, VALUE + "\n"), "a read")
        expect_equal(server.stop(), 0, "exit status")


@case(timeout=90)
def a_server_runs_and_renews_with_the_file_of_init(env):
    files = os.path.join(env.folder, "config", "kvapp")
    own, configuration = os.path.join(files, "server-1.conf"), "/etc/kvapp/kvapp.conf"

    def kvapp(*words, **variables):
        done = env.run(*words, environment={"XDG_CONFIG_HOME": os.path.dirname(files), **variables})
        expect_equal(done.returncode, 0, done)
        return done.stdout.decode()

    kvapp("init", "%s:%d" % (HOST, env.ports.take()), "--days", "20", "--tls-clients", "required")
    with Container(env, image(), shares_network=True, KVAPP_CONFIG=configuration, KVAPP_LISTEN="",
                   KVAPP_HTTP_HOST=HOST) as server:
        server.install_configuration(own)
        server.start()
        kvapp("client", "--timeout", "30s", "put", "planet", "earth")
        server.wait_for(*image().config["Healthcheck"]["Test"][1:])
        kvapp("cert", "--renew")
        with open(own, "rb") as file:
            status, output = server.run("kvapp", "cert", "--install", configuration,
                                        stdin=file.read())
        expect_equal(status, 0, output)
        wait_until(lambda: "Nothing to do" in kvapp("cert", "--renew"), 20, "the new certificate")
        expect_equal(server.run("kvapp", "reset-admin", "rescue")[0], 0, "reset-admin")
        expect("user rescue on" in kvapp("client", "acl", "list"), "the new administrator")
        expect_equal(server.stop(), 0, "exit status")


@case(timeout=60)
def the_servers_of_the_compose_file_form_a_cluster(env):
    """They share the network of this machine, so each gets an address in place of its name."""
    text = re.sub(r"kv(\d):8080", rf"127.0.0.1\1:{PORT_FIRST}",
                  program_of("DEPLOYING.md", "Containers"))
    servers = []
    for name, service in yaml.safe_load(text)["services"].items():
        expect_equal((service["image"], service["volumes"]), (image_name(), [name + ":/data"]))
        host = name.replace("kv", "127.0.0.1")
        servers.append(Container(env, image(), name, shares_network=True, KVAPP_HTTP_HOST=host,
                                 KVAPP_LISTEN=f"{host}:{PORT_FIRST}", **service["environment"]))
    with servers[0] as one, servers[1] as two, servers[2] as three:
        for server in servers:
            server.start()
        for server in servers:
            server.wait_for("kvapp", "server", "--probe", "ready")
        leader = wait_until(lambda: [server for server in servers if server.run(
            "kvapp", "server", "--probe", "leader")[0] == 0], 10, "a leader")[0]
        other = [server for server in (one, two, three) if server is not leader][0]
        password = one.run("kvapp", "config", "password")[1].strip()
        expect_equal(leader.stop(timeout=10), 0, "exit status")
        expect("transfer" in leader.log(), "it hands over its leadership", leader.log()[-2000:])
        expect_equal(other.run("kvapp", "client", "--password-file", "/dev/stdin", "put", "a", "b",
                               stdin=password.encode()), (0, "OK\n"), "put")
        for server in servers:
            if server is not leader:
                expect_equal(server.stop(), 0, "exit status")


if __name__ == "__main__":
    if not PREBUILT:
        subprocess.run([os.path.join(ROOT, "dev"), "image"], check=True, stdout=sys.stderr)
    run()
