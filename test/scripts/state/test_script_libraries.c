/* The libraries of Redis's scripts. What they return was recorded from redis-server 7.0.15. */
#include "../../redis/state/all_rows.h"
#include "../../store/kv_driver.h"
#include "scripts/state/script.h"

#include <stdio.h>

struct world {
    struct kv *kv;
    struct lua_interpreter interpreter;
    struct buf answer;
};

static int begin(void **state)
{
    struct world *world = memory_new(1, sizeof *world);
    world->kv = kv_new(&kv_options_default);
    *state = world;
    return 0;
}

static int end(void **state)
{
    struct world *world = *state;
    kv_free(world->kv);
    lua_interpreter_done(&world->interpreter);
    buf_done(&world->answer);
    free(world);
    return 0;
}

static const char *run(struct world *world, struct slice program)
{
    struct script_state state;
    const struct resp_writer writer = {.out = &world->answer, .version = 2};
    const struct lua_script script = {.text = program};
    buf_clear(&world->answer);
    script_state_begin(&state, all_rows(), world->kv, 1000);
    script_state_next(&state, 1);
    script_time_begin(&state, NULL, 1000 * 1000);
    (void)lua_interpreter_run(&world->interpreter, &script, &state, &writer);
    script_state_done(&state);
    buf_put_u8(&world->answer, 0);
    return (const char *)world->answer.data;
}

/* Returns the reply to a script that returns this expression. */
static const char *evaluate(struct world *world, const char *expression)
{
    char program[1024];
    (void)snprintf(program, sizeof program, "return %s", expression);
    return run(world, text(program));
}

