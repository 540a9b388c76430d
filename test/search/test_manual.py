"""Runs the example of docs/SEARCH.md."""

import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "test/lib"))

from cluster import CLIENT_OFFSET, HOST, Environment
from tap import case, expect_equal, run


@case()
def the_example_prints_what_the_manual_shows(env: Environment) -> None:
    server = env.cluster(size=1).wait_leader()
    manual = (ROOT / "docs/SEARCH.md").read_text(encoding="utf-8")
    # This server has neither TLS nor a login.
    before, after = re.search(r'(?s)```python\n(.*?)"db1".*?"ca.pem"(.*?)```', manual).groups()
    program = f"{before}{HOST!r}, {server.port + CLIENT_OFFSET}{after}"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True,
                          check=False)
    expect_equal((done.returncode, done.stdout.splitlines()),
                 (0, re.findall(r"(?m)^# (.*)", program)), done.stderr)


if __name__ == "__main__":
    run()
