"""Options of servers: configuration files, the environment, changes without a restart, logs."""

import json
import os
import re
import signal
import socket
import stat
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import native
from cluster import HOST, environment_of
from tap import case, expect, expect_equal, run, wait_until

UTF_16 = "node-id = 1\n".encode("utf-16-le")


def write(env, name, text):
    path = os.path.join(env.folder, name)
    with open(path, "wb") as file:
        file.write(text if isinstance(text, bytes) else text.encode())
    return path


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


def configured(env, text, *arguments):
    """A running server whose options stand in a file; gives both."""
    server = env.lone_server([])
    path = write(env, "server%d.conf" % server.id,
                 "bind = %s\ndata-dir = %s\nio = %s\n%s" % (server.address, server.data, env.io,
                                                            text))
    server.arguments = ["--config", path] + list(arguments)
    server.start()
    wait_until(lambda: server.status() is not None, 10, "it is up")
    return server, path


def options_of(env, server):
    """What a client sees: {name: value}."""
    done = env.run("client", "--cluster", server.address, "--json", "config", "get")
    answer = json.loads(done.stdout)
    expect_equal((done.returncode, answer["errors"]), (0, []), "config get")
    return answer["servers"][0]["options"]


def reload(server, sentence):
    """SIGHUP; waits until the log says this once more."""
    before = server.log().count(sentence)
    server.process.send_signal(signal.SIGHUP)
    wait_until(lambda: server.log().count(sentence) > before, 10, "the log says %r" % sentence)


@case()
def a_server_takes_its_options_from_a_file_unless_they_are_given_elsewhere(env):
    server, path = configured(env, "KVAPP_MEMORY_MAX='600M' # half of it\r\npriority=5\r\n",
                              "--priority", "7")
    options = options_of(env, server)
    expect_equal((options["memory-max"], options["priority"], options["config"]),
                 ("600M", "7", path), "options")
    done = env.run("client", "put", "k", "v", environment={"KVAPP_CONFIG": path})
    expect_equal(done.returncode, 0, "without a list of members, a client asks this server")
    listening = write(env, "listening.conf", "listen = 0.0.0.0:%d\n" % server.port)
    done = env.run("client", "--config", listening, "get", "k")
    expect_equal(done.stdout, b"v\n", "a file that only says where the server listens")
    shared = write(env, "shared.conf", "cluster = %s\nverbose = yes\n" % server.address)
    done = env.run("client", "--config", shared, "put", "k", "v")
    expect_equal((done.returncode, done.stdout, done.stderr), (0, b"OK\n", b""), "a client")


@case()
def the_check_names_every_mistake_with_its_line(env):
    good = write(env, "good.conf", "\ufeff# mine\r\n\r\n  Data_Dir = \"/srv/a b\"\r\nverbose=yes")
    done = env.run("config", "check", good)
    expect_equal((done.returncode, done.stdout.decode()),
                 (0, good + ": no errors, 2 options\n"), "a good file")
    bad = write(env, "bad.conf", "data-dri = x\nverbose = maybe\nport = 1\n[server]\n")
    done = env.run("config", "check", bad)
    lines = done.stderr.decode().splitlines()
    expect_equal(done.returncode, 1, "exit status")
    expect_equal([line[len(bad):].split(":")[1] for line in lines], list("1234"), "lines")
    expect("did you mean data-dir?" in lines[0], "it suggests a name", lines[0])
    done = env.run("server", "--config", bad)
    expect_equal(done.returncode, 2, "a server does not start with it")
    expect(b"bad.conf:1: data-dri" in done.stderr and b"all 4 errors" in done.stderr,
           "it says why", done.stderr)
    together = write(env, "together.conf",
                     "heartbeat-interval = 1s\nelection-timeout-max = 50\nport = 1\n")
    done = env.run("config", "check", together)
    expect_equal(done.returncode, 1, "timeouts that contradict each other")
    expect_equal(len(done.stderr.splitlines()), 3, "both contradictions and the other mistake")
    expect_equal(env.run("config", "check").returncode, 2, "wrong usage")


