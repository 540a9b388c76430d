"""
Lets a server of Redis or Valkey write an RDB file that has each type of value in each form that
this version knows, and prints it for a sample beside this file. test_rdb_samples.c adds what it
contains.

Usage: make_sample.py PROGRAM PORT > redis-7.0.txt
"""

import os
import subprocess
import sys
import tempfile
import time

import redis

LATER_MS = 4102444800000  # the first day of 2100

# Up to these few elements, values are packed. Servers refuse the names that they do not know.
LIMITS = {
    "hash-max-ziplist-entries": 3, "hash-max-ziplist-value": 20, "hash-max-listpack-entries": 3,
    "zset-max-ziplist-entries": 4, "zset-max-listpack-entries": 4, "list-max-ziplist-entries": 8,
    "list-max-ziplist-size": 8, "set-max-intset-entries": 4, "set-max-listpack-entries": 3,
    "stream-node-max-entries": 3,
}

COMMANDS = [
    "SET number:8 -7", "SET number:16 1234", "SET number:32 -70000", "SET number:64 9876543210",
    "SET text hello", "SET empty ''", "SET repeated " + "abcde" * 12,
    "SET expiring soon", "PEXPIREAT expiring %d" % LATER_MS,
    "RPUSH list a 1 -1 12 13 -129 300 40000", "RPUSH list:long one 100000 3000000000 -3000000000",
    "RPUSH list:long 9000000 4095 -4096 4096 x y z 10 11 12 13 14 15 16 17 18",
    "RPUSH list:wide " + "w" * 70 + " " + "v" * 64 * 3,
    "SADD set:16 1 2 -3", "SADD set:32 1 70000", "SADD set:64 1 5000000000",
    "SADD set:few a 1", "SADD set:many a b c 4 5",
    "HSET hash:few f v", "HSET hash:few g 12", "HSET hash:wide f " + "v" * 30,
    "HSET hash:many a 1", "HSET hash:many b 2", "HSET hash:many c 3", "HSET hash:many d x",
    "ZADD zset:few 1 a 2.5 b -inf c", "ZADD zset:many 1 a 2.5 b inf c -3 d 1e100 e 0.1 f",
    "XADD stream 1-1 a 1 b 2", "XADD stream 2-0 a 3 b 4", "XADD stream 3-0 c 5",
    "XADD stream 4-0 a 6", "XADD stream 5-0 a 7", "XDEL stream 2-0",
    "XGROUP CREATE stream readers 0", "XGROUP CREATE stream idle $",
    "XREADGROUP GROUP readers alice COUNT 2 STREAMS stream >",
    "XREADGROUP GROUP readers bob COUNT 1 STREAMS stream >", "XACK stream readers 1-1",
    "XGROUP CREATE stream:empty g $ MKSTREAM",
    "HSET hash:fields a 1 b 2", "HPEXPIREAT hash:fields %d FIELDS 1 a" % LATER_MS,
    "HSET hash:fields:many a 1 b 2 c 3 d 4 e 5",
    "HPEXPIREAT hash:fields:many %d FIELDS 2 a b" % LATER_MS,
    "HPEXPIREAT hash:fields:many %d FIELDS 1 c" % (LATER_MS + 5),
    "SELECT 3", "SET elsewhere 3",
]
FUNCTION = "#!lua name=sample\nredis.register_function('one', function() return 1 end)"


def send(client, *words):
    """Sends a request that older servers may not know."""
    try:
        return client.execute_command(*words)
    except redis.ResponseError as error:
        print(" ".join(map(str, words))[:70], "->", error, file=sys.stderr)
        return None


def connect(port):
    for _ in range(100):
        try:
            return redis.Redis(port=port, single_connection_client=True)
        except redis.ConnectionError:
            time.sleep(0.1)
    raise SystemExit("the server does not start")


def write_file(program, port, folder):
    server = subprocess.Popen(["redis-server", "--port", port, "--bind", "127.0.0.1", "--dir",
                               folder, "--save", ""], executable=program, stdout=sys.stderr)
    try:
        client = connect(int(port))
        for name, value in LIMITS.items():
            send(client, "CONFIG", "SET", name, value)
        for command in COMMANDS:
            send(client, *["" if word == "''" else word for word in command.split(" ")])
        send(client, "FUNCTION", "LOAD", FUNCTION)
        client.execute_command("SAVE")
    finally:
        server.terminate()
        server.wait()


def main():
    program, port = sys.argv[1], sys.argv[2]
    with tempfile.TemporaryDirectory() as folder:
        write_file(program, port, folder)
        with open(os.path.join(folder, "dump.rdb"), "rb") as file:
            text = file.read().hex()
    for at in range(0, len(text), 96):
        print("<", text[at:at + 96])


if __name__ == "__main__":
    main()
