"""
Pastes the manual's commands into a shell, page by page, on a cluster from `kvapp init`. Each must
succeed, and print what the manual shows. Procedures that change servers have their own tests.
"""

import contextlib
import os
import re
import shlex
import socket
import sys
import time
from collections.abc import Iterator
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from bucket import Bucket
from cluster import Environment
from hosts import WAIT_S, Shell, Site, network, site_of
from manual import ROOT, Example, commands_of, examples_of, program_of, text_of
from namespaces import enter_namespaces, need_namespaces
from pasting import keep_running, paste, paste_into_one_terminal, paste_pages, paste_section
from quick_start import run_quick_start
from tap import case, expect, expect_equal, release_of, run, wait_until
from workstation import start_and_wait

COPY_CA = "cp ~/.config/kvapp/certs/ca.pem ."


@contextlib.contextmanager
def in_background(site: Site, command: str) -> Iterator[None]:
    """Runs a scheduled backup, from its first file on."""
    folder = site.root / "home" / command.split()[-1]
    job = keep_running(site, command)
    wait_until(lambda: list(folder.rglob("*.backup")), WAIT_S, "the first backup")
    yield
    expect_equal(job.process.poll(), None, "the exit status of " + command)
    job.process.terminate()
    job.process.wait(WAIT_S)


@case()
def the_quick_start_works(env: Environment) -> None:
    need_namespaces()
    start_and_wait(env.lone_server(["--io", env.io, *env.segments]), directory=env.folder)
    run_quick_start(env, [env.binary], "data")


@case(timeout=120)
def the_tutorial_prints_what_it_shows(env: Environment) -> None:
    need_namespaces()
    shell = Shell(env)
    built = shell.root / "home/build/kvapp"
    built.parent.mkdir()
    built.symlink_to(env.binary)
    shell.variables.update(KVAPP_IO=env.io)
    paste_into_one_terminal(shell, examples_of("GETTING-STARTED.md"))


@case(timeout=120)
def the_options_of_init_reach_every_server(env: Environment) -> None:
    init, = commands_of("DEPLOYING.md", "Options of init")
    with network(Path(env.folder)), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as journal:
        os.makedirs("/run/systemd/journal")  # `network` has mounted an empty /run.
        journal.bind("/run/systemd/journal/socket")
        journal.settimeout(WAIT_S)
        site = Site(env, "", init)
        expect(b"kvapp-audit" in journal.recv(65536), "the journal gets the audit log")
        site.wait_for_voters([1, 2, 3])
        for host in site.running():
            site.paste(f"openssl s_client -connect {host}:2379 -verify_hostname db.example "
                       "-verify_return_error -CAfile ~/.config/kvapp/certs/ca.pem")


@case(timeout=120)
def a_cluster_with_a_witness_survives_the_loss_of_a_data_member(env: Environment) -> None:
    init, = commands_of("WITNESS.md", "Two servers and a witness")
    with site_of(env, init=init) as site:
        site.wait_for_health()
        expect_equal([member["id"] for member in site.members() if member.get("witness")], [3],
                     "the witnesses")
        site.paste("kvapp client put planet earth")
        site.servers["db1"].kill()
        expect_equal(site.paste("kvapp client getset planet mars"), "earth\n", "the key")


@case(timeout=180)
def a_sharded_cluster_survives_the_loss_of_a_machine(env: Environment) -> None:
    init, *steps = commands_of("SHARDS.md", "Creating a sharded cluster")
    with site_of(env, init=init, more_steps=steps) as site:
        site.paste("for key in a b c; do kvapp client put $key old; done")  # one in each shard
        site.servers["db1"].kill()
        expect_equal(site.paste("for key in a b c; do kvapp client getset $key new; done"),
                     "old\n" * 3, "the keys")