/* An error is given up to the digest of the script. */
static const struct {
    const char *expression;
    const char *answer;
} recorded[] = {
    {"cjson.encode({1,2,3})", "$7\r\n[1,2,3]\r\n"},
    {"cjson.encode({a=1})", "$7\r\n{\"a\":1}\r\n"},
    {"cjson.encode({})", "$2\r\n{}\r\n"},
    {"cjson.encode('a\"b\\n\\1/\351')", "$17\r\n\"a\\\"b\\n\\u0001\\/\351\"\r\n"},
    {"cjson.encode(1.5)", "$3\r\n1.5\r\n"},
    {"cjson.encode(10000000000000000)", "$5\r\n1e+16\r\n"},
    {"cjson.encode(0.1)", "$3\r\n0.1\r\n"},
    {"cjson.encode({1,2,nil,4})", "$12\r\n[1,2,null,4]\r\n"},
    {"cjson.encode({[1]=1,[3]=2})", "$10\r\n[1,null,2]\r\n"},
    {"cjson.encode({[1.5]=1})", "$9\r\n{\"1.5\":1}\r\n"},
    {"cjson.encode({[true]=1})",
     "-ERR user_script:1: Cannot serialise boolean: table key must be a number or string"},
    {"cjson.encode(cjson.null)", "$4\r\nnull\r\n"},
    {"cjson.encode(nil)", "$4\r\nnull\r\n"},
    {"cjson.encode(1/0)", "-ERR user_script:1: Cannot serialise number: must not be NaN or Inf"},
    {"cjson.encode({{{}}})", "$6\r\n[[{}]]\r\n"},
    {"cjson.encode()", "-ERR user_script:1: bad argument #1 to 'encode' (expected 1 argument)"},
    {"cjson.encode(1,2)", "-ERR user_script:1: bad argument #1 to 'encode' (expected 1 argument)"},
    {"cjson.decode('[1,2,{\"a\":null}]')[3].a == cjson.null", ":1\r\n"},
    {"type(cjson.decode('null'))", "$8\r\nuserdata\r\n"},
    {"cjson.decode('{\"a\":\"\\\\u00e9\\\\n\"}').a", "$3\r\n\303\251\n\r\n"},
    {"cjson.decode('')", "-ERR user_script:1: Expected value but found T_END at character 1"},
    {"cjson.decode('{')",
     "-ERR user_script:1: Expected object key string but found T_END at character 2"},
    {"cjson.decode('[1,]')",
     "-ERR user_script:1: Expected value but found T_ARR_END at character 4"},
    {"cjson.decode('{\"a\":1,}')",
     "-ERR user_script:1: Expected object key string but found T_OBJ_END at character 8"},
    {"cjson.decode('[1] x')",
     "-ERR user_script:1: Expected the end but found invalid token at character 5"},
    {"cjson.decode('\"\\\\x\"')",
     "-ERR user_script:1: Expected value but found invalid escape code at character 2"},
    {"cjson.decode(nil)",
     "-ERR user_script:1: bad argument #1 to 'decode' (string expected, got nil)"},
    {"cjson.decode(5)", ":5\r\n"},
    {"cjson.decode('1e3')", ":1000\r\n"},
    {"cjson.decode('0x10')", ":16\r\n"},
    {"cjson.decode('NaN')", ":-9223372036854775808\r\n"},
    {"cjson.decode('-Infinity')", ":-9223372036854775808\r\n"},
    {"(function() math.randomseed(1) return math.random(1000000) end)()", ":41631\r\n"},
    {"cjson.encode_max_depth()", ":1000\r\n"},
    {"cjson.decode_max_depth()", ":1000\r\n"},
    {"cjson.encode_number_precision()", ":14\r\n"},
    {"cjson.encode_number_precision(20)",
     "-ERR user_script:1: bad argument #1 to 'encode_number_precision' (expected integer "
     "between 1 and 14)"},
    {"cjson.encode_invalid_numbers()", "$-1\r\n"},
    {"cjson.decode_invalid_numbers()", ":1\r\n"},
    {"cjson._NAME", "$5\r\ncjson\r\n"},
    {"cmsgpack.pack()",
     "-ERR user_script:1: bad argument #0 to 'pack' (MessagePack pack needs input.)"},
    {"cmsgpack.pack(1)", "$1\r\n\001\r\n"},
    {"cmsgpack.pack(true,false,nil)", "$3\r\n\303\302\300\r\n"},
    {"cmsgpack.pack({1,2,3},{},{a=1},{[1]=1,[3]=3})",
     "$14\r\n\223\001\002\003\220\201\241a\001\202\001\001\003\003\r\n"},
    {"cmsgpack.pack({1,2,nil,4})", "$7\r\n\203\001\001\002\002\004\004\r\n"},
    {"cmsgpack.pack(cjson.null)", "$1\r\n\300\r\n"},
    {"cmsgpack.pack({{{{{{{{{{{{{{{{{{1}}}}}}}}}}}}}}}}}})",
     "$17\r\n\221\221\221\221\221\221\221\221\221\221\221\221\221\221\221\221\300\r\n"},
    {"{cmsgpack.unpack(cmsgpack.pack(1,'a',{1,2}))}", "*3\r\n:1\r\n$1\r\na\r\n*2\r\n:1\r\n:2\r\n"},
    {"{cmsgpack.unpack('')}", "*0\r\n"},
    {"{cmsgpack.unpack('\\147\\1\\2')}", "-ERR user_script:1: Missing bytes in input."},
    {"{cmsgpack.unpack('\\193')}", "-ERR user_script:1: Bad data format in input."},
    {"{cmsgpack.unpack('\\146\\1')}", "-ERR user_script:1: Missing bytes in input."},
    {"{cmsgpack.unpack('\\217\\2a')}", "-ERR user_script:1: Missing bytes in input."},
    {"{cmsgpack.unpack('\\196\\2ab')}", "-ERR user_script:1: Bad data format in input."},
    {"{cmsgpack.unpack('\\202\\63\\192\\0\\0')}", "*1\r\n:1\r\n"},
    {"{cmsgpack.unpack('\\203\\63\\248\\0\\0\\0\\0\\0\\0')}", "*1\r\n:1\r\n"},
    {"{cmsgpack.unpack('\\207\\0\\0\\0\\1\\0\\0\\0\\0')}", "*1\r\n:4294967296\r\n"},
    {"{cmsgpack.unpack('\\211\\255\\255\\255\\255\\255\\255\\255\\255')}", "*1\r\n:-1\r\n"},
    {"{cmsgpack.unpack('"
     "\\208\\255\\209\\255\\254\\210\\255\\255\\255\\253\\204\\255\\205\\1\\0\\206\\0\\1\\0\\0'"
     ")}",
     "*6\r\n:-1\r\n:-2\r\n:-3\r\n:255\r\n:256\r\n:65536\r\n"},
    {"{tostring(select(1,cmsgpack.unpack('\\192')))}", "*1\r\n$3\r\nnil\r\n"},
    {"cmsgpack.unpack('\\130\\1\\2\\3\\4')[3]", ":4\r\n"},
    {"{cmsgpack.unpack_one('\\1\\2\\3')}", "*2\r\n:1\r\n:1\r\n"},
    {"{cmsgpack.unpack_one('\\1\\2\\3',2)}", "*2\r\n:-1\r\n:3\r\n"},
    {"{cmsgpack.unpack_one('\\1\\2\\3',3)}", "*1\r\n:-1\r\n"},
    {"{cmsgpack.unpack_one('\\1\\2\\3',-1)}",
     "-ERR user_script:1: Invalid request to unpack with offset of -1 and limit of 3."},
    {"{cmsgpack.unpack_limit('\\1\\2\\3',2)}", "*3\r\n:2\r\n:1\r\n:2\r\n"},
    {"{cmsgpack.unpack_limit('\\1\\2\\3',2,1)}", "*3\r\n:-1\r\n:2\r\n:3\r\n"},
    {"{cmsgpack.unpack_limit('\\1\\2\\3',0)}", "*3\r\n:1\r\n:2\r\n:3\r\n"},
    {"{cmsgpack.unpack_limit('\\1\\2\\3',-2)}",
     "-ERR user_script:1: Invalid request to unpack with offset of 0 and limit of 3."},
    {"{cmsgpack.unpack_limit('\\1\\2\\3')}",
     "-ERR user_script:1: bad argument #2 to 'unpack_limit' (number expected, got no value)"},
    {"cmsgpack.unpack(5)", ":53\r\n"},
    {"cmsgpack.unpack({})",
     "-ERR user_script:1: bad argument #1 to 'unpack' (string expected, got table)"},
    {"cmsgpack._NAME", "$8\r\ncmsgpack\r\n"},
    {"struct.pack('>I2',258)", "$2\r\n\001\002\r\n"},
    {"struct.pack('<I2',258)", "$2\r\n\002\001\r\n"},
    {"struct.pack('>i3',-2)", "$3\r\n\377\377\376\r\n"},
    {"struct.pack('i33',1)", "-ERR user_script:1: integral size 33 is larger than limit of 32"},
    {"struct.pack('!3b',1)", "-ERR user_script:1: alignment 3 is not a power of 2"},
    {"struct.pack('c2','abc')", "$2\r\nab\r\n"},
    {"struct.pack('c5','abc')", "-ERR user_script:1: bad argument #3 to 'pack' (string too short)"},
    {"struct.pack('c0','abc')", "$3\r\nabc\r\n"},
    {"struct.pack('Bc0',3,'abc')", "$4\r\n\003abc\r\n"},
    {"struct.pack('c','abc')", "$1\r\na\r\n"},
    {"struct.pack('q',1)",
     "-ERR user_script:1: bad argument #1 to 'pack' (invalid format option 'q')"},
    {"struct.pack('b')",
     "-ERR user_script:1: bad argument #2 to 'pack' (number expected, got nil)"},
    {"struct.pack('b','x')",
     "-ERR user_script:1: bad argument #2 to 'pack' (number expected, got string)"},
    {"struct.pack('b',300)", "$1\r\n,\r\n"},
    {"struct.pack('B',-1)", "$1\r\n\377\r\n"},
    {"struct.pack(' b  b',1,2)", "$2\r\n\001\002\r\n"},
    {"struct.pack('I4',-1)", "$4\r\n\377\377\377\377\r\n"},
    {"{struct.unpack('>I2','\\1\\2')}", "*2\r\n:258\r\n:3\r\n"},
    {"{struct.unpack('<I2','\\1\\2')}", "*2\r\n:513\r\n:3\r\n"},
    {"{struct.unpack('>i2','\\255\\254')}", "*2\r\n:-2\r\n:3\r\n"},
    {"{struct.unpack('bB','\\255\\255')}", "*3\r\n:-1\r\n:255\r\n:3\r\n"},
    {"{struct.unpack('Bc0s','\\3abcxyz\\0rest')}", "*3\r\n$3\r\nabc\r\n$3\r\nxyz\r\n:9\r\n"},
    {"{struct.unpack('c2','abc')}", "*2\r\n$2\r\nab\r\n:3\r\n"},
    {"{struct.unpack('c0','abc')}", "-ERR user_script:1: format 'c0' needs a previous size"},
    {"{struct.unpack('s','abc')}", "-ERR user_script:1: unfinished string in data"},
    {"{struct.unpack('I4','abc')}",
     "-ERR user_script:1: bad argument #2 to 'unpack' (data string too short)"},
    {"{struct.unpack('b','abc',3)}", "*2\r\n:99\r\n:4\r\n"},
    {"{struct.unpack('b','abc',4)}",
     "-ERR user_script:1: bad argument #2 to 'unpack' (data string too short)"},
    {"{struct.unpack('b','abc',5)}",
     "-ERR user_script:1: bad argument #2 to 'unpack' (data string too short)"},
    {"{struct.unpack('b','abc',0)}",
     "-ERR user_script:1: bad argument #3 to 'unpack' (offset must be 1 or greater)"},
    {"{struct.unpack('b','abc',-1)}",
     "-ERR user_script:1: bad argument #2 to 'unpack' (data string too short)"},
    {"{struct.unpack('','abc')}", "*1\r\n:1\r\n"},
    {"{struct.unpack('f',struct.pack('f',2))}", "*2\r\n:2\r\n:5\r\n"},
    {"{struct.unpack('>d',struct.pack('>d',-2))}", "*2\r\n:-2\r\n:9\r\n"},
    {"{struct.unpack('>l',struct.pack('>l',-5))}", "*2\r\n:-5\r\n:9\r\n"},
    {"{struct.unpack('>L',struct.pack('>L',5))}", "*2\r\n:5\r\n:9\r\n"},
    {"{struct.unpack('!4bi',struct.pack('!4bi',1,2))}", "*3\r\n:1\r\n:2\r\n:9\r\n"},
    {"{struct.unpack('I3','\\1\\2\\3')}", "*2\r\n:197121\r\n:4\r\n"},
    {"{struct.unpack('i3','\\255\\255\\255')}", "*2\r\n:-1\r\n:4\r\n"},
    {"{struct.unpack('xb','\\1\\2')}", "*2\r\n:2\r\n:3\r\n"},
    {"struct.size('bhi')", ":7\r\n"},
    {"struct.size('!bhi')", ":8\r\n"},
    {"struct.size('!8bdh')", ":18\r\n"},
    {"struct.size('s')",
     "-ERR user_script:1: bad argument #1 to 'size' (option 's' has no fixed size)"},
    {"struct.size('c0')",
     "-ERR user_script:1: bad argument #1 to 'size' (option 'c0' has no fixed size)"},
    {"struct.size('c10')", ":10\r\n"},
    {"struct.size('x>I8')", ":9\r\n"},
    {"struct.size('y')", ":0\r\n"},
    {"struct.size('I99999999999999')", "-ERR user_script:1: integral size overflow"},
    {"bit.band(255,15)", ":15\r\n"},
    {"bit.tohex(255)", "$8\r\n000000ff\r\n"},
    {"bit.tohex(-1,4)", "$4\r\nffff\r\n"},
    {"bit.bxor(1,3)", ":2\r\n"},
    {"bit.lshift(1,31)", ":-2147483648\r\n"},
    {"bit.rshift(-1,28)", ":15\r\n"},
    {"bit.bnot(0)", ":-1\r\n"},
    {"bit.tobit(2^32+5)", ":5\r\n"},
    {"bit.bswap(1)", ":16777216\r\n"},
    {"bit.rol(1,1)", ":2\r\n"},
    {"bit.band('x')",
     "-ERR user_script:1: bad argument #1 to 'band' (number expected, got string)"},
    {"bit.band()", "-ERR user_script:1: bad argument #1 to 'band' (number expected, got no value)"},
    {"{err='a b'}", "-a b\r\n"},
    {"cjson.decode(cjson.encode({a={1,2,{b='x'}},c=1.25})).a[3].b", "$1\r\nx\r\n"},
};

