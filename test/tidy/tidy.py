"""
The house rules, held by a test. Prints TAP, one case for each rule; --brief prints only what is
wrong. Each rule also carries a small tree that breaks it, and must find the break there: a rule
that can no longer fail is a failure itself.

A rule is a function from a tree (a dict from path to text) to a list of complaints. C is looked at
with comments and strings blanked out, line for line, so a word in a comment is never a call.
"""

import fnmatch
import hashlib
import os
import re
import subprocess
import sys

import budgets
from c_text import code_of, functions, line_of, sources
from manual_examples import every_example_is_run, excused_examples_exist
from node_walls import node_calls_go_down, node_parts_keep_their_fields

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

LINE_LENGTH_MAX = 100
FILE_LINES_MAX = 600
FUNCTION_LINES_MAX = 80

CORE = ["io", "raft", "log", "store", "wire", "config", "cluster", "server", "native"]
FEATURES = ["types", "redis", "etcd", "shards", "search", "scripts", "console"]
# The deterministic parts of the features. All of types is deterministic.
STATES = ["types", "redis/state", "etcd/state", "search/state", "scripts/state"]

# Which directory may include which. Everybody may include base. A file belongs to the deepest
# directory that has a row, and whoever may include a directory may include its subdirectories.
ARROWS = {
    "base": [],
    "io": [],
    "raft": [],
    "log": ["io"],
    "store": [],
    "wire": ["raft", "log", "store"],
    "config": ["log", "store"],
    "cluster": ["io", "raft", "log", "store", "wire"],
    "server": ["io", "raft", "log", "store", "wire", "config", "cluster"],
    "native": ["io", "raft", "log", "store", "wire", "config", "cluster", "server"],

    "types": ["store", "wire"],
    "redis": CORE + ["types"],
    "etcd": CORE,
    "shards": CORE + ["types", "redis"],
    "search": CORE + ["types", "redis", "shards"],
    "scripts": CORE + ["types", "redis", "shards", "search"],
    "console": CORE + FEATURES[:-1] + ["client"],
    "redis/state": ["store", "wire", "types"],
    "etcd/state": ["store", "wire"],
    "search/state": ["store", "wire", "types", "redis/state"],
    "scripts/state": ["store", "wire", "types", "redis/state", "search/state"],

    "client": ["io", "store", "wire"],
    "tools": CORE + FEATURES[:-1] + ["client"],
    "console/proxy": CORE + FEATURES + ["client", "tools"],  # `kvapp console`
    "sim": CORE + FEATURES + ["client", "tools"],
    "": CORE + FEATURES + ["client", "tools", "sim"],  # main.c
}
# The options of node.h are a format, like the numbers in base/limits.h.
PUBLIC = {"kvapp/err.h": "base", "kvapp/reads.h": "base", "kvapp/node.h": "base",
          "kvapp/raft.h": "raft", "kvapp/client.h": "client"}

# What serves clients. It knows the cluster only through cluster/interface.
FRONTS = tuple("src/%s/" % name for name in (
    "server/connections", "server/logins", "server/metrics", "server/http_port", "native", "redis",
    "etcd", "console", "shards/redis_cluster"))

# Variables of the whole process: a limit that all who embed the library share. And those of a
# thread: who waits while its work pauses, or lacks memory, and whose trees take memory.
# In the simulator, which server's allocations are counted, and who gets the output of a migration.
# A tool asks for its S3 credentials only once, and a process maps its read-only zeros once.
SHARED_VARIABLES = ("src/io/resolver.c: static _Atomic uint64_t threads",
                    "src/io/zeros.c: static pthread_once_t once = PTHREAD_ONCE_INIT",
                    "src/io/zeros.c: static struct io_zeros zeros",
                    "src/tools/backup/s3/credentials.c: static struct key_cache cache = {}",
                    "src/tools/backup/s3/files.c: static struct piped_files piped = {}",
                    "src/base/memory.c: static thread_local struct memory_reserve *reserve_in_use",
                    "src/base/memory.c: static thread_local uint64_t *counter_in_use",
                    "src/base/memory.c: static thread_local struct memory_observer "
                    "*observer_in_use",
                    "src/sim/memory/heap.c: static thread_local struct heap_ledger *ledger_in_use",
                    "src/tools/migrate/migrate.c: static thread_local const struct trace "
                    "*trace_in_use",
                    "src/store/tree/tree_memory.c: static thread_local uint64_t *counter_in_use",
                    "src/store/tree/tree_memory.c: static thread_local struct slabs *slabs_in_use",
                    "src/io/crash/guard.c: static thread_local struct io_guard *guard_in_use",
                    "src/base/pause.c: thread_local struct pausing pausing = {}")

# Files over FILE_LINES_MAX, each with the reason.
LONG_FILES = {}

# The rows of the table of options. They are included twice, so they have no include guard.
OPTION_ROWS = ("src/config/server_options.h", "src/config/tool_options.h")

