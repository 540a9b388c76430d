"""The values of modules in import, export, DUMP and RESTORE."""

import json
import os
import pathlib
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../lib"))

import resp
from cluster import Environment
from module_values import (MODULE_DATA, cbor_document, file_of, payload_of, record, text_document,
                           value)
from tap import case, expect, expect_equal, run
from undoing import ask

# Too large for one log entry.
LARGE = json.dumps(["%07d" % number * 150 for number in range(1500)], separators=",:").encode()


@case()
def both_encodings_of_documents_are_imported(env: Environment) -> None:
    cluster = env.cluster(size=1)
    floats = b"\xd8\x55\x48" + struct.pack("<2f", 1.5, -0.25)
    file = file_of(record(b"text", text_document(b'{"b":1.0,"a":[]}'), expires_ms=2 ** 45),
                   record(b"cbor", cbor_document(b"\xa2\x61b" + floats + b"\x61a\xf6")),
                   record(b"large", text_document(LARGE)))
    done = env.run("import", "--cluster", cluster.text, "-", stdin=file)
    expect(done.returncode == 0 and b"3 ReJSON-RL" in done.stdout, "the import", done)
    expect_equal(ask(cluster, ("JSON.GET", "text"), ("PEXPIRETIME", "text"), ("JSON.GET", "cbor")),
                 [b'{"b":1.0,"a":[]}', 2 ** 45, b'{"b":[1.5,-0.25],"a":null}'], "the documents")
    expect(ask(cluster, ("JSON.GET", "large")) == [LARGE], "the large document")


@case()
def an_expired_or_invalid_document_does_not_stop_the_import(env: Environment) -> None:
    cluster = env.cluster(size=1)
    # Its text is above 1 MiB, but its CBOR is not.
    nulls = b"\x9a" + struct.pack(">I", 300_000) + b"\xf6" * 300_000
    file = file_of(record(b"expired", cbor_document(nulls), expires_ms=1),
                   record(b"invalid", text_document(b"[1,")), record(b"last", text_document(b"1")))
    done = env.run("import", "--cluster", cluster.text, "-", stdin=file)
    expect(done.returncode == 1 and b"Expired: 1 keys" in done.stdout and
           b"key:invalid: in database 0, it was refused" in done.stderr, "the import", done)
    expect_equal(ask(cluster, ("KEYS", "*")), [[b"last"]], "the keys")


@case()
def later_parts_extend_the_last_containers_of_a_document(env: Environment) -> None:
    address = env.cluster(size=1).wait_settled().client_address

    def load(part: bytes, mode: str = "MORE") -> bool:
        return resp.ask(address, "KV.LOAD", "key", mode, "rejson-rl", 0, part) == b"OK"

    def expect_refusals() -> None:
        for part in (b"", b"\0[1]", b"\0{}", b"\x001", b"\7[1]", b'\0{"z":1,"a":2}',
                     b"\1" + b"[" * 127 + b"]" * 127):
            expect(not load(part), "a wrong part is refused", part)

    expect(not load(b"\0[1]") and load(b'{"a":[1]}', "NEW"), "the first part")
    expect_refusals()
    for part in b'\1[{"b":1}]', b'\2{"c":null}', b"\1" + LARGE, b"\1[2,3]", b'\0{"d":0,"e":[]}':
        expect(load(part), "a later part", part[:20])
    expect_refusals()
    expect(resp.ask(address, "JSON.GET", "key") ==
           b'{"a":[1,{"b":1,"c":null},%s,2,3],"d":0,"e":[]}' % LARGE[1:-1], "the document")


@case(timeout=900)
def a_document_above_512_mib_of_text_is_exported_and_imported(env: Environment) -> None:
    source, cluster = env.cluster(size=1), env.cluster(size=1)
    rows = [[{"s": 0, "n": None}, {"k": number, "s": 0}] for number in range(140)]
    ask(source, ("JSON.SET", "huge", "$", json.dumps({"a": rows, "b": {"c": rows}, "d": 1})),
        ("JSON.SET", "huge", "$..s", json.dumps("\1" * 165_000 + '"],}{\\')))
    paths = [os.path.join(env.folder, name) for name in ("first.rdb", "second.rdb")]
    for words in (("export", source.text, paths[0]), ("import", cluster.text, paths[0]),
                  ("export", cluster.text, paths[1])):
        done = env.run(words[0], "--cluster", *words[1:], timeout=300)
        expect(done.returncode == 0, words[0], done)
    first, second = (pathlib.Path(path).read_bytes().partition(b"huge")[2][:-8] for path in paths)
    expect(len(first) > 512 << 20 and first == second, "both exports have the same document")


