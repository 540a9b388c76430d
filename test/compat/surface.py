"""
What a version offers to people and programs, asked of its binary, one server and the description of
its protocol. record.json, which record.py writes, holds what the newest release answered. That
includes what the older ones answered, since this test held when it was released.
"""

import http.client
import itertools
import json
import math
import os
import re

import released  # puts test/lib into the path

import resp
from tap import expect, expect_equal

RECORD = os.path.join(released.HERE, "record.json")
OPTIONS = os.path.join(released.HERE, "options.txt")
CONFIGURATION = os.path.join(released.HERE, "kvapp.conf")
# Options that exclude another one in that file, or are for shards.
ALTERNATIVES = {"added-shards", "initial-admin", "join", "requirepass-file", "shard"}
# The pages of the specification. Up to version 0.4, the first one had all of it.
PROTOCOL = ["docs/PROTOCOL.md", "docs/reference/native-protocol.md",
            "docs/reference/native-admin.md", "docs/reference/native-commands.md",
            "docs/reference/native-calls.md", "docs/reference/peer-protocol.md",
            "docs/reference/disk-formats.md", "docs/reference/call-numbers.md"]
# Where older releases have the last two pages.
FORMER_PAGES = ["docs/architecture/peer-protocol.md", "docs/architecture/disk-formats.md"]

# All commands of the client as scripts write them, by the release that was the first to know them.
COMMANDS = {
    "d64cdcb": """
put key value
get key
get none
--reads linearizable get key
--reads stale get key
--reads lease get key
put key other --if-absent
put short x --ttl 100000
put file -x
get file
--raw get file
incr sum 5
incr key
append key +
expire sum 100000
ttl sum
ttl key
ttl none
list
list s --limit 1 --values
scan --start k --end l
put-if key 0 x
cas key 999999 x
delete-if key 999999
delete key
delete key
delete-range s
delete-range
delete-range file
outcome 1 1
cancel 1 1
member list
member add 8=127.0.0.1:1 --dry-run
member add 8=127.0.0.1:1 --learner --dry-run
member promote 8
member remove 8
member replace 8 9=127.0.0.1:2
member move 8 127.0.0.1:2
status
snapshot
leader transfer
help
help put
nonsense
""",
    "bd824df": """
health
config get reads
config get none
config set slowlog-max-len 100
config set slowlog-max-len none
config set node-id 2
config save
upgrade
kv.swap swapped x
kv.swap swapped y
hset hash f v g w
hget hash f
hget hash none
hgetall hash
hincrby hash f 1
rpush list a b c
lrange list 0 -1
lpop list
lpop none
blpop list 1
sadd set a b
smembers set
sismember set a
zadd zset 1 a 2.5 b
zscore zset b
zrange zset 0 -1 withscores
xadd stream 1-1 f v
xrange stream - +
sort set alpha
hget list f
get list
acl setuser bob on
acl deluser bob
help hset
delete swapped
delete hash
delete list
delete set
delete zset
delete stream
""",
    "4b95f18": """
hsetex hash ex 100000 fields 2 f v g w
hpersist hash fields 2 f none
hgetdel hash fields 1 g
setbit bits 9 1
bitcount bits
bitfield bits incrby u8 0 7
pfadd visitors a b
pfcount visitors
geoadd places 13.4 52.5 berlin 2.35 48.85 paris
geodist places berlin paris km
geosearch places frommember berlin byradius 1000 km asc
object encoding hash
put key value
getbit key 1
digest key
delifeq key other
delex key ifeq value
function list
delete hash
delete bits
delete visitors
delete places
""",
    "732657f8": """
xadd stream 1-1 f v
xadd stream 1-2 f v
xgroup create stream group 0
xackdel stream group acked ids 1 1-1
xdelex stream keepref ids 2 1-2 1-3
zadd zset 1 a
zrank zset a withscore
kv.changes
help watch
delete stream
delete zset
""",
    "e33d4c93": """
increx number byint 5 ubound 3 saturate
xadd stream 1-1 f v
xcfgset stream idmp-maxsize 10
xgroup create stream group 0
xnack stream group fail ids 1 1-1
kv.following
config get maxmemory-policy
help quarantine
delete number
delete stream
""",
    "6c11fd36": """
config get command-time-limit
config set script-time-limit 10s
config get archive-retention
help multi
""",
    "e2670409": """
json.set document $ {"n":1}
json.numincrby document $.n 2
json.get document
bf.add filter a
bf.exists filter a
ft.create index prefix 1 book: schema title text
hset book:1 title sea
ft.search index sea nocontent
ft.dropindex index dd
config get search-timeout
help user
delete document
delete filter
""",
    "834378b9": """
ft.sugadd suggestions apple 1
ft.sugget suggestions app
ft.create index prefix 1 book: schema title text
ft.synupdate index water sea ocean
ft.syndump index
ft.dropindex index
config get redis-compatibility
config get check-slots
shard list
snapshot compact
help shard
help revoke
delete suggestions
""",
}
# Pages of the HTTP port.
PAGES = ["/", "/metrics", "/health/live", "/health/ready", "/health/leader", "/status", "/none",
         "/health/voter", "/cluster", "/activity"]
