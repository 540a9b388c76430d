"""
Builds small programs with libraries of PyPI, Maven Central, Go's modules and crates.io; npm.py has
those of npm. What was fetched and built stays in the build directory for the next run.

Each function takes the text of a program and its libraries, and returns the command that runs it.
A case is skipped if a compiler is missing or too old, or if a registry does not answer.
"""

import os
import re
import shutil
import subprocess
import sys

from tap import Skip, expect

PACKAGES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../deploy/packages.sh")
TIMEOUT_S = 900
# For applications that use Debian's Python packages, such as python3-celery.
DEBIAN_PYTHON = "/usr/bin/python3"
POM = """<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>test</groupId><artifactId>test</artifactId><version>1</version>
  <dependencies>%s</dependencies>
</project>
"""
POM_LIBRARY = ("<dependency><groupId>%s</groupId><artifactId>%s</artifactId>"
               "<version>%s</version></dependency>")
CARGO = """[package]
name = "main"
edition = "2024"

[[bin]]
name = "main"
path = "main.rs"

[profile.dev]
debug = false

[dependencies]
"""


class Project:
    """A folder for the programs that use the same libraries."""

    def __init__(self, env, library):
        self.folder = os.path.join(os.path.dirname(env.binary), "libraries",
                                   re.sub(r"\W+", "-", library))
        os.makedirs(self.folder, exist_ok=True)

    def path(self, name):
        return os.path.join(self.folder, name)

    def write(self, name, text):
        with open(self.path(name), "w", encoding="utf-8") as file:
            file.write(text)
        return self.path(name)

    def run(self, words):
        """Returns None, or the end of the output if the command fails."""
        done = subprocess.run(words, cwd=self.folder, stdin=subprocess.DEVNULL, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=TIMEOUT_S)
        return None if done.returncode == 0 else done.stdout.decode("utf-8", "replace")[-2000:]

    def fetch(self, *words):
        if not os.path.exists(self.path("fetched")):
            failure = self.run(words)
            if failure is not None:
                raise Skip("the libraries cannot be fetched: %s" % " ".join(failure.split())[-300:])
            self.write("fetched", "")

    def compile(self, *words):
        failure = self.run(words)
        expect(failure is None, "%s failed:\n%s" % (words[0], failure))


def need(toolchain: str) -> str:
    """Returns the oldest version that deploy/packages.sh allows, or skips the case without it."""
    program, option, oldest = subprocess.check_output(
        ["bash", "-uc", '. "$0"; echo "${toolchain[$1]}"', PACKAGES, toolchain], text=True).split()
    found = shutil.which(program) and subprocess.run([program, option], capture_output=True,
                                                     check=False, text=True).stdout
    if not found or version_in(found) < version_in(oldest):
        raise Skip(f"this needs {program} {oldest} or later")
    return oldest


def version_in(text: str) -> list[int]:
    found = re.search(r"\d+(\.\d+)*", text)
    return [int(number) for number in found[0].split(".")] if found else []


def python(env, text, library):
    """`library` is NAME==VERSION."""
    project = Project(env, library)
    project.fetch(sys.executable, "-m", "pip", "install", "--upgrade", "--target", ".", library)
    return [sys.executable, project.write("main.py", text)]


def java(env, text, library):
    """`library` is GROUP:ARTIFACT:VERSION, and the program's class is Main."""
    need("java")
    need("maven")
    project = Project(env, library)
    project.write("pom.xml", POM % (POM_LIBRARY % tuple(library.split(":"))))
    project.fetch("mvn", "--batch-mode", "--quiet", "dependency:copy-dependencies",
                  "-DoutputDirectory=lib", "-DincludeScope=runtime")
    project.compile("javac", "-cp", "lib/*", "-d", "classes", project.write("Main.java", text))
    return ["java", "-cp", project.path("classes") + ":" + project.path("lib/*"), "Main"]


def golang(env, text, library):
    """`library` is MODULE@VERSION."""
    version = need("go")
    project = Project(env, library)
    project.write("main.go", text)
    if not os.path.exists(project.path("go.mod")):
        project.write("go.mod", f"module main\n\ngo {version}\n")
    project.fetch("go", "get", library)
    project.compile("go", "build", "-buildvcs=false", "-o", "main", ".")
    return [project.path("main")]


def rust(env, text, libraries):
    """`libraries` are lines of Cargo.toml."""
    need("rust")
    project = Project(env, libraries[0])
    project.write("Cargo.toml", CARGO + "\n".join(libraries))
    project.write("main.rs", text)
    project.fetch("cargo", "fetch")
    project.compile("cargo", "build", "--offline")
    return [project.path("target/debug/main")]
