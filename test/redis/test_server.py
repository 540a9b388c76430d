"""What monitoring tools read: INFO, SLOWLOG, LATENCY, CONFIG and MEMORY."""

import contextlib
import os
import re
import sys
import time
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

import differential
import resp
from tap import case, expect, expect_equal, run, wait_until

EVERYTHING_IS_SLOW = ("--slowlog-log-slower-than", "0")

# The fields that exporters, dashboards and web pages draw.
INFO_FIELDS = """
    redis_version redis_mode os arch_bits multiplexing_api process_id run_id tcp_port
    uptime_in_seconds uptime_in_days hz executable config_file
    connected_clients maxclients blocked_clients
    used_memory used_memory_human used_memory_rss used_memory_peak used_memory_peak_human
    total_system_memory total_system_memory_human maxmemory maxmemory_human maxmemory_policy
    mem_fragmentation_ratio
    loading rdb_changes_since_last_save rdb_bgsave_in_progress rdb_last_save_time
    rdb_last_bgsave_status aof_enabled aof_last_write_status
    total_connections_received total_commands_processed instantaneous_ops_per_sec evicted_keys
    keyspace_hits keyspace_misses expired_keys rejected_connections total_net_input_bytes
    total_net_output_bytes instantaneous_input_kbps instantaneous_output_kbps
    latest_fork_usec total_error_replies role connected_slaves master_repl_offset
    used_cpu_sys used_cpu_user cluster_enabled serves_reads serves_writes problem_disk_full
    cmdstat_set latency_percentiles_usec_set errorstat_ERR db0""".split()

# Each line is a request. None of them changes what later ones reply.
SLOW_REQUESTS = [line.split() for line in """
    CLIENT SETNAME tester
    auth default secret
    HELLO 2 AUTH default secret SETNAME other
    Set a VALUE
    DEL MANY
    DEL MORE
    MULTI
    SET a b
    INCR c
    PING
    EXEC
    NOSUCH
    GET
    INCR a
    MULTI
    GET b
    DISCARD
    EVAL return(1) 0
    SELECT 0
    CONFIG GET save
    SLOWLOG LEN""".strip().split("\n")]
LONG = {"VALUE": ["x" * 129], "MANY": ["k%d" % n for n in range(31)],
        "MORE": ["k%d" % n for n in range(40)]}


def info(connection, *sections):
    lines = connection.ask("INFO", *sections).decode().split("\r\n")
    return dict(line.split(":", 1) for line in lines if ":" in line)


@case()
def info_has_the_fields_that_tools_draw(env):
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        connection.ask("SET", "a", "b")
        connection.ask("INCR", "a")
        fields = info(connection, "all")
        missing = [name for name in INFO_FIELDS if name not in fields]
        expect(not missing, "all fields", missing)
        expect_equal(fields["errorstat_ERR"], "count=1", "errors")
        expect(int(fields["used_memory"]) >= int(fields["used_memory_dataset"]) > 0, "memory",
               fields)
        expect(float(fields["used_cpu_user"]) >= 0, "processor time", fields)


@case()
def info_has_the_average_time_to_live(env):
    def average_s() -> float:
        return int(re.search(r"avg_ttl=(\d+)", info(connection, "keyspace")["db0"])[1]) / 1000

    fill = "for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. i, 'v', unpack(ARGV, 3)) end"
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        connection.ask("EVAL", fill, 0, "a", 5000)
        expect_equal(average_s(), 0, "without an expiry")
        connection.pipeline([("SET", "b", "v", "EX", 1000), ("SET", "c", "v", "EX", 3000)])
        expect(1980 < average_s() <= 2000, "of two keys", average_s())
        connection.ask("EVAL", fill, 0, "d", 3000, "EX", 1000)
        connection.ask("EVAL", fill, 0, "e", 1000, "EX", 5000)
        expect(1600 < average_s() < 2400, "of a sample", average_s())