# Functions over FUNCTION_LINES_MAX, each with the reason: (file, function).
LONG_FUNCTIONS = {}

# Never, anywhere: they overflow, are not reentrant, or hide what they do.
UNSAFE = """strcpy strcat sprintf vsprintf strncpy strncat gets alloca strtok atoi atol atoll atof
    rand srand random srandom drand48 setjmp longjmp system popen asctime ctime gmtime localtime
    tmpnam mktemp""".split()

# Only where kvapp meets the world.
SYSTEM = """open openat creat close read write pread pwrite readv writev preadv pwritev pwritev2
    lseek fsync fdatasync sync ftruncate fallocate rename renameat unlink unlinkat mkdir rmdir
    opendir readdir scandir stat fstat lstat access mmap munmap flock fcntl ioctl fopen fclose fread
    fwrite fgets getline remove socket bind listen accept accept4 connect send sendto sendmsg recv
    recvfrom recvmsg setsockopt getsockopt shutdown poll ppoll select epoll_create1 epoll_ctl
    epoll_wait getaddrinfo gethostbyname pipe pipe2 eventfd timerfd_create signalfd fork execv
    execve execvp kill signal sigaction time clock gettimeofday clock_gettime nanosleep usleep sleep
    getrandom getentropy getenv setenv""".split()
PROGRAM_FILES = ("src/main.c", "src/static_program.", "src/config/", "src/tools/", "src/sim/cli/",
                 "src/sim/viewer/web/", "src/server/process/", "src/console/proxy/")
# The simulator runs these, although they are among the tools.
REPLAY_FILES = tuple("src/tools/history/%s." % name
                     for name in ("archive_object", "history", "moment"))

# Only where kvapp talks to a person.
PRINTING = "printf vprintf puts putchar fprintf vfprintf fputs fputc perror".split()
EXITING = "exit _exit quick_exit abort".split()
# The two last resorts: a broken invariant and the end of memory. Both say why.
LAST_RESORTS = ("src/base/assert.c", "src/base/last_words.c", "src/base/memory.c")

DOCUMENTS = """README.md HACKING.md LICENSE docs/CLIENT.md docs/KUBERNETES.md docs/LOCKS.md
    docs/DATA-LOSS.md docs/MONITORING.md docs/PERFORMANCE.md docs/PROTOCOL.md
    docs/architecture/raft.md docs/REDIS.md docs/architecture/decisions.md
    docs/architecture/glossary.md docs/architecture/guarantees.md docs/architecture/lessons.md
    docs/architecture/simulator.md docs/architecture/tour.md docs/BACKUP.md docs/CACHING.md
    docs/CONFIGURATION.md docs/DEPLOYING.md docs/GETTING-STARTED.md docs/MIGRATING.md
    docs/SCALING.md docs/TROUBLESHOOTING.md docs/UPGRADING.md docs/CHANGE-STREAM.md
    docs/LIMITS.md docs/MEMBERSHIP.md docs/MEMORY.md docs/RECOVERY.md docs/REDIS-ADMIN.md
    docs/REDIS-CLIENTS.md docs/REPLICAS.md docs/architecture/README.md docs/JSON.md
    docs/SEARCH.md CONTRIBUTING.md RELEASE-NOTES.md .github/SECURITY.md""".split()

KEYWORDS = ("if", "for", "while", "switch", "return", "sizeof", "do", "else")


# ---- looking at C ----

def room_of(name):
    """The row of ARROWS to which a file below src belongs."""
    room = os.path.dirname(name)
    while room not in ARROWS and "/" in room:
        room = os.path.dirname(room)
    return room


def folder_of(path):
    top, _, name = path.partition("/")
    if name == "types/feature.h":  # It is the only file of types that is not deterministic.
        return ""
    return PUBLIC.get(name, "") if top == "include" else room_of(name)


def is_program(path: str) -> bool:
    return path.startswith(PROGRAM_FILES) and not path.startswith(REPLAY_FILES)


def is_inside(directory: str, directories: list[str]) -> bool:
    return any((directory + "/").startswith(other + "/") for other in directories)


def calls(tree, path, names):
    """
    (line, name) of each call of one of the names; methods of structs, and functions of that name
    which the file itself defines, are left out.
    """
    code = code_of(tree[path])
    own = set(re.findall(r"^static [^;({]*?\b(\w+)\(", code, re.MULTILINE))
    found = re.compile(r"(?<![\w.>])(%s)\s*\(" % "|".join(names))
    return [(line_of(code, match.start()), match.group(1)) for match in found.finditer(code)
            if match.group(1) not in own]


