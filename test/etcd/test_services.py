"""The services KV, Watch, Lease, Lock and Election, at followers, and with answers of any size."""

import json
import os
import sys
import time
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib"))

from cluster import Environment
from rpc import Client, error_of, prefix
from tap import case, expect, expect_equal, release_of, run, wait_until

START, PROGRESS_NOTIFY, FILTERS, PREV_KV, CHOSEN_ID, FRAGMENT = 3, 4, 5, 6, 7, 8
ID, CREATED, CANCELED, COMPACTED, REASON, IS_FRAGMENT, EVENTS = 2, 3, 4, 5, 6, 7, 11
ASK_FOR_PROGRESS = {3: {}}
SORT_TARGET, BY_VALUE = 6, 4


def fill(client, count, size):
    """Returns the keys. Each transaction is one revision."""
    keys = [b"k/%07d" % number for number in range(count)]
    each = min(100, 1000000 // size)
    for first in range(0, count, each):
        client.call("KV/Txn", {2: [{2: {1: key, 2: b"v" * size}}
                                   for key in keys[first:first + each]]})
    return keys


def watch(client, fields, metadata=()):
    stream = client.stream("Watch/Watch", metadata=metadata)
    created = stream.ask({1: fields})
    expect(created.number(CREATED) and not created.number(CANCELED), "refused:", created.fields)
    return stream


def keys_of(message):
    return [event.part(2).bytes(1) for event in message.parts(EVENTS)]


def keys_until(stream, count):
    keys = []
    while len(keys) < count:
        keys += keys_of(stream.receive())
    return keys


@case()
def a_follower_answers_with_what_was_just_written(env):
    clients = [Client(server) for server in env.cluster().servers]
    for number in range(30):
        writer, reader = clients[number % 3], clients[number // 3 % 3]
        expect_equal(writer.put(b"a", b"%d" % number), number + 2, "the revision")
        for client, is_serializable in ((writer, True), (reader, False)):
            pair = client.call("KV/Range", {1: b"a", 7: is_serializable}).part(2)
            expect_equal(pair.bytes(5), b"%d" % number)


@case(timeout=60)
def a_long_list_is_of_one_revision_and_takes_little_memory(env):
    server = env.cluster(1, binary=release_of(env)).servers[0]
    client = Client(server)
    keys = fill(client, 600, 100000)
    whole = client.call("KV/Range", prefix(b"k/"))
    expect_equal([pair.bytes(1) for pair in whole.parts(2)], keys, "the keys")
    before = server.resident_kib()
    streams = [Client(server).stream("KV/RangeStream", prefix(b"k/")) for _ in range(4)]
    pieces = [stream.receive().part(1) for stream in streams][:1]
    client.call("KV/DeleteRange", prefix(b"k/"))
    expect(server.resident_kib() - before < 60000, "the unread lists take memory")
    pieces += [message.part(1) for message in streams[0].call]
    expect_equal([pair.bytes(1) for piece in pieces for pair in piece.parts(2)], keys, "the keys")
    expect_equal([(piece.revision, piece.number(4)) for piece in pieces if piece.revision],
                 [(whole.revision, 600)], "revision and count, which only the last piece has")


@case()
def a_streamed_list_may_have_a_sort_target_without_an_order(env):
    client = Client(env.cluster(1).servers[0])
    for key, value in ((b"k/a", b"2"), (b"k/b", b"1")):
        client.put(key, value)
    stream = client.stream("KV/RangeStream", {**prefix(b"k/"), SORT_TARGET: BY_VALUE})
    expect_equal([pair.bytes(1) for message in stream.call for pair in message.part(1).parts(2)],
                 [b"k/b", b"k/a"], "the keys")


@case()
def watches_of_one_stream_get_their_own_events(env):
    cluster = env.cluster()
    client, other = (Client(server) for server in cluster.followers())
    other.put(b"a/old", b"")
    stream = client.stream("Watch/Watch")
    ranges = [prefix(b"a/"), {1: b"a/1"}, {1: b"a", 2: b"c"}, {1: b"b", 2: b"\0"},
              {**prefix(b"a/"), FILTERS: 0}, {**prefix(b"a/"), FILTERS: b"\1", START: 1}]
    ids = [stream.ask({1: fields}).number(ID) for fields in ranges[:-1]]
    expect_equal(ids, [0, 1, 2, 3, 4], "the ids")
    stream.send({1: ranges[-1]})
    for key in (b"a/1", b"a0", b"b", b"c"):
        other.put(key, b"")
    last = other.call("KV/DeleteRange", {1: b"a/1"}).revision
    seen = {}
    while True:
        stream.send(ASK_FOR_PROGRESS)
        message = stream.receive()
        if message.number(ID) == -1 and message.revision == last:
            break
        seen.setdefault(message.number(ID), []).extend(keys_of(message))
    seen.pop(-1, None)
    expect_equal(seen, {0: [b"a/1"] * 2, 1: [b"a/1"] * 2, 2: [b"a/1", b"a0", b"b", b"a/1"],
                        3: [b"b", b"c"], 4: [b"a/1"], 5: [b"a/old", b"a/1"]}, "the events")


@case()
def a_watch_is_refused_canceled_or_compacted_as_in_etcd(env):
    client = Client(env.cluster(1).servers[0])
    stream = watch(client, {1: b"a", CHOSEN_ID: 7})
    for fields, reason in (({1: b"b", 2: b"a"}, b"range is empty"),
                           ({1: b"a", CHOSEN_ID: 7}, b"duplicate watch ID"),
                           ({1: b"a", START: -1}, b"has been compacted")):
        refusal = stream.ask({1: fields})
        expect(refusal.number(ID) == -1 and refusal.number(CANCELED)
               and reason in refusal.bytes(REASON), "no refusal:", refusal.fields)
    stream.send({2: {1: 99}})
    canceled = stream.ask({2: {1: 7}})
    expect_equal((canceled.number(ID), canceled.number(CANCELED)), (7, 1), "the cancellation")
    revisions = [client.put(b"a", b"") for _ in range(3)]
    client.call("KV/Compact", {1: revisions[2], 2: True})
    expect_equal(watch(client, {1: b"a", START: revisions[1]}).receive().number(COMPACTED),
                 revisions[2], "the compacted revision")
    expect_equal(keys_of(watch(client, {1: b"a", START: revisions[2]}).receive()), [b"a"])


@case(timeout=120)
def resumed_watches_skip_the_history_of_other_keys(env: Environment) -> None:
    server = env.cluster(1).servers[0]
    client = Client(server)
    keys = [b"agents/%03d/state" % number for number in range(600)]
    names = [b"other/%d" % (number % 1000) for number in range(30_000)] + keys
    began = server.cpu_seconds()
    for first in range(0, len(names), 100):
        client.call("KV/Txn", {2: [{2: {1: name}} for name in names[first:first + 100]]})
    written = server.cpu_seconds()
    stream = client.stream("Watch/Watch")
    for number, key in enumerate(keys):
        stream.send({1: {**(prefix(key[:11]) if number % 2 else {1: key}), START: 2}})
    expect_equal(sorted(keys_until(stream, len(keys))), keys, "the events")
    resumed = server.cpu_seconds()
    expect(resumed - written < 2 * (written - began), "CPU times:", began, written, resumed)


@case(timeout=60)
def a_large_revision_is_one_message_or_fragments(env):
    client = Client(env.cluster(1).servers[0])
    keys = fill(client, 10000, 300)
    whole = watch(client, {**prefix(b"k/"), PREV_KV: True})
    parted = watch(client, {**prefix(b"k/"), PREV_KV: True, FRAGMENT: True})
    last_only = watch(client, {1: keys[-1]})
    revision = client.call("KV/DeleteRange", prefix(b"k/")).revision
    client.put(b"k/next", b"")
    message = whole.receive()
    expect_equal((message.revision, keys_of(message)), (revision, keys), "the message")
    expect_equal(message.parts(EVENTS)[-1].part(3).bytes(5), b"v" * 300, "the previous value")
    fragments = [parted.receive()]
    while fragments[-1].number(IS_FRAGMENT):
        fragments.append(parted.receive())
    expect(len(fragments) > 2, "fragments:", len(fragments))
    expect_equal([key for fragment in fragments for key in keys_of(fragment)], keys, "their keys")
    expect_equal(keys_of(last_only.receive()), keys[-1:], "the events of one key")
    for stream in (whole, parted):
        expect_equal(keys_of(stream.receive()), [b"k/next"], "what follows")


@case(timeout=60)
def a_watch_that_is_not_read_stops_no_other_and_loses_nothing(env):
    client = Client(env.cluster(1).servers[0])
    slow, quick = watch(client, prefix(b"k/")), watch(client, {1: b"end"})
    keys = fill(client, 300, 100000)
    slow.send(ASK_FOR_PROGRESS)
    last = client.put(b"end", b"")
    expect_equal(keys_of(quick.receive()), [b"end"])
    expect_equal(keys_until(slow, len(keys)), keys, "the events")
    progress = slow.receive()
    expect_equal((progress.number(ID), progress.revision), (-1, last), "progress, behind them")


@case()
def progress_is_told_only_to_watches_that_ask_and_have_begun(env):
    client = Client(env.cluster(1, arguments=["--etcd-progress-interval", "100ms"]).servers[0])
    revision = client.put(b"other", b"")
    stream = watch(client, {1: b"a"})
    stream.ask({1: {1: b"a", PROGRESS_NOTIFY: True, START: 1000}})
    stream.ask({1: {1: b"a", PROGRESS_NOTIFY: True}})
    stream.send(ASK_FOR_PROGRESS)
    expect_equal([(message.number(ID), message.revision)
                  for message in (stream.receive(), stream.receive(), stream.receive())],
                 [(2, revision)] * 3, "the notifications")


@case(timeout=60)
def a_stream_that_needs_a_leader_ends_without_one(env):
    cluster = env.cluster()
    server = cluster.followers()[0]
    client = Client(server)
    needy = watch(client, {1: b"a"}, metadata=[("hasleader", "true")])
    patient = watch(client, {1: b"a"})
    others = [other for other in cluster.servers if other is not server]
    for other in others:
        other.kill()
    expect_equal(error_of(needy.receive), ("UNAVAILABLE", "etcdserver: no leader"))
    others[0].start()
    cluster.wait_leader()
    client.put(b"a", b"")
    expect_equal(keys_of(patient.receive()), [b"a"])
    server.ask_to_end()
    expect_equal(error_of(patient.receive), ("UNAVAILABLE", "etcdserver: server stopped"))
    expect_equal(server.wait(), 0, "the exit status")


@case(timeout=60)
def a_lease_keeps_its_time_under_a_new_leader(env):
    cluster = env.cluster()
    client = Client(cluster.followers()[0])
    long, short = client.grant(600), client.grant(2)
    for key in (b"k/1", b"k/2"):
        client.put(key, b"", long)
    time.sleep(3)
    cluster.wait_leader().kill()
    left = client.call("Lease/LeaseTimeToLive", {1: long, 2: True})
    expect(500 < left.number(3) <= 597, "seconds left:", left.number(3))
    expect_equal((left.number(4), left.fields[5]), (600, [b"k/1", b"k/2"]), "granted, and keys")
    wait_until(lambda: client.call("Lease/LeaseTimeToLive", {1: short}).number(3) == -1, 10,
               "the short lease has ended")
    expect_equal([one.number(1) for one in client.call("Lease/LeaseLeases", {}).parts(2)], [long])
    stream = client.stream("Lease/LeaseKeepAlive")
    expect_equal([stream.ask({1: lease}).number(3) for lease in (short, long)], [0, 600], "TTLs")
    deletions = watch(client, prefix(b"k/"))
    client.call("Lease/LeaseRevoke", {1: long})
    expect_equal(keys_of(deletions.receive()), [b"k/1", b"k/2"], "one revision")


@case()
def a_lock_goes_to_those_who_wait_in_their_order(env):
    clients = [Client(server) for server in env.cluster().servers]

    def waiting():
        return clients[0].call("KV/Range", prefix(b"door/")).number(4)

    leases, calls = [], []
    for number in range(5):
        leases.append(clients[0].grant(600))
        calls.append(clients[number % 3].begin("Lock/Lock", {1: b"door", 2: leases[-1]}))
        wait_until(lambda: waiting() == len(calls), 10, "the key is there")
    calls[1].cancel()
    clients[0].call("Lease/LeaseRevoke", {1: leases[2]})
    wait_until(lambda: waiting() == 3, 10, "two have left")
    expect(not calls[3].done(), "two hold the lock")
    clients[1].call("Lock/Unlock", {1: calls[0].result().bytes(2)})
    expect_equal(error_of(calls[2].result), ("UNKNOWN", "mutex: session is expired"))
    expect_equal(calls[3].result().bytes(2), b"door/%x" % leases[3], "the key")
    expect(not calls[4].done(), "two hold the lock")
    clients[0].call("Lease/LeaseRevoke", {1: leases[3]})
    calls[4].result()


@case()
def a_repeated_lock_or_campaign_makes_no_revision(env: Any) -> None:
    client = Client(env.cluster(1).servers[0])
    holder, waiter = ({1: b"door", 2: client.grant(600)} for _ in range(2))

    def keys() -> list:
        return client.call("KV/Range", {**prefix(b"door/"), 6: 2, 8: 1}).parts(2)

    expect_equal([client.call("Lock/Lock", holder).revision for _ in range(2)], [2, 2])
    first, repeated = client.begin("Lock/Lock", waiter), client.begin("Lock/Lock", waiter)
    wait_until(lambda: len(keys()) == 2, 10, "the waiter has its key")
    expect_equal([(key.number(3), key.number(6)) for key in keys()],
                 [(2, holder[2]), (3, waiter[2])], "revisions and leases, with keys_only")
    first.cancel()
    wait_until(lambda: len(keys()) == 1, 10, "the cancelled call has withdrawn the key")
    client.call("Lease/LeaseRevoke", {1: holder[2]})
    expect_equal(repeated.result().bytes(2), keys()[0].bytes(1), "the repeated call has the lock")

    campaign = {1: b"e", 2: waiter[2]}
    first, *later = (client.call("Election/Campaign", {**campaign, 3: value}).revision
                     for value in (b"one", b"one", b"two"))
    expect_equal(later, [first, first + 1], "only another value is a change")
    expect_equal(client.call("Election/Leader", {1: b"e"}).part(2).bytes(5), b"two")


@case()
def an_observer_sees_each_value_of_each_leader(env):
    client, other = (Client(server) for server in env.cluster().followers())
    expect_equal(error_of(client.call, "Election/Leader", {1: b"e"}),
                 ("UNKNOWN", "election: no leader"))
    first = client.call("Election/Campaign", {1: b"e", 3: b"one"}).bytes(2)
    observer = other.stream("Election/Observe", {1: b"e"})
    expect_equal(observer.receive().part(2).bytes(5), b"one")
    second = other.begin("Election/Campaign", {1: b"e", 2: other.grant(600), 3: b"four"})
    for value in (b"two", b"three"):
        client.call("Election/Proclaim", {1: first, 2: value})
    client.call("Election/Resign", {1: first})
    second.result()
    expect_equal([observer.receive().part(2).bytes(5) for _ in range(3)],
                 [b"two", b"three", b"four"], "the values")
    expect_equal(client.call("Election/Leader", {1: b"e"}).part(2).bytes(5), b"four")
    expect_equal(error_of(client.call, "Election/Proclaim", {1: first, 2: b"late"}),
                 ("UNKNOWN", "election: not leader"))


@case()
def the_audit_has_writes_to_the_chosen_keys(env):
    path = os.path.join(env.folder, "audit")
    cluster = env.cluster(1, arguments=["--audit", path, "--audit-keys", "secret/"])
    client = Client(cluster.servers[0])
    client.put(b"other", b"")
    client.put(b"secret/a", b"")
    expect(error_of(client.put, b"secret/b", b"", 99) is not None, "the lease is not missed")
    client.call("KV/DeleteRange", {1: b"a", 2: b"z"})
    cluster.stop()
    with open(path, encoding="utf-8") as file:
        writes = [record for record in map(json.loads, file) if record["event"] == "write"]
    expect_equal([(one["command"], one["key"], one.get("end"), one["revision"]) for one in writes],
                 [("/etcdserverpb.KV/Put", "secret/a", None, 3),
                  ("/etcdserverpb.KV/DeleteRange", "a", "z", 4)], "the records")


run()