@case(timeout=180)
def a_machine_with_several_shards_is_replaced(env: Environment) -> None:
    *replacements, retire = commands_of("MEMBERSHIP.md", "Shards")
    with site_of(env, init="kvapp init db1 db2 db3 --shards 3",
                 more_steps=["kvapp client shard assemble"]) as site:
        site.paste("for key in a b c; do kvapp client put $key old; done")  # one in each shard
        site.servers["db2"].kill()
        site.join([site.paste(command) for command in replacements][-1])
        site.paste(retire)
        wait_until(lambda: site.attempt("kvapp client --json member list")[1].count('"voter":true')
                   == 9, WAIT_S, "every shard has three voters")
        site.servers["db1"].kill()
        expect_equal(site.paste("for key in a b c; do kvapp client getset $key new; done"),
                     "old\n" * 3, "the keys")


@case(timeout=120)
def the_states_of_two_servers_are_compared(env: Environment) -> None:
    *steps, start, compare = commands_of("RECOVERY.md", "Comparing the states")
    need_namespaces()
    shell = Shell(env)
    paste(shell, "export PATH=$HOME/bin:$PATH; mkdir bin; ln -s " + env.binary + " bin/kvapp")
    for node, planet in (("1", "earth"), ("2", "mars")):
        server = keep_running(shell, shlex.join(["kvapp", "server", *env.segments]))
        paste(shell, f"kvapp client mset same value planet {planet}")
        server.process.terminate()
        server.process.wait(WAIT_S)
        *own_steps, own_start = (re.sub(r"(?<=700)1|(?<=test)1|1(?=\.backup)", node, command)
                                 for command in (*steps, start))
        paste(shell, "\n".join([*own_steps, "rm -r data"]))
        keep_running(shell, own_start).wait_for("ready to accept")
    status, output = shell.attempt("bin/" + compare)
    expect(status == 1 and "planet" in output and "same" not in output, "the difference", output)


@case(timeout=180)
def a_cluster_is_split_onto_new_machines(env: Environment) -> None:
    split, = commands_of("SHARDS.md", "Splitting a shard")
    with site_of(env) as site:
        site.paste("for key in a b; do kvapp client put $key old; done")  # one for each shard
        site.paste("kvapp client config set check-slots count")
        site.paste(COPY_CA)
        plain = f"redis-cli -p 9080 --tls --cacert ca.pem --user app --pass {site.url()[1]} -h "
        site.paste(plain + "db1 mset job:a 1 job:b 1")
        check, apply = commands_of("SHARDS.md", "Applications")
        expect("job:" in site.attempt(check)[1], "no pin is proposed")
        site.paste(apply)
        site.join(site.paste(f"{split} --yes --no-wait"))
        site.paste("kvapp client shard split")
        site.paste(plain + "db5 mset job:a 2 job:b 2")
        expect(site.paste(plain + "db5 mget a b job:a").endswith("old\nold\n2\n"), "the values")
        site.servers["db4"].kill()
        expect_equal(site.paste("for key in a b; do kvapp client getset $key new; done"),
                     "old\n" * 2, "the keys")


@case(timeout=120)
def a_read_replica_is_added_and_a_member_removed(env: Environment) -> None:
    with site_of(env) as site:
        site.paste("kvapp client put planet earth")
        for output in (paste_section(site, "SCALING.md", "Read replicas"),
                       site.paste("kvapp client member add db5 --learner")):
            site.join(output)
        read = f"redis-cli -h db4 -p 9080 --tls --cacert ca.pem --user app --pass {site.url()[1]} "
        site.paste(COPY_CA)
        wait_until(lambda: site.attempt(read + "get planet")[1].endswith("earth\n"), WAIT_S,
                   "the replica serves reads")
        wait_until(lambda: "ready to accept" in site.servers["db5"].log(), WAIT_S, "db5 has joined")
        paste_section(site, "MEMBERSHIP.md", "Removing a server")
        wait_until(lambda: "deleted the data" in site.servers["db5"].log(), WAIT_S, "db5 has left")
        paste_section(site, "MEMBERSHIP.md", "Changing the leader")
        expect_equal([(member["id"], member["voter"]) for member in site.members()],
                     [(1, True), (2, True), (3, True), (4, False)], "the members")
        expect(re.search(r"db3:8080.* leader ", site.paste("kvapp client status")), "the leader")


