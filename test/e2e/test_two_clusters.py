"""
Two clusters by accident. Servers whose disks are not mounted start with empty directories. While a
server with data is up they must not begin a new cluster, however the one with the data came about.
A server that is a cluster of its own says so, and each cure of its messages is tried.
"""

import os
import re
import shutil
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import resp
from cluster import members, voters  # pylint: disable=wrong-import-position
from tap import case, expect, expect_equal, run, wait_until  # pylint: disable=wrong-import-position

WARNING = "It will not create a new cluster"


def change(env, cluster, is_done, *words):
    """Asks for a change of the members until they are as wanted: an answer may be lost, and what
    was done is refused when it is asked for again."""
    def is_changed():
        env.client(cluster, "member", *words)
        found = members(env, cluster)
        return found and is_done(found)
    wait_until(is_changed, 20, " ".join(words))


def start_empty(servers):
    """Starts them with their old command lines, as if their disks were not mounted."""
    for server in servers:
        shutil.rmtree(server.data, ignore_errors=True)
        server.start()


def expect_no_new_cluster(env, cluster, empty):
    for server in empty:
        wait_until(lambda server=server: WARNING in server.log(), 10, "the warning")
    done = env.client(cluster, "--timeout", "300", "put", "later", "x")
    expect_equal(done.returncode, 3, "exit status of a put")
    for server in empty:
        expect_equal(os.listdir(server.data), ["LOCK"], "the files of server %d" % server.id)


def restored(env):
    """Three servers, of which the first has data from a backup; none is started."""
    old = env.cluster(size=1)
    path = os.path.join(env.folder, "backup")
    for words in (("put", "k", "v"), ("backup", path)):
        expect_equal(env.client(old, *words).returncode, 0, "exit status of %s" % words[0])
    cluster = env.cluster(start=False)
    whole = cluster.servers[0]
    done = env.run("restore", path, "--node-id", "1", "--cluster", cluster.text,
                   "--data-dir", whole.data)
    expect_equal(done.returncode, 0, "exit status of restore")
    return cluster


@case()
def they_begin_none_beside_a_server_that_was_restored(env):
    cluster = restored(env)
    whole, *others = cluster.servers
    whole.start()
    start_empty(others)
    expect_no_new_cluster(env, cluster, others)


@case()
def they_begin_none_beside_a_server_that_was_recovered(env):
    cluster = env.cluster()
    cluster.wait_equal()
    cluster.stop()
    whole, *others = cluster.servers
    expect_equal(env.run("recover", "--yes", whole.data).returncode, 0, "exit status of recover")
    whole.start()
    wait_until(lambda: whole.status() and whole.status().role == "leader", 10, "it leads alone")
    start_empty(others)
    for server in others:
        wait_until(lambda server=server: WARNING in server.log(), 10, "the warning")
        expect_equal(os.listdir(server.data), ["LOCK"], "the files of server %d" % server.id)


@case()
def they_begin_none_beside_one_that_replaced_a_member_of_their_list(env):
    cluster = env.cluster()
    gone, *others = cluster.servers
    new = env.joiner(cluster, 4)
    new.start()
    change(env, cluster, lambda found: gone.id not in found,
           "replace", str(gone.id), "4=" + new.address)
    gone.wait()
    for server in (new, *others):
        server.terminate()
    new.start()
    start_empty(others)
    expect_no_new_cluster(env, cluster, others)


@case()
def they_begin_none_beside_one_that_moved_to_another_address(env):
    cluster = env.cluster()
    moved, *others = cluster.servers
    there = env.joiner(cluster, moved.id)
    change(env, cluster, lambda found: found[moved.id]["address"] == there.address,
           "move", str(moved.id), there.address)
    cluster.wait_equal()
    cluster.stop()
    os.rename(moved.data, there.data + ".moved")
    there.arguments[there.arguments.index("--data-dir") + 1] = there.data + ".moved"
    there.start()
    start_empty(others)
    expect_no_new_cluster(env, cluster, others)


@case()
def one_begins_none_beside_the_servers_that_joined_it(env):
    cluster = env.cluster(size=1)
    first = cluster.servers[0]
    second = env.joiner(cluster, 2)
    second.start()
    change(env, cluster, lambda found: 2 in found, "add", "2=" + second.address)
    wait_until(lambda: len(voters(env, cluster)) == 2, 10, "both vote")
    first.kill()
    start_empty([first])
    expect_no_new_cluster(env, cluster, [first])