@case()
def missing_types_are_counted_and_search_indexes_are_skipped(env: Environment) -> None:
    cluster = env.cluster(size=1)
    names = ["MBbloomCF", "TSDB-TYPE", "MBbloomCF", "CMSk-TYPE", "TopK-TYPE", "TDIS-TYPE",
             "something"]
    file = file_of(MODULE_DATA + value("ft_index0", 27, 1, 1, b"products"),
                   *(record(b"k%d" % number, value(name, 0, 7, b"data"))
                     for number, name in enumerate(names)),
                   record(b"last", text_document(b"{}")), MODULE_DATA + value("scdtype00", 1, 2, 0))
    done = env.run("import", "--cluster", cluster.text, "-", stdin=file)
    expect_equal(done.returncode, 3, "the exit status of %s" % (done,))
    for text in (b"type:MBbloomCF (2 times)", b"MBbloomCF (cuckoo filter)",
                 b"TSDB-TYPE (time series)", b"CMSk-TYPE (count-min sketch)",
                 b"TopK-TYPE (top-k list)", b"TDIS-TYPE (t-digest)", b"type:something",
                 b"index:unreadable"):
        expect(text in done.stderr, "the losses", text, done.stderr)
    expect_equal(ask(cluster, ("KEYS", "*")), [[b"last"]], "the keys")


@case()
def an_import_names_the_documents_whose_numbers_it_rounds(env: Environment) -> None:
    cluster = env.cluster(size=1)
    exact = b'[18446744073709551615,-9223372036854775808,0.1,"123456789012345678901"]'
    file = file_of(record(b"exact", text_document(exact)),
                   record(b"large", text_document(b"[-9223372036854775809]")),
                   record(b"precise", text_document(b"3.14159265358979323846")))
    for accepted, status in ("digits:large", 1), ("digits:precise", 1), ("digits:[lp]*", 0):
        done = env.run("import", "--cluster", cluster.text, "--replace", "--skip", accepted, "-",
                       stdin=file)
        expect_equal(done.returncode, status, str(done))


@case()
def restore_names_a_missing_type_and_keeps_the_key_after_an_error(env: Environment) -> None:
    cluster = env.cluster(size=1)
    ask(cluster, ("RESTORE", "k", 0, payload_of(cbor_document(b"\x82\x01\xf5"))))
    for module_value, text in ((value("MBbloomCF", 4, 1), b"MBbloomCF (cuckoo filter)"),
                               (text_document(b"{"), b""), (cbor_document(b"\x82\x01"), b"")):
        reply = resp.ask(cluster.client_addresses[0], "RESTORE", "k", 0, payload_of(module_value),
                         "REPLACE")
        expect(isinstance(reply, resp.Error) and text in reply, "an error", reply)
    expect_equal(ask(cluster, ("JSON.GET", "k")), [b"[1,true]"], "the document")


@case(timeout=60)
def large_values_survive_restore_and_export(env: Environment) -> None:
    cluster, other = env.cluster(size=1), env.cluster(size=1)
    items = range(600)  # They touch more blocks than one KV.LOAD can hold.
    ask(cluster, ("JSON.SET", "document", "$", LARGE), ("BF.RESERVE", "filter", 0.01, 2_000_000),
        ("BF.MADD", "filter", *items))
    for key in "document", "filter":
        ask(cluster, ("RESTORE", key, 0, ask(cluster, ("DUMP", key))[0], "REPLACE"))
    path = os.path.join(env.folder, "dump.rdb")
    done = env.run("export", "--cluster", cluster.text, path)
    expect(done.returncode == 0 and b"ReJSON,bf" in done.stdout, "the modules", done)
    env.run("import", "--cluster", other.text, path).check_returncode()
    document, found = ask(other, ("JSON.GET", "document"), ("BF.MEXISTS", "filter", *items, "new"))
    expect(document == LARGE, "the document")
    expect_equal(found, [1] * len(items) + [0], "the items")


if __name__ == "__main__":
    run()
