"""The manual's procedure works as written, under load, for common deployments."""

import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path) for path in ("../../lib", "../../etcd")]

import grpc

import resp
from certificates import Authority, openssl
from cluster import HOST, Environment
from migrating import PATIENCE_S, Redis, Sentinel, as_dict
from procedure import Procedure
from sources import EtcdCluster, PlainRedis
from tap import case, expect, expect_equal, run, wait_until


@case(timeout=120)
def a_primary_with_two_replicas_and_three_sentinels(env: Environment) -> None:
    cluster, primary = env.cluster(), Redis(env)
    replicas = [Redis(env, "--replicaof", HOST, str(primary.port)) for _ in range(2)]
    wait_until(lambda: primary.info("connected_slaves") == "2", PATIENCE_S, "the replicas")
    sentinels = [Sentinel(env, primary, quorum=2) for _ in range(3)]
    source = PlainRedis(primary, *replicas)
    procedure = Procedure(env, cluster, source, "redis://old:6379")

    def knows_all(sentinel: Sentinel) -> bool:
        found = as_dict(resp.ask(sentinel.address, "SENTINEL", "MASTER", "shop"))
        return found[b"num-other-sentinels"] == b"2" and int(found[b"num-slaves"]) >= 2

    def fail_over_and_stop_sentinels() -> None:
        wait_until(lambda: all(map(knows_all, sentinels)), 2 * PATIENCE_S, "Sentinel's discovery")
        with procedure.load.pause:
            primary.send(("SET", "last", 1), ("WAIT", 3, 0))
            primary.stop_quietly()
        wait_until(lambda: all("+switch-master" in one.output() for one in sentinels),
                   2 * PATIENCE_S, "Sentinel's failover")
        source.servers = sorted(replicas, key=lambda replica: replica.info("role"))
        wait_until(lambda: source.servers[0].info("connected_slaves") == "1", PATIENCE_S,
                   "a replica")
        procedure.start([]).wait_for("caught up")
        for sentinel in sentinels:
            expect(all(one.client_address not in sentinel.output() for one in cluster.servers),
                   "Sentinel knows kvapp")
            sentinel.stop_quietly()

    expect("--roll-back is possible" in procedure.run(fail_over_and_stop_sentinels), "a rollback")
    expect_equal([server.ask("CONFIG", "GET", "min-replicas-to-write")[1] for server in replicas],
                 [b"0", b"0"], "fences after the rollback")


@case(timeout=90)
def a_redis_without_config_and_psync(env: Environment) -> None:
    hidden = [word for name in ("CONFIG", "PSYNC", "SYNC", "REPLICAOF", "FAILOVER")
              for word in ("--rename-command", name, "")]
    redis = Redis(env, *hidden, "--notify-keyspace-events", "EA")
    Procedure(env, env.cluster(), PlainRedis(redis), "redis://hosted:6379").run()


@case(timeout=120)
def three_members_of_etcd_with_tls(env: Environment) -> None:
    authority = Authority(env.folder)
    server, client = authority.sign("etcd"), authority.sign("mover")
    trusted = os.path.join(env.folder, "ca.pem")  # etcd rejects a CA file that also has the key.
    openssl("x509", "-in", authority.path, "-out", trusted)
    with open(trusted, "rb") as roots, open(client, "rb") as own:
        pair = own.read()
        credentials = grpc.ssl_channel_credentials(roots.read(), pair, pair)
    source = EtcdCluster(env, True, "--cert-file", server, "--key-file", server,
                         "--client-cert-auth", "--trusted-ca-file", trusted,
                         credentials=credentials)
    Procedure(env, env.cluster(), source, "etcd://old:2379",
              ("--source-tls-ca", trusted, "--source-tls-cert", client, "--publish-data")
              ).run(source.fail_over)


if __name__ == "__main__":
    run()