@case()
def they_begin_one_when_the_server_with_the_old_data_is_gone(env):
    cluster = restored(env)
    whole, *others = cluster.servers
    whole.start()
    start_empty(others)
    for server in others:
        wait_until(lambda server=server: WARNING in server.log(), 10, "the warning")
    cluster.stop()
    start_empty(cluster.servers)
    cluster.wait_leader()
    expect(env.client(cluster, "get", "k").returncode == 1, "it is empty")


# ---- a cluster of its own ----

def ask(env, server, *words):
    return env.run("client", "--cluster", server.address, *words)


def is_reported(env, server):
    done = ask(env, server, "health")
    return done.returncode == 1 and b"other_cluster: " in done.stdout and b"OK" not in done.stdout


def wait_well(env, server):
    wait_until(lambda: ask(env, server, "health").returncode == 0, 20, "health is OK")
    expect_equal(ask(env, server, "put", "moon", "yes").returncode, 0, "a write")


def alone(env, server):
    return ["--node-id", str(server.id), "--bind", server.address, "--data-dir", server.data,
            "--io", env.io]


def wait_leading(server):
    wait_until(lambda: getattr(server.status(), "role", None) == "leader", 20, "the server leads")


def restart(server, arguments):
    if server.running:
        server.terminate()
    server.arguments = arguments
    server.start()


def try_alone(env, server):
    """Stores a key in a server without other members, and starts it with its own options again."""
    arguments = server.arguments
    restart(server, alone(env, server))
    wait_leading(server)
    expect_equal(ask(env, server, "put", "planet", "earth").returncode, 0, "a write")
    restart(server, arguments)


def expect_refusals(env, server):
    wait_until(lambda: b"refuses reads and writes: " in ask(env, server, "health").stdout, 20,
               "the refusal")
    expect(is_reported(env, server), "health reports it")
    expect(re.search("WARN.*a cluster of its own, and refuses", server.log()), "the log warns")
    done = ask(env, server, "put", "moon", "no")
    expect(done.returncode != 0 and b"To run it alone, " in done.stderr, "the cure", done.stderr)
    with resp.Connection(server.client_address) as redis:
        for words in (["SET", "moon", "no"], ["GET", "planet"],
                      ["EVAL", "return redis.call('DEL', 'planet')", "0"]):
            reply = redis.ask(*words)
            expect("a cluster of its own" in str(reply), "the reply to " + words[0], reply)
    for mode in ("leader", "stale"):
        done = ask(env, server, "--reads", mode, "get", "planet")
        expect(b"a cluster of its own" in done.stderr and not done.stdout, "a read", done)


@case(timeout=60)
def a_server_that_was_tried_alone_refuses_clients_until_the_others_are_added(env):
    cluster = env.cluster(start=False)
    first = cluster.servers[0]
    try_alone(env, first)
    expect_refusals(env, first)
    for server in cluster.servers[1:]:
        expect_equal(ask(env, first, "member", "add", "%d=%s" % (server.id, server.address))
                     .returncode, 0, "member add")
        restart(server, env.joining(server, first))
    cluster.wait_equal()
    wait_well(env, first)
    expect_equal(ask(env, cluster.servers[2], "get", "planet").stdout, b"earth\n", "its key")


@case(timeout=60)
def a_server_that_was_tried_alone_begins_anew_with_an_empty_directory(env):
    cluster = env.cluster(start=False)
    first, second, third = cluster.servers
    try_alone(env, first)
    second.start()
    third.start()
    wait_until(lambda: first.address + " has data" in second.log(), 20, "the others name it")
    for server in cluster.servers:
        server.terminate()
    shutil.rmtree(first.data)
    cluster.start()
    wait_well(env, first)


@case(timeout=60)
def a_cluster_is_not_ok_while_one_of_its_members_is_a_cluster_of_its_own(env):
    cluster = env.cluster()
    first, second, _ = cluster.servers
    cluster.stop()
    shutil.rmtree(first.data)
    try_alone(env, first)
    for server in cluster.servers[1:]:
        server.start()
    restart(first, alone(env, first))
    wait_until(lambda: is_reported(env, second), 20, "the problem")
    expect_equal(ask(env, second, "put", "moon", "yes").returncode, 0, "writes go on")
    output = ask(env, second, "health").stdout
    expect(b"only copy" in output and b"replace" not in output, "the advice", output)
    first.terminate()
    wait_well(env, second)