def statements(code):
    """(line, text) of each statement outside all braces, bodies cut out."""
    code = re.sub(r"^[ \t]*#(?:[^\n]*\\\n)*[^\n]*", lambda m: "\n" * m.group(0).count("\n"), code,
                  flags=re.MULTILINE)
    depth = 0
    begin, text = None, ""
    line = 1
    for character in code:
        if character == "\n":
            line += 1
        if character == "{":
            depth += 1
            text += "{" if depth == 1 else ""
        elif character == "}":
            depth -= 1
            text += "}" if depth == 0 else ""
            # The end of a function has no semicolon.
            if depth == 0 and re.search(r"\)\s*\{\}$", text):
                begin, text = None, ""
        elif depth == 0:
            if begin is None and not character.isspace():
                begin = line
            if character == ";":
                yield begin, " ".join(text.split())
                begin, text = None, ""
            elif begin is not None:
                text += character


# ---- the rules ----

def included_by(tree, path):
    """The headers that a file includes, directly or through other headers."""
    seen, left = set(), [path]
    while left:
        names = set(re.findall(r'#\s*include\s+"([^"]+)"', tree.get(left.pop(), ""))) - seen
        seen |= names
        left += ["src/" + name for name in names]
    return sorted(seen)


def fronts_do_not_see_the_node(tree):
    """Not even through another header. The view also hides the types of Raft and storage."""
    view = "src/cluster/interface/view.h"
    wrong = ["%s: includes %s" % (view, name) for name in included_by(tree, view)
             if name == "kvapp/raft.h" or name.startswith(("raft/", "log/"))]
    for path in (path for path in sources(tree) if path.startswith(FRONTS)):
        wrong += ["%s: includes %s" % (path, name) for name in included_by(tree, path)
                  if name in ("cluster/node.h", "cluster/peers/peers.h")
                  or name.startswith("raft/")]
    return wrong


def undo_reaches_a_type_only_through_its_row(tree: dict[str, str]) -> list[str]:
    types = {os.path.dirname(path)[len("src/"):] for path in sources(tree, "src/types/*_kind.c")}
    return ["%s: includes %s" % (path, name) for path in sources(tree, "src/tools/undo/*.[ch]")
            for name in re.findall(r'#\s*include\s+"([^"]+)"', tree[path])
            if is_inside(name, list(types))]


def includes_follow_the_arrows(tree):
    wrong = []
    for path in sources(tree):
        folder = folder_of(path)
        allowed = ARROWS.get(folder)
        if allowed is None:
            wrong.append("%s: the folder has no line in the table of arrows" % path)
            continue
        for number, line in enumerate(tree[path].split("\n"), 1):
            match = re.match(r'\s*#\s*include\s+"([^"]+)"', line)
            if not match:
                continue
            header = match.group(1)
            target = PUBLIC.get(header, room_of(header))
            if is_inside(target, [folder, "base", *allowed]):
                continue
            wrong.append("%s:%d: %s may not include %s" % (path, number, folder, header))
    return wrong


def cycles_in(graph):
    """Cycles as "a > b > a", at least one if there are any. The graph maps a name to names."""
    cycles, state = [], {}

    def visit(name, way):
        if state.get(name) == "done":
            return
        if state.get(name) == "open":
            cycles.append(" > ".join(way[way.index(name):] + [name]))
            return
        state[name] = "open"
        for other in graph.get(name, []):
            visit(other, way + [name])
        state[name] = "done"

    for name in sorted(graph):
        visit(name, [])
    return cycles


def includes_have_no_cycles(tree):
    arrows = {}
    for path in sources(tree, "src/*.h") + sources(tree, "include/*.h"):
        name = path.split("/", 1)[1]
        arrows[name] = re.findall(r'^\s*#\s*include\s+"([^"]+)"', tree[path], re.MULTILINE)
    return ["headers include each other: " + cycle for cycle in cycles_in(arrows)]


def arrows_allow_no_cycle(arrows):
    """Checks the table, not the tree."""
    graph = {room: sorted({*allowed, "base"} - {room}) for room, allowed in arrows.items()}
    return ["ARROWS allows a cycle: " + cycle for cycle in cycles_in(graph)]


def unsafe_functions_are_not_called(tree):
    return ["%s:%d: %s()" % (path, line, name)
            for path in sources(tree) + sources(tree, "test/*.[ch]")
            for line, name in calls(tree, path, UNSAFE)]


def system_calls_stay_in_io(tree):
    return ["%s:%d: %s() belongs into src/io" % (path, line, name)
            for path in sources(tree)
            if not path.startswith(("src/io/", *LAST_RESORTS)) and not is_program(path)
            for line, name in calls(tree, path, SYSTEM)]


def libraries_neither_print_nor_exit(tree):
    wrong = []
    for path in sources(tree):
        if path not in LAST_RESORTS and not is_program(path):
            wrong += ["%s:%d: %s()" % (path, line, name)
                      for line, name in calls(tree, path, PRINTING + EXITING)]
    return wrong


