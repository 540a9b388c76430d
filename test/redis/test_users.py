"""Users: ACL SETUSER on one server, and what it means on every one."""

import os
import subprocess
import sys
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import native
import resp
from cluster import Environment, environment_of
from tap import case, expect, expect_equal, run, wait_until

SECRET = "a-secret-that-nobody-may-see"


def login(server, name, password=SECRET, source=None):
    """Returns a connection of this user."""
    connection = resp.Connection(server.client_address, source=source)
    expect_equal(connection.ask("AUTH", name, password), b"OK", "AUTH as %s" % name)
    return connection


def expect_error(answer, code, what):
    expect(isinstance(answer, resp.Error) and answer.code == code, what, answer)


def set_user(server, *words):
    with resp.Connection(server.client_address) as admin:
        expect_equal(admin.ask("ACL", "SETUSER", *words), b"OK", "ACL SETUSER")


@case()
def rules_for_commands_that_only_redis_has_are_kept(env: Any) -> None:
    server = env.cluster(size=1).wait_leader()
    rules = "+@read -@timeseries +ts.get -get +cluster|slot-stats (~v* resetchannels -@all +VSIM)"
    set_user(server, "app", "~*", *rules.split())
    with resp.Connection(server.client_address) as admin:
        expect_equal(admin.ask("ACL", "LIST")[0].decode(),
                     "user app off ~* resetchannels -@all " + rules)
        expect_equal(admin.ask("ACL", "DRYRUN", "app", "STRLEN", "k"), b"OK")
        expect(b"no permissions" in admin.ask("ACL", "DRYRUN", "app", "GET", "k"), "GET is denied")
        for typo in "+ts.gte", "-@timeserie":
            expect_error(admin.ask("ACL", "SETUSER", "app", typo), "ERR", typo)


@case()
def a_user_can_log_in_at_every_server_as_soon_as_it_exists(env):
    cluster = env.cluster()
    for turn, server in enumerate(cluster.servers * 3):
        name = "user%d" % turn
        set_user(server, name, "on", ">" + SECRET, "~mine*", "+@all")
        for other in cluster.servers:
            # After wrong passwords from one address, answers to it would be slow.
            with login(other, name, source="127.0.1.%d" % (turn + 1)) as connection:
                expect_equal(connection.pipeline([("SET", "mine", turn), ("GET", "mine")]),
                             [b"OK", b"%d" % turn], "its own key")
                expect_error(connection.ask("GET", "other"), "NOPERM", "another key")
                expect_error(connection.ask("AUTH", name, "wrong"), "WRONGPASS", "wrong password")
        lists = [resp.ask(other.client_address, "ACL", "LIST") for other in cluster.servers]
        expect(lists[0] == lists[1] == lists[2] and len(lists[0]) == turn + 2, "ACL LIST", lists)
    cluster.wait_equal()


@case()
def changed_rules_hold_at_once_and_a_deleted_user_is_gone(env):
    cluster = env.cluster()
    admin = resp.Connection(cluster.servers[0].client_address)
    admin.ask("ACL", "SETUSER", "bob", "on", ">" + SECRET, "allkeys", "allchannels", "+@all")
    clients = [login(server, "bob") for server in cluster.servers]
    listeners = [login(server, "bob") for server in cluster.servers]
    for listener in listeners:
        listener.ask("SUBSCRIBE", "news")
    expect_equal(admin.ask("ACL", "SETUSER", "bob", "-get"), b"OK", "fewer commands")
    for client in clients:
        expect_error(client.ask("GET", "k"), "NOPERM", "no GET any more")
        expect_equal(client.ask("SET", "k", "v"), b"OK", "SET")
    expect(not any(listener.is_closed(0.1) for listener in listeners), "listeners stay")
    admin.ask("ACL", "SETUSER", "bob", "resetchannels", "&other")
    expect(all(listener.is_closed() for listener in listeners), "the channel is forbidden now")
    expect_equal(admin.ask("ACL", "DELUSER", "bob"), 1, "ACL DELUSER")
    expect(all(client.is_closed() for client in clients), "connections of a deleted user end")
    expect_error(admin.ask("AUTH", "bob", SECRET), "WRONGPASS", "a deleted user")