@case()
def times_that_overflow_are_refused_and_keep_the_key(env):
    huge = 2 ** 63 - 1
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        connection.pipeline([("SET", "k", "v"), ("HSET", "h", "f", "v")])
        dump = connection.ask("DUMP", "k")
        for words in [("RESTORE", "k", huge, dump, "REPLACE"), ("PEXPIRE", "k", huge),
                      ("EXPIREAT", "k", huge), ("SET", "k", "w", "PX", huge),
                      ("PSETEX", "k", huge, "w"), ("GETEX", "k", "PX", huge),
                      ("MSETEX", 1, "k", "w", "PX", huge),
                      ("HPEXPIRE", "h", huge, "FIELDS", 1, "f"),
                      ("HGETEX", "h", "PX", huge, "FIELDS", 1, "f"),
                      ("HSETEX", "h", "PX", huge, "FIELDS", 1, "f", "w")]:
            expect(b"invalid expire time" in connection.ask(*words), "an error", words)
        expect_equal(connection.pipeline([("GET", "k"), ("HGET", "h", "f")]), [b"v", b"v"])
        expect_equal(connection.ask("RESTORE", "k", huge, dump, "REPLACE", "ABSTTL"), b"OK")
        expect_equal(connection.ask("PEXPIRETIME", "k"), huge, "the latest expiry")


@case()
def info_selects_sections_as_redis(env):
    redis = differential.RedisServer(env.ports.take(), env.folder)
    own = {b"# Raft", b"# Kvapp", b"# Etcd", b"# Migration", b"# Search"}
    address = env.cluster(size=1).wait_leader().client_address
    try:
        for words in ([], ["default"], ["ALL"], ["everything"], ["cpu", "Server"], ["nosuch"],
                      ["nosuch", "clients", "clients"], ["default", "commandstats"], ["modules"]):
            titles = [[line for line in resp.ask(server, "INFO", *words).split(b"\r\n")
                       if line.startswith(b"#") and line not in own]
                      for server in (address, redis.address)]
            expect_equal(titles[0], titles[1], words)
    finally:
        redis.stop()


@case()
def a_member_that_is_away_is_shown(env):
    cluster = env.cluster()
    leader = cluster.wait_leader()
    follower = [server for server in cluster.servers if server is not leader][0]
    with resp.Connection(leader.client_address) as connection:
        wait_until(lambda: info(connection, "replication")["connected_slaves"] == "2", 10,
                   "both replicas")
        follower.terminate()
        wait_until(lambda: info(connection, "replication")["connected_slaves"] == "1", 10,
                   "one replica")
        fields = info(connection, "replication", "kvapp")
        expect("state=online" in fields["slave0"] and "state=offline" in fields["slave1"],
               "states", fields)
        expect_equal(fields["problem_member_away"], "1", "the problem")
        expect("node %d " % follower.id in fields["finding0"], "the sentence", fields)


def slow_entries(address):
    """Returns the entries without ids, times and the client's address."""
    with resp.Connection(address) as connection:
        for words in SLOW_REQUESTS:
            connection.ask(*[word for one in words for word in LONG.get(one, [one])])
        entries = connection.ask("SLOWLOG", "GET", "-1")
        ids = [entry[0] for entry in entries]
        expect_equal(ids, list(range(ids[0], ids[0] - len(ids), -1)), "ids")
        for entry in entries:
            expect(abs(entry[1] - time.time()) < 60 and entry[2] >= 0, "times", entry)
            expect(entry[4].startswith(b"127.0.0.1:"), "address", entry)
        connection.ask("SLOWLOG", "RESET")
        expect_equal(len(connection.ask("SLOWLOG", "GET")), 1, "entries after a reset")
        return [(entry[3], entry[5]) for entry in entries]


@case()
def slowlog_has_the_entries_of_redis(env):
    cluster = env.cluster(size=1, arguments=EVERYTHING_IS_SLOW)
    cluster.wait_leader()
    redis = differential.RedisServer(env.ports.take(), env.folder)
    try:
        resp.ask(redis.address, "CONFIG", "SET", "slowlog-log-slower-than", 0)
        resp.ask(redis.address, "SLOWLOG", "RESET")
        wanted = slow_entries(redis.address)[:-1]  # The first one is the reset.
    finally:
        redis.stop()
    expect_equal(slow_entries(cluster.client_addresses[0]), wanted, "entries")