def there_are_no_mutable_globals(tree):
    wrong = []
    harmless = re.compile(r"^(typedef|extern|constexpr|STATIC_CHECK|static_assert)\b")
    for path in sources(tree):
        code = code_of(tree[path])
        for line, text in statements(code):
            head = text.split("=")[0]
            if harmless.match(text) or re.match(r"^(struct|enum|union)\b[\w\s]*(\{\})?$", text):
                continue
            if "=" not in text and "(" in text:
                continue
            constant = re.search(r"\*\s*const\b[^*]*$" if "*" in head else r"\bconst\b", head)
            if not constant and "%s: %s" % (path, text) not in SHARED_VARIABLES:
                wrong.append("%s:%d: %s" % (path, line, text[:60]))
        for match in re.finditer(r"^[ \t]+static\s+(?!const\b|inline\b)[^;({]*", code,
                                 re.MULTILINE):
            wrong.append("%s:%d: static inside a function" % (path, line_of(code, match.end())))
    return wrong


def files_are_short(tree):
    wrong = []
    for path in sources(tree):
        count = tree[path].count("\n")
        if count > FILE_LINES_MAX and path not in LONG_FILES:
            wrong.append("%s: %d lines, more than %d" % (path, count, FILE_LINES_MAX))
    return wrong


def functions_fit_a_screen(tree):
    return ["%s:%d: %s() has %d lines, more than %d" % (path, line, name, count, FUNCTION_LINES_MAX)
            for path in sources(tree) + sources(tree, "test/*.c")
            for name, line, count in functions(tree[path])
            if count > FUNCTION_LINES_MAX and (path, name) not in LONG_FUNCTIONS]


def nothing_is_left_to_do(tree):
    words = re.compile(r"\b(TO[D]O|FIX[M]E|X[X]X|HA[C]K)\b")
    wrong = []
    for path, text in sorted(tree.items()):
        # The protocol of the tests has a directive of that name.
        if path.startswith("test/lib/") or path == "LICENSE":
            continue
        for number, line in enumerate(text.split("\n"), 1):
            if words.search(line):
                wrong.append("%s:%d: %s" % (path, number, line.strip()[:60]))
    return wrong


def lines_are_clean(tree):
    wrong = []
    for path, text in sorted(tree.items()):
        if path == "LICENSE":
            continue
        prose = path.endswith(".md")
        recorded = path.endswith((".txt", "meson.build"))
        # Programs write these.
        exported = path.endswith(("package-lock.json", "dashboard.json", "record.json"))
        if text and not text.endswith("\n"):
            wrong.append("%s: no newline at the end" % path)
        for number, line in enumerate(text.split("\n"), 1):
            if "\t" in line and not (recorded or path.endswith((".go", "debian/rules"))):
                wrong.append("%s:%d: a tab" % (path, number))
            if line != line.rstrip():
                wrong.append("%s:%d: blanks at the end" % (path, number))
            if len(line) > LINE_LENGTH_MAX and not (prose or recorded or exported):
                wrong.append("%s:%d: %d columns" % (path, number, len(line)))
    return wrong


def tables_in_comments_are_whole(tree):
    """clang-format breaks a line of more than 100 columns in two, and the rest loses its place."""
    torn = re.compile(r"^ *\* {4,}\S.*\n *\* [a-z]", re.MULTILINE)
    return ["%s:%d: the rest of a longer line: make the drawing or the table narrower"
            % (path, line_of(tree[path], match.end()))
            for path in sources(tree, "*.[ch]") for match in torn.finditer(tree[path])]


def headers_are_guarded_and_explained(tree):
    wrong = []
    for path in sources(tree, "src/*.h") + sources(tree, "include/*.h") + sources(tree, "test/*.h"):
        text = tree[path]
        if not text.startswith("/*"):
            wrong.append("%s: does not open with a comment that says what it is" % path)
        if path in OPTION_ROWS:
            continue
        code = code_of(text).strip()
        guard = re.match(r"#ifndef (\w+)\n#define (\w+)\n", code)
        if not guard or guard.group(1) != guard.group(2) or not code.endswith("#endif"):
            wrong.append("%s: no include guard around everything" % path)
    return wrong


def a_source_includes_its_own_header_first(tree):
    wrong = []
    for path in sources(tree, "src/*.c"):
        own = path[len("src/"):-2] + ".h"
        first = re.search(r'^\s*#\s*include\s+"([^"]+)"', tree[path], re.MULTILINE)
        if "src/" + own not in tree:
            continue
        # A header of the folder may stand for it, when that one includes it.
        inner = tree.get("src/" + first.group(1), "") if first else ""
        if not first or (first.group(1) != own and '#include "%s"' % own not in inner):
            wrong.append("%s: does not include %s first" % (path, own))
    return wrong


def every_folder_is_explained(tree):
    folders = {"/".join(path.split("/")[:2]) for path in sources(tree, "src/*/*.[ch]")}
    return ["%s: no README.md" % folder for folder in sorted(folders)
            if folder + "/README.md" not in tree]


