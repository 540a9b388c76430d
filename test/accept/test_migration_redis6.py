"""
The manual's procedure works for Redis 6.2, under load. $KVAPP_TEST_REDIS_6 is the path of that
server. Otherwise conda or one of its kind installs it from conda-forge into build-redis6.
"""

import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, path)
                for path in ("../lib", "../etcd", "../tools/migrate")]

import conda
from cluster import Environment
from migrating import Redis
from procedure import Procedure
from sources import PlainRedis
from tap import case, expect, run


def find_server() -> str:
    return (os.environ.get("KVAPP_TEST_REDIS_6")
            or conda.install("redis-server", "build-redis6", "redis-server=6.2"))


@case(timeout=300)
def the_procedure_works_and_warns_of_the_rollback(env: Environment) -> None:
    redis = Redis(env, old_server=find_server())
    expect(redis.info("redis_version").startswith("6.2."), "the version")
    output = Procedure(env, env.cluster(), PlainRedis(redis), "redis://old:6379").run()
    expect(output.count("do not rely on a rollback") == 2, "both warnings", output)


if __name__ == "__main__":
    run()