@case()
def slowlog_keeps_the_newest_entries(env):
    cluster = env.cluster(size=1, arguments=EVERYTHING_IS_SLOW + ("--slowlog-max-len", "3"))
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        for n in range(10):
            connection.ask("GET", n)
        expect_equal([entry[3] for entry in connection.ask("SLOWLOG", "GET")],
                     [[b"GET", b"%d" % n] for n in (9, 8, 7)], "entries")


@case(alone=True)
def the_time_that_a_client_waits_is_not_slow(env):
    cluster = env.cluster(arguments=("--slowlog-log-slower-than", "1000000", "--latency-monitor-"
                                     "threshold", "1000", "--enable-debug-command", "yes"))
    cluster.wait_settled()
    address = cluster.followers()[0].client_address
    waits = ("BLPOP none 1.5", "BLPOP list 0", "BZPOPMIN none 1.5", "BLMOVE none b LEFT LEFT 1.5",
             "XREAD BLOCK 1500 STREAMS none $", "XREAD BLOCK 0 STREAMS stream $",
             "XREADGROUP GROUP g c BLOCK 1500 STREAMS idle >", "WAIT 5 1500", "WAITAOF 1 5 1500")
    with resp.Connection(address) as admin, contextlib.ExitStack() as stack:
        admin.ask("XGROUP", "CREATE", "idle", "g", "$", "MKSTREAM")
        workers = [stack.enter_context(resp.Connection(address)) for _ in waits]
        for worker, line in zip(workers, waits):
            worker.send(resp.encode(*line.split()))
        wait_until(lambda: b"blocked_clients:9" in admin.ask("INFO", "clients"), 10, "they wait")
        admin.ask("CLIENT", "PAUSE", 1500, "WRITE")
        admin.pipeline([("RPUSH", "list", "x"), ("XADD", "stream", "*", "f", "v")])
        for worker in workers:
            worker.receive()
        expect_equal(admin.ask("SLOWLOG", "GET"), [], "SLOWLOG")
        expect_equal(admin.ask("LATENCY", "HISTORY", "command"), [], "LATENCY")
        times = re.findall(rb"usec=(\d+)", admin.ask("INFO", "commandstats"))
        expect(max(map(int, times)) < 1400000, "INFO commandstats", times)
        admin.pipeline([("CONFIG", "SET", "slowlog-log-slower-than", 50000),
                        ("DEBUG", "SLEEP", 0.1)])
        expect_equal(admin.ask("SLOWLOG", "GET")[0][3], [b"DEBUG", b"SLEEP", b"0.1"], "a slow one")
        for line in ("SLOWLOG RESET", "MULTI", "DEBUG SLEEP 0.2", "EXEC"):
            admin.ask(*line.split())
        expect_equal([entry[3] for entry in admin.ask("SLOWLOG", "GET")],
                     [[b"DEBUG", b"SLEEP", b"0.2"]], "a slow one in a transaction")


@case()
def slowlog_has_a_blocking_command_after_the_push_that_served_it(env):
    address = env.cluster(size=1, arguments=EVERYTHING_IS_SLOW).wait_leader().client_address
    with resp.Connection(address) as admin, resp.Connection(address) as worker:
        worker.send(resp.encode("BLPOP", "list", 0))
        wait_until(lambda: info(admin, "clients")["blocked_clients"] == "1", 10, "it waits")
        for line in ("MULTI", "LPUSH list a", "SLOWLOG RESET", "EXEC"):
            admin.ask(*line.split())
        worker.receive()
        expect_equal([entry[3] for entry in admin.ask("SLOWLOG", "GET", 2)],
                     [[b"BLPOP", b"list", b"0"], [b"SLOWLOG", b"RESET"]], "the newest entries")


