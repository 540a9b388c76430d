"""A standby site, which follows the round's cluster through its accidents, splits and moves."""

from deployment import Deployment
from migrating import Migrate
from recovery import await_recovery
from sharded_cluster import Shards


class Standby:
    """Its servers have no limits, and no accident hits them."""
    period_s = 1

    def __init__(self, site: Deployment, shard_count: int) -> None:
        self.site = site
        site.add_user("standby", "on", "~*", "&*", "+@all")
        self.shards = Shards(site.env, shard_count).start()
        for server in self.shards.servers:
            site.stack.callback(server.kill)
        self.follower = self.start()
        site.stack.callback(lambda: self.follower.stop_quietly())  # pylint: disable=W0108

    def start(self, *words: str) -> Migrate:
        site = self.site
        servers = ",".join(member.client_address for member in site.data_members(0))
        return site.starter.submit(
            Migrate, site.env, self.shards.clusters[0], f"rediss://standby@{servers}",
            "--cluster", self.shards.text, "--publish-data", "--source-tls-ca",
            str(site.terminal.directory / "certs/ca.pem"), *words,
            KVAPP_SOURCE_PASSWORD=site.passwords["standby"]).result()

    def step(self) -> None:
        """Restarts the command, as a service manager would. It exits after a rotation of the CA,
        for example. The operator starts over only if new machines have changed the URL."""
        if self.follower.process.poll() is None:
            return
        output = self.follower.output()
        is_other_url = "follows another source" in output
        if "start again with --replace" in output or self.follower.process.returncode < 0:
            self.site.timeline.violate(6, f"the standby site has failed: {output[-400:]}")
        self.follower = self.start(*["--replace"] * is_other_url)

    def check(self) -> None:
        def why_different() -> str:
            self.step()
            verify = self.start("--verify")
            verify.process.wait()
            is_equal = "keys: 0 differ" in verify.output()
            return "" if is_equal else (f"the standby site differs: {verify.output()[-400:]}"
                                        f"{self.follower.output()[-400:]}")

        await_recovery(self.site, why_different)
        self.follower.stop_quietly()