@case()
def the_next_request_at_any_server_has_the_new_rights(env):
    cluster = env.cluster()
    set_user(cluster.servers[0], "bob", "on", ">" + SECRET, "allkeys", "allchannels")
    clients = [login(server, "bob") for server in cluster.servers]
    for server in cluster.servers * 3:
        for request in (("SET", "k", 1), ("GET", "k"), ("PUBLISH", "news", 1)):
            for client in clients:
                set_user(server, "bob", "+" + request[0])
                expect(not isinstance(client.ask(*request), resp.Error), "allowed", request)
                set_user(server, "bob", "-" + request[0])
                expect_error(client.ask(*request), "NOPERM", "forbidden")


@case()
def a_server_that_hung_during_a_change_executes_nothing_by_old_rights(env):
    cluster = env.cluster()
    leader = cluster.wait_leader()
    follower = cluster.followers()[0]
    set_user(leader, "bob", "on", ">" + SECRET, "allkeys", "+@all")
    pipelines = [[("GET", "k")], [("SET", "k", 1), ("INCR", "n")],
                 [("MULTI",), ("SET", "k", 1), ("INCR", "m"), ("EXEC",)]]
    clients = [login(follower, "bob") for _ in pipelines]
    follower.pause()
    set_user(leader, "bob", "-get", "-set")
    for client, requests in zip(clients, pipelines):
        client.send(b"".join(resp.encode(*words) for words in requests))
    follower.resume()
    answers = [[client.receive() for _ in one] for client, one in zip(clients, pipelines)]
    expect_error(answers[0][0], "NOPERM", "GET")
    expect_error(answers[1][0], "NOPERM", "SET")
    expect_error(answers[2][3], "EXECABORT", "a transaction with SET")
    expect_equal(resp.ask(leader.client_address, "MGET", "k", "n", "m"), [None, b"1", None], "keys")


@case()
def nor_does_it_for_scripts_waits_logins_and_native_clients(env):
    # The follower must keep its leader during the pause: without one, it logs in by its old users.
    cluster = env.cluster(arguments=["--election-timeout-min", "2000",
                                     "--election-timeout-max", "2500"])
    leader = cluster.wait_leader()
    follower = cluster.followers()[0]
    resp.ask(leader.client_address, "RPUSH", "jobs", 1)
    set_user(leader, "bob", "on", ">" + SECRET, "allkeys", "allchannels", "+@all")
    pipelines = {"ERR": [("EVAL", "return redis.call('SET', 'k', 1)", 0)],
                 "NOPERM": [("GET", "k"), ("RESET",)], "WRONGPASS": [("AUTH", "bob", SECRET)]}
    clients = {code: login(follower, "bob") for code in pipelines}
    worker = login(follower, "bob")
    with native.Connection(follower.client_address) as reader:
        reader.send(native.login_request(1, b"bob", SECRET.encode()))
        reader.receive()
        follower.pause()
        for client in (worker, *clients.values()):
            client.send(b"\r\n")  # The server then finds these before the messages of the leader.
        get = native.read_request(2, native.LINEARIZABLE, native.command(native.GET, key=b"k"))
        reader.send(get[:1])
        set_user(leader, "bob", "-get", "-set", "-blpop", "resetpass", ">another")
        for code, client in clients.items():
            client.send(b"".join(resp.encode(*words) for words in pipelines[code]))
        worker.send(resp.encode("BLPOP", "jobs", 0))
        reader.send(get[1:])
        follower.resume()
        answer = reader.receive()
        expect(answer.status in (native.BUSY, native.FORBIDDEN), "a native read", answer)
    for code, client in clients.items():
        expect_error(client.receive(), code, pipelines[code][0][0])
    expect_error(worker.receive(), "NOPERM", "BLPOP")
    expect_equal(resp.ask(leader.client_address, "EXISTS", "k", "jobs"), 1, "only the list")