@case(timeout=120)
def users_are_added_and_log_in(env: Environment) -> None:
    with site_of(env) as site:
        site.paste("kvapp client put session abc; " + COPY_CA)
        get = program_of("CLIENT.md", "TLS and passwords")
        expect_equal(site.paste(f"XDG_CONFIG_HOME=/dev/null KVAPP_PASSWORD={site.url()[1]} {get}"),
                     "abc\n", "a read without the administrator's file")
        site.paste("kvapp client acl deluser app")
        paste_section(site, "REDIS-CLIENTS.md", "Connecting Redis clients")
        site.paste(f"grep -q db3 app.py && {sys.executable} -m py_compile app.py")
        site.paste("kvapp client acl deluser shop")
        paste_section(site, "SECURITY.md", "Users")
        keep_running(site, *examples_of("CONSOLE.md")).wait_for("/#token=")

        admin = site.directory / "admin.conf"
        password = re.findall(r"(?m)^password = (.*)", admin.read_text("ascii"))[0]
        admin.write_text(program_of("SECURITY.md", "Without kvapp init").replace("...", password))
        site.paste("mv ~/.config/kvapp/certs ~")
        expect("~orders:*" in site.paste("kvapp client acl list"), "a handwritten admin.conf works")


@case(timeout=120)
def the_c_program_writes_its_key(env: Environment) -> None:
    build = os.path.dirname(release_of(env))  # The library of a sanitizer needs other flags.
    compile_it, = re.findall(r"Compile it with `(.*?)`", text_of("CLIENT.md"))
    with site_of(env) as site:
        (site.root / "home/program.c").write_text(program_of("CLIENT.md", "C library"), "utf-8")
        site.variables.update(PKG_CONFIG_PATH=build + "/meson-private", CPATH=str(ROOT / "include"),
                              LIBRARY_PATH=build, LD_LIBRARY_PATH=build)
        expect_equal(site.paste(f"{COPY_CA}; {compile_it} -Wall -Wextra"), "", "warnings")
        for mistake, cause in (("KVAPP_PASSWORD=wrong ./a.out", "password"),
                               ("cd ..; home/a.out", "ca.pem")):
            status, output = site.attempt(mistake)
            expect(status == 1 and cause in output, "it explains a failure", status, output)
        site.paste(f"KVAPP_PASSWORD={site.url()[1]} ./a.out")
        expect_equal(site.paste("kvapp client get planet"), "earth\n", "the key")


@case(timeout=120)
def the_lock_program_writes_only_with_the_lock(env: Environment) -> None:
    connect = program_of("REDIS-CLIENTS.md", "Python").partition("while True:")[0]
    with site_of(env) as site:
        (site.root / "home/lock.py").write_text(
            connect + program_of("LOCKS.md", "With a Redis client"), "utf-8")
        locked_write = f"{COPY_CA}; REDIS_PASSWORD={site.url()[1]} {sys.executable} lock.py; "
        site.paste("kvapp client put lock other")
        expect_equal(site.paste(locked_write + "kvapp client exists data"), "0\n", "without it")
        site.paste("kvapp client del lock")
        expect_equal(site.paste(locked_write + "kvapp client keys '*'"), "data\n", "with it")


@case(timeout=120)
def the_pages_for_application_developers(env: Environment) -> None:
    with site_of(env) as site:
        paste_pages(site, "CLIENT.md", "JSON.md", "LOCKS.md", "CHANGE-STREAM.md", "CACHING.md",
                    "REDIS.md", "ETCD.md")


@case(timeout=120)
def the_pages_for_operators(env: Environment) -> None:
    with site_of(env) as site:
        site.wait_for_health()
        site.paste("kvapp client --keyspace etcd put planet earth")
        paste_pages(site, "MONITORING.md", "CONFIGURATION.md")
        # There is no terminal to confirm `delete-range`.
        paste(site, "export KVAPP_CONFIG=~/.config/kvapp/admin.conf")
        paste_pages(site, "TROUBLESHOOTING.md", "MEMORY.md", "UPGRADING.md")


