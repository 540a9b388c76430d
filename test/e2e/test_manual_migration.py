"""
Pastes the commands of MIGRATING.md and REPLICAS.md, with real Redis and etcd servers on other hosts
and a cluster from `kvapp init`.
"""

import os
import re
import shutil
import sys
from collections.abc import Callable

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from cluster import ELECTIONS, SMALL_SEGMENTS, Environment
from hosts import WAIT_S, Site, site_of
from manual import examples_of
from migrating import ETCD, SERVER, Process
from namespaces import enter_namespaces
from pasting import keep_running, paste, paste_section
from tap import Skip, case, expect, expect_equal, run, wait_until

ETCDCTL = "etcdctl --dial-timeout 30s --command-timeout 30s --endpoints "


def wait_for(site: Site, command: str, is_right: Callable[[str], bool]) -> None:
    wait_until(lambda: is_right(site.attempt(command)[1]), WAIT_S, "the output of " + command)


def start_redis(site: Site, *lines: str) -> Process:
    """On the host that the manual calls `old` or `hosted`."""
    site.paste(f"ln -sf {SERVER} ../bin/redis-server")
    (site.root / "db5/redis.conf").write_text(
        "\n".join(["protected-mode no", 'save ""', "repl-diskless-sync-delay 0", *lines, ""]),
        encoding="ascii")
    redis = keep_running(site, "ssh db5 redis-server redis.conf")
    wait_for(site, "redis-cli -h old ping", lambda output: output == "PONG\n")
    return redis


def start_etcd(site: Site, host: str, name: str) -> None:
    if shutil.which(ETCD) is None:
        raise Skip("there is no etcd; ./dev test provides one")
    keep_running(site, f"ssh {host} {ETCD} --listen-client-urls http://0.0.0.0:2379 "
                       f"--advertise-client-urls http://{name}:2379")
    wait_for(site, f"{ETCDCTL}{name}:2379 put origin {name}", lambda output: output == "OK\n")


def password_in(output: str) -> str:
    return str(re.findall(r"rediss://\w+:(\w+)@", output)[0])


def prepare_replica(site: Site, without: str = "") -> None:
    """Gives Redis its certificates, and a login that lacks the rule `without`."""
    user, certificate, configure, *_ = examples_of("MIGRATING.md", "From Redis or Valkey")
    password = password_in(paste(site, user.command.replace(without, "")))
    paste(site, certificate)
    site.paste("cp ~/.config/kvapp/certs/{ca,client-replica,client-replica-key}.pem ../db5")
    paste(site, configure.command.replace("PASSWORD", password)
          .replace("/etc/redis", str(site.root / "db5")))


@case(timeout=120)
def a_redis_replica_follows_also_after_its_restart(env: Environment) -> None:
    with site_of(env) as site:
        redis = start_redis(site)
        prepare_replica(site, without="+kv.follow")
        for example in examples_of("REPLICAS.md", "Setting up a Redis replica"):
            paste(site, example.command)
        for planet in ("earth", "mars"):
            site.paste("kvapp client put planet " + planet)
            wait_for(site, "redis-cli -h old get planet", (planet + "\n").__eq__)
            redis.stop_quietly()
            redis = keep_running(site, "ssh db5 redis-server redis.conf")


@case(timeout=120)
def redis_is_migrated_and_rolled_back(env: Environment) -> None:
    _, _, _, check, replicate, verify, cut_over = examples_of("MIGRATING.md",
                                                              "From Redis or Valkey")
    roll_back, = examples_of("MIGRATING.md", "Rolling back")
    with site_of(env) as site:
        start_redis(site)
        paste(site, "redis-cli -h old set planet earth")
        prepare_replica(site)
        paste(site, check)
        migration = keep_running(site, replicate)
        paste(site, verify)
        paste(site, cut_over)
        migration.expect_exit(0)
        expect_equal(site.paste("kvapp client get planet"), "earth\n", "the migrated key")
        site.paste("kvapp client put planet mars")
        keep_running(site, roll_back)
        expect_equal(site.paste("redis-cli -h old getset planet venus"), "mars\n", "the later key")
        wait_for(site, "kvapp client get planet", lambda output: output == "venus\n")