static void expressions_have_the_values_that_redis_gives(void **state)
{
    for (size_t i = 0; i < sizeof recorded / sizeof recorded[0]; i++) {
        const char *answer = evaluate(*state, recorded[i].expression);
        if (recorded[i].answer[0] == '-') {
            assert_memory_equal(answer, recorded[i].answer, strlen(recorded[i].answer));
        } else {
            assert_string_equal(answer, recorded[i].answer);
        }
    }
}

static void numbers_get_their_shortest_form(void **state)
{
    static const struct {
        const char *expression;
        const char *bytes;
        size_t size;
    } cases[] = {
        {"0", "\x00", 1},
        {"65536", "\xce\x00\x01\x00\x00", 5},
        {"4294967296", "\xcf\x00\x00\x00\x01\x00\x00\x00\x00", 9},
        {"-2147483648", "\xd2\x80\x00\x00\x00", 5},
        {"-2147483649", "\xd3\xff\xff\xff\xff\x7f\xff\xff\xff", 9},
        {"1.5", "\xca\x3f\xc0\x00\x00", 5},
        {"0.1", "\xcb\x3f\xb9\x99\x99\x99\x99\x99\x9a", 9},
        {"2^63", "\xca\x5f\x00\x00\x00", 5},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char expression[64];
        (void)snprintf(expression, sizeof expression, "cmsgpack.pack(%s)", cases[i].expression);
        const char *answer = evaluate(*state, expression);
        assert_memory_equal(strchr(answer, '\n') + 1, cases[i].bytes, cases[i].size);
    }
}

