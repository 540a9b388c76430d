/* Redis's scripts on a store without servers: their replies, changes and limits. */
#include "../../redis/state/all_rows.h"
#include "../../store/kv_driver.h"
#include "scripts/state/script.h"
#include "scripts/state/script_cache.h"

#include <math.h>
#include <stdio.h>
#include <time.h>

struct world {
    struct driver driver;
    struct script_state state; /* shared by the scripts of one batch */
    bool in_round;
    bool is_upgraded; /* to LEVEL_WORK */
    struct lua_interpreter interpreter;
    struct buf changes; /* the commands that the scripts log, each with its size */
    struct buf answer;
};

static int begin(void **state)
{
    struct world *world = memory_new(1, sizeof *world);
    world->driver = driver_new(10, 10);
    world->interpreter.steps_max = 500 * 1000;
    *state = world;
    return 0;
}

static int end(void **state)
{
    struct world *world = *state;
    driver_done(&world->driver);
    lua_interpreter_done(&world->interpreter);
    buf_done(&world->changes);
    buf_done(&world->answer);
    free(world);
    return 0;
}

static void begin_round(struct world *world)
{
    script_state_begin(&world->state, all_rows(), world->driver.kv, world->driver.time_ms);
    buf_clear(&world->changes);
    world->in_round = true;
    world->state.time.limit_ms = 50;
    if (world->is_upgraded) {
        world->state.level = LEVEL_WORK;
        kv_fork_limit(world->state.kv,
                      &(struct entry_budget){.weight_max = UINT32_MAX, .work_max = UINT32_MAX});
    }
}

static void end_round(struct world *world)
{
    struct reader reader = reader_of(buf_slice(&world->changes));
    while (reader.left > 0) {
        const struct reply reply = apply_bytes(&world->driver, reader_sized(&reader));
        assert_int_equal(reply.status, 0);
    }
    script_state_done(&world->state);
    world->in_round = false;
}

static void run(struct world *world, struct slice request_bytes)
{
    struct buf entries = {0};
    assert_true(script_is_request(request_bytes));
    assert_int_equal(script_request_check(request_bytes), 0);
    if (script_run(&world->interpreter, &world->state, request_bytes, 1, &world->answer,
                   &entries)) {
        buf_append_slice(&world->changes, buf_slice(&entries));
    }
    buf_done(&entries);
}

/* `words`: the number of keys, the keys, and the arguments, with blanks between them. */
static const char *eval_accepted(struct world *world, struct slice program, const char *words)
{
    struct slice split[16];
    size_t count = 0;
    for (const char *at = words; at != NULL; at = strchr(at, ' ')) {
        at += at != words;
        split[count++] = slice_of(at, strcspn(at, " "));
    }
    const struct resp_writer writer = {.out = &world->answer, .version = 2};
    struct buf request = {0};
    buf_clear(&world->answer);
    if (script_translate(program, split, count, &(struct script_caller){0}, &writer, &request)) {
        const bool alone = !world->in_round;
        if (alone) {
            begin_round(world);
        }
        run(world, buf_slice(&request));
        if (alone) {
            end_round(world);
        }
    }
    buf_done(&request);
    buf_put_u8(&world->answer, 0);
    return (const char *)world->answer.data;
}

static const char *eval_with(struct world *world, struct slice program, const char *words)
{
    const struct resp_writer writer = {.out = &world->answer, .version = 2};
    buf_clear(&world->answer);
    if (script_check(&world->interpreter, program, &writer)) {
        return eval_accepted(world, program, words);
    }
    buf_put_u8(&world->answer, 0);
    return (const char *)world->answer.data;
}

static const char *eval(struct world *world, const char *program, const char *words)
{
    return eval_with(world, text(program), words);
}

static uint64_t entries(const struct world *world)
{
    return kv_applied_index(world->driver.kv);
}

/* ---- replies and changes ---- */

