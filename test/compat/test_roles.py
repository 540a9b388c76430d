"""A released cluster with a witness learns its roles and protections when it is upgraded."""

import copy
import json
import os
import threading

import released  # puts test/lib into the path

from cluster import ELECTIONS, Environment
from tap import Skip, expect, expect_equal, run, wait_until
from workstation import WAIT_S, Terminal


class Counter(threading.Thread):
    """Increments a key with the released client."""

    def __init__(self, terminal: Terminal) -> None:
        super().__init__(daemon=True)
        self.terminal, self.sums, self.stopping = terminal, [0], threading.Event()

    def run(self) -> None:
        while not self.stopping.is_set():
            self.sums.append(int(self.terminal.run("client", "incr", "counter")))

    def wait_for_more(self) -> None:
        goal = len(self.sums) + 10
        wait_until(lambda: len(self.sums) >= goal or not self.is_alive(), WAIT_S, "writes")
        expect_equal(self.sums[:goal], list(range(goal)), "the sums")


@released.case_with_binary("e2670409", timeout=180)
def a_cluster_with_a_witness_upgrades_under_load_and_learns_roles_and_protections(
        env: Environment, release: str) -> None:
    old_env = copy.copy(env)
    try:
        old_env.binary = released.build(release)
    except released.NoHistory as error:
        raise Skip(str(error)) from error
    old, new = Terminal(old_env), Terminal(env)
    first, second, third = (old.address() for _ in range(3))
    old.start_printed(old.run("init", first, second, "--witness", third, "--tls-clients",
                              "required", "--audit", os.path.join(env.folder, "audit"), *ELECTIONS))
    old.wait_for_voters([1, 2, 3])
    old.run("client", "user", "add", "app")
    counter = Counter(old)
    counter.start()
    for server in old.servers.values():
        server.terminate(WAIT_S)
        server.binary = env.binary
        server.start("--data-dir", server.data)
        new.wait_for_voters([1, 2, 3])
        counter.wait_for_more()
    expect("upgrade finish" in new.run("client", "revoke", "user", "app", status=1), "too early")
    new.run("client", "upgrade", "finish")
    wait_until(lambda: "tls-clients = required" in new.run("client", "kv.trusted"), WAIT_S,
               "the protections")
    wait_until(lambda: "all others: app." in old.run("client", "health"), WAIT_S, "the old user")
    counter.wait_for_more()
    counter.stopping.set()
    counter.join()

    for server in old.servers.values():
        server.terminate(WAIT_S)
    for number in 1, 2:
        old.servers[number].start("--data-dir", old.servers[number].data)
    new.wait_for_voters([1, 2])
    for terminal in old, new:
        listed = json.loads(terminal.run("client", "--json", "member", "list"))["members"]
        expect_equal([bool(one.get("witness")) for one in listed], [False, False, True], "roles")
    new.run("client", "revoke", "user", "app")


if __name__ == "__main__":
    run()