@case(timeout=60)
def a_lagging_follower_cannot_write_with_a_revoked_permission(env: Environment) -> None:
    cluster = env.cluster(arguments=["--election-timeout-min", "4500",
                                     "--election-timeout-max", "6500"])
    leader = cluster.wait_leader()
    set_user(leader, "bob", "on", ">" + SECRET, "allkeys", "+@all")
    with login(cluster.followers()[0], "bob") as bob:
        expect_equal(bob.ask("SET", "k", "allowed"), b"OK", "the write before the change")
        # The leader replies one second after the commit, and followers learn of it after two.
        expect_equal(resp.ask(leader.client_address, "CONFIG", "SET", "network-delay", 2000), b"OK")
        set_user(leader, "bob", "-set")
        reply = bob.ask("SET", "k", "forbidden")
    expect(isinstance(reply, resp.Error), "the write after the change", reply)
    expect_equal(resp.ask(leader.client_address, "CONFIG", "SET", "network-delay", 0), b"OK")
    expect_equal(resp.ask(leader.client_address, "GET", "k"), b"allowed")


@case()
def the_default_user_can_get_a_password(env):
    cluster = env.cluster()
    first, *others = cluster.servers
    with resp.Connection(first.client_address) as admin, \
            resp.Connection(others[0].client_address) as other:
        expect_equal(other.ask("AUTH", "default", "anything"), b"OK", "any password is right")
        expect_equal(admin.ask("CONFIG", "SET", "requirepass", SECRET), b"OK", "requirepass")
        expect_equal(admin.ask("SET", "k", "v"), b"OK", "who has set it goes on")
        wait_until(lambda: isinstance(other.ask("GET", "k"), resp.Error), 5, "others must log in")
        expect_error(other.ask("GET", "k"), "NOAUTH", "without a password")
        expect_error(other.ask("HELLO", 3), "NOAUTH", "HELLO without a password")
        expect_equal(other.ask("AUTH", SECRET), b"OK", "AUTH")
        expect_equal(other.ask("GET", "k"), b"v", "GET")
        expect_equal(other.ask("RESET"), b"RESET", "RESET")
        expect_error(other.ask("GET", "k"), "NOAUTH", "after RESET")
        expect_equal(other.ask("HELLO", 2, "AUTH", "default", SECRET)[1], b"redis", "HELLO AUTH")
        expect_equal(other.ask("CONFIG", "GET", "requirepass")[1], b"(redacted)", "CONFIG GET")
        expect_equal(other.ask("CONFIG", "SET", "requirepass", ""), b"OK", "no password again")
    wait_until(lambda: resp.ask(others[1].client_address, "GET", "k") == b"v", 5, "it is open")


@case()
def a_client_that_has_not_logged_in_can_only_send_short_requests(env):
    cluster = env.cluster(size=1)
    server = cluster.servers[0]
    with resp.Connection(server.client_address) as admin:
        expect_equal(admin.ask("CONFIG", "SET", "requirepass", SECRET), b"OK", "requirepass")
    for head, answer in ((b"*11\r\n", b"unauthenticated multibulk length"),
                         (b"*2\r\n$16385\r\n", b"unauthenticated bulk length")):
        with resp.Connection(server.client_address) as stranger:
            stranger.send(head)
            expect_equal(stranger.receive_raw(), b"-ERR Protocol error: %s\r\n" % answer, head)
            expect(stranger.is_closed(), "the connection ends", head)
    with resp.Connection(server.client_address) as stranger:
        expect_error(stranger.ask("GET", "k" * 16384), "NOAUTH", "16,384 bytes")
        answers = stranger.pipeline([("PING",)] * 9 + [("AUTH", SECRET), ("MSET", *"abcdefghijkl")])
        expect_equal(answers[9:], [b"OK", b"OK"], "after the login")
    data = native.request(1, native.command(native.PUT, key=b"k", value=b"x" * 1000000))
    with native.Connection(server.client_address) as stranger:
        stranger.send(data[:500000])
        reply = stranger.receive()
        expect((reply.id, "this cluster requires a password") == (1, reply.error[-32:]),
               "half of a large request", reply)
        stranger.send(data[500000:] + native.login_request(2, b"default", SECRET.encode()) + data)
        expect_equal([stranger.receive().status for _ in range(2)], [0, 0], "after the login")