/* The libraries would take more memory than a script may have, or lose it. */
static void large_values_end_the_script(void **state)
{
    static const char *const expressions[] = {
        "(function() local t = {} for i = 1, 30 do t = {t, t} end return cjson.encode(t) end)()",
        "(function() local s = ('\\1'):rep(4000000) return cjson.encode({s, s, s, s}) end)()",
        "cjson.decode('[' .. ('{},'):rep(1000000) .. '1]')",
        "(function() local s = ('x'):rep(4000000) local t = {} for i = 1, 100 do t[i] = s end"
        " return cmsgpack.pack(t) end)()",
        "struct.pack(('c0'):rep(100), unpack((function() local s = ('x'):rep(4000000) local t = {}"
        " for i = 1, 100 do t[i] = s end return t end)()))",
        "cmsgpack.unpack(('\\145'):rep(1000000))",
    };
    for (size_t i = 0; i < sizeof expressions / sizeof expressions[0]; i++) {
        assert_int_equal(evaluate(*state, expressions[i])[0], '-');
    }
    assert_string_equal(evaluate(*state, "cjson.encode({('x'):rep(10)})"),
                        "$14\r\n[\"xxxxxxxxxx\"]\r\n");
}

static void scripts_can_list_the_read_only_libraries(void **state)
{
    static const char *const conditions[] = {
        "rawget(_G, 'cjson') == cjson",
        "next(math) ~= nil",
        "(function() for name in pairs(os) do return name == 'clock' end end)()",
        "not pcall(function() select(2, pairs(os)).clock = 1 end)",
        "getmetatable('').__index == string",
    };
    for (size_t i = 0; i < sizeof conditions / sizeof conditions[0]; i++) {
        assert_string_equal(evaluate(*state, conditions[i]), ":1\r\n");
    }
}