@case()
def slowlog_has_queued_requests_that_arrived_in_parts(env):
    cluster = env.cluster(size=1, arguments=EVERYTHING_IS_SLOW)
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        connection.ask("MULTI")
        connection.send(b"INCR a\r\nGET")
        expect_equal(connection.receive(), b"QUEUED", "the first request")
        connection.send(b" a\r\n")
        expect_equal(connection.receive(), b"QUEUED", "the second request")
        connection.send(b"\r\n")
        time.sleep(0.1)
        expect_equal(connection.ask("EXEC"), [1, b"1"], "EXEC after an empty line")
        expect_equal([entry[3] for entry in connection.ask("SLOWLOG", "GET")],
                     [[b"GET", b"a"], [b"INCR", b"a"], [b"MULTI"]], "entries")


@case()
def latency_notes_events_that_took_long(env):
    cluster = env.cluster(size=1, arguments=("--latency-monitor-threshold", "1"))
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        events = {event[0]: event for event in connection.ask("LATENCY", "LATEST")}
        name, when, last, longest = events[b"election"]  # It took as long as an election timeout.
        expect(abs(when - time.time()) < 60 and last == longest >= 100, "the event", events)
        expect_equal(connection.ask("LATENCY", "HISTORY", name), [[when, last]], "history")
        expect(b"high %d ms" % last in connection.ask("LATENCY", "GRAPH", name), "the graph")
        expect(b"election" in connection.ask("LATENCY", "DOCTOR"), "the doctor")
        expect_equal(connection.ask("LATENCY", "RESET", "nosuch", name), 1, "removed")
        expect_equal(connection.ask("LATENCY", "HISTORY", name), [], "history")


@case()
def resetstat_starts_the_statistics_again(env):
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        for n in range(5):
            connection.ask("SET", "a", n)
        connection.ask("NOSUCH")
        histogram = connection.ask("LATENCY", "HISTOGRAM", "set")
        expect_equal(histogram[:1] + histogram[1][:2], [b"set", b"calls", 5], "histogram")
        expect_equal(histogram[1][3][-1], 5, "the last bucket has all")
        connection.ask("CONFIG", "RESETSTAT")
        expect_equal(connection.ask("LATENCY", "HISTOGRAM", "set"), [], "histogram")
        connection.ask("SET", "a", "b")
        fields = info(connection, "all")
        expect(fields["cmdstat_set"].startswith("calls=1,"), "calls", fields["cmdstat_set"])
        expect("errorstat_ERR" not in fields, "no errors", fields)
        expect(int(fields["total_commands_processed"]) <= 4, "commands", fields)


@case()
def statistics_contain_the_requests_before_them_in_a_pipeline(env):
    cluster = env.cluster(size=1, arguments=EVERYTHING_IS_SLOW)
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        replies = connection.pipeline([
            ("GET", "a"), ("CONFIG", "RESETSTAT"), ("GET", "b"), ("LATENCY", "HISTOGRAM", "get"),
            ("GET", "c"), ("SLOWLOG", "GET", "1"), ("GET", "d"), ("SLOWLOG", "RESET"),
            ("SLOWLOG", "LEN")])
    expect_equal(replies[3][1][:2], [b"calls", 1], "requests since the reset")
    expect_equal(replies[5][0][3], [b"GET", b"c"], "the newest entry")
    expect_equal(replies[8], 1, "the reset itself")


def counters(server):
    """Returns the counters on the page /metrics, apart from those of the page itself."""
    with urllib.request.urlopen("http://%s/metrics" % server.http_address, timeout=10) as page:
        lines = [line.rsplit(" ", 1) for line in page.read().decode().split("\n")]
    return {line[0]: float(line[1]) for line in lines
            if line[0].startswith("kvapp_") and ("_total" in line[0] or "_count" in line[0])}