def every_test_is_known_to_meson(tree):
    """
    Meson knows tests by lists, in the meson.build of their folder or of one above: C files as
    values, programs in Python as keys, both also with their path.
    """
    wrong = []
    for path in sources(tree, "test/*_*.c") + sources(tree, "test/*_*.py"):
        folder, name = os.path.split(path)
        kind = re.match(r"(test|fuzz)_(\w+)\.(c|py)$", name)
        if not kind or folder == "test/accept":  # ./dev accept runs all that are there.
            continue
        lists = [text for known, text in tree.items() if known.endswith("/meson.build")
                 and (folder + "/").startswith(known[:-len("meson.build")])]
        short = "'(?:fuzz_)?%s'%s" % (kind.group(2), "(?!:)" if kind.group(3) == "c" else ":")
        listed = "%s|'(?:[\\w/]+/)?%s'" % (short, re.escape(name))
        if not re.search(listed, "".join(lists)):
            wrong.append("%s: not in a meson.build of its directory or above" % path)
    return wrong


def manifests_are_those_of_the_chart(tree):
    """`./dev manifests` writes them, copies the files of monitoring/, and notes the checksum."""
    manifests = tree.get("deploy/kubernetes.yaml", "")
    chart = "".join(tree[path] for path in sorted(tree) if path.startswith("deploy/chart/"))
    are_copied = all(tree.get("deploy/chart/files/" + name) == tree.get("monitoring/" + name)
                     for name in ("kvapp.rules.yml", "kvapp-dashboard.json"))
    checksum = hashlib.sha256(chart.encode()).hexdigest()
    if checksum in manifests and are_copied:
        return []
    return ["deploy/kubernetes.yaml: older than the chart or monitoring/; run ./dev manifests"]


def promised_documents_exist(tree):
    return ["%s: missing" % name for name in DOCUMENTS if not tree.get(name)]


def anchors(text):
    found = set(re.findall(r'<a id="([^"]+)">', text))
    for heading in re.findall(r"^#+\s+(.*)$", text, re.MULTILINE):
        plain = re.sub(r"[^\w\- ]", "", heading.lower())
        found.add(plain.replace(" ", "-"))
    return found


def links_lead_somewhere(tree):
    wrong = []
    for path in sources(tree, "*.md"):
        folder = os.path.dirname(path)
        for target in re.findall(r"\[[^\]]*\]\(([^)\s]+)\)", tree[path]):
            if re.match(r"[a-z]+:", target):
                continue
            file, _, anchor = target.partition("#")
            full = os.path.normpath(os.path.join(folder, file)) if file else path
            is_folder = any(name.startswith(full + "/") for name in tree)
            if full not in tree and not is_folder:
                wrong.append("%s: no %s" % (path, target))
            elif anchor and full in tree and anchor not in anchors(tree[full]):
                wrong.append("%s: no heading for %s" % (path, target))
    return wrong


def named_files_exist(tree):
    wrong = []
    basenames = {name.rsplit("/", 1)[-1] for name in tree}
    # What a build, a running server or an installation makes is not in the tree.
    rooted = re.compile(r"(?<![\w/.-])((?:src|test|docs|include|\.ci)/[\w./*\[\]-]*\w\*?)")
    single = re.compile(r"`([\w-]+\.(?:c|h|py|md|txt))`")
    for path in sources(tree, "*.md"):
        for name in rooted.findall(tree[path]):
            folder = name.rstrip("/")
            if not any(fnmatch.fnmatch(known, folder) or fnmatch.fnmatch(known, folder + "/*")
                       for known in tree):
                wrong.append("%s: names %s, which is not there" % (path, name))
        for name in single.findall(tree[path]):
            if name not in basenames:
                wrong.append("%s: names %s, which is not there" % (path, name))
    return wrong


def named_functions_are_there(tree):
    """Prose that says `one`, `two` (src/file.c), or test/file.py: `one`, `two`."""
    names = r"((?:`\w+`(?:,\s+(?:and\s+)?|\s+and\s+)?)+)"
    file = r"((?:src|test)/[\w/-]+\.(?:c|py))\b"
    # A test may have its name from a table.
    definition = re.compile(r'^def (\w+)\(|^ +[{.\w =]*"(\w+)"', re.MULTILINE)
    wrong = []
    for path in sources(tree, "*.md"):
        text = tree[path]
        said = [(match[1], match[0]) for match in re.findall(names + r"\s+\(" + file, text)]
        said += re.findall(file + r":\s+" + names, text)
        for target, list_of_names in said:
            code = tree.get(target, "")
            there = {name for name, _, _ in functions(code)}
            there.update("".join(match) for match in definition.findall(code))
            wrong += ["%s: names %s() of %s, which is not there" % (path, name, target)
                      for name in re.findall(r"`(\w+)`", list_of_names) if name not in there]
    return wrong


def names_in(tree, path):
    """In rows of a table: a line or a part of one that sets .name."""
    row = r'^ +(?:\.|\[.*, \.)name = "([\w-]+)"'
    return set(re.findall(row, tree.get(path, ""), re.MULTILINE))


