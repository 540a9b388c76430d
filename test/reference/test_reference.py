"""
The generated pages in docs/reference and the Helm chart's list of options match the program. With
KVAPP_REWRITE=1 in the environment, as `./dev docs` sets it, the case rewrites them instead.
"""

import difflib
import os
import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "test" / "lib"))

import alerts_page
import commands_page
import metrics_page
import options_page
from cluster import Environment
from tap import case, expect, run

PAGES = {"options.md": options_page, "commands.md": commands_page, "metrics.md": metrics_page,
         "alerts.md": alerts_page}


@case(timeout=30)
def generated_pages_are_up_to_date(env: Environment) -> None:
    cluster = metrics_page.start_cluster(env)
    files = {"docs/reference/" + name: module.generate(env, cluster)
             for name, module in PAGES.items()}
    files["deploy/chart/files/options.txt"] = options_page.chart_list(env)
    differences = []
    for name, generated in files.items():
        path = ROOT / name
        if os.environ.get("KVAPP_REWRITE"):
            path.write_text(generated, encoding="utf-8")
        differences += difflib.unified_diff(
            path.read_text(encoding="utf-8").splitlines(), generated.splitlines(),
            name, "the program", n=0, lineterm="")
    expect(not differences, "generated files are out of date: run ./dev docs and commit them\n"
           + "\n".join(differences))


if __name__ == "__main__":
    run()