@case(timeout=120)
def a_hosted_redis_is_migrated_and_reopened(env: Environment) -> None:
    check, replicate, verify, cut_over, roll_back = examples_of("MIGRATING.md",
                                                                "Hosted Redis without PSYNC")
    with site_of(env) as site:
        start_redis(site, "notify-keyspace-events EA",
                    *(f'rename-command {name} ""' for name in ("PSYNC", "SYNC", "REPLICAOF")))
        paste(site, "redis-cli -h hosted set planet earth")
        paste(site, check)
        keep_running(site, replicate).wait_for("caught up")
        paste(site, verify)
        paste(site, cut_over)
        expect_equal(site.paste("kvapp client getset planet mars"), "earth\n", "the migrated key")
        paste(site, roll_back)
        expect_equal(site.paste("redis-cli -h hosted getset planet venus"), "earth\n", "the source")


@case(timeout=120)
def a_dump_is_imported_and_exported(env: Environment) -> None:
    with site_of(env) as site:
        redis = start_redis(site)
        paste(site, "redis-cli -h old set planet earth")
        paste_section(site, "MIGRATING.md", "Importing an RDB file")
        redis.stop_quietly()
        expect_equal(site.paste("kvapp client getset planet mars"), "earth\n", "the imported key")
        site.paste("rm dump.rdb")
        paste_section(site, "MIGRATING.md", "Exporting to Redis or Valkey")
        site.paste("mv dump.rdb ../db5")
        site.paste("kvapp client acl deluser app && kvapp export as-after-init.rdb")
        start_redis(site)
        expect_equal(site.paste("redis-cli -h old get planet"), "mars\n", "the exported key")


@case(timeout=120)
def etcd_is_migrated_mirrored_and_reopened(env: Environment) -> None:
    check, replicate, verify, cut_over = examples_of("MIGRATING.md", "From etcd")
    roll_back, mirror = examples_of("MIGRATING.md", "Back to etcd")
    with site_of(env) as site:
        start_etcd(site, "db5", "old")
        start_etcd(site, "db4", "new")
        paste(site, check)
        keep_running(site, replicate).wait_for("Next: --verify")
        paste(site, verify)
        paste(site, cut_over)
        paste(site, f"cp ~/.config/kvapp/certs/ca.pem .; ETCDCTL_PASSWORD={site.url()[1]}")
        keep_running(site, mirror)
        site.paste("kvapp client --keyspace etcd put marker here")
        wait_for(site, f"{ETCDCTL}new:2379 get --prefix ''",
                 lambda output: output.split() == ["marker", "here", "origin", "old"])
        paste(site, roll_back)
        site.paste(f"{ETCDCTL}old:2379 put reopened yes")
        expect(site.attempt("kvapp client --keyspace etcd put late yes")[0] != 0, "kvapp is closed")


@case(timeout=120)
def a_standby_site_follows_and_takes_over(env: Environment) -> None:
    user, variables, follow = examples_of("REPLICAS.md", "A standby site")
    with site_of(env) as site:
        site.paste("kvapp client put planet earth && kvapp client --keyspace etcd put moon luna")
        site.paste(f"echo {password_in(paste(site, user))} > standby.txt; "
                   "cp ~/.config/kvapp/certs/ca.pem first-ca.pem")
        site.paste(" ".join(["kvapp init db4 --dir second --io", env.io, *ELECTIONS,
                             *SMALL_SEGMENTS]))
        site.paste("scp -p second/server-1.conf db4:kvapp.conf")
        site.paste("kvapp server --config kvapp.conf")
        paste(site, "export KVAPP_CONFIG=second/admin.conf; kvapp client ping")
        paste(site, variables)
        migration = keep_running(site, follow).wait_for("caught up")
        paste(site, follow.command + " --cut-over")
        migration.expect_exit(0)
        expect_equal(paste(site, "kvapp client getset planet mars"), "earth\n", "the Redis key")
        expect_equal(paste(site, "kvapp client --keyspace etcd get moon"), "luna\n", "the etcd key")
        expect(site.attempt("kvapp client put planet venus")[0] != 0, "the first site is closed")


if __name__ == "__main__":
    enter_namespaces()
    run()
