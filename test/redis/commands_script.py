"""Random scripts that make the other requests; see random_requests.py."""

import commands_sort
import request_keys
from vocabulary import DISTANCES_KEY, LEX_KEY

# KEYS[2] is a key of the request in ARGV, if it has one.
PROGRAMS = [b"return redis.call(unpack(ARGV))", b"return redis.pcall(unpack(ARGV))"] * 4 + [
    b"return {redis.pcall(unpack(ARGV)), redis.call('GET', KEYS[1])}",
    b"return type(redis.pcall(unpack(ARGV)))",
    b"redis.call('SET', KEYS[1], ARGV[#ARGV])\nreturn redis.call(unpack(ARGV))",
    b"local done, what = pcall(redis.call, unpack(ARGV))\nreturn {done, what}",
    b"for i = 1, 3 do redis.pcall(unpack(ARGV)) end\nreturn redis.call('STRLEN', KEYS[1])",
    b"redis.pcall('RENAME', KEYS[2], KEYS[1])\nreturn redis.call(unpack(ARGV))",
    b"redis.pcall(unpack(ARGV))\nredis.pcall('COPY', KEYS[1], KEYS[2], 'REPLACE')\n"
    b"error('late')",
    b"redis.pcall('GETEX', KEYS[1], 'PERSIST')\nreturn {redis.pcall(unpack(ARGV))}",
    b"redis.call('DEL', KEYS[1])\nreturn {redis.pcall(unpack(ARGV))}",
    b"redis.setresp(3)\nreturn redis.pcall(unpack(ARGV))",
    b"redis.setresp(3)\nreturn {true, false, type(redis.pcall(unpack(ARGV)))}",
    b"return {{double = #ARGV / 4}, {set = {[ARGV[1]] = 1}}, {map = {[ARGV[1]] = {double = 1}}},\n"
    b"{big_number = '7' .. #ARGV}, {verbatim_string = {format = 'txt', string = ARGV[1]}}, true}",
]
# For replies without a defined order.
SORTED = b"""local reply = redis.pcall(unpack(ARGV))
if type(reply) == 'table' then table.sort(reply) end
return reply"""
SORTED_FIELDS = b"""redis.setresp(3)
local reply, found = redis.pcall(unpack(ARGV)), {}
for key, value in pairs(reply.map or reply.set or {}) do
    found[#found + 1] = key .. '=' .. tostring(value)
end
table.sort(found)
return reply.err and reply or found"""
WITHOUT_ORDER = (b"hgetall", b"hkeys", b"hvals", b"smembers", b"sinter", b"sunion", b"sdiff")
# normal.py cannot allow for their differences within a script's reply.
NEVER = (b"watch", b"memory", b"dump", b"lcs", b"getex", b"ttl", b"pttl", b"expiretime",
         b"pexpiretime", b"hscan", b"hrandfield", b"sscan", b"srandmember", b"spop",
         b"zscan", b"zrandmember", b"xpending", b"xinfo", b"object", b"pfcount")

# Whether random elements are elements. Arguments: the command that returns them, their count, and
# the command that knows an element.
RANDOM_ELEMENTS = b"""local found, seen, repeated = redis.call(ARGV[1], KEYS[1], ARGV[2]), {}, 0
for _, element in ipairs(found) do
    local known = redis.call(ARGV[3], KEYS[1], element)
    if not known or known == 0 then return {'no element', element} end
    if seen[element] and tonumber(ARGV[2]) > 0 then repeated = 1 end
    seen[element] = true
end
return {#found, repeated}"""
# Whether random elements come with their values, or scores. Arguments: as above, then the option.
RANDOM_PAIRS = b"""local found = redis.call(ARGV[1], KEYS[1], ARGV[2], ARGV[4])
for at = 1, #found, 2 do
    local value = redis.call(ARGV[3], KEYS[1], found[at])
    if value ~= found[at + 1] then return {'not its value', found[at], found[at + 1]} end
end
return #found"""


def request(make):
    """Returns an EVAL."""
    evaluate = make.random.choice([b"EVAL", b"eval"])
    if make.special_scripts and make.random.random() < 0.1:
        return [evaluate] + make.random.choice(make.special_scripts)()
    while True:
        words = make.request(make.waiting if make.random.random() < 0.1 else None)
        name = words[0].lower()
        if name in (b"sort", b"sort_ro") and commands_sort.Options(words).is_by_text():
            continue  # The order of equal texts is open.
        if DISTANCES_KEY in words:
            continue  # So are the last digits.
        if request_keys.knows(name) and name not in NEVER:
            program = make.random.choice(PROGRAMS)
            if name in WITHOUT_ORDER:
                has_fields = name not in (b"hkeys", b"hvals")
                program = make.random.choice([SORTED, SORTED_FIELDS if has_fields else SORTED])
            if name in (b"sort", b"sort_ro"):
                program = b"redis.pcall('%s', '%s', '%s')\n" % tuple(
                    commands_sort.NO_RANGE_ERROR) + program
            places = request_keys.places(words)
            used = words[places[0]] if places and words[places[0]] != LEX_KEY else make.key()
            words = [b"0" if word == b"0.001" else word for word in words]  # No script waits.
            return [evaluate, program, b"2", make.key(), used] + words
