"""`kvapp console` with released servers, which it cannot use."""

import released  # puts test/lib into the path

from cluster import Environment
from tap import Skip, expect, run


@released.case_with_binary("e2670409", timeout=120)
def the_console_says_that_released_servers_are_too_old(env: Environment, release: str) -> None:
    try:
        old = released.build(release)
    except released.NoHistory as error:
        raise Skip(str(error)) from error
    cluster = env.cluster(size=1, binary=old)
    for login in ({}, {"KVAPP_PASSWORD": "pw"}):
        if login:
            env.client(cluster, "acl", "setuser", "default", "resetpass", ">pw")
        done = env.run("console", "--cluster", cluster.text, "--port", "0", environment=login)
        expect(done.returncode == 3 and b"is too old" in done.stderr, "the cause", done)


if __name__ == "__main__":
    run()