@case()
def commands_for_keys_neither_show_nor_delete_users(env):
    cluster = env.cluster(size=1)
    with resp.Connection(cluster.servers[0].client_address) as admin:
        admin.ask("CONFIG", "SET", "notify-keyspace-events", "KEA")
        admin.ask("ACL", "SETUSER", "bob", "on", ">" + SECRET)
        before = admin.ask("ACL", "LIST")
        expect_equal(admin.pipeline([("DBSIZE",), ("KEYS", "*"), ("SCAN", 0), ("RANDOMKEY",),
                                     ("FLUSHALL",)]), [0, [], [b"0", []], None, b"OK"], "no key")
        expect(b"db" not in admin.ask("INFO", "keyspace"), "INFO")
        expect_equal(admin.ask("ACL", "LIST"), before, "ACL LIST")


@case(timeout=60)
def users_survive_restarts_snapshots_and_backups(env):
    cluster = env.cluster(arguments=["--snapshot-entries", "20"])
    set_user(cluster.servers[1], "bob", "on", ">" + SECRET, "~a*", "+@read", "(~b* +@write)")
    before = resp.ask(cluster.servers[0].client_address, "ACL", "LIST")
    expect_equal(env.client(cluster, "snapshot").returncode, 0, "snapshots")
    path = os.path.join(env.folder, "backup")
    expect_equal(env.client(cluster, "backup", path).returncode, 0, "backup")
    for server in cluster.servers:
        server.kill()
    cluster.start()
    cluster.wait_equal()
    restored = env.cluster(size=1, start=False)
    done = env.run("restore", path, "--node-id", "1", "--cluster", restored.text, "--data-dir",
                   restored.servers[0].data)
    expect_equal(done.returncode, 0, "restore: %r" % done.stderr)
    restored.start()
    for server in cluster.servers + restored.servers:
        expect_equal(resp.ask(server.client_address, "ACL", "LIST"), before, "ACL LIST")


@case()
def no_password_of_another_server_is_shown(env):
    audit = os.path.join(env.folder, "audit.log")
    cluster = env.cluster(size=1, arguments=["--slowlog-log-slower-than", "0", "--audit", audit])
    server = cluster.wait_leader()
    migrate = "MIGRATE 127.0.0.1 1 key 0 1 "
    lines = (migrate + "AUTH ?", migrate + "copy auth2 bob ? KEYS a", "MULTI", migrate + "AUTH ?",
             "EXEC", "COMMAND GETKEYS " + migrate + "AUTH ?", "ACL DRYRUN default AUTH ?",
             "CONFIG SET masterauth ?", "CONFIG SET primaryauth ?", "CONFIG SET masteruser ?",
             "CONFIG SET tls-key-file-pass ?", "CONFIG SET masterauth ? notify-keyspace-events K",
             "SENTINEL SET mymaster auth-pass ?", "REPLICAOF redis://bob:?@host 1", "AUHT ?",
             "MODULE LOADEX path CONFIG db.password ?", "ECHO end")
    with resp.Connection(server.client_address) as admin, \
            resp.Connection(server.client_address) as watcher:
        watcher.ask("MONITOR")
        admin.pipeline([line.replace("?", SECRET).split() for line in lines])
        shown = [watcher.receive()]
        while b'"end"' not in shown[-1]:
            shown.append(watcher.receive())
        expect(b'"key" "0" "1" "AUTH" "(redacted)"' in shown[0], "the rest is shown", shown)
        shown += admin.pipeline([("SLOWLOG", "GET", 100), ("ACL", "LOG"), ("CONFIG", "GET", "*"),
                                 ("INFO", "everything")])
    env.run("client", "--cluster", server.address, "config", "set", "masterauth", SECRET)
    server.terminate()
    with open(audit, encoding="utf-8") as file:
        shown += [file.read(), server.log()]
    expect_equal([text for text in shown if SECRET in repr(text)], [], "what has the password")


