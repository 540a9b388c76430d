"""`user add --example` prints the programs of the manual. test/accept/test_manual.py runs them."""

import json
import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

from cluster import Environment
from manual import program_of, with_addresses
from tap import case, expect, expect_equal, run
from workstation import Terminal, client_address

HEADINGS = {"python": "Python", "node": "Node.js", "go": "Go", "java": "Java"}


@case(timeout=60)
def the_examples_equal_those_of_the_manual(env: Environment) -> None:
    terminal = Terminal(env)
    addresses = terminal.init(3)
    for language, heading in HEADINGS.items():
        user = language + "-user"
        login = json.loads(terminal.run("client", "--json", "user", "add", user,
                                        "--example", language))
        expect_equal(sorted(login["servers"]), sorted(map(client_address, addresses)), "servers")
        program = with_addresses(program_of("REDIS-CLIENTS.md", heading), login["servers"])
        program = program.replace('"app"', f'"{user}"')
        program = program.replace('"ca.pem"', f'"{terminal.directory}/certs/ca.pem"')
        expect_equal(login["example"], program, heading)


@case(timeout=60)
def standard_output_has_only_the_program(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.init(1)
    done = env.run("client", "user", "add", "app", "~*", "+@all", "-@admin", "--example", "python",
                   environment=terminal.variables)
    compile(done.stdout, "app.py", "exec")
    expect(b'username="app"' in done.stdout, "the program", done)
    password = re.findall(r"export REDIS_PASSWORD=(\w+)", done.stderr.decode())[0]
    expect(password.encode() not in done.stdout, "the program has the password")
    terminal.run("client", "--user", "app", "get", "planet", KVAPP_PASSWORD=password)
    plain = env.run("client", "user", "add", "plain", environment=terminal.variables)
    expect(b"rediss://plain:" in plain.stdout and b"import" not in plain.stdout, "the login", plain)


@case(timeout=60)
def a_usage_error_changes_no_user(env: Environment) -> None:
    terminal = Terminal(env)
    terminal.init(1)
    users = terminal.run("client", "acl", "list")
    expect("python" in terminal.run("client", "user", "add", "app", "--example", "c", status=2),
           "the choices")
    terminal.run("client", "user", "password", "admin", "--example", "go", status=2)
    expect_equal(terminal.run("client", "acl", "list"), users, "the users")


if __name__ == "__main__":
    run()