def commands_of(text):
    """(line, words) of each call of kvapp in prose, or alone on a line of an example."""
    joined = re.sub(r"\\\n", lambda match: " \0", text)
    example = r"^ {4,}(?:\$ )?(?:[\w/.-]*/)?kvapp +([a-z-]+(?: .*)?)$"
    for match in re.finditer(example + r"|`kvapp ([a-z-]+(?: [^`]*)?)`", joined, re.MULTILINE):
        before = joined[:match.start()]
        line = before.count("\n") + before.count("\0") + 1
        yield line, (match.group(1) or match.group(2)).replace("\0", "").split()


def named_commands_exist(tree):
    """Each subcommand, command and option of kvapp that a document names."""
    rows = "".join(tree.get(path, "") for path in OPTION_ROWS)
    options = dict(re.findall(r'OPTION\(\s*\w+,\s+"([\w-]+)",\s+\w+,\s+(NULL|")', rows))
    valued = {name for name, placeholder in options.items() if placeholder != "NULL"}
    tables = [path for path in sources(tree) if is_inside(path[4:], ["store", *STATES])]
    tables.append("src/tools/shell/data_commands/commands_redis.c")
    calls = {name for path in tables for name in re.findall(
        r'^ +\{(?:\.name = \w*\(?|ROW\()"([a-z]+)', tree.get(path, ""), re.MULTILINE)}
    levels = {"kvapp": names_in(tree, "src/config/subcommand_table.c") | {"help"},
              "client": names_in(tree, "src/tools/shell/commands.c") | calls,
              "member": names_in(tree, "src/tools/shell/commands_member.c"), "leader": {"transfer"}}
    wrong = []
    for path in sources(tree, "*.md"):
        said = list(commands_of(tree[path]))
        for line, words in said:
            level, skip = "kvapp", False
            for word in words:
                option = re.match(r"--([a-z-]+)$", word)
                if option and option.group(1) not in options:
                    wrong.append("%s:%d: there is no option %s" % (path, line, word))
                if option or skip or word.startswith("-") or level not in levels:
                    skip = bool(option) and option.group(1) in valued
                    continue
                if re.match(r"[a-z-]+$", word) and word not in levels[level]:
                    wrong.append("%s:%d: %s has no %s" % (path, line, level, word))
                level = word
        for match in re.finditer(r"`--([a-z-]+)[^`]*`", tree[path]):
            if match.group(1) not in options:
                wrong.append("%s:%d: there is no option --%s"
                             % (path, line_of(tree[path], match.start()), match.group(1)))
    return wrong


def messages_in(tree):
    """The texts of all string literals, without their conversions."""
    literal = r'"(?:\\.|[^"\\\n])*"'
    pieces = []
    for path in sources(tree) + sources(tree, "include/*.h"):
        for match in re.findall(r"%s(?:\s*(?:PRI\w+\s*)?%s)*" % (literal, literal), tree[path]):
            joined = re.sub(r'"\s*PRI\w+\s*"', "u", match)
            joined = re.sub(r'"\s*"', "", joined)
            pieces.append(re.sub(r"%[-+ #0]*[\d.*]*(?:hh?|ll?|z)?[a-z]", "\0", joined[1:-1]))
    return "\0".join(pieces)


def quotes_of(text):
    """(line, quote): log lines in examples, and what tables of symptoms quote in column one."""
    for match in re.finditer(r"^ {4,}(?:INFO|WARN|ERROR) +node \d+: (.+)$", text, re.MULTILINE):
        yield line_of(text, match.start()), match.group(1)
    for table in re.finditer(r"^\| what you see \|.*\n((?:\|.*\n)+)", text, re.MULTILINE):
        for row in re.finditer(r"^\| ([^|]*) \|", table.group(1), re.MULTILINE):
            for quote in re.findall(r"`([^`]+)`", row.group(1)):
                yield line_of(text, table.start(1) + row.start()), quote


def quoted_messages_exist(tree):
    """
    What documents quote must still be what the code says: at least half of the sequences of three
    words in a quote must stand in the code.
    """
    messages = messages_in(tree)
    wrong = []
    for path in sources(tree, "*.md"):
        for line, quote in quotes_of(tree[path]):
            words = quote.split()
            parts = [" ".join(words[at:at + 3]) for at in range(max(1, len(words) - 2))]
            parts = [part for part in parts if not re.search(r"\d|\.\.\.", part)]
            if 2 * sum(part in messages for part in parts) < len(parts):
                wrong.append("%s:%d: the code does not say: %s" % (path, line, quote[:60]))
    return wrong


def nobodys_machine_is_named(tree):
    own = re.compile(r"/(?:home|root|work|Users)/\w")
    return ["%s:%d: a path of somebody's machine" % (path, number)
            for path, text in sorted(tree.items())
            for number, line in enumerate(text.split("\n"), 1) if own.search(line)]