@case()
def no_password_is_stored_logged_or_shown(env):
    cluster = env.cluster(arguments=["--log-level", "debug", "--slowlog-log-slower-than", "0"])
    server = cluster.followers()[0]
    with resp.Connection(server.client_address) as admin:
        admin.ask("ACL", "SETUSER", "bob", "on", ">" + SECRET, "+@all", "~*")
        admin.ask("ACL", "SETUSER", "bob", "(>" + SECRET, "+get)")
        admin.ask("ACL", "SETUSER", "bob", "nosuchrule", ">" + SECRET)
        admin.ask("AUTH", "bob", SECRET + "x")
        admin.ask("AUTH", "bob", SECRET)
        admin.ask("HELLO", 3, "AUTH", "bob", SECRET)
        admin.pipeline([("MULTI",), ("ACL", "SETUSER", "bob", "<" + SECRET), ("EXEC",)])
        admin.ask("ACL", "SETUSER", "bob", "<" + SECRET)
        admin.ask("CONFIG", "SET", "requirepass", SECRET)
        shown = admin.pipeline([("SLOWLOG", "GET", 100), ("ACL", "LOG"), ("ACL", "LIST"),
                                ("INFO", "everything"), ("CLIENT", "LIST")])
    expect(SECRET.encode() not in repr(shown).encode(), "what commands show", shown)
    for one in cluster.servers:
        one.terminate()
        expect(SECRET not in one.log(), "the log")
        for folder, _, names in os.walk(one.data):
            for name in names:
                with open(os.path.join(folder, name), "rb") as file:
                    expect(SECRET.encode() not in file.read(), "the file %s" % name)


@case()
def scripts_and_transactions_have_the_rights_of_their_user(env):
    cluster = env.cluster()
    set_user(cluster.servers[0], "bob", "on", ">" + SECRET, "~a*", "+@all", "-incr")
    call = "return redis.call(unpack(ARGV))"
    check = "return redis.acl_check_cmd(unpack(ARGV))"
    for server in cluster.servers:
        with login(server, "bob") as bob:
            expect_equal(bob.ask("EVAL", call, 1, "a", "set", "a", "1"), b"OK", "allowed")
            for words in (["get", "b"], ["incr", "a"]):
                answer = bob.ask("EVAL", call, 0, *words)
                expect(isinstance(answer, resp.Error) and
                       b"ACL failure in script" in answer, "forbidden", answer)
            tried = (["get", "a"], ["get", "b"], ["incr", "a"])
            expect_equal([bob.ask("EVAL", check, 0, *words) for words in tried], [1, None, None],
                         "redis.acl_check_cmd")
            answers = bob.pipeline([("MULTI",), ("SET", "a", 2), ("INCR", "a"), ("EXEC",)])
            expect_error(answers[2], "NOPERM", "a queued command")
            expect_error(answers[3], "EXECABORT", "EXEC")
            expect_equal(bob.ask("GET", "a"), b"1", "nothing was executed")


@case()
def everybody_may_ask_and_hear_where_the_leader_is(env):
    server = env.cluster(size=1).servers[0]
    set_user(server, "app", "on", ">" + SECRET, "~orders:*", "+@all", "-@dangerous")
    with login(server, "app") as app:
        place = [word.encode() for word in server.client_address.rsplit(":", 1)]
        expect_equal(app.ask("SENTINEL", "get-master-addr-by-name", "mymaster"), place, "master")
        for words in ("masters",), ("master", "m"), ("replicas", "m"), ("sentinels", "m"), \
                ("myid",):
            answer = app.ask("SENTINEL", *words)
            expect(not isinstance(answer, resp.Error), words, answer)
        expect_error(app.ask("SUBSCRIBE", "news"), "NOPERM", "another channel")
        app.send(resp.encode("SUBSCRIBE", "+switch-master", "+replica-reconf-done"))
        expect_equal([app.receive()[2] for _ in range(2)], [1, 2], "SUBSCRIBE")
        patterns = ("switch-master", "[-+]sdown", "+slave", "+sentinel", "[-+]odown")
        app.send(resp.encode("PSUBSCRIBE", *patterns))
        expect_equal([app.receive()[2] for _ in patterns], [3, 4, 5, 6, 7], "PSUBSCRIBE")
        set_user(server, "app", "-set")
        expect(not app.is_closed(0.1), "the subscriptions stay when the rules change")