# For -x.
STANDARD_INPUT = b"two\nlines\n"
# Whose text is for people, or has numbers that differ; programs ask for JSON.
NO_PLAIN_RESULT = """status snapshot member leader help ttl outcome cancel health config upgrade
    acl""".split()


def record():
    """What the newest release answered."""
    with open(RECORD, encoding="utf-8") as file:
        return json.load(file)


def shape(value):
    """The names of all fields, and the types of their values; problems are those of the machine."""
    if isinstance(value, dict):
        return {name: shape(field) for name, field in value.items() if name != "problems"}
    if isinstance(value, list):
        return [shape(item) for item in value[:1]]
    return "number" if type(value) in (int, float) else type(value).__name__


def check_holds(found, wanted, where):
    """Whatever was there is there, and the same. There may be more fields."""
    if isinstance(wanted, dict):
        for name, value in wanted.items():
            expect(name in found, "%s has no %s" % (where, name))
            check_holds(found[name], value, "%s.%s" % (where, name))
    elif isinstance(wanted, list):
        expect_equal(len(found), len(wanted), "the length of " + where)
        for number, value in enumerate(wanted):
            check_holds(found[number], value, "%s[%d]" % (where, number))
    elif where.endswith(".arity") and found < 0:
        # -3 means three words or more: a command may gain options, but never need more words.
        expect(-found == abs(wanted), "%s: was %d, is %d" % (where, wanted, found))
    else:
        expect_equal(found, wanted, where)


def commands_of(release):
    """The commands that the client of a release knows."""
    known = released.RELEASES[:released.RELEASES.index(release) + 1]
    return [line for one in known for line in COMMANDS.get(one, "").strip().splitlines()]


def use_client(env, cluster, release=released.RELEASES[-1], unit="ms"):
    """
    Of each command its exit status and what scripts read; and, once more in one shell, the shape of
    its JSON. There `expire` has the `unit`, which an old client may not know.
    """
    commands = commands_of(release)
    answers = {}
    for number, line in enumerate(commands):
        words = line.split()
        done = env.client(cluster, *words, stdin=STANDARD_INPUT)
        answers["%02d %s" % (number, line)] = {
            "status": done.returncode,
            "output": None if set(words) & set(NO_PLAIN_RESULT) else done.stdout.decode(),
        }
    piped = [line + unit if line.startswith("expire ") else line for line in commands]
    shell = env.client(cluster, "--json", stdin="\n".join(piped))
    lines = shell.stdout.decode().splitlines()
    expect_equal(len(lines), len(commands), "answers in JSON")
    for answer, line in zip(answers.values(), lines):
        answer["json"] = shape(json.loads(line))
    answers["a stale read"] = shape(env.json(cluster, "--reads", "stale", "get", "none"))
    return answers


def use_bench(env, cluster):
    """The shape of its reports."""
    reports = {}
    for mode in ("put", "get", "mixed"):
        done = env.run("bench", mode, "--cluster", cluster.text, "--json", "--requests", "100",
                       "--key-space", "100", "--clients", "2")
        expect_equal(done.returncode, 0, "exit status of bench: %r" % done.stderr)
        reports[mode] = shape(json.loads(done.stdout))
    return reports


def use_http(server):
    """The pages, the shape of the status, and the metrics with their types and labels."""
    pages = {}
    for path in PAGES:
        connection = http.client.HTTPConnection(server.http_address, timeout=10)
        connection.request("GET", path)
        reply = connection.getresponse()
        pages[path] = {"status": reply.status, "type": reply.getheader("Content-Type")}
        text = reply.read().decode()
        connection.close()
        if path == "/status":
            pages[path]["json"] = shape(json.loads(text))
        elif path == "/metrics":
            metrics = dict(re.findall(r"^# TYPE (\S+) (\S+)$", text, re.MULTILINE))
            for name, labels in re.findall(r"^(\w+){(.*)}", text, re.MULTILINE):
                words = re.findall(r'(\w+)="', labels)
                metrics["%s{%s}" % (name, ",".join(words))] = True
    return {"pages": pages, "metrics": metrics}