def exceptions_are_still_needed(tree):
    wrong = ["%s: not long any more" % path for path in LONG_FILES
             if tree.get(path, "").count("\n") <= FILE_LINES_MAX]
    for path, name in LONG_FUNCTIONS:
        lengths = [count for other, _, count in functions(tree.get(path, "")) if other == name]
        if not lengths or max(lengths) <= FUNCTION_LINES_MAX:
            wrong.append("%s: %s() is not long any more" % (path, name))
    return wrong


# Each rule, and a tree in which it must find something.
HEADER = "/* It. */\n#ifndef A\n#define A\n%s#endif\n"
PART = {"src/cluster/node.h": "    struct reads reads;\n",
        "src/cluster/reads/a.h": "struct reads {\n"}
EXAMPLE = {"docs/A.md": "# A\n\n## B\n\n    $ ls\n"}
READER = "from manual import *\n"
RULES = [
    (includes_follow_the_arrows, {"src/raft/a.c": '#include "io/io.h"\n'}),
    (fronts_do_not_see_the_node, {"src/redis/a.c": '#include "cluster/tls.h"\n',
                                  "src/cluster/tls.h": '#include "cluster/node.h"\n'}),
    (undo_reaches_a_type_only_through_its_row,
     {"src/types/set/set_kind.c": "", "src/tools/undo/a.c": '#include "types/set/set.h"\n'}),
    (node_calls_go_down, {"src/cluster/reads/a.c": "int f(void)\n{\n    return g();\n}\n",
                          "src/cluster/apply/a.c": "int g(void)\n{\n}\n"}),
    (node_calls_go_down, {"src/cluster/unknown/a.c": ""}),
    (node_parts_keep_their_fields,
     PART | {"src/cluster/apply/a.c": "int n = node->reads.count;\n"}),
    (node_parts_keep_their_fields,
     PART | {"src/cluster/apply/a.c": "struct reads *all; all->n++;\n"}),
    (includes_have_no_cycles, {"src/io/a.h": '#include "io/b.h"\n',
                               "src/io/b.h": '#include "io/a.h"\n'}),
    (unsafe_functions_are_not_called, {"src/io/a.c": "void f(void)\n{\n    strcpy(a, b);\n}\n"}),
    (system_calls_stay_in_io, {"src/cluster/a.c": "int f(void)\n{\n    return time(NULL);\n}\n"}),
    (libraries_neither_print_nor_exit, {"src/io/a.c": 'void f(void)\n{\n    puts("x");\n}\n'}),
    (there_are_no_mutable_globals, {"src/io/a.c": "static int count;\n"}),
    (there_are_no_mutable_globals, {"src/io/a.c": "static const char *names[] = {0};\n"}),
    (there_are_no_mutable_globals, {"src/io/a.c": "int f(void)\n{\n    static int n;\n}\n"}),
    (budgets.directories_keep_their_budgets,
     {"src/io/a.c": "int a;\nint b;\n", budgets.BUDGETS: "src/io 1"}),
    (budgets.directories_keep_their_budgets,
     {"src/io/a.c": "int a;\n", budgets.BUDGETS: "src/io 5000"}),
    (files_are_short, {"src/io/a.c": "int a;\n" * (FILE_LINES_MAX + 1)}),
    (functions_fit_a_screen, {"src/io/a.c": "int f(void)\n{\n" + "    g();\n" * 90 + "}\n"}),
    (nothing_is_left_to_do, {"src/io/a.c": "/* TO" "DO: all of it */\n"}),
    (lines_are_clean, {"src/io/a.c": "int a; \n"}),
    (lines_are_clean, {"src/io/a.c": "\tint a;\n"}),
    (lines_are_clean, {"src/io/a.c": "x" * 101 + "\n"}),
    (tables_in_comments_are_whole, {"src/io/a.c": "/*\n *     a ─► b ─►\n * c\n */\n"}),
    (headers_are_guarded_and_explained, {"src/io/a.h": "/* It. */\nint a(void);\n"}),
    (headers_are_guarded_and_explained, {"src/io/a.h": "#ifndef A\n#define A\n#endif\n"}),
    (a_source_includes_its_own_header_first, {"src/io/a.c": '#include "base/bytes.h"\n',
                                              "src/io/a.h": HEADER % ""}),
    (every_folder_is_explained, {"src/io/a.c": "int a(void);\n"}),
    (every_test_is_known_to_meson, {"test/a/test_b.c": "", "test/a/meson.build": "'b': 'c'"}),
    (every_test_is_known_to_meson, {"test/a/test_b.py": "", "test/a/meson.build": "['b']"}),
    (manifests_are_those_of_the_chart, {"deploy/chart/a": "new"}),
    (promised_documents_exist, {}),
    (links_lead_somewhere, {"README.md": "See [this](docs/NOWHERE.md).\n"}),
    (links_lead_somewhere, {"README.md": "# One\n\nSee [this](#two).\n"}),
    (named_files_exist, {"README.md": "See `nowhere.c`.\n"}),
    (named_files_exist, {"README.md": "See src/nowhere.c.\n"}),
    (named_functions_are_there, {"README.md": "See `f`, `g` (src/io/a.c).\n",
                                 "src/io/a.c": "int g(void)\n{\n}\n"}),
    (named_functions_are_there, {"README.md": "See test/e2e/a.py: `f`.\n",
                                 "test/e2e/a.py": "g = f()\n"}),
    (named_commands_exist, {"README.md": "    $ kvapp sing\n"}),
    (named_commands_exist, {"README.md": "    $ kvapp client --json member \\\n        sing\n",
                            "src/config/subcommand_table.c": '    .name = "client",\n',
                            "src/config/tool_options.h": 'OPTION(J, "json", OPTION_FLAG, NULL)\n',
                            "src/tools/shell/commands.c": '    .name = "member",\n'}),
    (named_commands_exist, {"README.md": "Say `kvapp help --loud`.\n"}),
    (named_commands_exist, {"README.md": "Say `--loud 3`.\n"}),
    (quoted_messages_exist, {"README.md": "    INFO  node 1: the cat sat on the mat\n",
                             "src/io/a.c": 'log("the cat is on %s");\n'}),
    (quoted_messages_exist, {"README.md": "| what you see | |\n|---|---|\n| `a cat sat` | |\n"}),
    (every_example_is_run, EXAMPLE | {"test/a.py": READER + 'commands_of("A.md", "A")'}),
    (every_example_is_run, EXAMPLE | {"test/a.py": READER + 'commands_of("A.md", "B")[0]'}),
    (every_example_is_run, EXAMPLE | {"test/a.py": READER + 'program_of("A.md", "B")'}),
    (excused_examples_exist, EXAMPLE),
    (nobodys_machine_is_named, {"README.md": "/ho" "me/somebody\n"}),
]