@case()
def a_transaction_fails_if_its_user_has_lost_rights_since_multi(env):
    server = env.cluster(size=1).servers[0]
    set_user(server, "bob", "on", ">" + SECRET, "allkeys", "+@all")
    with login(server, "bob") as bob:
        bob.pipeline([("MULTI",), ("SET", "k", "v")])
        set_user(server, "bob", "-set")
        expect_error(bob.ask("EXEC"), "EXECABORT", "EXEC")
        expect_equal(bob.ask("GET", "k"), None, "the key")


def first_answer(address):
    """Asks a server that has just been started, as soon as it accepts connections."""
    deadline = time.monotonic() + 10
    while True:
        try:
            return resp.ask(address, "SET", "stolen", "v")
        except (OSError, resp.Closed):
            expect(time.monotonic() < deadline, "the server accepts clients")
            time.sleep(0.001)


@case(timeout=60)
def a_server_that_was_away_does_not_serve_by_old_rules(env):
    cluster = env.cluster()
    away, *others = cluster.followers() + [cluster.wait_leader()]
    for turn in range(3):
        away.kill()
        with resp.Connection(others[0].client_address) as admin:
            expect_equal(admin.ask("CONFIG", "SET", "requirepass", SECRET), b"OK", "a password")
            away.start()
            answer = first_answer(away.client_address)
            expect(isinstance(answer, resp.Error), "turn %d: nobody writes" % turn, answer)
            expect_equal(admin.ask("EXISTS", "stolen"), 0, "the key")
            expect_equal(admin.ask("CONFIG", "SET", "requirepass", ""), b"OK", "no password")
        wait_until(lambda: resp.ask(away.client_address, "GET", "k") is None, 10, "it is open")


def shell(env, cluster, user, *words, password=SECRET, stdin=b""):
    """Runs `kvapp client` as a user."""
    return env.run("client", "--cluster", cluster.text, "--user", user, *words, stdin=stdin,
                   environment={"KVAPP_PASSWORD": password})


@case(timeout=60)
def kvapps_own_clients_have_the_same_users(env):
    cluster = env.cluster()
    with resp.Connection(cluster.servers[0].client_address) as admin:
        admin.ask("SET", "orders:1", "v")
        admin.ask("ACL", "SETUSER", "app", "on", ">" + SECRET, "~orders:*", "+@all", "-@dangerous")
        admin.ask("ACL", "SETUSER", "root", "on", ">" + SECRET, "allkeys", "allchannels", "+@all")
        expect_equal(admin.ask("ACL", "SETUSER", "default", "resetpass"), b"OK", "no password")
        admin.ask("ACL", "USERS")
    missing = env.client(cluster, "get", "orders:1")
    expect(missing.returncode != 0 and b"this cluster requires a password" in missing.stderr,
           "without a login", missing.stderr)
    wrong = shell(env, cluster, "app", "get", "orders:1", password="wrong")
    expect(wrong.returncode != 0 and b"password is wrong" in wrong.stderr, "a wrong password",
           wrong.stderr)
    backup = os.path.join(env.folder, "backup")
    allowed = ["get orders:1", "put orders:2 v", "scan orders:", "list", "delete-range orders:2",
               "hset orders:h f v", "status", "health"]
    wrong = shell(env, cluster, "root", "acl", "setuser", "app", "+flushal")
    expect(wrong.returncode != 0 and b"Unknown command or category" in wrong.stderr,
           "a rule with a typing mistake", wrong)
    forbidden = ["put x v", "scan", "delete-range o", "lpush q v", "snapshot", "backup " + backup,
                 "config set log-level info", "acl setuser eve"]
    for line in allowed + forbidden:
        done = shell(env, cluster, "app", *line.split())
        expect((done.returncode == 0) == (line in allowed) and
               (line in allowed or b"has no permission for" in done.stderr), line, done)
        done = shell(env, cluster, "root", *line.split())
        expect_equal(done.returncode, 0, "%s as root: %r" % (line, done.stderr))
    for words, stdin, status in ((("acl", "setuser", "late", "on", "-x"), b">typed\n", 0),
                                 (("acl", "list"), b"", 0), (("acl",), b"", 2)):
        done = shell(env, cluster, "root", *words, stdin=stdin)
        expect_equal(done.returncode, status, "%s: %r" % (words, done.stderr))
    expect_equal(shell(env, cluster, "late", "status", password="typed").returncode, 0,
                 "the password that came from standard input")
    silent = subprocess.run([env.binary, "client", "--cluster", cluster.text, "--user", "root",
                             "get", "a"], capture_output=True, timeout=20, check=False,
                            env=environment_of(), start_new_session=True)
    expect(silent.returncode == 2 and b"KVAPP_PASSWORD" in silent.stderr, "nobody to ask", silent)
    expect_equal(shell(env, cluster, "root", "acl", "setuser", "default", "nopass").returncode, 0,
                 "open again")


