"""
Backups, and what is made of them and of what is left: kvapp client backup, kvapp restore, kvapp
recover, on real servers and directories.
"""

import glob
import os
import random
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import native
from cluster import (
    Environment, check_all_there, environment_of, fill, voters)
from damage import flipped
from tap import Skip, case, expect, expect_equal, run, wait_until

KILLS = 15


# ---- backup ----

def backup(env, cluster):
    """Takes one, and gives its path and the revision up to which it holds everything."""
    path = os.path.join(env.folder, "backup")
    done = env.client(cluster, "backup", path, timeout=60)
    expect_equal(done.returncode, 0, "exit status of backup: %r" % done.stderr)
    said = re.fullmatch(rb"OK, (\d+) bytes, all up to revision (\d+)\n", done.stdout)
    expect(said, "what it says", done.stdout)
    expect_equal(os.path.getsize(path), int(said.group(1)), "size")
    expect(not os.path.exists(path + ".unfinished"), "nothing is left beside it")
    return path, int(said.group(2))


def restore(env, cluster, path, *options, timeout=60.0):
    """The directories of all servers of a cluster that was not started."""
    for server in cluster.servers:
        done = env.run("restore", path, "--node-id", str(server.id), "--cluster", cluster.text,
                       "--data-dir", server.data, *options, timeout=timeout)
        expect_equal(done.returncode, 0, "exit status of restore: %r" % done.stderr)
        expect_equal(env.run("verify", server.data).returncode, 0, "verify")


@case(timeout=90)
def a_backup_under_load_holds_what_was_acknowledged_before_it(env):
    cluster = env.cluster()
    load = env.writers(cluster, count=4)
    wait_until(lambda: load.count > 500, 20, "writes")
    before = {}
    for mine in load.acknowledged:
        before.update(dict(mine))
    path, revision = backup(env, cluster)
    expect(revision >= len(before), "the revision counts the writes", revision)
    load.stop()
    copy = env.cluster(start=False)
    restore(env, copy, path)
    copy.start()
    check_all_there(copy, before)
    states = copy.wait_equal()
    expect_equal(len({state.cluster_id for state in states}), 1, "clusters")
    expect(states[0].cluster_id != cluster.wait_leader().status().cluster_id, "it is another one")
    with copy.client() as client:
        expect(client.put(b"new", b"value") > revision, "revisions go on")


@case(timeout=60)
def regular_backups_go_on_without_the_leader_and_delete_their_own_files_alone(env):
    cluster = env.cluster()
    folder = os.path.join(env.folder, "backups")
    os.mkdir(folder)
    others = ("notes", "kvapp-20200101T000000Z-3.backup", "kvapp.backup")
    for name in others:
        with open(os.path.join(folder, name), "w", encoding="ascii") as file:
            file.write("not by this command")

    def revisions():
        written = set(os.listdir(folder)) - set(others)
        return [int(re.split("[-.]", name)[2]) for name in written if name.endswith(".backup")]

    command = [env.binary, "client", "--cluster", cluster.text, "backup", "--every", "1s",
               "--keep", "2", folder]
    with cluster.client() as client, \
            subprocess.Popen(command, stdout=subprocess.DEVNULL, env=environment_of()) as regular:
        try:
            first = client.put(b"a", b"1")
            wait_until(lambda: first <= max(revisions(), default=0), 20, "the first backup")
            cluster.wait_leader().kill()
            second = client.put(b"b", b"2")
            wait_until(lambda: len(revisions()) == 2 and second <= min(revisions()), 30, "new ones")
        finally:
            regular.send_signal(signal.SIGINT)
    expect(set(others) <= set(os.listdir(folder)), "other files stay", os.listdir(folder))
    newest = max(name for name in os.listdir(folder) if name not in others)
    expect_equal(env.run("verify", os.path.join(folder, newest)).returncode, 0, "verify")


@case()
def a_backup_needs_the_name_of_a_file(env):
    cluster = env.cluster(size=1)
    for path in ("", env.folder, env.folder + "/new/"):
        done = env.client(cluster, "backup", path, "--force")
        expect_equal(done.returncode, 2, "exit status for %r: %r" % (path, done.stderr))
        expect(b"is not a file name" in done.stderr, "why", done.stderr)