# Tables of arrows, and the cycles that arrows_allow_no_cycle must find in each.
PLANTED_ARROWS = [
    ({"cluster": ["io", "log"], "log": ["io"], "io": []}, []),
    ({"io": ["cluster"], "cluster": ["log"], "log": ["io"]}, ["cluster > log > io > cluster"]),
    ({"base": ["io"], "io": []}, ["base > io > base"]),
]


def load():
    """Every text file that git knows or would take, and the names of pictures."""
    names = subprocess.run(["git", "ls-files", "-z", "-co", "--exclude-standard"], cwd=ROOT,
                           capture_output=True, check=False)
    if names.returncode == 0:
        paths = names.stdout.decode().split("\0")
    else:
        paths = [os.path.relpath(os.path.join(folder, name), ROOT)
                 for folder, _, files in os.walk(ROOT) for name in files
                 if not re.search(r"/(build|\.git)", folder)]
    tree = {}
    for path in filter(None, paths):
        try:
            with open(os.path.join(ROOT, path), encoding="utf-8") as file:
                tree[path] = file.read()
        except (OSError, UnicodeDecodeError):
            # A picture has no text, but documents show it.
            if path.endswith(".png"):
                tree[path] = ""
    return tree


def main():
    brief = "--brief" in sys.argv[1:]
    tree = load()
    rules = list(dict.fromkeys(rule for rule, _ in RULES)) + [exceptions_are_still_needed]
    cases = [(rule.__name__, rule(tree)) for rule in rules]
    cases.append(("arrows_allow_no_cycle", arrows_allow_no_cycle(ARROWS)))
    cases.append(("only_planted_cycles_of_arrows_are_found",
                  ["arrows_allow_no_cycle does not find exactly %r in %r" % (cycles, planted)
                   for planted, cycles in PLANTED_ARROWS
                   if [line.split(": ")[1] for line in arrows_allow_no_cycle(planted)] != cycles]))
    judge = budgets.budgets_rise_in_commits_of_their_own
    cases.append((judge.__name__, judge(budgets.commits_of_budgets(ROOT))))
    cases.append(("only_planted_raises_of_budgets_are_found",
                  ["%s misjudges %r" % (judge.__name__, commit)
                   for commit, is_wrong in budgets.PLANTED_COMMITS
                   if bool(judge([commit])) != is_wrong]))
    cases.append(("every_rule_finds_a_planted_break",
                  ["%s finds nothing in %r" % (rule.__name__, planted)
                   for rule, planted in RULES if not rule(planted)]))
    if not brief:
        print("1..%d" % len(cases))
    for number, (name, wrong) in enumerate(cases, 1):
        if brief:
            for complaint in wrong:
                print(complaint)
            continue
        print("%s %d - %s" % ("not ok" if wrong else "ok", number, name))
        for complaint in wrong:
            print("# " + complaint)
    sys.exit(1 if any(wrong for _, wrong in cases) else 0)


if __name__ == "__main__":
    main()