@case(timeout=60)
def a_certificate_names_its_user(env):
    folder = os.path.join(env.folder, "certificates")

    def files(name):
        return ("--tls-ca", os.path.join(folder, "ca.pem"),
                "--tls-cert", os.path.join(folder, name + ".pem"),
                "--tls-key", os.path.join(folder, name + "-key.pem"))

    for name in ("alice", "nobody"):
        expect_equal(env.run("cert", "--dir", folder, "--user", name).returncode, 0, "kvapp cert")
    expect_equal(env.run("cert", "--dir", folder).returncode, 0, "kvapp cert")
    cluster = env.cluster(size=1, arguments=files("server-127.0.0.1") + (
        "--tls-clients", "optional", "--tls", "allow"))
    with resp.Connection(cluster.servers[0].client_address) as admin:
        admin.ask("SET", "a", "v")
        admin.ask("ACL", "SETUSER", "alice", "on", "~a*", "+@all")
        admin.ask("ACL", "SETUSER", "default", "resetpass")
    for user, key, status in (("alice", "a", b""), ("alice", "b", b"no permission for the key 'b'"),
                              ("nobody", "a", b"password is wrong or missing")):
        done = env.run("client", "--cluster", cluster.text, *files("client-" + user), "get", key)
        expect(status in done.stderr and (done.stdout == b"v\n") == (not status),
               "%s reads %s" % (user, key), done)


@case(timeout=60)
def answers_after_wrong_passwords_are_slow_but_only_for_that_address(env):
    server = env.cluster(size=1).servers[0]
    set_user(server, "bob", "on", ">" + SECRET)
    times, others = [], []
    with resp.Connection(server.client_address, source="127.0.0.9") as guesser, \
            resp.Connection(server.client_address) as other:
        for _ in range(8):
            begin = time.monotonic()
            expect_error(guesser.ask("AUTH", "bob", "wrong"), "WRONGPASS", "a wrong password")
            times.append(time.monotonic() - begin)
        sent = time.monotonic()
        guesser.send(resp.encode("AUTH", "bob", SECRET))
        for _ in range(4):
            begin = time.monotonic()
            expect_equal(other.ask("AUTH", "bob", SECRET), b"OK", "another address")
            others.append(time.monotonic() - begin)
        expect_equal(guesser.receive(), b"OK", "the right password in the end")
        expect(time.monotonic() - sent > 0.4, "a right password waits, too")
    expect(min(others) < 0.2, "another address does not wait", others)
    expect(min(times) < 0.2 < times[7], "seconds for each answer", times)
    expect("a client at 127.0.0.9:" in server.log(), "the log names the address")


if __name__ == "__main__":
    run()