static void lua_values_become_the_replies_of_redis(void **state)
{
    static const struct {
        const char *program;
        const char *answer;
    } cases[] = {
        {"return 7", ":7\r\n"},
        {"return 2.9", ":2\r\n"},
        {"return -0/0", ":-9223372036854775808\r\n"},
        {"return 'text'", "$4\r\ntext\r\n"},
        {"return true", ":1\r\n"},
        {"return false", "$-1\r\n"},
        {"return {1, {'a'}, nil, 4}", "*2\r\n:1\r\n*1\r\n$1\r\na\r\n"},
        {"return {ok='fine\\n+2'}", "+fine +2\r\n"},
        {"return redis.error_reply('MINE it is')", "-MINE it is\r\n"},
        {"return redis.error_reply('mine')", "-ERR mine\r\n"},
        {"return redis.error_reply('-mine')", "-ERR mine\r\n"},
        {"return redis.error_reply('MINE it is\\r\\n').err", "$10\r\nMINE it is\r\n"},
        {"return {err='MINE\\r\\nit is\\r\\n'}", "-MINE  it is\r\n"},
        {"return redis.sha1hex('')", "$40\r\nda39a3ee5e6b4b0d3255bfef95601890afd80709\r\n"},
        {"return {#KEYS, #ARGV, KEYS[1], ARGV[2]}", "*4\r\n:1\r\n:2\r\n$1\r\nk\r\n$1\r\nb\r\n"},
        {"return {redis.call('set', 'k', 1.5), redis.call('get', 'k')}",
         "*2\r\n+OK\r\n$3\r\n1.5\r\n"},
        {"return type(redis.call('get', 'nosuch'))", "$7\r\nboolean\r\n"},
        {"return redis.pcall('incrby', 'k', 'x').err",
         "$43\r\nERR value is not an integer or out of range\r\n"},
        {"#!lua flags=no-writes\nreturn redis.pcall('set', 'k', 1)",
         "-ERR Write commands are not allowed from read-only scripts.\r\n"},
        {"return redis.call('time')[2] ~= nil", ":1\r\n"},
        {"return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}",
         "*2\r\n$6\r\n7.0.15\r\n:458767\r\n"},
        {"return {server == redis, server.call('echo', server.SERVER_NAME), server.VALKEY_VERSION,"
         " redis.VALKEY_VERSION_NUM}",
         "*4\r\n:1\r\n$6\r\nvalkey\r\n$5\r\n7.2.5\r\n:459269\r\n"},
        {"local before = os.clock() for i = 1, 10000 do end return os.clock() > before", ":1\r\n"},
        {"return {('abc'):rep(3), ('abc'):rep(-1), string.rep(12, 2)}",
         "*3\r\n$9\r\nabcabcabc\r\n$0\r\n\r\n$4\r\n1212\r\n"},
        {"return setmetatable({}, {__index = function() while true do end end})", "*0\r\n"},
        {"return {pcall(error, {code = 5})}", "*2\r\n$-1\r\n*0\r\n"},
        {"return {{double=1.5}, {map={a={double=2}}}, {set={b=true}}}",
         "*3\r\n$3\r\n1.5\r\n*2\r\n$1\r\na\r\n$1\r\n2\r\n*1\r\n$1\r\nb\r\n"},
        {"redis.setresp(3) return {redis.call('get', 'nosuch') == nil, false}",
         "*2\r\n:1\r\n:0\r\n"},
        {"redis.call('zadd', 'z', 1.5, 'm') redis.setresp(3)"
         "return redis.call('zscore', 'z', 'm').double == 1.5",
         ":1\r\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_string_equal(eval(*state, cases[i].program, "1 k a b"), cases[i].answer);
    }
}

/* Stands in for INFO, and replies with every kind of value that a command can write. */
static void put_every_kind(void *context, const struct resp_request *request,
                           const struct resp_writer *writer)
{
    (void)context;
    (void)request;
    resp_array(writer, 16);
    resp_status(writer, "fine");
    resp_error(writer, "ERR bad");
    resp_integer(writer, -7);
    resp_bulk_string(writer, "a");
    resp_null(writer);
    resp_null_array(writer);
    resp_boolean(writer, true);
    resp_boolean(writer, false);
    resp_double(writer, -INFINITY);
    resp_double(writer, NAN);
    resp_coordinate(writer, 1.5);
    resp_big_number(writer, text("123"));
    resp_verbatim(writer, text(""));
    resp_map(writer, 1);
    resp_field_integer(writer, "k", 1);
    resp_set(writer, 1);
    resp_bulk_string(writer, "m");
    resp_push(writer, 1);
    resp_bulk_string(writer, "p");
}

static void scripts_read_every_kind_of_reply(void **state)
{
    static const char program[] = "local function show(value) "
                                  "  if type(value) ~= 'table' then return tostring(value) end "
                                  "  local fields = {} "
                                  "  for name, field in pairs(value) do "
                                  "    if name ~= 'ignore_error_stats_update' then "
                                  "      fields[#fields + 1] = name .. '=' .. show(field) end end "
                                  "  table.sort(fields) "
                                  "  return '{' .. table.concat(fields, ',') .. '}' end "
                                  "redis.setresp(tonumber(ARGV[1])) "
                                  "local reply, shown = redis.call('info'), '' "
                                  "for i = 1, 16 do shown = shown .. show(reply[i]) .. ' ' end "
                                  "return {ok = shown}";
    struct world *world = *state;
    begin_round(world);
    world->state.services.info = put_every_kind;
    assert_string_equal(eval(world, program, "0 2"),
                        "+{ok=fine} {err=ERR bad} -7 a false false 1 0 -inf nan 1.5 123  "
                        "{1=k,2=1} {1=m} {1=p} \r\n");
    assert_string_equal(eval(world, program, "0 3"),
                        "+{ok=fine} {err=ERR bad} -7 a nil nil true false {double=-inf} "
                        "{double=nan} {double=1.5} {big_number=123} "
                        "{verbatim_string={format=txt,string=}} {map={k=1}} {set={m=true}} "
                        "{1=p} \r\n");
    end_round(world);
}

static void wrong_headers_are_refused(void **state)
{
    static const char *const cases[][2] = {
        {"#!lua flags=no-write\nreturn 1", "-ERR Unexpected flag in script shebang: no-write\r\n"},
        {"#!lua flags=no-writes,\nreturn 1", "-ERR Unexpected flag in script shebang: \r\n"},
        {"#!js\nreturn 1", "-ERR Unexpected engine in script shebang: #!js\r\n"},
        {"#!lua name=x\nreturn 1", "-ERR Unknown lua shebang option: name=x\r\n"},
        {"#!lua", "-ERR Invalid script shebang\r\n"},
        {"#!lua  flags=no-writes,allow-oom flags= \nreturn 2", ":2\r\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_string_equal(eval(*state, cases[i][0], "0"), cases[i][1]);
    }
}

static void commands_about_the_server_can_be_used(void **state)
{
    static const char program[] = "return {redis.call('ping'), redis.call('ping', 'a'),"
                                  " redis.call('echo', 'b'), redis.call('command', 'count') > 100,"
                                  " redis.pcall('client', 'id').err}";
    assert_string_equal(eval(*state, program, "0"),
                        "*5\r\n+PONG\r\n$1\r\na\r\n$1\r\nb\r\n:1\r\n"
                        "$49\r\nERR This Redis command is not allowed from script\r\n");
}

static void errors_name_the_script_and_the_line(void **state)
{
    const char *answer = eval(*state, "\nlocal t\nreturn t.x", "0");
    assert_non_null(strstr(answer, "-ERR user_script:3: attempt to index"));
    assert_non_null(strstr(answer, ", on @user_script:3.\r\n"));
    answer = eval(*state, "return redis.call('incrby', 'k', 'x')", "0");
    assert_non_null(strstr(answer, "-ERR value is not an integer or out of range script: "));
    answer = eval(*state, "return mistyped", "0");
    assert_non_null(strstr(answer, "nonexistent global variable 'mistyped'"));
    answer = eval(*state, "return (", "0");
    assert_non_null(strstr(answer, "-ERR Error compiling script"));
}

static void the_changes_of_a_script_are_one_entry(void **state)
{
    struct world *world = *state;
    (void)put(&world->driver, "a", "1");
    uint64_t before = entries(world);
    assert_string_equal(eval(world,
                             "redis.call('incr', KEYS[1]) redis.call('incr', KEYS[1])"
                             "redis.call('set', KEYS[2], 'new') redis.call('get', KEYS[3])"
                             "return redis.call('get', KEYS[1])",
                             "3 a b c"),
                        "$1\r\n3\r\n");
    assert_int_equal(entries(world), before + 1);
    assert_text(get(&world->driver, "a").data, "3");
    assert_text(get(&world->driver, "b").data, "new");
}

static void a_script_without_changes_logs_no_command(void **state)
{
    struct world *world = *state;
    (void)put(&world->driver, "a", "1");
    uint64_t before = entries(world);
    (void)eval(world, "return redis.call('get', KEYS[1])", "1 a");
    (void)eval(world, "return redis.call('set', KEYS[1], 1, 'xx')", "1 nosuch");
    (void)eval(world, "return 1", "0");
    assert_int_equal(entries(world), before);
}

static void large_effects_are_several_entries_that_are_applied_as_one(void **state)
{
    struct world *world = *state;
    begin_round(world);
    /* The replies that GETEX returns do not fit one batch. */
    assert_string_equal(eval(world,
                             "redis.call('incr', 'a') redis.call('setrange', 'b', 150000, 'x')"
                             " for i = 1, 22 do redis.call('getex', 'b', 'px', i) end"
                             " return redis.call('incr', 'a')",
                             "0"),
                        ":2\r\n");
    assert_string_equal(eval(world, "return redis.call('incr', 'a')", "0"), ":3\r\n");
    end_round(world);
    assert_int_equal(entries(world), 3);
    assert_text(get(&world->driver, "a").data, "3");
    assert_int_equal(get(&world->driver, "b").revision, 2);
}

static void scripts_of_one_batch_see_earlier_changes(void **state)
{
    struct world *world = *state;
    (void)put(&world->driver, "gone", "1");
    uint64_t before = entries(world);
    begin_round(world);
    assert_string_equal(eval(world, "return redis.call('incr', 'a')", "0"), ":1\r\n");
    assert_string_equal(eval(world, "return redis.call('incr', 'a')", "0"), ":2\r\n");
    assert_string_equal(eval(world, "return redis.call('get', 'a')", "0"), "$1\r\n2\r\n");
    assert_string_equal(eval(world, "return redis.call('del', 'gone')", "0"), ":1\r\n");
    assert_string_equal(eval(world, "return redis.call('del', 'gone', 'a')", "0"), ":1\r\n");
    assert_int_equal(entries(world), before);
    end_round(world);
    assert_int_equal(entries(world), before + 4);
    assert_int_equal(kv_key_count(world->driver.kv), 0);
}

static void scripts_can_use_keys_that_they_compute(void **state)
{
    struct world *world = *state;
    (void)put(&world->driver, "a", "b");
    (void)put(&world->driver, "b", "end");
    assert_string_equal(eval(world, "return redis.call('get', redis.call('get', KEYS[1]))", "1 a"),
                        "$3\r\nend\r\n");
}

static void changes_before_an_error_remain(void **state)
{
    struct world *world = *state;
    const char *answer = eval(world, "redis.call('set', KEYS[1], 1) error('late')", "1 a");
    assert_non_null(strstr(answer, "late"));
    assert_text(get(&world->driver, "a").data, "1");
}

static void keys_keep_their_expiry(void **state)
{
    struct world *world = *state;
    assert_string_equal(eval(world, "return redis.call('set', KEYS[1], 1, 'px', 500)", "1 a"),
                        "+OK\r\n");
    assert_string_equal(eval(world, "redis.call('incr', 'a') return redis.call('pttl', 'a')", "0"),
                        ":500\r\n");
    world->driver.time_ms += 499;
    assert_string_equal(eval(world, "return redis.call('incr', 'a')", "0"), ":3\r\n");
    world->driver.time_ms += 1;
    assert_string_equal(eval(world, "return redis.call('incr', 'a')", "0"), ":1\r\n");
    assert_string_equal(eval(world, "return redis.call('pttl', 'a')", "0"), ":-1\r\n");
}

/* Client libraries acquire this lock by SET NX PX. */
static void only_the_holder_can_release_a_lock(void **state)
{
    struct world *world = *state;
    static const char unlock[] = "if redis.call('get', KEYS[1]) == ARGV[1] then"
                                 "  return redis.call('del', KEYS[1]) end return 0";
    (void)put(&world->driver, "lock", "me");
    assert_string_equal(eval(world, unlock, "1 lock other"), ":0\r\n");
    assert_string_equal(eval(world, unlock, "1 lock me"), ":1\r\n");
    assert_string_equal(eval(world, unlock, "1 lock me"), ":0\r\n");
}

/* ---- transactions ---- */

static void put_script(struct world *world, const char *program, struct buf *commands)
{
    const struct slice words[] = {text("0")};
    const struct resp_writer writer = {.out = &world->answer, .version = 2};
    struct buf bytes = {0};
    assert_true(
        script_translate(text(program), words, 1, &(struct script_caller){0}, &writer, &bytes));
    buf_put_sized(commands, buf_slice(&bytes));
    buf_done(&bytes);
}

static void put_guard(const char *key, uint64_t revision, int64_t skips, struct buf *commands)
{
    const struct command guard = {
        .operation = OPERATION_GUARD,
        .key = text(key),
        .has_expected = true,
        .expected_revision = revision,
        .number = skips,
    };
    command_encode_into_batch(&guard, commands);
}

static void put_add(const char *key, struct buf *commands)
{
    const struct command add = {.operation = OPERATION_ADD, .key = text(key), .number = 1};
    command_encode_into_batch(&add, commands);
}

/* Runs a transaction with these commands. Each reply is one letter: . for success, c for a
 * condition that does not hold, w for too much work, r for a command beside a stopped script. */
static const char *transact_as(struct world *world, struct buf *commands, bool is_pipeline)
{
    static char said[16];
    size_t count = 0;
    struct buf request = {0};
    buf_put_u8(&request, is_pipeline ? SCRIPT_PIPELINE : SCRIPT_TRANSACTION);
    buf_append_slice(&request, buf_slice(commands));
    buf_clear(&world->answer);
    run(world, buf_slice(&request));
    struct reader replies = reader_of(buf_slice(&world->answer));
    while (replies.left > 0) {
        struct reply reply;
        assert_int_equal(reply_decode(reader_sized(&replies), &reply), 0);
        said[count++] = reply.status == 0                      ? '.'
                        : reply.status == KV_ERR_CONDITION     ? 'c'
                        : reply.status == KV_ERR_TOO_MUCH_WORK ? 'w'
                        : reply.status == KV_ERR_REFUSED       ? 'r'
                                                               : '?';
    }
    said[count] = 0;
    buf_done(&request);
    buf_clear(commands);
    return said;
}

static const char *transact(struct world *world, struct buf *commands)
{
    return transact_as(world, commands, false);
}

/* The client sends the others again, with the stopped script as the first. */
static void a_stopped_script_of_a_pipeline_does_not_harm_others(void **state)
{
    static const char add[] = "return redis.call('incr', 'a')";
    static const char endless[] = "redis.call('incr', 'a') while true do end";
    struct world *world = *state;
    struct buf commands = {0};
    begin_round(world);
    put_script(world, add, &commands);
    put_script(world, add, &commands);
    put_script(world, endless, &commands);
    put_script(world, add, &commands);
    assert_string_equal(transact_as(world, &commands, true), "..");
    assert_true(world->state.is_spent);
    end_round(world);
    assert_text(get(&world->driver, "a").data, "2");
    begin_round(world);
    put_script(world, endless, &commands);
    put_script(world, add, &commands);
    assert_string_equal(transact_as(world, &commands, true), ".");
    assert_non_null(memmem(world->answer.data, world->answer.size, "was stopped", 11));
    end_round(world);
    assert_text(get(&world->driver, "a").data, "2");
    buf_done(&commands);
}

static void commands_and_scripts_of_a_transaction_see_each_other(void **state)
{
    struct world *world = *state;
    struct buf commands = {0};
    const uint64_t revision = put(&world->driver, "a", "1").revision;
    const uint64_t before = entries(world);
    begin_round(world);
    put_guard("a", revision, 5, &commands);
    put_add("a", &commands);
    put_script(world, "return redis.call('incr', 'a')", &commands);
    put_add("a", &commands);
    /* A guard as in MSETNX: the key exists by now, so the following commands are skipped. */
    put_guard("a", 0, 1, &commands);
    put_add("b", &commands);
    assert_string_equal(transact(world, &commands), "....cc");
    end_round(world);
    assert_int_equal(entries(world), before + 1);
    assert_text(get(&world->driver, "a").data, "4");
    assert_int_equal(get(&world->driver, "b").status, KV_ERR_NOT_FOUND);
    buf_done(&commands);
}

/* The script state has other revisions than the store, from which the client has read them. */
static void a_transaction_fails_if_a_watched_key_has_changed(void **state)
{
    struct world *world = *state;
    struct buf commands = {0};
    const uint64_t first = put(&world->driver, "a", "1").revision;
    const uint64_t second = put(&world->driver, "a", "2").revision;
    begin_round(world);
    put_guard("a", first, 2, &commands);
    put_script(world, "return redis.call('incr', 'a')", &commands);
    put_add("a", &commands);
    assert_string_equal(transact(world, &commands), "ccc");
    put_guard("a", second, 2, &commands);
    put_guard("b", 0, 1, &commands);
    put_script(world, "return redis.call('incr', 'a')", &commands);
    assert_string_equal(transact(world, &commands), "...");
    /* An earlier script has changed the key, though its entry is not in the log yet. */
    put_guard("a", second, 1, &commands);
    put_script(world, "return redis.call('incr', 'a')", &commands);
    assert_string_equal(transact(world, &commands), "cc");
    end_round(world);
    assert_text(get(&world->driver, "a").data, "3");
    buf_done(&commands);
}

static void a_transaction_beyond_the_step_limit_changes_nothing(void **state)
{
    struct world *world = *state;
    struct buf commands = {0};
    begin_round(world);
    put_guard("a", 0, 2, &commands);
    put_add("a", &commands);
    put_script(world, "while true do end", &commands);
    assert_string_equal(transact(world, &commands), ".r."); /* The script's reply says why. */
    end_round(world);
    assert_int_equal(get(&world->driver, "a").status, KV_ERR_NOT_FOUND);
    buf_done(&commands);
}

/* Appends a pipeline that calls the program three times, and has its text once. */
static void put_sharing_pipeline(const char *program, struct buf *request)
{
    static const char *const keys[] = {"a", "longer", "b"};
    size_t offset = 0;
    buf_put_u8(request, SCRIPT_PIPELINE);
    for (size_t i = 0; i < 3; i++) {
        const struct slice words[] = {text("1"), text(keys[i])};
        const struct resp_writer writer = {.version = 2};
        struct buf call = {0};
        assert_true(
            script_translate(text(""), words, 2, &(struct script_caller){0}, &writer, &call));
        const size_t at = request->size;
        buf_put_u32(request, 0);
        if (i == 0) {
            offset = script_put_with_text(buf_slice(&call), text(program), request);
        } else {
            script_put_sharing(buf_slice(&call), offset, strlen(program), request);
        }
        put_u32(request->data + at, (uint32_t)(request->size - at - sizeof(uint32_t)));
        buf_done(&call);
    }
}

static void scripts_that_share_a_text_keep_their_own_arguments(void **state)
{
    struct world *world = *state;
    struct buf request = {0};
    put_sharing_pipeline("return redis.call('incrby', KEYS[1], #KEYS[1])", &request);
    begin_round(world);
    run(world, buf_slice(&request));
    end_round(world);
    assert_string_equal(eval(world, "return redis.call('mget', 'a', 'longer', 'b')", "0"),
                        "*3\r\n$1\r\n1\r\n$1\r\n6\r\n$1\r\n1\r\n");
    buf_done(&request);
}

static void a_shared_text_must_be_within_the_request(void **state)
{
    (void)state;
    struct buf request = {0};
    put_sharing_pipeline("return 1", &request);
    struct script_parts parts = script_parts_of(buf_slice(&request));
    struct slice last = {0};
    for (struct slice part; script_parts_next(&parts, &part);) {
        last = part;
    }
    assert_int_equal(script_request_check(last), KV_ERR_MALFORMED);
    const size_t size_at = request.size - strlen("b") - 2 * sizeof(uint32_t);
    put_u32(request.data + size_at, (uint32_t)request.size);
    assert_int_equal(script_request_check(buf_slice(&request)), KV_ERR_MALFORMED);
    buf_done(&request);
}

static void incomplete_transactions_are_malformed(void **state)
{
    struct buf commands = {0};
    struct buf request = {0};
    put_add("key", &commands);
    put_script(*state, "return 1", &commands);
    buf_put_u8(&request, SCRIPT_TRANSACTION);
    buf_append_slice(&request, buf_slice(&commands));
    assert_int_equal(script_request_check(buf_slice(&request)), 0);
    const size_t first = request.size - strlen("return 1") - 16; /* after the first command */
    for (size_t size = 1; size < request.size; size++) {
        const int err = script_request_check(slice_of(request.data, size));
        assert_int_equal(err, size == first ? 0 : KV_ERR_MALFORMED);
    }
    request.data[first + 4] = SCRIPT_TRANSACTION; /* nested transactions are malformed */
    assert_int_equal(script_request_check(buf_slice(&request)), KV_ERR_MALFORMED);
    buf_done(&request);
    buf_done(&commands);
}

/* ---- limits ---- */

static void an_endless_script_is_stopped_and_changes_nothing(void **state)
{
    static const char *const programs[] = {
        "while true do end",
        "while true do pcall(function() while true do end end) end",
        "local function f() return pcall(f) end while true do f() end",
        "local s = 'x' while true do s = s .. s end",
        "local t = {} while true do t[#t + 1] = {} end",
        "while true do redis.call('incr', 'a') end",
        "local t = {} t[1] = t return t",
        "local t = {} for i = 1, 40 do t = {t, t} end return t",
        "return string.rep('x', 700000000)",
        "return setmetatable({}, {__index = function() while true do end end})['x']",
        "local s = ('x'):rep(1000000) for i = 1, 1024 do redis.call('set', i, s) end",
        "local s = ('x'):rep(4000000) while true do redis.sha1hex(s) end",
        "local s = ('x'):rep(4000000) while true do s:find('y.') end",
        "local t = {} while true do table.insert(t, 1, 1) end",
        "table.insert({}, 2^31, 1)",
        "while true do ('x'):rep(1000000) end",
        "local s = (' '):rep(4000000) while true do tonumber(s) end",
        "local t = {} for i = 1, 7900 do t[i] = i % 1000 end"
        " while true do redis.call('exists', unpack(t)) end",
        "local s = ('x'):rep(1000000) local a, b, t = s .. 'a', s .. 'b', {}"
        " for i = 1, 5000 do t[i] = i % 2 == 0 and a or b end table.sort(t)",
        /* A table with few values, whose length is 2^25 for Lua. */
        "local t = {[1] = 1, [2] = 1, [4] = 1, [8] = 1, [16] = 1, [32] = 1, [64] = 1, [128] = 1,"
        "[256] = 1, [512] = 1, [1024] = 1, [2048] = 1, [4096] = 1, [8192] = 1, [16384] = 1,"
        "[32768] = 1, [65536] = 1, [131072] = 1, [262144] = 1, [524288] = 1, [1048576] = 1,"
        "[2097152] = 1, [4194304] = 1, [8388608] = 1, [16777216] = 1, [33554432] = 1}"
        " table.foreachi(t, math.randomseed)",
    };
    struct world *world = *state;
    for (size_t i = 0; i < sizeof programs / sizeof programs[0]; i++) {
        char program[1024];
        (void)snprintf(program, sizeof program, "redis.call('set', 'a', 1) %s", programs[i]);
        const char *answer = eval(world, program, "0");
        assert_non_null(strstr(answer, "its changes were discarded"));
        assert_int_equal(get(&world->driver, "a").status, KV_ERR_NOT_FOUND);
    }
}

static size_t get_limit(void *limit, size_t held, size_t wanted)
{
    (void)held;
    (void)wanted;
    return (uintptr_t)limit;
}

static void limit_memory(struct world *world, uintptr_t mebibytes)
{
    world->interpreter.limit = (struct lua_limit){get_limit, (void *)(mebibytes << 20)};
}

/* Each of them allocates more than a script may hold. */
static void memory_that_a_script_no_longer_uses_does_not_count(void **state)
{
    static const char *const programs[] = {
        "local s = '' for i = 1, 6000 do s = s .. 'item ' .. i .. ',' end",
        "for i = 1, 300 do local s = ('x'):rep(1000000) .. i end",
        "for i = 1, 300 do redis.call('get', 'v' .. i % 5) redis.call('echo', i) end",
        "for i = 1, 2000 do local t = {unpack(KEYS, 1, 1000)} local s = large:sub(i, 100000) end",
        "for i = 1, 100 do cjson.decode(cjson.encode({large:sub(i)})) end",
        "for i = 1, 200 do cmsgpack.unpack(cmsgpack.pack({large, i})) end",
        "for i = 1, 200 do struct.unpack('ic' .. 900000 + i, struct.pack('ic0', i, large)) end",
        "local t = {} for i = 1, 55 do t[i] = large .. i end for i = 1, 200 do t[1] = i .. large "
        "end",
        "local t = {} for i = 1, 20 do t[i] = large .. i end t = nil collectgarbage()"
        " assert(collectgarbage('count') < 4000)",
    };
    struct world *world = *state;
    world->interpreter.steps_max = 50 * 1000 * 1000;
    limit_memory(world, 96);
    (void)eval(world, "for i = 0, 4 do redis.call('set', 'v' .. i, ('x'):rep(1e6) .. i) end", "0");
    for (size_t i = 0; i < sizeof programs / sizeof programs[0]; i++) {
        char program[256];
        (void)snprintf(program, sizeof program, "local large = ('x'):rep(1e6) %s return 1",
                       programs[i]);
        assert_string_equal(eval(world, program, "0"), ":1\r\n");
    }
}

/* Successive runs of a script share its code. Each kind of run is followed by a plain one. */
static void a_run_leaves_the_code_of_its_script_intact(void **state)
{
    static const char *const kinds[] = {"plain", "collect", "garbage", "strings", "compile"};
    struct world *world = *state;
    struct buf program = {0};
    world->interpreter.steps_max = 50 * 1000 * 1000;
    buf_print(&program,
              "local kind, t = ARGV[1], {} if kind == 'collect' then collectgarbage() end "
              "if kind == 'garbage' then for i = 1, 3 do t.x = ('x'):rep(1e6) .. i end end "
              "if kind == 'strings' then for i = 1, 5000 do t.x = 'new' .. i end end "
              "if kind == 'compile' then loadstring('local name1, name2 = 1')() end ");
    for (int i = 0; i < 1000; i++) {
        buf_print(&program, "t.name%d = function() return %d end ", i, i);
    }
    buf_print(&program, "local n = 0 for i = 0, 999 do n = n + t['name' .. i]() end return n");
    for (size_t i = 0; i < 3 * sizeof kinds / sizeof kinds[0]; i++) {
        char words[32];
        (void)snprintf(words, sizeof words, "0 %s", kinds[i % 3 == 1 ? i / 3 : 0]);
        assert_string_equal(eval_accepted(world, buf_slice(&program), words), ":499500\r\n");
    }
    buf_done(&program);
}

static void a_script_that_holds_too_much_is_stopped(void **state)
{
    static const char *const programs[] = {
        "local t = {} for i = 1, 100 do t[i] = ('x'):rep(1e6) .. i end",
        "local t = {} for i = 1, 100 do t[i] = redis.call('echo', ('x'):rep(1e6) .. i) end",
        "local t = {} for i = 1, 100 do pcall(function() t[i] = ('x'):rep(1e6) .. i end) end",
        "local s = ('x'):rep(3e7) s = s .. s .. s .. s .. s",
    };
    struct world *world = *state;
    world->interpreter.steps_max = 50 * 1000 * 1000;
    for (size_t i = 0; i < sizeof programs / sizeof programs[0]; i++) {
        limit_memory(world, 96);
        assert_non_null(strstr(eval(world, programs[i], "0"), "more than the 96 MiB of memory"));
        limit_memory(world, 1024);
        assert_string_equal(eval(world, programs[i], "0"), "$-1\r\n");
    }
}

/* With Lua's own hash these texts are in one chain, and take a minute. */
static void similar_texts_take_no_longer_than_others(void **state)
{
    static const char program[] = "local x, t = ('x'):rep(500), {}"
                                  " for i = 100001, 150000 do t[x .. i .. 'y'] = i end"
                                  " return t[x .. '123456y']";
    struct world *world = *state;
    world->interpreter.steps_max = 50 * 1000 * 1000;
    const clock_t before = clock();
    assert_string_equal(eval(world, program, "0"), ":123456\r\n");
    assert_in_range(clock() - before, 0, 3 * CLOCKS_PER_SEC);
}

static void replies_may_be_as_large_as_outside_of_scripts(void **state)
{
    static const char fill[] = "local n = redis.call('llen', 'l') for i = 1, 10 do"
                               " redis.call('rpush', 'l', ('x'):rep(1e6) .. n + i) end";
    struct world *world = *state;
    world->interpreter.steps_max = 50 * 1000 * 1000;
    for (int i = 0; i < 7; i++) {
        (void)eval(world, fill, "0");
    }
    assert_memory_equal(eval(world, "return redis.call('lrange', 'l', 0, 59)", "0"), "*60\r\n", 5);
    assert_string_equal(eval(world,
                             "local all, own = redis.call('lrange', 'l', 0, 59), {}"
                             " for i = 1, 50 do own[i] = all[i] .. 'y' end return #own",
                             "0"),
                        ":50\r\n");
    assert_string_equal(eval(world, "return #redis.call('lrange', 'l', 0, -1)", "0"), ":70\r\n");
    /* Released servers that apply a write have no room for such a reply. */
    assert_non_null(strstr(eval(world, "redis.pcall('lpop', 'l', 10) redis.call('del', 'l')", "0"),
                           "too large"));
    world->is_upgraded = true;
    assert_string_equal(eval(world, "return #redis.call('lpop', 'l', 69)", "0"), ":69\r\n");
    assert_string_equal(eval(world, "return redis.call('llen', 'l')", "0"), ":1\r\n");
}

static void a_script_cannot_catch_a_limit(void **state)
{
    static const char *const calls[] = {
        "'get', ('k'):rep(1e5)",
        "'keys', ('k'):rep(1e6)",
        "'sort', 's', 'store', ('k'):rep(1e5)",
        "'srandmember', 's', -2e9",
        "'lcs', 'text', 'text'",
    };
    struct world *world = *state;
    (void)eval(world, "redis.call('sadd', 's', 1) redis.call('setrange', 'text', 1e6, 1)", "0");
    for (size_t i = 0; i < 2 * (sizeof calls / sizeof calls[0]); i++) {
        char program[256];
        (void)snprintf(program, sizeof program,
                       "redis.call('set', 'a', 1) pcall(redis.pcall, %s) return 1", calls[i / 2]);
        world->is_upgraded = i % 2 == 1;
        assert_non_null(strstr(eval(world, program, "0"), "its changes were discarded"));
        assert_int_equal(get(&world->driver, "a").status, KV_ERR_NOT_FOUND);
    }
    /* Redis has this limit too. */
    assert_string_equal(eval(world, "redis.pcall('setrange', 'b', 2^29, 1) return 1", "0"),
                        ":1\r\n");
}

static void large_tables_keep_their_fields_while_they_grow(void **state)
{
    static const char program[] =
        "local t, n = {}, 0 for i = 1, 4e5 do t[-i] = i"
        " if i % 4 == 0 then t[1 - i] = nil end end collectgarbage()"
        " for k, v in pairs(t) do assert(v == -k and t[k] == v) t[k], n = 0, n + 1 end return n";
    struct world *world = *state;
    world->interpreter.steps_max = 0;
    assert_string_equal(eval(world, program, "0"), ":300000\r\n");
}

static unsigned pause_count;

static void count_pause(struct pauser *pauser)
{
    pause_count++;
    pausing.budget = pauser->budget;
}

static unsigned pauses_of(struct world *world, const char *statement)
{
    char program[256];
    struct pauser pauser = {.pause = count_pause, .budget = 100 * 1000, .allocations = INT64_MAX};
    (void)snprintf(
        program, sizeof program,
        "local t, o, s = {}, {}, ('1,'):rep(1e6) for i = 1, 2e4 do t[i], o[i] = -i, {} end %s",
        statement);
    pause_count = 0;
    pause_begin(&pauser);
    assert_string_equal(eval(world, program, "0"), "$-1\r\n");
    pause_end();
    return pause_count;
}

static void library_functions_pause(void **state)
{
    static const char *const statements[] = {
        "table.sort(t)",
        "table.concat(t)",
        "table.insert(t, 1, 0)",
        "table.remove(t, 1)",
        "table.maxn(t)",
        "cjson.encode(t)",
        "cmsgpack.pack(t)",
        "redis.sha1hex(s)",
        "s:upper()",
        "s:rep(3)",
        "collectgarbage()",
        "for i = 1, 9 do o = s < s end",
        "for i = 1, 9 do tonumber(s) end",
        "cjson.encode(('/'):rep(5e4))",
    };
    struct world *world = *state;
    world->interpreter.steps_max = 50 * 1000 * 1000;
    const unsigned of_setup = pauses_of(world, "");
    for (size_t i = 0; i < sizeof statements / sizeof statements[0]; i++) {
        assert_in_range(pauses_of(world, statements[i]), of_setup + 5, UINT32_MAX);
    }
}

/* A processor clock that advances by 10 ms for each call. */
static uint64_t busy_us(void)
{
    static uint64_t taken;
    taken += 10 * 1000;
    return taken;
}

static void a_script_is_stopped_after_its_processor_time(void **state)
{
    struct world *world = *state;
    static const char program[] = "redis.call('set', 'a', 1) for i = 1, 4e6 do end return 1";
    world->interpreter.steps_max = 0;
    assert_string_equal(eval(world, program, "0"), ":1\r\n");
    (void)eval(world, "redis.call('del', 'a')", "0");
    world->interpreter.busy_us = busy_us;
    world->interpreter.steps_max = 1; /* With a clock, steps do not stop a script. */
    assert_string_equal(eval(world, "return #('x'):rep(1000000)", "0"), ":1000000\r\n");
    assert_non_null(strstr(eval(world, program, "0"), "its changes were discarded"));
    assert_int_equal(get(&world->driver, "a").status, KV_ERR_NOT_FOUND);
}

/* Lua keeps equal strings once, so reading a value repeatedly takes no more memory. */
static void reading_large_values_counts_towards_the_limit(void **state)
{
    struct world *world = *state;
    uint8_t *large = memory_new(1, VALUE_SIZE_MAX);
    const struct command command = {
        .operation = OPERATION_PUT,
        .key = text("a"),
        .value = slice_of(large, VALUE_SIZE_MAX),
    };
    assert_int_equal(apply(&world->driver, command).status, 0);
    free(large);
    static const char reads[] = "for i = 1, 100 do redis.call('get', 'a') end";
    assert_non_null(strstr(eval(world, reads, "0"), "its changes were discarded"));
}

/* Lua would overflow its own stack, or that of C. */
static void calls_that_would_crash_lua_are_errors(void **state)
{
    static const struct {
        const char *program;
        const char *error;
    } cases[] = {
        {"return unpack({}, 0, 2147483647)", "user_script:1: too many results to unpack"},
        {"return unpack({}, -2147483648, 2147483647)", "too many results to unpack"},
        {"return unpack({}, 1, 100000)", "too many results to unpack"},
        {"return ('x'):rep(8193):find(('x?'):rep(200000))",
         "a pattern can have at most 8192 repetitions"},
        {"return ('x'):rep(8193):match(('x?'):rep(200000))", "a pattern can have at most"},
        {"return ('x'):rep(8193):gsub(('x?'):rep(200000), '')", "a pattern can have at most"},
        {"return ('x'):rep(8193):gmatch(('x?'):rep(200000))()", "a pattern can have at most"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_non_null(strstr(eval(*state, cases[i].program, "0"), cases[i].error));
    }
    assert_string_equal(eval(*state, "return #('x'):rep(8192):match(('x?'):rep(2e5))", "0"),
                        ":8192\r\n");
    assert_string_equal(eval(*state, "return bit.tohex(255, -2^31)", "0"), "$8\r\n000000FF\r\n");
    assert_string_equal(eval(*state, "return bit.tohex(255, 2^31)", "0"), "$8\r\n000000FF\r\n");
    assert_string_equal(eval(*state, "return {unpack({1, 2, 3}, 2)}", "0"), "*2\r\n:2\r\n:3\r\n");
    assert_string_equal(eval(*state, "return {unpack({1, 2, 3}, 3, 1)}", "0"), "*0\r\n");
    assert_string_equal(eval(*state, "return ('x?'):rep(8192):find('x?', 1, true)", "0"), ":1\r\n");
}

static void scripts_cannot_leave_their_environment(void **state)
{
    static const char *const programs[] = {
        "return os.time()",
        "return io.open('/etc/passwd')",
        "return load('x')",
        "return dofile('/etc/passwd')",
        "return require('os')",
        "return debug.getinfo(1)",
        "setfenv(1, {})",
        "return loadstring(string.dump(function() end))()",
        "KEYS = nil",
        "redis.call('shutdown')",
        "redis.call('eval', 'return 1', 0)",
        "redis.call('subscribe', 'a')",
        "redis.call('kv.revision', 'a')",
    };
    for (size_t i = 0; i < sizeof programs / sizeof programs[0]; i++) {
        assert_int_equal(eval(*state, programs[i], "0")[0], '-');
    }
    const char *answer = eval_with(*state, slice_of("\033Lua", 4), "0");
    assert_non_null(strstr(answer, "precompiled scripts are not accepted"));
}

static void the_arguments_of_eval_are_checked(void **state)
{
    assert_non_null(strstr(eval(*state, "return 1", "x"), "not an integer"));
    assert_non_null(strstr(eval(*state, "return 1", "-1"), "can't be negative"));
    assert_non_null(strstr(eval(*state, "return 1", "2 a"), "can't be greater"));
    assert_non_null(strstr(eval(*state, "return 1", "99999999999999999999"), "not an integer"));
}

static void incomplete_script_requests_are_malformed(void **state)
{
    struct world *world = *state;
    static const char program[] = "return {redis.pcall('set', KEYS[1], ARGV[1]).err, false}";
    const struct slice words[] = {text("1"), text("key"), text("argument")};
    struct buf bytes = {0};
    struct buf errors = {0};
    const struct resp_writer writer = {.out = &errors, .version = 3};
    assert_true(script_translate(text(program), words, 3,
                                 &(struct script_caller){.read_only = true}, &writer, &bytes));
    begin_round(world);
    run(world, buf_slice(&bytes));
    end_round(world);
    assert_text(buf_slice(&world->answer),
                "*2\r\n$58\r\nERR Write commands are not allowed from read-only scripts.\r\n_\r\n");
    /* Without its last string the request is a different, valid one. Cut anywhere else it is
     * malformed. */
    for (size_t size = 1; size < bytes.size; size++) {
        bool is_other = size == bytes.size - 4 - strlen("argument");
        const int err = script_request_check(slice_of(bytes.data, size));
        assert_int_equal(err, is_other ? 0 : KV_ERR_MALFORMED);
    }
    bytes.data[4] = 3; /* three keys, but only two strings */
    assert_int_equal(script_request_check(buf_slice(&bytes)), KV_ERR_MALFORMED);
    buf_done(&bytes);
    buf_done(&errors);
}

static void a_script_has_a_maximum_size(void **state)
{
    struct world *world = *state;
    world->interpreter.steps_max = 0;
    uint8_t *program = memory_new(1, SCRIPT_TEXT_MAX + 1);
    memset(program, ' ', SCRIPT_TEXT_MAX + 1);
    assert_string_equal(eval_with(*state, slice_of(program, SCRIPT_TEXT_MAX), "0"), "$-1\r\n");
    assert_non_null(strstr(eval_with(*state, slice_of(program, SCRIPT_TEXT_MAX + 1), "0"),
                           "at most 2097152 bytes"));
    free(program);
}

static void scripts_see_the_whole_keyspace(void **state)
{
    struct world *world = *state;
    static const char scan[] = "local cursor, found = '0', 0 repeat"
                               "  local page = redis.call('scan', cursor, 'match', 'a*')"
                               "  cursor, found = page[1], found + #page[2]"
                               " until cursor == '0' return found";
    (void)put(&world->driver, "b", "1");
    begin_round(world);
    (void)eval(world, "for i = 1, 50 do redis.call('set', 'a' .. i, i) end", "0");
    assert_string_equal(eval(world, scan, "0"), ":50\r\n");
    assert_string_equal(eval(world, "return #redis.call('keys', 'a?')", "0"), ":9\r\n");
    assert_string_equal(eval(world, "return redis.call('dbsize')", "0"), ":51\r\n");
    assert_string_equal(eval(world, "return #redis.call('randomkey') > 0", "0"), ":1\r\n");
    assert_string_equal(eval(world, "redis.call('swapdb', 0, 1) return redis.call('dbsize')", "0"),
                        ":0\r\n");
    end_round(world);
    assert_int_equal(kv_database_counts(world->driver.kv, 1).stored, 51);
    assert_string_equal(eval(world, "redis.call('select', 1) return redis.call('flushdb')", "0"),
                        "+OK\r\n");
    assert_int_equal(kv_key_count(world->driver.kv), 0);
}

/* ---- the cache ---- */

static void add_text(struct script_cache *scripts, struct slice program,
                     char ret_digest[SCRIPT_DIGEST_SIZE + 1])
{
    script_digest(program, ret_digest);
    script_cache_add(scripts, program, ret_digest, 0);
}

static void cached_scripts_are_found_by_their_digest(void **state)
{
    (void)state;
    struct script_cache scripts = {0};
    char digest[SCRIPT_DIGEST_SIZE + 1];
    struct slice found;
    assert_false(
        script_cache_find(&scripts, text("e0e1f9fabfc9d4800c877a703b823ac0578ff8db"), &found));
    add_text(&scripts, text("return 1"), digest);
    assert_string_equal(digest, "e0e1f9fabfc9d4800c877a703b823ac0578ff8db");
    assert_true(
        script_cache_find(&scripts, text("E0E1F9FABFC9D4800C877A703B823AC0578FF8DB"), &found));
    assert_text(found, "return 1");
    assert_false(script_cache_find(&scripts, text("e0e1"), &found));
    script_cache_clear(&scripts);
    assert_false(script_cache_find(&scripts, text(digest), &found));
}

static void the_least_recently_used_script_leaves_the_cache(void **state)
{
    (void)state;
    struct script_cache scripts = {0};
    char first[SCRIPT_DIGEST_SIZE + 1];
    char second[SCRIPT_DIGEST_SIZE + 1];
    char other[SCRIPT_DIGEST_SIZE + 1];
    struct slice found;
    add_text(&scripts, text("return 'first'"), first);
    add_text(&scripts, text("return 'second'"), second);
    for (int i = 0; i < SCRIPT_CACHE_SIZE_MIN / 1000; i++) {
        char program[1024];
        (void)snprintf(program, sizeof program, "return %1000d", i);
        assert_true(script_cache_find(&scripts, text(first), &found));
        add_text(&scripts, text(program), other);
    }
    assert_in_range(scripts.texts.table.count, 7000, SCRIPT_CACHE_SIZE_MIN / 1000);
    assert_true(script_cache_find(&scripts, text(first), &found));
    assert_false(script_cache_find(&scripts, text(second), &found));
    uint8_t *large = memory_new(1, SCRIPT_CACHE_SIZE_MIN);
    add_text(&scripts, slice_of(large, SCRIPT_CACHE_SIZE_MIN), other);
    assert_int_equal(scripts.texts.table.count, 1);
    free(large);
    script_cache_clear(&scripts);
}

static void sorting_without_a_comparator_gives_the_order_of_less_than(void **state)
{
    static const char program[] =
        "for count = 0, 2000, 250 do for kind = 1, 2 do "
        "  local plain, compared = {}, {} "
        "  for i = 1, count do "
        "    local n = math.random(-500, 500) "
        "    plain[i] = kind == 1 and n / 4 or string.char(n % 3, n % 256):rep(n % 4) "
        "    compared[i] = plain[i] "
        "  end "
        "  table.sort(plain) "
        "  table.sort(compared, function(a, b) return a < b end) "
        "  for i = 1, count do assert(plain[i] == compared[i]) end "
        "end end "
        "return pcall(table.sort, {1, 'a', 2}) and 1 or 0";
    struct world *world = *state;
    begin_round(world);
    assert_string_equal(eval(world, program, "0"), ":0\r\n");
    end_round(world);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(lua_values_become_the_replies_of_redis),
        TEST(scripts_read_every_kind_of_reply),
        TEST(wrong_headers_are_refused),
        TEST(commands_about_the_server_can_be_used),
        TEST(errors_name_the_script_and_the_line),
        TEST(the_changes_of_a_script_are_one_entry),
        TEST(a_script_without_changes_logs_no_command),
        TEST(large_effects_are_several_entries_that_are_applied_as_one),
        TEST(scripts_of_one_batch_see_earlier_changes),
        TEST(scripts_can_use_keys_that_they_compute),
        TEST(changes_before_an_error_remain),
        TEST(keys_keep_their_expiry),
        TEST(only_the_holder_can_release_a_lock),
        TEST(an_endless_script_is_stopped_and_changes_nothing),
        TEST(memory_that_a_script_no_longer_uses_does_not_count),
        TEST(a_run_leaves_the_code_of_its_script_intact),
        TEST(a_script_that_holds_too_much_is_stopped),
        TEST(similar_texts_take_no_longer_than_others),
        TEST(replies_may_be_as_large_as_outside_of_scripts),
        TEST(a_script_cannot_catch_a_limit),
        TEST(large_tables_keep_their_fields_while_they_grow),
        TEST(library_functions_pause),
        TEST(a_script_is_stopped_after_its_processor_time),
        TEST(reading_large_values_counts_towards_the_limit),
        TEST(calls_that_would_crash_lua_are_errors),
        TEST(scripts_cannot_leave_their_environment),
        TEST(the_arguments_of_eval_are_checked),
        TEST(a_stopped_script_of_a_pipeline_does_not_harm_others),
        TEST(commands_and_scripts_of_a_transaction_see_each_other),
        TEST(a_transaction_fails_if_a_watched_key_has_changed),
        TEST(a_transaction_beyond_the_step_limit_changes_nothing),
        TEST(scripts_that_share_a_text_keep_their_own_arguments),
        TEST(a_shared_text_must_be_within_the_request),
        TEST(incomplete_transactions_are_malformed),
        TEST(scripts_see_the_whole_keyspace),
        TEST(a_script_has_a_maximum_size),
        TEST(incomplete_script_requests_are_malformed),
        cmocka_unit_test(cached_scripts_are_found_by_their_digest),
        cmocka_unit_test(the_least_recently_used_script_leaves_the_cache),
        TEST(sorting_without_a_comparator_gives_the_order_of_less_than),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