static void a_script_leaves_no_setting_behind(void **state)
{
    assert_non_null(strstr(evaluate(*state, "cjson.encode_max_depth(1)"), "in each script"));
    assert_string_equal(evaluate(*state, "cjson.encode_max_depth(1) or redis.call('ping')"),
                        ":1\r\n");
    assert_string_equal(evaluate(*state, "cjson.encode_max_depth(1) + cjson.encode(1)"), ":2\r\n");
    (void)evaluate(*state, "cjson.encode_keep_buffer(false)");
    assert_string_equal(evaluate(*state, "cjson.encode_max_depth()"), ":1000\r\n");
    assert_string_equal(evaluate(*state, "cjson.encode_keep_buffer()"), ":1\r\n");
}

/* Each run reports the state that it finds, and then changes all that a script can reach. The
 * larger ones also rehash Lua's table of strings and collect garbage. */
static void a_run_leaves_nothing_for_the_next_one(void **state)
{
    static const char format[] =
        "(function() local function name() return 'constant' end"
        " local found = table.concat({name(), ('a'):upper(), #redis, #KEYS,"
        "   cjson.encode_max_depth()}, ' ')"
        " local kept = {} for i = 1, %d do kept[i %% 1000] = 'text ' .. i end"
        " pcall(function() getmetatable('').__index.upper = nil end)"
        " pcall(function() getmetatable('').__index = nil end)"
        " table.insert(redis, 1) KEYS[1] = 'key' cjson.encode_max_depth(1)"
        " return found end)()";
    static const int counts[] = {0, 0, 600, 600, 5000, 0, 5000, 50000, 50000, 600, 0};
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++) {
        char expression[sizeof format + 16];
        (void)snprintf(expression, sizeof expression, format, counts[i]);
        assert_string_equal(evaluate(*state, expression), "$19\r\nconstant A 0 0 1000\r\n");
    }
}

static void errors_of_cached_scripts_name_the_variable_and_the_line(void **state)
{
    for (int i = 0; i < 2; i++) {
        const char *answer = evaluate(
            *state, "(function() local job\nreturn (function()\nreturn job.id end)() end)()");
        assert_non_null(strstr(answer, "user_script:3: attempt to index upvalue 'job'"));
    }
}