@case(timeout=60)
def a_server_that_was_restored_alone_refuses_clients_when_it_should_join(env):
    cluster = env.cluster(size=1)
    backup = os.path.join(env.folder, "backup")
    env.client(cluster, "put", "planet", "earth")
    env.client(cluster, "backup", backup)
    server = env.joiner(cluster, 4)
    expect_equal(env.run("restore", backup, *alone(env, server)[:-2]).returncode, 0, "restore")
    server.start()
    expect_refusals(env, server)
    restart(server, alone(env, server))
    wait_well(env, server)
    saved = env.run("export", "--cluster", server.address, os.path.join(env.folder, "saved.rdb"))
    expect_equal(saved.returncode, 0, "export: %r" % saved.stderr)


@case(timeout=60)
def a_server_with_the_disk_of_a_running_cluster_serves_none_of_its_keys(env):
    ours, theirs = env.cluster(), env.cluster()
    expect_equal(env.client(theirs, "put", "planet", "mars").returncode, 0, "a write")
    theirs.wait_equal()
    mixed_up, owner = ours.servers[0], theirs.servers[0]
    for server in mixed_up, owner:
        server.terminate()
    mixed_up.start("--data-dir", owner.data)
    wait_until(lambda: is_reported(env, mixed_up), 20, "the problem")
    for mode in ("linearizable", "stale"):
        done = ask(env, mixed_up, "--timeout", "2s", "--reads", mode, "get", "planet")
        expect_equal((done.returncode, done.stdout), (3, b""), "a read")
    expect(not members(env, theirs)[owner.id]["connected"], "it has no vote in the other cluster")


@case()
def servers_that_know_nothing_of_each_other_are_not_ok_in_one_list(env):
    both = ",".join(env.cluster(size=1).text for _ in range(2))
    done = env.run("client", "--cluster", both, "health")
    expect(done.returncode == 1 and b"belong to different clusters" in done.stdout, "health", done)


@case(timeout=60)
def a_server_that_grows_by_replace_lost_takes_writes_meanwhile(env):
    cluster = env.cluster(size=2, arguments=["--replace-lost"], start=False)
    first, second = cluster.servers
    try_alone(env, first)
    second.start()
    wait_until(lambda: is_reported(env, first), 20, "the missing member")
    expect_equal(ask(env, first, "put", "moon", "yes").returncode, 0, "a write")
    ask(env, first, "member", "add", "2=" + second.address)
    wait_well(env, first)


@case(timeout=60)
def a_list_with_removed_members_is_no_problem(env):
    cluster = env.cluster(size=2)
    first, second = cluster.servers
    cluster.wait_stored()
    expect_equal(env.client(cluster, "member", "remove", "2").returncode, 0, "member remove")
    second.wait()
    ask(env, first, "snapshot")
    restart(first, first.arguments)
    wait_well(env, first)
    expect_equal(env.client(cluster, "health").returncode, 0, "health with the old list")


@case(timeout=60)
def a_server_that_began_alone_may_name_a_member_that_was_removed(env):
    cluster = env.cluster(size=1)
    first, second = cluster.servers[0], env.joiner(cluster, 2)
    second.start()
    ask(env, first, "member", "add", "2=" + second.address)
    wait_until(lambda: ask(env, first, "member", "remove", "2").returncode == 0, 20, "remove")
    second.terminate()
    restart(first, env.joining(first, second))
    wait_well(env, first)


@case(timeout=60)
def a_recovered_server_takes_writes_with_its_old_list(env):
    cluster = env.cluster()
    first = cluster.servers[0]
    cluster.stop()
    expect_equal(env.run("recover", "--yes", first.data).returncode, 0, "recover")
    first.start()
    wait_leading(first)
    done = ask(env, first, "put", "moon", "yes")
    expect(done.returncode == 0, "a write", done.stderr)
    expect(not is_reported(env, first), "it is alone on purpose")
    cluster.servers[1].start()
    wait_until(lambda: is_reported(env, first), 20, "health names the server of the old cluster")


run()
