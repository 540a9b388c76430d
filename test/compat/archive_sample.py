"""
Writes an archive with two backups and their log, and stops its archiver. The log ends with a
FLUSHALL and the writes that follow it, so that it has a mistake to undo.
"""

from typing import Any

import etcd_sample
import samples
from archives import Archive
from cluster import Cluster, Environment
from undoing import ask


def write_some(cluster: Cluster, name: str) -> None:
    """Logs single commands, a batch, a value in parts and a script's series of entries."""
    series = """for _, key in ipairs(KEYS) do redis.call('SET', key, string.rep('s', 700000)) end"""
    ask(cluster, ("SET", name, 1, "EX", etcd_sample.CENTURY_S), ("HSET", "hash", name, 1),
        ("MULTI",), ("INCR", "counter"), ("RPUSH", "list", name), ("EXEC",),
        ("RPUSH", "uploaded", name.encode() * 300000), ("LTRIM", "uploaded", -1, -1),
        ("EVAL", series, 2, "series 1", "series 2"), ("DEL", "series 1", "series 2"),
        ("ACL", "SETUSER", name, "on", ">secret"),
        ("FUNCTION", "LOAD", "#!lua name=%s\nredis.register_function('%s', function() end)"
         % (name, name)),
        ("SELECT", 3), ("SADD", "set", name))
    etcd_sample.write_history(cluster.servers[0], b"/%s/" % name.encode())


def write(env: Environment, cluster: Cluster) -> dict[str, Any]:
    """Returns the restorable range, and the contents at some of its revisions."""
    archive, moments = Archive(env), {}

    def note_moment(name: str) -> int:
        revision: int = cluster.servers[0].status().applied
        moments[name] = {"revision": revision, "contents": samples.contents(cluster)}
        return revision

    write_some(cluster, "first")
    with archive.archiver(cluster):
        archive.wait_for()
        write_some(cluster, "second")
        archive.wait_for(note_moment("after the first backup"))
    with archive.archiver(cluster, every="1s") as archiver:
        archiver.wait_for_more()
    with archive.archiver(cluster):
        write_some(cluster, "third")
        note_moment("before the mistake")
        ask(cluster, ("FLUSHALL",), ("SET", "counter", 100), ("SET", "last", 1))
        archive.wait_for(note_moment("at the end"))
    return {"range": archive.ranges()[0]._asdict(), "moments": moments}