@case()
def the_check_and_a_server_find_the_same_mistake(env):
    members = "1=127.0.0.1:25001,2=127.0.0.1:25002"
    for text, line, cause in (
            ("cluster = kv1:8080,kv2\n", 1, '"kv2" is not an address'),
            ("cluster = kv1:8080 kv2:8080\n", 1, "65535), with commas between addresses"),
            ("bind = ::1:8080\n", 1, "brackets around an IPv6 address"),
            ("verbose = yes\nbind = 10.0.0.5\n", 2, '"10.0.0.5" is not an address'),
            ("bind = a:65000\n", 1, "exceed 65535"),
            ("verbose = yes\ntls = require\n", 2, "needs a certificate"),
            ("redis-role = master\nredis-writes = refuse\n", 2, "needs --redis-writes forward"),
            ("reads = stale\n", 1, "only a client can ask"),
            ("cluster = %s\nnode-id = 3\n" % members, 2, "not one of the 2 members"),
            ("cluster = %s\nbind = a:1\n" % members, 2, "is not in the list of members"),
            ("node-id = 1\nbind = a:1\njoin = b:1\ncluster = b:1\n", 1, "cannot be used with"),
            ("bind = 127.0.0.1:8080\nhttp-port = 9080\n", 2, "uses this port for clients"),
            ("http-port = 9000\nhttp-host = 0.0.0.0:9000\n", 2, "without a port"),
            ("data-dir = %s\n" % ("x" * 5000), 1, "longer than"),
            ("heartbeat-interval = 1s\nelection-timeout-max = 2s\n", 1, "must be less than")):
        path = write(env, "wrong.conf", text)
        done = env.run("config", "check", path)
        expect_equal(done.returncode, 1, "status for %r" % text)
        sentence = done.stderr.decode()
        expect_equal(sentence.count("\n"), 1, "one mistake, one line: " + sentence)
        expect(sentence.startswith("%s:%d: " % (path, line)) and cause in sentence,
               "line %d: %s" % (line, cause), sentence)
        done = env.run("server", "--config", path)
        expect_equal((done.returncode, done.stderr.decode()),
                     (2, "kvapp server: " + sentence), "a server")


@case()
def the_check_finds_the_files_that_stop_a_server(env):
    certificates = os.path.join(env.folder, "certs")
    expect_equal(env.run("cert", "--dir", certificates).returncode, 0, "kvapp cert")
    own = os.path.join(certificates, "server-127.0.0.1")
    server = env.cluster(size=1).servers[0]
    server.terminate()
    begin = "bind = %s\ndata-dir = %s\n" % (server.address, server.data)
    tls = begin + "tls-cert = %s.pem\n" % own
    whole = tls + "tls-key = %s-key.pem\n" % own
    for text, line, cause in (
            (tls, 3, "no key file is configured"),
            (tls + "tls-key = %s-keys.pem\n" % own, 4, "o such file"),
            (tls + "tls-key = %s/ca-key.pem\n" % certificates, 4, "key"),
            (whole + "tls-ca = %s/none/ca.pem\n" % env.folder, 5, "ca.pem"),
            (begin + "audit = %s/none/audit.log\n" % env.folder, 3, "create its directory"),
            (begin + "audit = %s\n" % env.folder, 3, "s a directory"),
            (begin + "node-id = 2\n", 2, "belongs to node 1"),
            ("bind = %s\ndata-dir = %s.pem/data\n" % (server.address, own), 2, "ot a directory")):
        path = write(env, "wrong.conf", text)
        done = env.run("config", "check", path)
        sentence = done.stderr.decode()
        expect(done.returncode == 1 and sentence.startswith("%s:%d: " % (path, line)) and
               cause in sentence, text, done)
        expect(env.run("server", "--config", path).returncode != 0, "a server ends with " + text)
    audit = os.path.join(env.folder, "audit.log")
    done = env.run("config", "check", write(env, "good.conf", whole + "audit = " + audit))
    expect_equal((done.returncode, done.stderr, os.path.exists(audit)), (0, b"", False), "good")
    path = write(env, "other.conf", "data-dir = /none/data\ntls-cert = /none/tls.pem\n")
    done = env.run("config", "check", path)
    expect(done.returncode == 0 and b":2: note" in done.stderr, "for another machine", done)