@case()
def statistics_count_what_scripts_call(env):
    """As redis-server 7.0.15: the error of a call that a script returns counts once."""
    server, = env.cluster(size=1).servers
    with resp.Connection(server.client_address) as client:
        client.pipeline([("SET", "text", "x"), ("CONFIG", "RESETSTAT")])
        for script in ("return redis.pcall('INCR', KEYS[1])", "redis.call('INCR', KEYS[1])",
                       "redis.pcall('INCR', KEYS[1]) return 1", "redis.pcall('GET') return 1",
                       "for i = 1, 5 do redis.call('SET', KEYS[1], 'x') end return 1"):
            client.ask("EVAL", script, 1, "text")
        errors = client.ask("INFO", "errorstats")
        lines = client.ask("INFO", "commandstats").splitlines()
    expect(b"errorstat_ERR:count=4\r\n" in errors, "errors", errors)
    for name, calls, rejected, failed in ((b"incr", 3, 0, 3), (b"get", 0, 1, 0), (b"set", 5, 0, 0),
                                          (b"eval", 5, 0, 2)):
        line, = [line for line in lines if line.startswith(b"cmdstat_" + name + b":")]
        expect(line.startswith(b"cmdstat_%s:calls=%d," % (name, calls)) and
               line.endswith(b",rejected_calls=%d,failed_calls=%d" % (rejected, failed)), line)


@case()
def resetstat_does_not_change_the_metrics_for_prometheus(env):
    server = env.cluster(size=1).wait_leader()
    with resp.Connection(server.client_address) as connection:
        for n in range(5):
            connection.ask("SET", "a", n)
            connection.ask("GET", "a")
        before = counters(server)
        connection.ask("CONFIG", "RESETSTAT")
        after = counters(server)
    expect(sum(before.values()) > 10, "counters", before)
    fallen = [name for name, value in before.items() if after[name] < value]
    expect(not fallen, "nothing has fallen", fallen)


@case()
def rates_fall_when_the_server_is_idle(env):
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        end = time.monotonic() + 1
        while time.monotonic() < end:
            connection.pipeline([("GET", "a")] * 100)
        expect(int(info(connection, "stats")["instantaneous_ops_per_sec"]) > 100, "busy")
        time.sleep(4)
        rate = int(info(connection, "stats")["instantaneous_ops_per_sec"])
        expect(rate < 10, "idle", rate)


@case()
def client_list_tells_how_long_a_client_is_idle(env):
    server = env.cluster(size=1).wait_leader()
    with resp.Connection(server.client_address) as idle, \
            resp.Connection(server.client_address) as connection:
        number = idle.ask("CLIENT", "ID")
        time.sleep(1.1)
        own = connection.ask("CLIENT", "ID")
        for client, is_idle in ((number, True), (own, False)):
            line = connection.ask("CLIENT", "LIST", "ID", client)
            expect((b" idle=0 " not in line) == is_idle, "whether it is idle", line)


# ---- CONFIG ----

def config(connection, *patterns):
    found = connection.ask("CONFIG", "GET", *patterns)
    return {found[n].decode(): found[n + 1].decode() for n in range(0, len(found), 2)}


def refused(connection, *words):
    answer = connection.ask("CONFIG", "SET", *words)
    expect(isinstance(answer, resp.Error), "an error", answer)
    return bytes(answer).decode()


@case()
def config_set_changes_all_settings_or_none(env):
    with resp.Connection(env.cluster(size=1).wait_leader().client_address) as connection:
        names = ("maxmemory", "loglevel", "Slowlog-Max-Len", "memory-max", "log-level")
        expect_equal(connection.ask("CONFIG", "SET", "MaxMemory", "100mb", "loglevel", "warning",
                                    "slowlog-max-len", 5), b"OK", "three at once")
        wanted = {"maxmemory": "104857600", "loglevel": "warning", "slowlog-max-len": "5",
                  "memory-max": "0", "log-level": "warn"}
        expect_equal(config(connection, *names), wanted, "settings")
        for words, reason in (
                (("maxmemory", 0, "nosuch", 1), "Unknown option or number of arguments"),
                (("maxmemory", 0, "loglevel", "x"), "(possibly related to argument 'loglevel')"),
                (("maxmemory", 0, "priority", 1000), "priority"),
                (("maxmemory", 0, "databases", 3), "can't set immutable config"),
                (("maxmemory", 0, "data-dir", "/tmp"), "can't set immutable config"),
                (("maxmemory", 0, "maxmemory", 1), "duplicate parameter"),
                (("loglevel", "debug", "log-level", "info"), "duplicate parameter"),
                (("maxmemory", 0, "memory-max", 1), "(possibly related to argument 'memory-max')"),
                (("maxmemory", 0, "slowlog-max-len"), "syntax error"),
                (("maxmemory", "1x"), "(possibly related to argument 'maxmemory')")):
            expect(reason in refused(connection, *words), reason, words)
        expect_equal(config(connection, *names), wanted, "nothing has changed")
        expect_equal(connection.ask("CONFIG", "SET", "maxmemory-policy", "noeviction"), b"OK",
                     "what it is")


