"""Backups that run for months: what the cluster remembers, turns, new logins, full volumes."""

import fcntl
import json
import os
import shutil
import subprocess
import sys
import time
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp
from certificates import Authority
from cluster import Environment, environment_of
from regular_backups import RegularBackups, next_names, write_file
from small_disk import DISK_MIB, fill, small_disk, small_disks
from tap import Skip, case, expect, expect_equal, run, wait_until

HOST_NAME = os.uname().nodename
MIB = 1024 * 1024


def page(server, path):
    with urllib.request.urlopen("http://%s%s" % (server.http_address, path), timeout=10) as reply:
        return reply.read().decode()


def new_folder(env, name="backups"):
    os.mkdir(os.path.join(env.folder, name))
    return os.path.join(env.folder, name)


def succeed(env, cluster, *words):
    done = env.client(cluster, *words, timeout=60)
    expect_equal(done.returncode, 0, "exit status of %r" % (done,))
    return (done.stdout + done.stderr).decode()


def problems(env, cluster):
    return [one["problem"] for one in env.json(cluster, "health")["problems"]]


# ---- what the cluster remembers ----

@case(timeout=60)
def all_servers_remember_the_newest_backup_also_after_a_restart(env):
    cluster = env.cluster()
    expect_equal(json.loads(page(cluster.wait_leader(), "/cluster"))["backup"], None, "before")
    began = time.monotonic()
    succeed(env, cluster, "backup", os.path.join(env.folder, "monday"))
    cluster.wait_equal()
    succeed(env, cluster, "snapshot")
    cluster.stop()
    time.sleep(1)
    cluster.start()
    cluster.wait_equal()
    for server in cluster.servers:
        backup = json.loads(page(server, "/cluster"))["backup"]
        expect_equal(backup["by"], HOST_NAME, "who took it")
        expect(1 <= backup["age_seconds"] <= time.monotonic() - began + 1, "its age", backup)
        expect("\nkvapp_backup_age_seconds " in page(server, "/metrics"), "the metric")
    text = succeed(env, cluster, "health")
    expect(" old, and was taken by " + HOST_NAME in text, "what health says", text)


@case(timeout=60)
def backups_that_never_work_are_overdue_and_all_servers_stay_ready(env):
    cluster = env.cluster()
    folder = new_folder(env)
    os.mkdir(os.path.join(folder, "kvapp.unfinished"))
    with RegularBackups(env, cluster, "--every", "1s", folder) as regular:
        wait_until(lambda: "backup_overdue" in problems(env, cluster), 20, "the problem")
        expect("no successful backup for" in succeed(env, cluster, "health"), "health tells it")
        for server in cluster.servers:
            expect_equal([page(server, "/health/" + name) for name in ("ready", "voter")],
                         ["ok\n", "ok\n"], "the probes")
        os.rmdir(os.path.join(folder, "kvapp.unfinished"))
        regular.wait_for_more()
        wait_until(lambda: not problems(env, cluster), 20, "the end of the problem")
    wait_until(lambda: problems(env, cluster), 20, "the problem, without the program")
    succeed(env, cluster, "kv.backup", "forget")
    expect_equal(problems(env, cluster), [], "problems")


@case(timeout=60)
def a_backup_is_remembered_when_memory_is_full(env):
    cluster = env.cluster(size=1, arguments=["--memory-max", "1M"])
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        connection.pipeline([("SET", "key%d" % number, bytes(100000)) for number in range(30)])
    wait_until(lambda: "memory_full" in problems(env, cluster), 20, "full memory")
    succeed(env, cluster, "backup", os.path.join(env.folder, "monday"))
    expect_equal(env.json(cluster, "health")["backup"]["by"], HOST_NAME, "who took it")