@case()
def files_that_cannot_be_read_are_explained(env):
    for path, cause in ((write(env, "utf16.conf", UTF_16), b"UTF-8"),
                        (write(env, "large.conf", b"#" * (1024 * 1024 + 1)), b"1 MiB"),
                        (env.folder, b"directory"),
                        (os.path.join(env.folder, "none.conf"), b"no such file")):
        for words in (("config", "check", path), ("server", "--config", path)):
            done = env.run(*words)
            expect_equal(done.returncode, 1 if words[0] == "config" else 2, "status of %s" % path)
            expect(cause in done.stderr, "the cause is named", done.stderr)


@case()
def quotes_in_the_environment_do_not_move_the_data(env):
    for number, form in enumerate(('"%s"', "'%s'", "%s\r")):
        server = env.lone_server(["--io", env.io])
        with open(server.log_path, "wb") as log:
            server.process = subprocess.Popen(
                [env.binary, "server", "--io", env.io], cwd=env.folder, stderr=log,
                env=environment_of(KVAPP_BIND=server.address, KVAPP_DATA_DIR=form % server.data))
        wait_until(lambda one=server: one.status() is not None, 10, "server %d is up" % number)
        expect(os.path.exists(os.path.join(server.data, "IDENTITY")), "the data are in place")
        expect("KVAPP_DATA_DIR has quotes" in server.log(), "it warns", server.log())
        server.terminate()


@case()
def a_copied_blank_or_a_tilde_does_not_move_the_data(env):
    for number, value in enumerate(("\u00a0data", "data\u200b", "~/data", "${HOME}/data")):
        server = env.lone_server([])
        home = os.path.join(env.folder, "home%d" % number)
        os.mkdir(home)
        path = write(env, "%s/kvapp.conf" % home, "bind = %s\nio = %s\ndata-dir =%s\n" % (
            server.address, env.io, value))
        with open(server.log_path, "wb") as log:
            server.process = subprocess.Popen([env.binary, "server", "--config", path], cwd=home,
                                              stderr=log, env=environment_of(HOME=home))
        wait_until(lambda one=server: one.status() is not None, 10, "server %d is up" % number)
        expect_equal(sorted(os.listdir(home)), ["data", "kvapp.conf"], "files for %r" % value)
        server.terminate()


@case()
def a_directory_whose_name_has_quotes_stays_in_use(env):
    server = env.lone_server(["--io", env.io])
    for name in ('"old"', "~", "\u00a0old"):
        os.mkdir(os.path.join(env.folder, name))
        with open(server.log_path, "wb") as log:
            server.process = subprocess.Popen(
                [env.binary, "server", "--io", env.io], cwd=env.folder, stderr=log,
                env=environment_of(KVAPP_BIND=server.address, KVAPP_DATA_DIR=name))
        wait_until(lambda: server.status() is not None, 10, "it is up")
        expect(os.path.exists(os.path.join(env.folder, name, "IDENTITY")), "the data are there")
        expect("WARN" in server.log(), "it warns", server.log())
        server.terminate()


@case()
def sighup_reads_the_file_again(env):
    server, path = configured(env, "memory-max = 600M\n")
    start = read(path)
    write(env, path, start.replace("600M", "700M").replace("data-dir = ", "data-dir = /no"))
    reload(server, "memory-max changes from 600M to 700M")
    wait_until(lambda: "data-dir stays" in server.log(), 5, "it says what needs a restart")
    expect_equal(options_of(env, server)["memory-max"], "700M", "the new value")
    write(env, path, start + "nonsense = 1\nmemory-max = 800M\n")
    reload(server, "not reloaded; fix the file")
    expect("nonsense: unknown option" in server.log(), "it says why")
    expect_equal(options_of(env, server)["memory-max"], "700M", "the value stays")
    os.unlink(path)
    reload(server, "not reloaded; fix the file")
    expect(server.running, "it goes on without the file")


