"""
Pastes the manual's commands into a shell, page by page, on a cluster from `kvapp init`. Each must
succeed, and print what the manual shows. Procedures that change servers have their own tests.
"""

import contextlib
import os
import re
import shlex
import subprocess
import sys
import time
from collections.abc import Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from cluster import Environment, die_with_parent
from hosts import WAIT_S, Site, site_of
from manual import Example, examples_of, program_of
from namespaces import enter_namespaces
from tap import case, expect, expect_equal, run, wait_until


def as_pattern(line: str) -> str:
    """Spacing and numbers of several digits may differ, and `...` stands for any text."""
    words = (".*" if word == "..." else re.sub(r"\d{2,}", r"\\d+", re.escape(word))
             for word in line.split())
    return "^ *" + " +".join(words)


def paste(site: Site, example: Example) -> str:
    """Shell variables survive from one command to the next."""
    output = site.paste(f"set -a; touch .variables; . ./.variables; {{ {example.command}\n}} "
                        "|| exit; export -p > .variables")
    for line in example.shown:
        expect(re.search(as_pattern(line), output, re.MULTILINE), "the output that is shown",
               example.command, line, output)
    return output


def paste_pages(site: Site, *pages: str) -> None:
    for page in pages:
        examples = examples_of(page)
        expect(examples, "it has commands", page)
        for example in examples:
            paste(site, example)


@contextlib.contextmanager
def in_background(site: Site, command: str) -> Iterator[None]:
    """Runs a scheduled backup, from its first file on."""
    words = shlex.split(command)
    folder = site.root / "home" / words[-1]
    with subprocess.Popen(words, cwd=folder.parent, env=site.variables, stdout=subprocess.DEVNULL,
                          stderr=subprocess.DEVNULL, preexec_fn=die_with_parent) as process:
        try:
            wait_until(lambda: list(folder.rglob("*.backup")), WAIT_S, "the first backup")
            yield
            expect_equal(process.poll(), None, "the exit status of " + command)
        finally:
            process.terminate()


@case(timeout=120)
def the_pages_for_application_developers(env: Environment) -> None:
    with site_of(env) as site:
        paste_pages(site, "CLIENT.md", "JSON.md", "LOCKS.md", "CHANGE-STREAM.md", "CACHING.md",
                    "REDIS.md", "ETCD.md")


@case(timeout=120)
def the_pages_for_operators(env: Environment) -> None:
    with site_of(env) as site:
        site.wait_for_health()
        site.paste("kvapp client --keyspace etcd put planet earth")
        paste_pages(site, "MONITORING.md", "CONFIGURATION.md", "TROUBLESHOOTING.md", "MEMORY.md",
                    "UPGRADING.md")


@case(timeout=120)
def the_search_program_prints_what_its_comments_say(env: Environment) -> None:
    program = program_of("SEARCH.md", "Example")
    with site_of(env) as site:
        (site.root / "home/search.py").write_text(program, encoding="utf-8")
        printed = site.paste(f"cp ~/.config/kvapp/certs/ca.pem .; REDIS_PASSWORD={site.url()[1]} "
                             f"{sys.executable} search.py")
    expect_equal(printed.splitlines(), re.findall(r"(?m)^# (\[.*)", program), "the output")


@case(timeout=120)
def backups_are_taken_and_verified(env: Environment) -> None:
    with site_of(env) as site:
        for example in examples_of("BACKUP.md", "Taking a backup"):
            paste(site, example)
        mkdir, scheduled = examples_of("BACKUP.md", "Scheduled backups")
        paste(site, mkdir)
        for example in [scheduled, *examples_of("BACKUP.md", "Continuous archiving")]:
            site.paste("rm -rf backups/*")
            with in_background(site, example.command):
                for check in examples_of("BACKUP.md", "Checking an archive"):
                    paste(site, check)
        for example in examples_of("BACKUP.md", "The backup service"):
            paste(site, example)


def make_the_mistake(site: Site) -> None:
    """Leads to the preview that the manual shows."""
    site.paste("kvapp client mset $(seq -f 'user:%g v' 4703) && kvapp client rpush queue old")
    for words in ("flushall", "mset user:7 new user:8 new user:9 new", "del user:9",
                  "rpush queue new"):
        site.paste("kvapp client " + words)


def utc_now() -> str:
    time.sleep(1.1)  # so that the second differs from that of every earlier write
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


@case(timeout=180)
def a_mistake_is_found_and_undone(env: Environment) -> None:
    mkdir, archive, inspect, preview, undo, deployment, rewind = examples_of("UNDO.md")
    with site_of(env) as site:
        paste(site, mkdir)
        with in_background(site, archive.command):
            make_the_mistake(site)
            site.paste("kvapp client --keyspace etcd put /app/mode good")
            start = utc_now()
            site.paste("kvapp client --keyspace etcd put /app/mode bad")
            end = utc_now()
            site.paste("kvapp client set last write")
            search = "sleep 1; kvapp inspect archive --key last"
            wait_until(lambda: " SET " in site.attempt(search)[1], WAIT_S, "the archive has it")
            found = paste(site, inspect)
            revision = int(re.findall(r"(\d+) +\S+ +FLUSHALL", found)[0])
            for example in (preview, undo, deployment, rewind):
                command = example.command.replace("'10m ago'", start).replace("'5m ago'", end)
                command = re.sub(r"\b471([12])\b", lambda last: str(revision - 2 + int(last[1])),
                                 command)
                output = paste(site, Example(command, example.shown))
                expect(example is not deployment or '"/app/mode"' in output, "the preview", output)
        expect_equal(site.paste("kvapp client dbsize"), "4704\n", "the number of keys")
        expect_equal(site.paste("kvapp client lrange queue 0 -1").count("\n"), 2, "the elements")
        site.paste(f"kvapp verify before-{revision}.backup")


if __name__ == "__main__":
    enter_namespaces()
    run()
