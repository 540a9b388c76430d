"""The cluster page in a real browser. test/accept/test_page.py has the slower cases."""

import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

from cluster import Environment
from tap import case, run
from web_pages import HAS_TEXT, opened

PATIENCE_S = 60
OTHER_LEADER = """const leader = document.querySelector('#members li.leader h3')?.innerText;
    return leader !== arguments[0] && leader"""


@case(timeout=180)
def chromium_shows_a_failover_and_the_lost_redundancy(env: Environment) -> None:
    cluster = env.cluster(size=3)
    leader = cluster.wait_leader()
    follower = next(server for server in cluster.servers if server is not leader)
    with opened(env, "http://%s/" % follower.http_address) as browser:
        browser.wait(HAS_TEXT, ".verdict", "survives the loss of 1 server", seconds=PATIENCE_S)
        shown = browser.wait(OTHER_LEADER, "", seconds=PATIENCE_S)
        leader.kill()
        browser.wait(OTHER_LEADER, shown, seconds=PATIENCE_S)
        browser.wait(HAS_TEXT, ".verdict.warning", "One more failure will stop writes",
                     seconds=PATIENCE_S)


if __name__ == "__main__":
    run()