/* The bytecode has the name once for each of the nested functions. */
static void a_script_with_huge_bytecode_runs(void **state)
{
    enum { NAME_SIZE = 100 * 1000, DEPTH = 40 };
    struct buf program = {0};
    buf_print(&program, "local v%0*d = 7 ", NAME_SIZE, 0);
    for (int i = 0; i < DEPTH; i++) {
        buf_print(&program, "return (function() ");
    }
    buf_print(&program, "return v%0*d", NAME_SIZE, 0);
    for (int i = 0; i < DEPTH; i++) {
        buf_print(&program, " end)()");
    }
    assert_string_equal(run(*state, buf_slice(&program)), ":7\r\n");
    assert_string_equal(run(*state, buf_slice(&program)), ":7\r\n");
    buf_done(&program);
}

static void numbers_convert_as_in_the_c_library(void **state)
{
    static const char *const cases[][2] = {
        {"redis.call('echo', 1798575833805509)", "1798575833805509"},
        {"redis.call('echo', -2^53)", "-9007199254740992"},
        {"redis.call('echo', 1e17)", "1e+17"},
        {"redis.call('echo', -1 * tonumber('0'))", "-0"},
        {"redis.call('echo', 0.1)", "0.10000000000000001"},
        {"redis.call('echo', -1/0)", "-inf"},
        {"redis.call('echo', '010' + 0)", "10"},
        {"redis.call('echo', '0x10' + ' 1 ')", "17"},
        {"redis.call('echo', '9007199254740993' + 0)", "9007199254740992"},
        {"redis.call('echo', '9007199254740995' + 0)", "9007199254740996"},
        {"redis.call('echo', '18446744073709551615' + 0)", "1.8446744073709552e+19"},
        {"redis.call('echo', '184467440737095516150' + 0)", "1.8446744073709552e+20"},
        {"tostring(tonumber(''))", "nil"},
        {"redis.call('mset', 1, -2.5e-300, 'a', 30) and table.concat(redis.call('mget', 1, 'a'))",
         "-2.5e-30030"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char answer[64];
        (void)snprintf(answer, sizeof answer, "$%zu\r\n%s\r\n", strlen(cases[i][1]), cases[i][1]);
        assert_string_equal(evaluate(*state, cases[i][0]), answer);
    }
}

static void libraries_can_be_reached_by_computed_names(void **state)
{
    static const char *const reads[] = {
        "_G['ma' .. 'th'].floor(7.5)",
        "loadstring('return cj' .. 'son.decode(7)')()",
        "_G['\\98it'].bor(3, 4)",
        ("(function() local n = 0 for _, name in ipairs{'elbat', 'htam', 'so', 'tib', 'nosjc',"
         " 'tcurts', 'kcapgsmc'} do n = n + (_G[name:reverse()] and 1) end return n end)()"),
    };
    for (size_t i = 0; i < sizeof reads / sizeof reads[0]; i++) {
        assert_string_equal(evaluate(*state, reads[i]), ":7\r\n");
    }
}

static void library_tables_are_read_only(void **state)
{
    static const char *const changes[] = {
        "loadstring('cjson.x = 1')()",
        "loadstring('string.rep = nil')()",
        "rawset(_G, 'a', 1)",
        "setmetatable(redis, {})",
        "(function() x = 1 end)()",
        "rawset(getmetatable(_G), '__newindex', nil)",
        "loadstring('getmetatable(_G).__index = {}')()",
        "loadstring('getmetatable(redis).__newindex = nil')()",
    };
    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        const char *answer = evaluate(*state, changes[i]);
        assert_non_null(strstr(answer, "Attempt to modify a readonly table"));
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(expressions_have_the_values_that_redis_gives),
        TEST(numbers_get_their_shortest_form),
        TEST(large_values_end_the_script),
        TEST(scripts_can_list_the_read_only_libraries),
        TEST(a_script_leaves_no_setting_behind),
        TEST(a_run_leaves_nothing_for_the_next_one),
        TEST(errors_of_cached_scripts_name_the_variable_and_the_line),
        TEST(a_script_with_huge_bytecode_runs),
        TEST(numbers_convert_as_in_the_c_library),
        TEST(libraries_can_be_reached_by_computed_names),
        TEST(library_tables_are_read_only),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
