"""A small git repository with a copy of the runner, for the runner's own tests."""

import pathlib
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "test" / "lib"))

from cluster import Environment
from tap import expect_equal

# The environment of a git hook would redirect git to the real repository.
ENVIRONMENT = {"PATH": "/usr/bin:/bin", "GIT_CONFIG_NOSYSTEM": "1"} | {
    f"GIT_{role}_{field}": "test"
    for role in ("AUTHOR", "COMMITTER") for field in ("NAME", "EMAIL")}


class MockRepository:
    def __init__(self, env: Environment, files: dict[str, str]) -> None:
        self.path = pathlib.Path(env.folder) / "checkout"
        shutil.copytree(ROOT / "test" / "runner", self.path / "test" / "runner")
        for name, text in (files | {".gitignore": "build*/\n__pycache__/\n"}).items():
            self.write(name, text)
        self.shell("git init --initial-branch main")
        self.commit()

    def write(self, name: str, text: str) -> None:
        path = self.path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
        if text.startswith("#!"):
            path.chmod(0o755)

    def shell(self, script: str, status: int = 0) -> str:
        done = subprocess.run(["sh", "-c", script], cwd=self.path, env=ENVIRONMENT, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        expect_equal(done.returncode, status, f"the status of {script}: {done.stdout}")
        return done.stdout

    def commit(self, *changed: str) -> None:
        for name in changed:
            self.shell(f"echo >>{name}")
        self.shell("git add . && git commit --message change")