@case(timeout=120)
def the_search_program_prints_what_its_comments_say(env: Environment) -> None:
    program = program_of("SEARCH.md", "Example")
    with site_of(env) as site:
        (site.root / "home/search.py").write_text(program, encoding="utf-8")
        printed = site.paste(f"{COPY_CA}; REDIS_PASSWORD={site.url()[1]} "
                             f"{sys.executable} search.py")
    expect_equal(printed.splitlines(), re.findall(r"(?m)^# (\[.*)", program), "the output")


@case(timeout=120)
def backups_are_taken_and_verified(env: Environment) -> None:
    with site_of(env) as site:
        paste_section(site, "BACKUP.md", "Taking a backup")
        mkdir, scheduled = examples_of("BACKUP.md", "Scheduled backups")
        paste(site, mkdir)
        for example in [scheduled, *examples_of("BACKUP.md", "Continuous archiving")]:
            site.paste("rm -rf backups/*")
            with in_background(site, example.command):
                paste_section(site, "BACKUP.md", "Checking an archive")
        paste_section(site, "BACKUP.md", "The backup service")


@case(timeout=120)
def backups_reach_a_bucket(env: Environment) -> None:
    export, scheduled = commands_of("BACKUP.md", "Backups to S3")
    with site_of(env) as site, Bucket() as bucket:
        site.variables.update(bucket.variables(AWS_ACCESS_KEY_ID="", AWS_SECRET_ACCESS_KEY=""))
        bucket.region = export.partition("AWS_REGION=")[2]
        paste(site, export.replace("...", bucket.key_id, 1).replace("...", bucket.secret))
        job = keep_running(site, scheduled)
        wait_until(lambda: any(".backup" in key for key in bucket.keys()), WAIT_S, "a backup")
        paste(site, "kvapp verify " + scheduled.split()[-1])
        job.stop_quietly()


def make_the_mistake(site: Site) -> None:
    """Leads to the preview that the manual shows."""
    site.paste("kvapp client mset $(seq -f 'user:%g v' 4703) && kvapp client rpush queue old")
    for words in ("flushall", "mset user:7 new user:8 new user:9 new", "del user:9",
                  "rpush queue new"):
        site.paste("kvapp client --config ~/.config/kvapp/admin.conf " + words)


def utc_now() -> str:
    time.sleep(1.1)  # so that the second differs from that of every earlier write
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


@case(timeout=180)
def a_mistake_is_found_and_undone(env: Environment) -> None:
    mkdir, archive, inspect, preview, undo, deployment, rewind = examples_of("UNDO.md")
    with site_of(env) as site:
        paste(site, mkdir)
        with in_background(site, archive.command):
            make_the_mistake(site)
            site.paste("kvapp client --keyspace etcd put /app/mode good")
            start = utc_now()
            site.paste("kvapp client --keyspace etcd put /app/mode bad")
            end = utc_now()
            site.paste("kvapp client set last write")
            search = "sleep 1; kvapp inspect archive --key last"
            wait_until(lambda: " SET " in site.attempt(search)[1], WAIT_S, "the archive has it")
            found = paste(site, inspect)
            revision = int(re.findall(r"(\d+) +\S+ +FLUSHALL", found)[0])
            for example in (preview, undo, deployment, rewind,
                            *examples_of("RECOVERY.md", "Point-in-time recovery")):
                command = example.command.replace("'10m ago'", start).replace("'5m ago'", end)
                command = re.sub(r"\b471([12])\b", lambda last: str(revision - 2 + int(last[1])),
                                 command)
                output = paste(site, Example(command, example.shown))
                expect(example is not deployment or '"/app/mode"' in output, "the preview", output)
        expect_equal(site.paste("kvapp client dbsize"), "4704\n", "the number of keys")
        expect_equal(site.paste("kvapp client lrange queue 0 -1").count("\n"), 2, "the elements")
        site.paste(f"kvapp verify before-{revision}.backup && kvapp verify before.backup")


if __name__ == "__main__":
    enter_namespaces()
    run()