@case(timeout=90)
def backups_go_on_from_the_last_snapshot_when_the_disk_is_full(env):
    cluster = env.cluster(size=1, start=False, arguments=[
        "--segment-size", "4M", "--snapshot-entries", "1000000", "--snapshot-bytes", "1G"])
    server = cluster.servers[0]
    with small_disks(cluster):
        cluster.start()
        fill(server)
        with resp.Connection(cluster.wait_leader().client_address) as connection:
            while "disk_full" not in problems(env, cluster):
                connection.pipeline([("SET", "key", bytes(65536))] * 16)
        os.truncate(os.path.join(server.data, "ballast"),
                    os.path.getsize(os.path.join(server.data, "ballast")) - MIB // 4)
        wait_until(lambda: env.client(cluster, "snapshot").returncode == 0, 30, "a snapshot")
        fill(server)
        with RegularBackups(env, cluster, "--every", "1s", new_folder(env)) as regular:
            regular.wait_for_more(3)
        # The snapshot lacks a write, so it is no backup any more.
        succeed(env, cluster, "delete", "key")
        fill(server)
        done = env.client(cluster, "backup", os.path.join(env.folder, "monday"))
        expect(b"could not write a snapshot" in done.stderr, "why there is none", done)


# ---- several programs ----

@case(timeout=90)
def one_of_two_programs_takes_the_backups_and_the_other_one_takes_over(env):
    cluster = env.cluster(size=1)
    folder = new_folder(env)
    with RegularBackups(env, cluster, "--every", "2s", folder) as first:
        first.wait_for_more()
        began = time.monotonic()
        with RegularBackups(env, cluster, "--every", "2s", folder + "/.") as second:
            wait_until(lambda: first.count() + second.count() >= 4, 40, "three more backups")
            expect(time.monotonic() - began > 4, "they do not take one each")
            first.kill()
            second.wait_for_more(2)


@case(timeout=60)
def a_restarted_program_waits_for_its_time_but_not_for_another_destination(env):
    cluster = env.cluster(size=1)
    folder = new_folder(env)
    succeed(env, cluster, "backup", "--keep", "3", folder)
    with RegularBackups(env, cluster, "--every", "1h", folder) as regular:
        regular.wait_for_text("the next one is due in 59 minutes")
    with RegularBackups(env, cluster, "--every", "1h", new_folder(env, "other")) as regular:
        regular.wait_for_text(".backup: OK")


# ---- logins ----

@case(timeout=90)
def a_user_for_backups_alone_goes_on_with_a_new_password_and_authority(env):
    old, new = Authority(env.folder, "old"), Authority(env.folder, "new")
    certificate = old.sign("server")
    cluster = env.cluster(size=1, arguments=["--tls", "allow", "--tls-cert", certificate])
    password, trusted = os.path.join(env.folder, "password"), os.path.join(env.folder, "trusted")

    def use(word, authority):
        succeed(env, cluster, "acl", "setuser", "saver", "reset", "on", ">" + word, "%R~*", "+sync")
        write_file(password, word + "\n")
        with open(authority.path, encoding="ascii") as file:
            write_file(trusted, file.read())

    use("one", old)
    with RegularBackups(env, cluster, "--user", "saver", "--password-file", password, "--tls-ca",
                        trusted, "--every", "1s", new_folder(env)) as regular:
        regular.wait_for_more()
        expect_equal(env.json(cluster, "health")["backup"]["by"], "saver@" + HOST_NAME, "by whom")
        os.remove(password)
        regular.wait_for_text("still using the previous credentials")
        regular.wait_for_more()
        use("two", new)
        cluster.stop()
        new.sign("server", path=certificate)
        cluster.start()
        regular.wait_for_more(2)


@case(timeout=90)
def backups_go_on_if_they_have_a_password_before_the_cluster_has_it(env):
    """In Kubernetes, the backups and the job that sets the password start at the same time."""
    cluster = env.cluster(size=1)
    password = write_file(os.path.join(env.folder, "password"), "one")
    with RegularBackups(env, cluster, "--password-file", password, "--every", "1s",
                        new_folder(env)) as regular:
        regular.wait_for_more()
        succeed(env, cluster, "acl", "setuser", "default", "resetpass", ">one")
        regular.wait_for_more(2)
        errors = regular.output().count("Error")
        write_file(password, "two")
        wait_until(lambda: regular.output().count("Error") > errors, 20, "a refusal")
        env.run("client", "--cluster", cluster.text, "acl", "setuser", "default", ">two",
                environment={"KVAPP_PASSWORD": "one"})
        regular.wait_for_more()


@case()
def a_user_who_may_not_take_backups_cannot_claim_one(env):
    cluster = env.cluster(size=1)
    succeed(env, cluster, "acl", "setuser", "reader", "on", ">word", "~*", "+@read")
    done = env.run("client", "--cluster", cluster.text, "--user", "reader", "kv.backup", "done",
                   "a", "0", "b", "0", "me", environment={"KVAPP_PASSWORD": "word"})
    expect(b"no permission" in done.stderr, "the refusal", done)


# ---- file systems ----

@case()
def a_restore_from_a_folder_takes_its_newest_backup(env):
    cluster = env.cluster(size=1)
    folder = new_folder(env)
    restore = ("restore", folder, "--data-dir", os.path.join(env.folder, "restored"))
    done = env.run(*restore)
    expect(done.returncode != 0 and b"no scheduled backups" in done.stderr, "refusal", done)
    for _ in range(2):
        newest = succeed(env, cluster, "backup", "--keep", "2", folder).split(": OK")[0]
    done = env.run(*restore)
    expect_equal(done.returncode, 0, "exit status of %r" % (done,))
    expect("Its file: %s\n" % newest in done.stdout.decode(), "which file", done)


@case()
def backups_to_a_folder_that_cannot_be_written_name_the_cure(env):
    cluster = env.cluster(size=1)
    folder = new_folder(env)
    os.chmod(folder, 0o500)
    # Without its capabilities, root must keep to the permissions, too.
    plain = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []
    regular = RegularBackups(env, cluster, "--every", "1s", folder)
    regular.command[:0] = plain
    with regular:
        regular.wait_for_text("make it writable for the user that takes the backups")


@case()
def backups_do_not_start_with_a_mistyped_variable(env):
    done = env.run("client", "--cluster", env.cluster(size=1).text, "backup", "--every", "1s",
                   new_folder(env), environment={"KVAPP_PASWORD_FILE": "word"})
    expect(done.returncode == 2 and b"did you mean KVAPP_PASSWORD_FILE?" in done.stderr, done)


@case(timeout=90)
def a_full_volume_loses_its_oldest_backups_but_only_if_that_helps(env):
    cluster = env.cluster(size=1)
    folder = os.path.join(env.folder, "backups")

    def add_data(name, mib):
        with cluster.client() as client:
            for number in range(2 * mib):
                client.put(b"%s%d" % (name, number), os.urandom(MIB // 2))

    with small_disk(folder):
        write_file(os.path.join(folder, "other"), "x" * (DISK_MIB - 7) * MIB)
        add_data(b"first", 2)
        texts = [succeed(env, cluster, "backup", "--keep", "24", folder) for _ in range(5)]
        kept = sorted(os.listdir(folder))
        expect("has no space for 24 backups" in texts[-1], "the cause", texts)
        expect_equal([os.path.exists(text.split(": OK")[0]) for text in texts],
                     [False, False, True, True, True], "which ones are kept")
        with RegularBackups(env, cluster, "--every", "1s", folder) as regular:
            regular.wait_for_text("use --keep to delete old backups")
        add_data(b"second", 4)
        done = env.client(cluster, "backup", "--keep", "24", folder)
        expect(b"space for at least two backups" in done.stderr, "the cure", done)
        expect_equal(sorted(os.listdir(folder)), kept, "files")


@case(timeout=60)
def a_volume_without_room_for_another_name_keeps_the_backups_of_other_clusters(env):
    other, cluster = env.cluster(size=1), env.cluster(size=1)
    folder = os.path.join(env.folder, "backups")
    with small_disk(folder):
        subprocess.run(["mount", "-o", "remount,nr_inodes=5", folder], check=True)
        with other.client() as client:
            for _ in range(20):
                client.put(b"key", b"value")
        paths = [succeed(env, which, "backup", "--keep", "24", folder).split(": OK")[0]
                 for which in (other, other, cluster, cluster, cluster)]
        expect_equal([os.path.exists(path) for path in paths], [True, True, False, True, True])


@case()
def a_backup_goes_through_a_pipe_where_only_the_data_directory_is_writable(env):
    cluster = env.cluster(size=1)
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True, check=False).returncode:
        raise Skip("there are no mount namespaces")
    script = """mount --bind "$KVAPP_DATA_DIR" "$KVAPP_DATA_DIR" || exit
        for folder in /var/tmp /tmp; do
            mount --rbind $folder $folder && mount -o remount,bind,ro $folder || exit
        done
        "$0" client --cluster "$1" backup - | "$0" verify -"""
    done = subprocess.run(["unshare", "--mount", "sh", "-c", script, env.binary, cluster.text],
                          env=environment_of(KVAPP_DATA_DIR=cluster.servers[0].data, TMPDIR=""),
                          capture_output=True, timeout=20, check=False)
    expect(b"valid backup" in done.stdout, "what verify says", done)


@case(timeout=60)
def the_lock_of_an_unfinished_backup_covers_none_of_its_bytes(env):
    """By SMB, the program could not read locked bytes to verify them."""
    cluster = env.cluster(size=1)
    path = os.path.join(env.folder, "monday")
    cluster.servers[0].pause()
    with subprocess.Popen([env.binary, "client", "--cluster", cluster.text, "--timeout", "30s",
                           "backup", path], stdout=subprocess.DEVNULL,
                          env=environment_of()) as taking:
        def locks():
            inode = ":%d " % os.stat(path + ".unfinished").st_ino
            with open("/proc/locks", encoding="ascii") as file:
                return [line.split() for line in file if inode in line]

        wait_until(lambda: os.path.exists(path + ".unfinished") and locks(), 20, "the lock")
        first_bytes = [int(lock[-2]) for lock in locks()]
        cluster.servers[0].resume()
        expect_equal(taking.wait(30), 0, "exit status")
    expect(min(first_bytes) > 2 ** 50, "where the locks begin", first_bytes)


@case(timeout=60)
def clusters_share_a_folder_and_never_replace_a_backup(env: Environment) -> None:
    cluster = env.cluster(size=1)
    folder = new_folder(env)
    index = int(succeed(env, cluster, "backup", "--keep", "1", folder).split()[-1])
    others = [write_file(os.path.join(folder, name), "of another cluster")
              for name in next_names(index)]
    with open(os.path.join(folder, "kvapp.unfinished"), "wb") as unfinished:
        fcntl.lockf(unfinished, fcntl.LOCK_EX)
        path = succeed(env, cluster, "backup", "--keep", "1", folder).split(": OK")[0]
    expect(path not in others, "a name of its own", path)
    expect_equal({os.path.join(folder, name) for name in os.listdir(folder)},
                 {*others, path, unfinished.name}, "files")
    expect_equal(env.run("verify", path).returncode, 0, "verify")


@case(timeout=60)
def servers_that_restart_empty_keep_the_backups_of_their_lost_data(env: Environment) -> None:
    cluster = env.cluster()
    folder = new_folder(env)

    def back_up(count: int) -> list[str]:
        cluster.wait_settled()
        return [succeed(env, cluster, "backup", "--keep", "2", folder) for _ in range(count)]

    old = back_up(2)
    cluster.stop()
    for server in cluster.servers:
        shutil.rmtree(server.data)
    cluster.start()
    new = back_up(5)
    expect_equal({os.path.join(folder, name) for name in os.listdir(folder)},
                 {text.split(": OK")[0] for text in old + new[-2:]}, "files")


@case(timeout=60)
def verify_chooses_the_newest_backup_except_in_a_data_directory(env: Environment) -> None:
    cluster = env.cluster(size=1)
    folder, data = new_folder(env), cluster.servers[0].data
    paths = [env.client(cluster, "backup", "--keep", "2", place).stdout.split(b": OK")[0]
             for place in (folder, folder, data)]
    cluster.stop()
    done = env.run("verify", folder)
    expect(done.returncode == 0 and done.stdout.startswith(paths[1] + b": valid backup"),
           "which", done)
    done = env.run("verify", data)
    expect(os.path.exists(paths[2]) and b" batches, " in done.stdout, "the log is verified", done)


if __name__ == "__main__":
    run()