def start_paused_backup(command: list[str], path: str) -> subprocess.Popen:
    """Returns a backup that is stopped while it writes. One that finishes first is repeated."""
    def has_written() -> bool:
        try:
            return os.path.getsize(path + ".unfinished") > 0
        except FileNotFoundError:
            return os.path.exists(path)

    while True:
        backup = subprocess.Popen(command, stdout=subprocess.PIPE, env=environment_of())
        wait_until(has_written, 10, "the backup writes")
        os.kill(backup.pid, signal.SIGSTOP)
        os.waitid(os.P_PID, backup.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        if not os.path.exists(path):
            return backup
        backup.kill()
        backup.communicate()
        for name in glob.glob(path + "*"):
            os.remove(name)


@case(timeout=60)
def a_backup_is_not_touched_by_a_second_one_of_the_same_name(env):
    cluster = env.cluster(size=1)
    fill(cluster, 100, 100000)
    path = os.path.join(env.folder, "backup")
    command = [env.binary, "client", "--cluster", cluster.text, "backup", path]
    with start_paused_backup(command, path) as first:
        second = env.client(cluster, "backup", path, "--force")
        first.send_signal(signal.SIGCONT)
        said = first.communicate(timeout=30)[0]
    expect_equal(second.returncode, 3, "exit status of the second: %r" % second.stderr)
    expect(b"another process is writing to it" in second.stderr, "why", second.stderr)
    expect_equal(first.returncode, 0, "exit status of the first")
    expect_equal(int(said.split()[1]), os.path.getsize(path), "size")
    restore(env, env.cluster(size=1, start=False), path)


@case(timeout=60)
def a_session_goes_on_in_the_restored_cluster(env):
    cluster = env.cluster(size=1)
    with native.Connection(cluster.servers[0].client_address) as connection:
        session = connection.ask(native.command(native.OPEN_SESSION)).revision
        put = native.command(native.PUT, key=b"k", value=b"v", session=(session, 1, 0))
        first = connection.ask(put)
    path, _ = backup(env, cluster)
    copy = env.cluster(size=1, start=False)
    restore(env, copy, path)
    copy.start()
    with native.Connection(copy.servers[0].client_address) as connection:
        again = connection.ask(put)
    expect_equal((again.status, again.revision), (first.status, first.revision), "sent again")


def use_lock(server):
    """A new session has written once, and holds a lock by the revision of its key."""
    with native.Connection(server.client_address) as connection:
        session = connection.ask(native.command(native.OPEN_SESSION)).revision
        lock = connection.ask(native.command(native.PUT, key=b"lock", value=b"mine",
                                             session=(session, 1, 0)))
        expect_equal(lock.status, 0, "the lock is taken")
    return session, lock.revision


def check_forgotten(server, session, token):
    """
    That was after the copy from which the server now goes on. Another client does the same, and
    nothing of the first one's is taken for its own.
    """
    wait_until(lambda: server.status() and server.status().role == "leader", 10, "it leads")
    other, newer = use_lock(server)
    expect(other != session and newer > token, "nothing is given out twice", other, newer)
    with native.Connection(server.client_address) as connection:
        late = native.command(native.PUT, key=b"late", value=b"write", session=(session, 1, 0))
        expect_equal(connection.ask(late).status, native.SESSION_UNKNOWN, "a write of the session")
        late = native.command(native.PUT, key=b"lock", value=b"mine", expected=token)
        expect_equal(connection.ask(late).status, native.CONDITION, "a write under the lock")


@case(timeout=60)
def sessions_and_locks_from_after_the_backup_are_none_in_the_restored_cluster(env):
    cluster = env.cluster(size=1)
    server = cluster.wait_leader()
    path, _ = backup(env, cluster)
    for _ in range(5):
        session, token = use_lock(server)
    server.kill()
    shutil.rmtree(server.data)
    restore(env, cluster, path)
    server.start()
    check_forgotten(server, session, token)


@case(timeout=120)
def revisions_rise_with_every_restore_and_recovery_in_any_order(env: Environment) -> None:
    cluster = env.cluster(size=1)
    older = os.path.join(env.folder, "older")
    os.rename(backup(env, cluster)[0], older)
    tokens = [use_lock(cluster.wait_leader())[1]]
    cluster.stop()

    def restore_and_lock(size: int, path: str, started: slice, *options: str) -> None:
        copy = env.cluster(size=size, start=False)
        restore(env, copy, path, *options)
        for server in copy.servers[started]:
            server.start()
        tokens.append(use_lock(copy.wait_leader())[1])
        if path == older and size == 1:
            backup(env, copy)
        for server in copy.servers:
            if not server.running:
                server.start()
        copy.wait_equal()
        copy.stop()

    restore_and_lock(1, older, slice(None))
    restore_and_lock(3, os.path.join(env.folder, "backup"), slice(1, None, -1))
    restore_and_lock(3, older, slice(1, 3), "--new-revision", str(time.time_ns() // 1000))
    expect_equal(env.run("recover", "--yes", cluster.servers[0].data).returncode, 0, "recover")
    cluster.start()
    tokens.append(use_lock(cluster.wait_leader())[1])
    expect_equal(tokens, sorted(set(tokens)), "the fencing tokens")
    expect(tokens[-1] < 2 ** 53, "exact as a double", tokens)
    done = env.run("restore", older, "--data-dir", older + ".data", "--new-revision", "1")
    expect(done.returncode == 1 and b"must be above" in done.stderr, "a low revision", done)


@case(timeout=60)
def restored_members_wait_for_the_one_that_chose_the_revision(env: Environment) -> None:
    cluster = env.cluster(size=1)
    written = fill(cluster, 20, 100)
    path, _ = backup(env, cluster)
    copy = env.cluster(start=False)
    restore(env, copy, path)
    first, *others = copy.servers
    for server in others:
        server.start()
    wait_until(lambda: all(server.status() for server in others), 20, "the others run")
    time.sleep(1)
    expect_equal([server.status().leader for server in others], [0, 0], "their leaders")
    first.start()
    copy.wait_equal()
    first.kill()
    check_all_there(copy, written)
    expect(use_lock(copy.wait_leader())[1] > 10 ** 15, "the others have the new revisions")


@case(timeout=60)
def status_after_a_restore_mentions_etcd_only_once_it_is_used(env: Environment) -> None:
    path, _ = backup(env, env.cluster(size=1))
    copy = env.cluster(size=1, start=False)
    restore(env, copy, path)
    copy.start()
    expect(b"etcd:" not in env.client(copy, "status").stderr, "no line about the unused keyspace")
    done = env.client(copy, "--keyspace", "etcd", "put", "planet", "earth")
    expect_equal(done.returncode, 0, "exit status of the put: %r" % done.stderr)
    shown = env.client(copy, "status").stderr
    expect(b"etcd:      1 key" in shown, "the line about the used keyspace", shown)


@case(timeout=100)
def backups_while_leaders_are_killed_are_whole(env):
    cluster = env.cluster()
    written = fill(cluster, 150, 50000)
    for number in range(6):
        command = [env.binary, "client", "--cluster", cluster.text, "--timeout", "20000", "backup",
                   os.path.join(env.folder, "backup%d" % number)]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              env=environment_of()) as process:
            time.sleep(random.random() * 0.15)
            leader = cluster.wait_leader()
            leader.kill()
            out, complaint = process.communicate(timeout=40)
            expect_equal(process.returncode, 0, "exit status: %r %r" % (out, complaint))
        cluster.wait_leader()
        leader.start()
    copy = env.cluster(size=1, start=False)
    restore(env, copy, os.path.join(env.folder, "backup5"))
    copy.start()
    check_all_there(copy, written)


@case(timeout=60)
def a_server_gives_two_backups_at_a_time_to_their_own_connections(env):
    cluster = env.cluster()
    fill(cluster, 20, 100000)
    leader = cluster.wait_leader()

    def ask(connection, action, **parts):
        connection.send(native.backup_request(5, action, **parts))
        return connection.receive()

    def begin(connection):
        answer = ask(connection, native.BACKUP_BEGIN)
        while isinstance(answer, native.Piece) and answer.file_size == 0:
            answer = ask(connection, native.BACKUP_READ, size=1)
        return answer

    first, second, third = [native.Connection(leader.client_address) for _ in range(3)]
    whole = begin(first)
    expect(whole.file_size > 20 * 100000, "its size", whole)
    begin(second)
    expect_equal(begin(third).status, native.BUSY, "a third")
    expect_equal(ask(third, native.BACKUP_READ, size=1).status, native.INVALID, "without begin")

    # Several in flight, answered in order; shorter at the end, empty behind it.
    size = native.BACKUP_PIECE_MAX
    for number, offset in enumerate((0, size, whole.file_size - 3, whole.file_size)):
        first.send(native.backup_request(10 + number, native.BACKUP_READ, offset, size))
    answers = [first.receive() for _ in range(4)]
    expect_equal([answer.id for answer in answers], [10, 11, 12, 13], "ids")
    expect_equal([len(answer.data) for answer in answers], [size, size, 3, 0], "sizes")
    expect_equal({answer.index for answer in answers}, {whole.index}, "of one snapshot")

    # A place is free when its client is gone, and when it says so.
    second.close()
    wait_until(lambda: isinstance(begin(third), native.Piece), 10, "the place of one that is gone")
    expect_equal(ask(first, native.BACKUP_END).file_size, 0, "the end")
    expect_equal(ask(first, native.BACKUP_READ, size=1).status, native.INVALID, "after the end")
    fourth = native.Connection(leader.client_address)
    expect(begin(fourth).file_size > 0, "the place of one that ended")

    follower = cluster.followers()[0]
    with native.Connection(follower.client_address) as connection:
        answer = ask(connection, native.BACKUP_BEGIN)
        expect(isinstance(answer, native.Redirect), "a follower redirects", answer)
        expect_equal(answer.address, leader.client_address, "to the leader")
    for connection in (first, third, fourth):
        connection.close()


@case(timeout=60)
def a_leader_that_slept_gives_no_old_backup(env):
    cluster = env.cluster()
    with cluster.client() as client:
        client.put(b"k", b"old")
    slept = cluster.wait_leader()
    # Applied there, so that only the round can tell it that it leads no more.
    connection = native.Connection(slept.client_address, timeout=20)
    slept.pause()
    connection.send(native.backup_request(5, native.BACKUP_BEGIN))
    wait_until(cluster.find_leader, 15, "another leader")
    with native.Client([server.client_address for server in cluster.running]) as client:
        revision = client.put(b"k", b"new")
    slept.resume()
    answer = connection.receive()
    while isinstance(answer, native.Piece) and answer.file_size == 0:
        connection.send(native.backup_request(6, native.BACKUP_READ, size=1))
        answer = connection.receive()
    connection.close()
    if isinstance(answer, native.Piece):
        expect(answer.index >= revision, "an old backup", answer, revision)
    elif isinstance(answer, native.Reply):
        expect(answer.status in native.AGAIN + (native.INVALID,), "its answer", answer)


# ---- restore ----

@case(timeout=60)
def a_backup_that_is_damaged_is_not_restored(env):
    cluster = env.cluster(size=1)
    fill(cluster, 50, 2000)
    path, _ = backup(env, cluster)
    data = os.path.join(env.folder, "restored")
    words = ["--node-id", "1", "--bind", cluster.servers[0].address, "--data-dir", data]
    with open(path, "rb") as file:
        whole = file.read()
    for offset in [0, 20, 600] + [random.randrange(len(whole)) for _ in range(20)]:
        with open(path, "wb") as file:
            file.write(flipped(whole, offset, 1 << random.randrange(8)))
        done = env.run("restore", path, *words)
        if 56 <= offset < 512 and done.returncode == 0:
            shutil.rmtree(data)  # The rest of the header's sector is in no use.
            continue
        expect_equal(done.returncode, 1, "exit status with byte %d flipped" % offset)
        expect(path.encode() in done.stderr, "it names the file", done.stderr)
        expect(not os.path.exists(os.path.join(data, "IDENTITY")), "nothing to start was made")
    with open(path, "wb") as file:
        file.write(whole[:len(whole) // 2])
    expect_equal(env.run("restore", path, *words).returncode, 1, "half of it")
    with open(path, "wb") as file:
        file.write(whole)
    expect_equal(env.run("restore", path, *words).returncode, 0, "the whole of it, in the end")
    expect_equal(env.run("verify", data).returncode, 0, "verify")


@case(timeout=60)
def what_root_restores_and_recovers_belongs_to_the_owner_of_the_directory(env):
    if os.geteuid() != 0:
        raise Skip("only root can give files away")
    cluster = env.cluster(size=1)
    path, _ = backup(env, cluster)
    cluster.stop()
    data = os.path.join(env.folder, "of-another")
    os.mkdir(data)
    os.chown(data, 65534, 65534)
    for words in (("restore", path, "--cluster", cluster.text, "--data-dir", data),
                  ("recover", "--yes", data)):
        done = env.run(*words)
        expect_equal(done.returncode, 0, "status of %s: %r" % (words[0], done.stderr))
        found = [os.path.join(folder, name) for folder, folders, files in os.walk(data)
                 for name in folders + files]
        expect(len(found) > 4, "files", found)
        expect_equal([name for name in found if os.lstat(name).st_uid != 65534], [],
                     "files of somebody else after " + words[0])
    os.chown(os.path.join(data, "VOTE"), 0, 0)
    os.chmod(env.folder, 0o755)
    program = shutil.copy(env.binary, os.path.join(env.folder, "program"))

    def run_as(user, *words):
        return subprocess.run([program, *words], user=user, group=user, extra_groups=[],
                              capture_output=True, check=False, timeout=20, env=environment_of())

    done = run_as(65534, "server", "--bind", cluster.servers[0].address, "--io", env.io,
                  "--data-dir", data)
    expect_equal(done.returncode, 1, "a server that may not read its files")
    expect(b"VOTE belongs to root" in done.stderr and b"chown -R" in done.stderr, "why",
           done.stderr)
    os.chmod(path, 0o644)
    missing = os.path.join(env.folder, "missing")
    done = run_as(65534, "restore", path, "--cluster", cluster.text, "--data-dir", missing)
    expect(done.returncode == 1 and f"install -d -o nobody {missing}`".encode() in done.stderr,
           "the remedy names the data directory", done.stderr)
    # Who only looks at the files of a service does not take them from it.
    settings = os.path.join(data, "kvapp.conf")
    with open(settings, "w", encoding="ascii"):
        os.chown(settings, 65534, 65534)
    os.chmod(data, 0o755)
    for path, mode, words in ((settings, 0o600, ["config", "check"]), (data, 0o700, ["verify"])):
        os.chmod(path, mode)
        done = run_as(1, *words, path)
        expect(b"as nobody" in done.stderr, "who may read " + path, done.stderr)


@case(timeout=60)
def a_used_directory_is_not_restored_into(env):
    cluster = env.cluster(size=1)
    fill(cluster, 5, 100)
    path, _ = backup(env, cluster)
    server = cluster.servers[0]
    server.terminate()
    before = sorted(os.listdir(server.data))
    words = ["--node-id", "1", "--bind", server.address, "--data-dir"]
    done = env.run("restore", path, *words, server.data)
    expect_equal(done.returncode, 1, "exit status")
    expect(b"is not empty" in done.stderr, "it says why", done.stderr)
    expect_equal(sorted(os.listdir(server.data)), before, "files")
    other = os.path.join(env.folder, "other")
    os.mkdir(other)
    with open(os.path.join(other, "mine"), "w", encoding="ascii"):
        pass
    expect_equal(env.run("restore", path, *words, other).returncode, 1, "with a file of its own")
    expect_equal(os.listdir(other), ["mine"], "files")


@case(timeout=60)
def a_server_s_options_mean_the_same_to_restore(env):
    path, _ = backup(env, env.cluster(size=1))
    for words, status, part in [
            ([], 0, b"1=127.0.0.1:8080"),
            (["--bind", "127.0.0.1:65000", "--client-port-offset", "9"], 0, b"1=127.0.0.1:65000"),
            (["--cluster", "127.0.0.1:1,127.0.0.1:2"], 2, b"with --node-id or --bind"),
    ]:
        data = os.path.join(env.folder, "restored%d" % len(words))
        done = env.run("restore", path, "--data-dir", data, *words)
        expect_equal(done.returncode, status, "exit status with %r: %r" % (words, done.stderr))
        expect(status != 0 or b"Its members: %s\n" % part in done.stdout, "the list", done.stdout)
        text = env.run("inspect", data).stdout if status == 0 else done.stderr
        expect(part in text, "what comes of", words, text)


@case(timeout=60)
def restore_warns_exactly_if_a_repetition_gets_the_same_cluster_id(env: Environment) -> None:
    path, _ = backup(env, env.cluster(size=1))
    for members, is_same in (("127.0.0.1:1", False), ("127.0.0.1:1,127.0.0.1:2", True)):
        first, second = (env.run("restore", path, "--node-id", "1", "--cluster", members,
                                 "--data-dir", f"{env.folder}/{name}{is_same}").stdout
                         for name in ("first", "second"))
        ids = re.findall(rb"new cluster (\w+)", first + second)
        expect_equal(ids[0] == ids[1], is_same, "whether the ids are equal")
        expect_equal(b"same cluster id" in second, is_same, "the warning")


@case(timeout=60)
def the_old_cluster_and_the_restored_one_refuse_each_other(env):
    cluster = env.cluster()
    written = fill(cluster, 50, 100)
    path, _ = backup(env, cluster)
    cluster.stop()
    # Two members come from the backup, at their old addresses; the third one is of the old cluster.
    for server in cluster.servers[:2]:
        shutil.rmtree(server.data)
        done = env.run("restore", path, "--node-id", str(server.id), "--cluster", cluster.text,
                       "--data-dir", server.data)
        expect_equal(done.returncode, 0, "exit status of restore: %r" % done.stderr)
    cluster.start(wait=False)
    cluster.wait_leader()
    check_all_there(cluster, written)
    old = cluster.servers[2]
    wait_until(lambda: "refused" in old.log() and "belongs to cluster" in old.log(), 10,
               "it is refused")
    expect_equal(old.status().leader, 0, "the leader that it knows")


@case(timeout=60)
def killed_while_it_restores_it_can_be_called_again(env):
    cluster = env.cluster(size=1)
    written = fill(cluster, 60, 100000)
    path, _ = backup(env, cluster)
    copy = env.cluster(size=1, start=False)
    server = copy.servers[0]
    words = ["restore", path, "--node-id", "1", "--cluster", copy.text, "--data-dir", server.data]

    def is_done():
        """What is half there is not taken for a new server's directory."""
        names = os.listdir(server.data) if os.path.exists(server.data) else []
        if "IDENTITY" not in names and any(name.startswith("restore.") for name in names):
            done = env.run("server", *server.arguments)
            expect_equal(done.returncode, 1, "it does not start in between")
            expect(b"`kvapp restore` was interrupted" in done.stderr, "it says why", done.stderr)
        return "IDENTITY" in names

    interrupt(env, words, is_done)
    copy.start()
    check_all_there(copy, written)


# ---- recover ----

def interrupt(env, words, is_done):
    """Runs it and kills it, later each time, until it gets to its end."""
    delay = 0.002
    for _ in range(KILLS):
        with subprocess.Popen([env.binary] + words, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, env=environment_of()) as process:
            try:
                out, _ = process.communicate(timeout=delay)
                expect_equal(process.returncode, 0, "exit status: %r" % out)
                return
            except subprocess.TimeoutExpired:
                process.send_signal(signal.SIGKILL)
                process.communicate()
        if is_done():
            return
        delay *= 1.6
    expect_equal(env.run(*words).returncode, 0, "exit status of the last one")


def lose_majority(env):
    """The one server of a cluster that is left; what was written."""
    cluster = env.cluster(arguments=["--snapshot-entries", "300"])
    written = fill(cluster, 800, 500)
    cluster.wait_equal()
    survivor = random.choice(cluster.servers)
    for server in cluster.servers:
        server.kill()
        if server is not survivor:
            shutil.rmtree(server.data)
    return survivor, written


def check_alone(survivor, written):
    """It serves alone, with all there was."""
    survivor.start()
    wait_until(lambda: survivor.status() and survivor.status().role == "leader", 10, "it leads")
    with native.Client([survivor.client_address]) as client:
        found = {item.key: item.value for item in client.scan()}
        lost = [key for key in written if found.get(key) != written[key]]
        expect(not lost, "lost writes", lost[:3])
        client.put(b"after", b"the recovery")


@case(timeout=90)
def the_last_server_becomes_a_cluster_of_its_own(env):
    survivor, written = lose_majority(env)
    old = os.path.join(env.folder, "old")
    shutil.copytree(survivor.data, old)

    # Looking changes nothing.
    done = env.run("recover", "--data-dir", survivor.data)
    expect_equal(done.returncode, 0, "exit status: %r" % done.stderr)
    for words in (b"identity   node %d of cluster" % survivor.id, b"at least up to entry",
                  b"in doubt", b"recover --yes", b"members "):
        expect(words in done.stdout, "it says %r" % words, done.stdout)
    expect_equal(sorted(os.listdir(survivor.data)), sorted(os.listdir(old)), "files")

    done = env.run("recover", "--yes", survivor.data)
    expect_equal(done.returncode, 0, "exit status: %r" % done.stderr)
    verified = env.run("verify", survivor.data)
    expect_equal(verified.returncode, 0, "verify")
    expect(b"before-recovery: contains the data from before" in verified.stdout,
           "a note", verified.stdout)
    check_alone(survivor, written)
    state = survivor.status()
    kept = os.path.join(survivor.data, "before-recovery")
    inspected = env.run("inspect", kept).stdout.decode()
    expect("of cluster %016x" % state.cluster_id not in inspected, "the cluster is another one")
    for name in ("IDENTITY", "VOTE"):
        expect(os.path.exists(os.path.join(kept, name)), "%s was kept" % name)
    survivor.terminate()
    done = env.run("recover", "--yes", survivor.data)
    expect_equal(done.returncode, 1, "a second time")
    expect(b"before-recovery" in done.stderr, "it says why", done.stderr)


@case()
def the_command_that_a_preview_suggests_has_its_options(env: Environment) -> None:
    cluster = env.cluster(size=1)
    server = cluster.servers[0]
    written = fill(cluster, 1, 10)
    with cluster.client() as client:
        client.put(next(iter(written)), b"a mistake")
        mistake = server.status().applied
    server.terminate()
    path = os.path.join(env.folder, "Bob's data")
    os.rename(server.data, path)
    refused = env.run("recover", "--skip", "999", path)
    expect(refused.returncode == 1 and b"--yes" not in refused.stdout, "no such entry", refused)
    options = ["--bind", server.address, "--skip", str(mistake), "--watchdog", "90000ms", path]
    preview = env.run("recover", *options).stdout.decode()
    suggested = shlex.split(re.findall(r"kvapp (recover --yes.*)", preview)[0])
    expect_equal(suggested, ["recover", "--yes", *options], "the suggested command")
    expect_equal(env.run(*suggested).returncode, 0, "exit status")
    os.rename(path, server.data)
    check_alone(server, written)


def recover_first(env, cluster, written):
    """Stops all servers, and makes a cluster of the first one; gives that and another one."""
    cluster.wait_equal()
    cluster.stop()
    survivor, other = cluster.servers[:2]
    expect_equal(env.run("recover", "--yes", survivor.data).returncode, 0, "exit status")
    check_alone(survivor, written)
    return survivor, other


@case(timeout=90)
def an_old_server_that_comes_back_is_refused_by_the_recovered_one(env):
    cluster = env.cluster()
    survivor, other = recover_first(env, cluster, fill(cluster, 50, 100))
    other.start()
    wait_until(lambda: "belongs to cluster" in other.log(), 10, "it is refused")
    expect_equal(other.status().leader, 0, "the leader that it knows")
    expect_equal(survivor.status().role, "leader", "the recovered one")


@case(timeout=90)
def others_join_a_recovered_server(env):
    """They begin with its snapshot, whose only member it is."""
    cluster = env.cluster(arguments=["--snapshot-entries", "300"])
    survivor, lost = recover_first(env, cluster, fill(cluster, 800, 500))
    shutil.rmtree(lost.data)
    cluster.servers = [survivor]
    for number in (4, lost.id):  # A new id, and one that the old cluster had, too.
        joined = env.joiner(cluster, number)
        added = env.run("client", "--cluster", survivor.address, "member", "add",
                        "%d=%s" % (number, joined.address))
        expect_equal(added.returncode, 0, "exit status: %r" % added.stderr)
        joined.start()
        cluster.servers.append(joined)
        wait_until(lambda new=number: new in voters(env, cluster), 20, "%d votes" % number)
    cluster.wait_equal()


@case(timeout=60)
def sessions_and_locks_that_were_lost_are_none_in_the_recovered_cluster(env):
    cluster = env.cluster(size=1)
    server = cluster.wait_settled()
    server.terminate()
    kept = os.path.join(env.folder, "kept")
    shutil.copytree(server.data, kept)
    server.start()
    cluster.wait_leader()
    for _ in range(5):
        session, token = use_lock(server)
    server.kill()
    shutil.rmtree(server.data)
    shutil.copytree(kept, server.data)
    expect_equal(env.run("recover", "--yes", server.data).returncode, 0, "exit status")
    server.start()
    check_forgotten(server, session, token)


@case(timeout=90)
def killed_while_it_recovers_it_can_be_called_again(env):
    survivor, written = lose_majority(env)

    def is_done():
        """Whatever is there now: a server finds a whole directory, or refuses it."""
        kept = os.path.join(survivor.data, "before-recovery")
        has_identity = os.path.exists(os.path.join(survivor.data, "IDENTITY"))
        if not has_identity:
            done = env.run("server", *survivor.arguments)
            expect_equal(done.returncode, 1, "it does not start in between")
            expect(b"`kvapp recover` was interrupted" in done.stderr, "it says why", done.stderr)
        return has_identity and os.path.exists(os.path.join(kept, "IDENTITY")) and \
            not os.path.exists(os.path.join(survivor.data, "recovery.moving"))

    interrupt(env, ["recover", "--yes", survivor.data], is_done)
    check_alone(survivor, written)


@case(timeout=60)
def the_most_recent_directory_is_the_advice(env):
    cluster = env.cluster()
    fill(cluster, 30, 100)
    cluster.wait_equal()
    behind = cluster.followers()[0]
    behind.terminate()
    written = fill(cluster, 60, 100)
    cluster.wait_equal()
    recent = random.choice(cluster.running)
    gone = next(server for server in cluster.running if server is not recent)
    cluster.stop()
    done = env.run("recover", "--data-dir", behind.data, "--data-dir", recent.data)
    expect_equal(done.returncode, 0, "exit status: %r" % done.stderr)
    expect(b"Use %s:" % recent.data.encode() in done.stdout, "the advice", done.stdout)
    done = env.run("recover", "--yes", behind.data, recent.data)
    expect_equal(done.returncode, 2, "two at once")
    done = env.run("recover", gone.data, env.folder)
    expect_equal(done.returncode, 1, "one that is no data directory")
    expect_equal(env.run("recover", "--yes", recent.data).returncode, 0, "exit status")
    # It is of another cluster now, whatever stands before the two.
    for words in ((behind.data, recent.data), (env.folder, behind.data, recent.data)):
        done = env.run("recover", *words)
        expect_equal(done.returncode, 1, "exit status of two clusters")
        expect(b"belong to different clusters" in done.stderr, "why", done.stderr)
        expect(b"\nUse " not in done.stdout, "no advice", done.stdout)
    check_alone(recent, written)
    expect(b"a server is using" in env.run("recover", recent.data).stdout, "it is in use")
    expect_equal(env.run("recover", "--yes", recent.data).returncode, 1, "while it runs")


@case(timeout=60)
def a_damaged_directory_is_not_recovered(env):
    survivor, _ = lose_majority(env)
    with open(os.path.join(survivor.data, "IDENTITY"), "r+b") as file:
        file.write(b"\0\0\0\0\0\0\0\0")
    before = sorted(os.listdir(survivor.data))
    done = env.run("recover", "--yes", survivor.data)
    expect_equal(done.returncode, 1, "exit status")
    expect(b"unusable" in done.stdout and b"IDENTITY" in done.stdout, "why", done.stdout)
    expect_equal(sorted(os.listdir(survivor.data)), before, "files")


@case()
def a_server_that_has_joined_is_restored_only_with_a_list_of_members(env):
    path, _ = backup(env, env.cluster(size=1))
    copy = env.cluster(size=2, start=False)
    first, joined = copy.servers
    config = os.path.join(env.folder, "joined.conf")
    with open(config, "w", encoding="utf-8") as file:
        file.write("node-id = 2\nbind = %s\njoin = %s\ndata-dir = %s\n"
                   % (joined.address, first.address, joined.data))
    done = env.run("restore", "--config", config, path)
    expect(done.returncode == 2 and b"the same --cluster" in done.stderr, "the cure", done.stderr)
    done = env.run("restore", "--data-dir", joined.data, path,
                   environment={"KVAPP_JOIN": first.address})
    expect(done.returncode == 2 and b"the environment" in done.stderr, "a variable", done.stderr)
    expect(not os.path.exists(joined.data), "nothing was made")
    joined.arguments = ["--config", config, "--io", env.io]
    for words in (["--node-id", "1", "--data-dir", first.data], ["--config", config]):
        done = env.run("restore", "--cluster", copy.text, *words, path)
        expect_equal(done.returncode, 0, "exit status: %r" % done.stderr)
    copy.start()
    expect_equal(len({state.cluster_id for state in copy.wait_equal()}), 1, "clusters")


run()
