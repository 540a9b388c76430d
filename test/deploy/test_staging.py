"""
What `./dev release` refuses, and what it leaves behind. The cases run in a small copy of the
checkout, with mock builds. test/accept/test_release.py checks the real artifacts.
"""

import fcntl
import os
import pathlib
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "test" / "lib"))

from cluster import Environment
from tap import case, expect, expect_equal, run

# Loads the functions of ./dev, and replaces the builds and the tools that inspect their results.
MOCKS = r"""
. ./dev help >/dev/null
qemu-aarch64() { "$@"; }
qemu-x86_64() { "$@"; }
dpkg-deb() { cat "$2"; }
cmd_status() { :; }
cmd_image() {
    mkdir -p build-static build-image
    printf '#!/bin/sh\necho kvapp %s\n' "$(version)" |
        tee build-static/kvapp-x86_64 >build-static/kvapp-aarch64
    echo "{\"org.opencontainers.image.ref.name\": \"kvapp:$(version)\"}" >build-image/index.json
    tar --create --file build-image/kvapp.tar --directory build-image index.json
}
cmd_package() {
    rm -rf build-package
    mkdir build-package
    echo "$(version)-$1" >"build-package/kvapp_$(version)-$1_amd64.deb"
}
"""
# The environment of a git hook would redirect git to the real repository.
ENVIRONMENT = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}


class Checkout:
    """A repository with the files that a release reads."""

    def __init__(self, env: Environment) -> None:
        self.path = pathlib.Path(env.folder)
        self.dist = self.path / "dist"
        shutil.copytree(ROOT / "deploy", self.path / "deploy")
        for name in ("dev", "meson.build", ".gitignore"):
            shutil.copy(ROOT / name, self.path)
        self.shell("git init && git add . && "
                   "git -c user.name=test -c user.email=test@localhost commit --message=test")

    def try_shell(self, script: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(["bash", "-c", script], cwd=self.path, env=ENVIRONMENT, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)

    def shell(self, script: str) -> str:
        done = self.try_shell(script)
        expect_equal(done.returncode, 0, done.stdout)
        return done.stdout

    def release(self, arguments: str = "") -> str:
        return self.shell(f"{MOCKS}\ncmd_release {arguments}")

    def expect_failure(self, script: str, message: str) -> None:
        """Runs the script and then a release, which must fail and leave no directory."""
        done = self.try_shell(f"{MOCKS}\n{script}\ncmd_release")
        expect(done.returncode != 0 and message in done.stdout, message, done.stdout)
        expect_equal(list(self.path.glob("dist*")), [], "directories after a failure")


def after(function: str, script: str) -> str:
    """Extends a function of ./dev with a script."""
    return (f'eval "original_$(declare -f {function})"\n'
            f'{function}() {{ original_{function} "$@"; {script}; }}')


@case(only="portable")
def a_clean_checkout_gives_no_warning_and_records_its_commit(env: Environment) -> None:
    checkout = Checkout(env)
    output = checkout.release()
    expect("warning" not in output, output)
    expect_equal(checkout.shell("cat dist/COMMIT"), checkout.shell("git rev-parse HEAD"))
    expect_equal(checkout.shell("git status --short"), "", "files that git does not ignore")


@case(only="portable")
def uncommitted_changes_are_listed_and_recorded(env: Environment) -> None:
    checkout = Checkout(env)
    checkout.shell("touch new.c; echo >>meson.build")
    output = checkout.release()
    expect(all(word in output for word in ("uncommitted", "new.c", "meson.build")), output)
    expect(checkout.shell("cat dist/COMMIT").endswith("-dirty\n"), "COMMIT ends with -dirty")


@case(only="portable")
def a_second_run_keeps_no_file_of_the_first(env: Environment) -> None:
    checkout = Checkout(env)
    checkout.release()
    checkout.shell("mkdir dist.partial; touch dist.partial/killed.deb")
    checkout.release("2")
    packages = [path.name for path in checkout.dist.glob("*.deb")]
    expect(len(packages) == 1 and "-2_" in packages[0], "only revision 2:", packages)
    checkout.shell("cd dist && sha256sum --check --strict SHA256SUMS")


@case(only="portable")
def a_failed_or_interrupted_build_leaves_no_directory(env: Environment) -> None:
    checkout = Checkout(env)
    for failure in ("false", "kill -TERM $$"):
        checkout.release()
        checkout.expect_failure(after("cmd_package", failure), "Debian packages")


@case(only="portable")
def an_edit_during_the_build_fails_the_release(env: Environment) -> None:
    checkout = Checkout(env)
    for edit in ("echo >>meson.build", "echo >>new.c", "echo >>new.c"):
        checkout.expect_failure(after("cmd_package", edit), "changed during the build")


@case(only="portable")
def an_artifact_of_another_version_fails_the_release(env: Environment) -> None:
    checkout = Checkout(env)
    for path, pattern, message in (
            ("deploy/chart/Chart.yaml", "^version: ", "version in deploy/chart/Chart.yaml is 9"),
            ("deploy/chart/Chart.yaml", '^appVersion: "', "appVersion in deploy/chart"),
            ("deploy/kubernetes.yaml", 'image: "kvapp:', "version in deploy/kubernetes.yaml"),
            ("deploy/kubernetes.yaml", "/version: ", "version in deploy/kubernetes.yaml")):
        checkout.expect_failure(f"sed -i 's|{pattern}|&9|' {path}", message)
        checkout.shell("git checkout deploy")
    for build, change, message in (
            ("cmd_image", "sed -i 's/kvapp /&9/' build-static/*x86_64", "kvapp-x86_64 is 9"),
            ("cmd_image", "sed -i 's/kvapp /&9/' build-static/*aarch64", "kvapp-aarch64 is 9"),
            ("cmd_image", "sed -i 's/kvapp:./kvapp:x/' build-image/kvapp.tar", "kvapp.tar is x"),
            ("cmd_package", "echo 9 >build-package/old.deb", "old.deb is 9")):
        checkout.expect_failure(after(build, change), message)


@case(only="portable")
def a_manifest_that_is_older_than_the_chart_fails_the_release(env: Environment) -> None:
    Checkout(env).expect_failure("echo >>deploy/chart/values.yaml", "run ./dev manifests")


@case(only="portable")
def an_unfinished_rotation_prevents_a_release_unless_it_is_forced(env: Environment) -> None:
    checkout = Checkout(env)
    unfinished = "cmd_status() { false; }"
    checkout.expect_failure(unfinished, "./dev release --force")
    checkout.shell(f"{MOCKS}\n{unfinished}\ncmd_release --force 2; ls dist/*-2_amd64.deb")


@case(only="portable")
def a_refused_run_leaves_the_directory_unchanged(env: Environment) -> None:
    checkout = Checkout(env)
    checkout.release()
    expect("usage: " in checkout.try_shell(MOCKS + "cmd_release x86_64").stdout, "bad argument")
    lock = os.open(checkout.path, os.O_RDONLY)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        expect("is running" in checkout.try_shell(MOCKS + "cmd_release").stdout, "a second run")
    finally:
        os.close(lock)
    checkout.shell("cd dist && sha256sum --check --strict SHA256SUMS")


if __name__ == "__main__":
    run()
