"""The library that other programs link: examples/embed.c, and what `meson install` gives."""

import os
import pathlib
import re
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))

import cluster as library
from tap import case, expect, expect_equal, release_of, run

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "examples", "embed.c")
HEADERS = pathlib.Path(__file__).resolve().parents[2] / "include" / "kvapp"

CPP = b"""
#include <kvapp/client.h>
#include <kvapp/node.h>
#include <cstdio>
int main()
{
    kvapp_client_free(nullptr);
    kvapp_node_free(nullptr);
    std::puts(kvapp_err_name(KV_ERR_NOT_FOUND));
}
"""


def done(words, stdin=b"", **environment):
    process = subprocess.run(words, input=stdin, capture_output=True, timeout=60, check=False,
                             env={**library.environment_of(), **environment})
    expect(process.returncode == 0, " ".join(words), process.stderr.decode())
    return process.stdout.decode()


@case()
def a_server_inside_a_program_keeps_its_data(env):
    program = os.path.join(os.path.dirname(env.binary), "examples", "embed")
    words = [program, "127.0.0.1:%d" % env.ports.take(), os.path.join(env.folder, "embedded")]
    for start in range(1, 4):
        expect_equal(done(words), "start %d\n" % start, "output")


@case(only="portable")
def programs_in_c_and_cpp_link_what_is_installed(env):
    root = os.path.join(env.folder, "root")
    done(["meson", "install", "-C", os.path.dirname(env.binary), "--no-rebuild"], DESTDIR=root)
    found = [path for path, _, files in os.walk(root) if "kvapp.pc" in files]
    flags = done(["pkg-config", "--cflags", "--libs", "kvapp"], PKG_CONFIG_SYSROOT_DIR=root,
                 PKG_CONFIG_PATH=found[0]).split()
    program = os.path.join(env.folder, "program")
    done(["cc", SOURCE, "-o", program, "-pthread"] + flags)
    if shutil.which("c++"):
        done(["c++", "-x", "c++", "-", "-o", program] + flags, CPP)


@case(only="portable")
def the_client_library_has_the_whole_client_and_no_server(env: library.Environment) -> None:
    def symbols(name: str, *options: str) -> set[str]:
        # A sanitizer keeps code that nothing calls, so this looks at the release build.
        path = os.path.join(os.path.dirname(release_of(env)), name)
        return {line.split()[-1] for line in done(["nm", *options, path]).splitlines()}

    headers = "".join((HEADERS / name).read_text(encoding="utf-8")
                      for name in ("client.h", "err.h"))
    expect_equal({name for name in symbols("libkvapp-client.so", "--dynamic", "--defined-only")
                  if name.startswith("kvapp_")},
                 set(re.findall(r"^KVAPP_PUBLIC [^(]*\b(kvapp_\w+)\(", headers, re.MULTILINE)))
    foreign = ("kvapp_node_", "raft_step", "storage_", "kv_apply", "lua_", "luaL_",
               "execute_h", "execute_x", "etcd_execute_", "call_execute", "operation_write",
               "map_put")
    expect_equal([name for name in symbols("libkvapp-client.so") if name.startswith(foreign)], [])


run()
