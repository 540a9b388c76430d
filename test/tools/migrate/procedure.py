"""Runs the commands of docs/MIGRATING.md while a client keeps writing."""

import os
import re
import shlex
from collections.abc import Callable, Sequence

from cluster import Cluster, Environment
from migrating import Migrate
from sources import Load, Source
from tap import expect, expect_equal

MANUAL = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../../docs",
                      "MIGRATING.md")


class Procedure:
    """`example` is the manual's URL for this kind of source. `words` are added to each command."""

    def __init__(self, env: Environment, cluster: Cluster, source: Source, example: str,
                 words: Sequence[str] = ()) -> None:
        with open(MANUAL, encoding="utf-8") as file:
            lines = re.findall(rf"\$ kvapp migrate {re.escape(example)}(.*)", file.read())
        self.env, self.cluster, self.source = env, cluster, source
        self.commands = [[*shlex.split(line), *words] for line in lines]
        self.address = cluster.followers()[0].client_address
        self.keys = source.fill(200, 1000)
        self.load = Load(env, source.put)

    def start(self, words: Sequence[str]) -> Migrate:
        self.load.advance()
        return Migrate(self.env, self.cluster, self.source.url(), *words)

    def switch(self, put: Callable[[bytes], bool], address: str, is_lossless: bool) -> None:
        """Moves the client to the side at this address."""
        self.load.stop_quietly()
        expect(not self.load.put(b"late"), "the old side accepts writes")
        self.keys |= self.load.acknowledged if is_lossless else set()
        expect_equal(self.keys - self.source.keys_at(address), set(), "lost writes")
        self.load = Load(self.env, put)
        self.load.advance()

    def run(self, before_cut_over: Callable[[], None] = lambda: None) -> str:
        """Returns the output of the check and the cut-over."""
        check, follow, verify, cut_over, roll_back = self.commands
        output = self.start(check).expect_exit(0)
        is_etcd = self.source.url().startswith("etcd")
        self.start(follow).wait_for("Next: --verify" if is_etcd else "caught up")
        before_cut_over()
        self.start(verify).expect_exit(0)
        output += self.start(cut_over).expect_exit(0)
        self.switch(lambda key: self.source.put_at(self.address, key), self.address, True)
        if "--force" in roll_back:
            self.start(roll_back).expect_exit(0, "lacks all writes")
        else:
            self.start(roll_back).wait_for("caught up")
        self.switch(self.source.put, self.source.addresses()[0], "--force" not in roll_back)
        return output