@case()
def a_client_changes_options_and_saves_them(env):
    server, path = configured(env, "# My limit\nmemory-max = 600M  # of 1G\n")
    link = os.path.join(env.folder, "link.conf")
    os.rename(path, path + ".real")
    os.symlink(path + ".real", link)
    os.rename(link, path)
    os.chmod(path + ".real", 0o640)

    def config(*words):
        return env.run("client", "--cluster", server.address, "config", *words)
    expect_equal(config("set", "memory-max", "700M").stdout, b"OK, on 1 server\n", "a change")
    expect_equal(config("set", "KVAPP_LOG_LEVEL", "debug").returncode, 0, "another one")
    wait_until(lambda: "DEBUG" in server.log(), 10, "it logs more")
    expect(b"log-level  debug" in config("get", "LOG_LEVEL").stdout, "spelled as a variable")
    for words, sentence in ((("set", "memory-max", "much"), b"is not a size"),
                            (("set", "memory-mx", "1G"), b"did you mean memory-max?"),
                            (("set", "data-dir", "/x"), b"cannot change while the server runs")):
        done = config(*words)
        expect_equal(done.returncode, 2, "exit status of %r" % (words,))
        expect(sentence in done.stderr, "why it is refused", done.stderr)
    expect_equal(config("save").returncode, 0, "saved")
    text = read(path)
    expect("# My limit\nmemory-max = 700M  # of 1G\n" in text, "the rest of the file stays", text)
    expect(text.endswith("log-level = debug\n"), "a new option follows", text)
    expect(os.path.islink(path), "the link stays")
    expect_equal(stat.S_IMODE(os.stat(path).st_mode), 0o640, "permissions")
    os.unlink(path)
    done = config("save")
    expect(b"%s: no such file" % path.encode() in done.stderr, "a lost file", done.stderr)


@case()
def a_change_reaches_all_members_or_one(env):
    cluster = env.cluster()
    cluster.wait_leader()
    done = env.client(cluster, "config", "set", "client-delay", "30ms")
    expect_equal(done.stdout, b"OK, on 3 servers\n", "all members")
    done = env.client(cluster, "config", "set", "priority", "9", "--node-id", "2")
    expect_equal(done.stdout, b"OK, on 1 server\n", "one member")
    wait_until(lambda: cluster.servers[1].status().role == "leader", 20,
               "the others learn of the priority")
    with native.Connection(cluster.servers[0].client_address) as connection:
        connection.send(native.config_request(5, native.CONFIG_LIST))
        answer = connection.receive()
        found = {one.name: (one.value, one.at_run_time) for one in answer.settings}
        expect_equal((answer.id, answer.server, answer.status), (5, 1, 0), "the answer")
        expect_equal((found["client-delay"], found["node-id"][1]), (("30", True), False), "options")


@case()
def an_error_of_several_members_is_printed_once(env):
    cluster = env.cluster()
    cluster.wait_leader()
    done = env.client(cluster, "config", "set", "log-levl", "debug")
    expect_equal((done.returncode, done.stderr), (
        2, b"Error: nodes 1, 2, 3: there is no option log-levl; did you mean log-level?\n"), "text")
    for value in (b"loud", b"\xff"):
        done = env.client(cluster, "--json", "config", "set", "log-level", value)
        expect_equal(done.returncode, 2, "status of %r" % value)
        errors = json.loads(done.stdout)["errors"]
        expect_equal([error["id"] for error in errors], [1, 2, 3], "JSON")


@case()
def the_log_can_be_json(env):
    server, _ = configured(env, "log-format = json\nlog-level = debug\n")
    server.terminate()
    lines = [json.loads(line) for line in server.log().splitlines()]
    expect(all(re.match(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}[+-]\d\d:\d\d$", line["time"])
               for line in lines), "each line has a time", lines[0])
    expect({"info", "debug"} <= {line["level"] for line in lines}, "levels")
    expect(any(line["message"] == "stopping" and line["node"] == 1 for line in lines), "messages")
    with socket.create_server((HOST, server.port)):
        server.start()
        expect_equal(server.wait(), 1, "exit status without its port")
    line = json.loads(server.log().splitlines()[-1])
    expect_equal(line["level"], "error", "why it does not start")


if __name__ == "__main__":
    run()
