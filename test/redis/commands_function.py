"""Random requests about functions: libraries that come and go, and calls; see steps.py."""

import commands_script

LIBRARIES = [b"one", b"Two", b"three"]
FUNCTIONS = [b"f1", b"f2", b"F3", b"g_4"]
FLAGS = [b"no-writes", b"allow-oom", b"allow-stale", b"no-cluster", b"allow-cross-slot-keys"]
# Headers and texts that are wrong, or unusual.
TEXTS = [b"", b"#!lua", b"#!lua\n", b"#!lua name=\n", b"#!lua name=a-b\n", b"#!lua name=a name=b\n",
         b"#!lua name=a x=1\n", b"#!js name=a\n", b"#!lua name='a\n", b"#!LUA 'NAME=one'\nreturn 1",
         b"return 1", b"#!lua name=one\nreturn (", b"#!lua name=one\nx = 1",
         b"#!lua name=one\nredis.call('get', 'a')", b"#!lua name=one\nreturn math.pi",
         b"#!lua name=one\nredis.register_function('f', 1)",
         b"#!lua name=one\nredis.register_function{function_name='f'}",
         b"#!lua name=one\nredis.register_function('f f', function() end)",
         b"#!lua name=one\nredis.register_function{function_name='f', callback=redis.log, x=1}",
         b"#!lua name=one\nredis.register_function{function_name='f', callback=redis.log, "
         b"flags={'x'}}"]


def function(make):
    """Returns Lua that registers a function."""
    choice = make.random.choice
    name = choice(FUNCTIONS)
    body = b"function(KEYS, ARGV)\n%s\nend" % choice(commands_script.PROGRAMS)
    if make.random.random() < 0.5:
        return b"redis.register_function('%s', %s)" % (name, body)
    flags = make.random.sample(FLAGS, make.random.randrange(3))
    return b"redis.register_function{function_name='%s', callback=%s, flags={%s}%s}" % (
        name, body, b", ".join(b"'%s'" % flag for flag in flags),
        choice([b"", b", description='what it does'"]))


def library(make):
    if make.random.random() < 0.2:
        return make.random.choice(TEXTS)
    functions = [function(make) for _ in range(make.random.choice([1, 1, 2, 3]))]
    return b"\n".join([b"#!lua name=" + make.random.choice(LIBRARIES)] + functions)


def checksum(data):
    """The CRC64 of Redis's serialised form."""
    crc = 0
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x95ac9329ac4bc9b5 if crc & 1 else 0)
    return crc.to_bytes(8, "little")


def dump(texts):
    """Returns what FUNCTION DUMP returns for these libraries."""
    data = b"".join(b"\xf5\x80" + len(text).to_bytes(4, "big") + text for text in texts) + b"\x0a\0"
    return data + checksum(data)


def restore(make):
    """Returns a FUNCTION RESTORE."""
    choice = make.random.choice
    payload = dump([library(make) for _ in range(choice([0, 1, 1, 2]))])
    if make.random.random() < 0.2:
        payload = choice([b"", b"x" * 20, payload[:-1], b"\0" + payload])
    return [b"FUNCTION", b"RESTORE", payload] + \
        choice([[], [b"APPEND"], [b"replace"], [b"FLUSH"], [b"FLUSH"], [b"x"], [b"FLUSH", b"x"]])


def call(make):
    """Returns an FCALL of a function that mostly makes a request."""
    while True:
        words = commands_script.request(make)
        if len(words) > 5 and words[5].lower() not in commands_script.WITHOUT_ORDER:
            break
    count = make.random.choice([b"2"] * 20 + [b"x", b"-1", b"99"])
    return [make.random.choice([b"FCALL", b"FCALL", b"FCALL_RO"]),
            make.random.choice(FUNCTIONS + [b"F1"])] + [count] + words[3:]


def request(make):
    """Returns a request that changes, shows or calls functions."""
    choice = make.random.choice
    maker, = make.random.choices([
        lambda: [b"FUNCTION", b"LOAD", b"REPLACE", library(make)],
        lambda: [b"FUNCTION", b"LOAD", library(make)],
        lambda: call(make),
        lambda: restore(make),
        lambda: [b"FUNCTION", b"LIST"] + choice([
            [], [b"WITHCODE"], [b"LIBRARYNAME", b"t*"], [b"libraryname", b"ONE", b"withcode"],
            [b"LIBRARYNAME"], [b"x"], [b"WITHCODE", b"WITHCODE"]]),
        lambda: [b"FUNCTION", b"DELETE", choice(LIBRARIES + [b"nosuch"])],
        lambda: [b"FUNCTION", b"FLUSH"] + choice([[], [b"SYNC"], [b"async"], [b"x"], [b"a", b"b"]]),
        lambda: choice([[b"FUNCTION"], [b"FUNCTION", b"STATS"], [b"FUNCTION", b"KILL"],
                        [b"FUNCTION", b"HELP"], [b"FUNCTION", b"nosuch"], [b"FUNCTION", b"LOAD"],
                        [b"FUNCTION", b"LOAD", b"x", b"y"]]),
    ], [6, 4, 16, 3, 3, 1, 0.5, 2])
    return maker()