def read_protocol(text):
    """
    The tables of the specification, which a test compares with the code: the layouts with the place
    and type of each field, and the names of all numbers.
    """
    tables, header = {}, None
    for line in text.splitlines():
        cells = [cell.strip() for cell in re.split(r"(?<!\\)\|", line)[1:-1]]
        if not cells:
            header = None
        elif header is None:
            header = cells
            is_layout = header[1] == "type"
        elif is_layout and not cells[0].startswith("-"):
            table = tables.setdefault(header[0], {})
            table["%d %s" % (len(table), cells[0])] = re.sub(r" \(.*?\)", "", cells[1])
        elif re.match(r"-?\d+$|0x", cells[0]):
            tables.setdefault("%s: %s" % (header[0], header[1]), {})[cells[0]] = cells[1]
    return tables


def as_released(table: dict[str, str], released_table: dict[str, str]) -> dict[str, str]:
    """
    Reserved bytes may get a meaning, since released programs send zeros there. Returns the layout
    with such fields merged back, if they take exactly those bytes.
    """
    sizes = {"u8": 1, "u16": 2, "u32": 4, "u64": 8}
    fields = [(place.partition(" ")[2], kind) for place, kind in table.items()]
    for place, kind in released_table.items():
        if place.endswith(" reserved") and kind.startswith("zero × "):
            first = int(place.split()[0])
            ends = list(itertools.accumulate(
                int(new[7:]) if new.startswith("zero × ") else sizes.get(new, math.inf)
                for _, new in fields[first:]))
            if int(kind[7:]) in ends:
                fields[first:first + ends.index(int(kind[7:])) + 1] = [("reserved", kind)]
                table = {f"{number} {name}": kind for number, (name, kind) in enumerate(fields)}
    return table


def use_all(env, protocol):
    """All that record.json holds; `protocol` is the text of the pages in PROTOCOL."""
    cluster = env.cluster(size=1)
    server = cluster.servers[0]
    return {"client": use_client(env, cluster), "bench": use_bench(env, cluster),
            "redis": use_redis(server), "http": use_http(server),
            "protocol": read_protocol(protocol)}


def use_redis(server):
    """The table of COMMAND, and the names of what INFO and CONFIG tell."""
    with resp.Connection(server.client_address) as connection:
        table = {}
        for entry in connection.ask("COMMAND"):
            name, arity, flags, first, last, step = entry[:6]
            table[name.decode()] = {"arity": arity, "flags": sorted(map(bytes.decode, flags)),
                                    "keys": [first, last, step]}
        info = connection.ask("INFO", "everything").decode().splitlines()
        config = connection.ask("CONFIG", "GET", "*")[::2]
    return {"commands": table,
            "info": {line.split(":")[0]: True for line in info if ":" in line},
            "config": {name.decode(): True for name in config}}


def options():
    """Of options.txt, for each subcommand: (option, letter, values, variable)."""
    found = {}
    with open(OPTIONS, encoding="utf-8") as file:
        for line in file:
            if line.startswith("#") or not line.strip():
                continue
            subcommand, option, *rest = line.split()
            variable = rest.pop()[1:] if rest and rest[-1].startswith("$") else None
            letter = rest.pop(0) if rest and re.match("-[a-z]$", rest[0]) else None
            values = rest[0].split("|") if rest else []
            found.setdefault(subcommand, []).append((option, letter, values, variable))
    return found


def check_options(env):
    """Whether options.txt and kvapp.conf have every option of this version."""
    known = options()
    missing = []
    for subcommand in re.findall(r"^  kvapp (\w+) ", env.run("help").stdout.decode(), re.MULTILINE):
        text = env.run("help", subcommand).stdout.decode()
        names = {name for name, *_ in known.get(subcommand, [])} | {"--help", "--version"}
        missing += ["%s %s" % (subcommand, name)
                    for name in re.findall(r"^ {2,6}(?:-\w, )?(--[\w-]+)", text, re.MULTILINE)
                    if name not in names]
    expect(not missing, "options.txt has no", missing)
    with open(CONFIGURATION, encoding="ascii") as file:
        lines = file.read()
    example = env.run("config", "example").stdout.decode()
    missing = [name for name in re.findall(r"^#([\w-]+) = ", example, re.MULTILINE)
               if name not in ALTERNATIVES and "\n%s = " % name not in lines]
    expect(not missing, "kvapp.conf has no", missing)


def write_record(env, release):
    """`env` has the binary of the release."""
    check_options(env)
    wanted = PROTOCOL + FORMER_PAGES
    pages = released.run("git", "ls-tree", "--full-tree", "--name-only", release, *wanted,
                         what="git ls-tree").decode().split()
    protocol = released.run("git", "show", *(release + ":" + page for page in wanted
                                             if page in pages), what="git show").decode()
    answers = use_all(env, protocol)
    with open(RECORD, "w", encoding="utf-8") as file:
        json.dump(answers, file, indent=1, sort_keys=True)
        file.write("\n")