@case()
def a_follower_shows_a_setting_of_the_cluster_as_soon_as_it_is_changed(env):
    cluster = env.cluster()
    with resp.Connection(cluster.followers()[0].client_address) as connection:
        for turn in range(30):
            events = ("AKE", "xE")[turn % 2]
            names = ("notify-keyspace-events", "slowlog-max-len")
            changes = [names[0], events] + ([names[1], turn] if turn % 3 else [])
            expect_equal(connection.ask("CONFIG", "SET", *changes), b"OK", "CONFIG SET")
            shown = config(connection, *names)
            expect_equal(shown[names[0]], events, "turn %d" % turn)
            expect(turn % 3 == 0 or shown[names[1]] == str(turn), "both are set", shown)
            events = ("xE", "AKE")[turn % 2]
            answers = connection.pipeline([("MULTI",), ("CONFIG", "SET", names[0], events),
                                           ("CONFIG", "GET", names[0]), ("EXEC",)])
            expect_equal(answers[3], [b"OK", [names[0].encode(), events.encode()]], "in a MULTI")
        for words in ("slowlog-max-len", 99, "notify-keyspace-events", "?"), \
                ("notify-keyspace-events", "", "loglevel", "x"):
            expect(refused(connection, *words), "a wrong value", words)
        expect_equal(config(connection, *names), {**shown, names[0]: events}, "nothing has changed")


@case()
def config_errors_are_those_of_redis(env):
    address = env.cluster(size=1).wait_leader().client_address
    redis = differential.RedisServer(env.ports.take(), env.folder)
    try:
        for words in (("SET", "maxmemory", "x"), ("SET", "maxmemory", "-1"),
                      ("SET", "loglevel", "x"), ("SET", "slowlog-log-slower-than", "x"),
                      ("SET", "slowlog-max-len", "-1"), ("SET", "databases", "3"),
                      ("SET", "nosuch", "1"), ("SET", "hz"), ("SET", "timeout", "0", "save"),
                      ("SET", "loglevel", "x", "nosuch", "1"), ("REWRITE",), ("REWRITE", "x"),
                      ("SET", "LogLevel", "notice", "loglevel", "debug"), ("RESETSTAT", "x")):
            expect_equal(str(resp.ask(address, "CONFIG", *words)),
                         str(resp.ask(redis.address, "CONFIG", *words)), words)
    finally:
        redis.stop()


@case()
def config_rewrite_saves_the_settings(env):
    path = os.path.join(env.folder, "kvapp.conf")
    with open(path, "w", encoding="ascii") as file:
        file.write("# Mine.\nslowlog-max-len = 77\n")
    cluster = env.cluster(size=1, arguments=("--config", path))
    server = cluster.wait_leader()
    with resp.Connection(server.client_address) as connection:
        expect_equal(config(connection, "slowlog-*")["slowlog-max-len"], "77", "from the file")
        connection.ask("CONFIG", "SET", "slowlog-max-len", 78)
        expect_equal(connection.ask("CONFIG", "REWRITE"), b"OK", "rewrite")
        expect_equal(info(connection, "server")["config_file"], path, "path")
    server.terminate()
    server.start()
    with resp.Connection(cluster.wait_leader().client_address) as connection:
        expect_equal(config(connection, "slowlog-max-len"), {"slowlog-max-len": "78"}, "restarted")


run()
