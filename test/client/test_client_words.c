/* kvapp_call: commands in the words of Redis, and their results. */
#include "client_world.h"

#include <stdio.h>
#include <string.h>

static void start(struct world *world)
{
    start_servers(world, 1);
    start_client(world, &(struct kvapp_client_options){0});
}

/* Calls a command whose words are separated by blanks. */
static int call(struct world *world, const char *line, struct kvapp_reply *ret_reply)
{
    struct kvapp_word words[16];
    size_t count = 0;
    for (const char *at = line; *at != '\0'; count++) {
        const size_t size = strcspn(at, " ");
        words[count] = (struct kvapp_word){at, size};
        at += size;
        at += strspn(at, " ");
    }
    return kvapp_call(world->client, words, count, ret_reply);
}

/* Appends a value to `out`: *4 for an array with 4 values, and so on. */
static void show(const struct kvapp_value *value, char *out, size_t out_size)
{
    static const char signs[] = "_:,$+-*~%>";
    const size_t used = strlen(out);
    const char sign = signs[value->kind];
    if (value->size > 0) {
        (void)snprintf(out + used, out_size - used, "%c%.*s ", sign, (int)value->size,
                       (const char *)value->bytes);
    } else if (value->kind == KVAPP_VALUE_DOUBLE) {
        (void)snprintf(out + used, out_size - used, "%c%g ", sign, value->number);
    } else {
        (void)snprintf(out + used, out_size - used, "%c%lld ", sign,
                       (long long)value->integer + (long long)value->count);
    }
}

static void assert_call(struct world *world, const char *line, const char *expected)
{
    struct kvapp_reply reply;
    struct kvapp_value value;
    char shown[256] = "";
    assert_int_equal(call(world, line, &reply), 0);
    for (size_t cursor = 0; kvapp_reply_value(&reply, &cursor, &value);) {
        show(&value, shown, sizeof shown);
    }
    assert_string_equal(shown, expected);
}

static void assert_failure(struct world *world, const char *line, int status, const char *sentence)
{
    struct kvapp_reply reply;
    assert_int_equal(call(world, line, &reply), status);
    assert_int_equal(reply.status, status);
    assert_mentions(kvapp_client_error(world->client), sentence);
}

static void a_result_can_be_walked_through(void **state)
{
    struct world *world = *state;
    start(world);
    assert_call(world, "hset h one 1 two 2", ":2 ");
    assert_call(world, "HGET h two", "$2 ");
    assert_call(world, "hget h none", "_0 ");
    assert_call(world, "hgetall h", "%4 $one $1 $two $2 ");
    assert_call(world, "hmget h one none", "*2 $1 _0 ");
    assert_call(world, "hmset h one 3", "+OK ");
    assert_call(world, "zadd z 1.5 a 2 b", ":2 ");
    assert_call(world, "zscore z a", ",1.5 ");
    assert_call(world, "zrange z 0 -1 withscores", ">4 $a ,1.5 $b ,2 ");
    assert_call(world, "sadd s a", ":1 ");
    assert_call(world, "smembers s", "~1 $a ");
    assert_call(world, "spop s", "$a ");
    assert_call(world, "xadd x 1-1 f v", "$1-1 ");
    assert_call(world, "xgroup create x g 0", "+OK ");
    assert_call(world, "xread streams x 0", "%2 $x *1 *2 $1-1 *2 $f $v ");
}

static void documents_and_filters_have_the_results_of_resp2(void **state)
{
    struct world *world = *state;
    start(world);
    assert_call(world, "JSON.SET d $ {\"a\":[1,true]}", "+OK ");
    assert_call(world, "json.numincrby d $.a[*] 2", "$[3,null] ");
    assert_call(world, "json.type d $.a", "*1 $array ");
    assert_call(world, "bf.madd f a a", "*2 :1 :0 ");
    assert_failure(world, "json.get f", KV_ERR_WRONG_TYPE, "wrong kind of value");
    assert_failure(world, "json.strlen d .a", KV_ERR_INVALID, "expected string");
}

static unsigned breaks;

/* Applies a call, but closes the connection instead of sending the reply. */
static enum fate break_once(struct world *world, struct server *server,
                            const struct command *command)
{
    (void)world;
    (void)server;
    if (command->operation != OPERATION_CALL || breaks == 0) {
        return FATE_REPLY;
    }
    breaks--;
    return FATE_APPLY_BREAK;
}

static void an_element_that_was_removed_is_not_lost_with_the_connection(void **state)
{
    struct world *world = *state;
    start(world);
    world->fate = break_once;
    breaks = 0;
    assert_call(world, "rpush l one two three", ":3 ");
    breaks = 2;
    assert_call(world, "lpop l", "$one ");
    assert_int_equal(breaks, 0);
    assert_call(world, "lpop l", "$two ");
    assert_call(world, "lrange l 0 -1", "*1 $three ");
}

static void a_removed_element_beyond_the_limit_is_reported(void **state)
{
    struct world *world = *state;
    start(world);
    world->fate = break_once;
    breaks = 0;
    char large[2000];
    memset(large, 'x', sizeof large);
    const struct kvapp_word push[] = {
        KVAPP_WORD("rpush"), KVAPP_WORD("l"), {large, sizeof large}, KVAPP_WORD("last")};
    struct kvapp_reply reply;
    assert_int_equal(kvapp_call(world->client, push, 4, &reply), 0);
    breaks = 1;
    assert_int_equal(call(world, "lpop l", &reply), KV_ERR_RESULT_GONE);
    assert_call(world, "lrange l 0 -1", "*1 $last ");
}

static void a_command_that_waits_returns_at_once(void **state)
{
    struct world *world = *state;
    start(world);
    assert_call(world, "blpop l 0", "_0 ");
    assert_call(world, "rpush l one", ":1 ");
    assert_call(world, "blpop l 0", "*2 $l $one ");
}

static void a_rejected_command_has_its_reason(void **state)
{
    struct world *world = *state;
    struct kvapp_reply reply;
    start(world);
    assert_int_equal(put(world, "k", "v", &reply), 0);
    assert_failure(world, "hget k f", KV_ERR_WRONG_TYPE, "wrong kind of value");
    assert_failure(world, "hget k", KV_ERR_INVALID, "hget key field");
    assert_failure(world, "lset none 0 x", KV_ERR_INVALID, "no such key");
    assert_failure(world, "zadd z one a", KV_ERR_INVALID, "not a valid float");
    assert_failure(world, "ping", KV_ERR_COMMAND_UNKNOWN, "kvapp_status");
    assert_failure(world, "getset k x", KV_ERR_COMMAND_UNKNOWN, "apply it twice");
    assert_failure(world, "nonsense", KV_ERR_COMMAND_UNKNOWN, "nonsense");
    assert_failure(world, "set k v ex", KV_ERR_INVALID, "syntax error");
    assert_failure(world, "", KV_ERR_INVALID, "needs the name");
    assert_failure(world, "acl setuser", KV_ERR_INVALID, "usage: acl setuser username");
    assert_failure(world, "acl setuser a (~k", KV_ERR_INVALID, "an unclosed parenthesis");
    assert_failure(world, "acl setuser a (>p)", KV_ERR_INVALID, "as a separate argument");
    assert_call(world, "get k", "$v ");
}

static void strings_and_keys_have_the_names_of_redis(void **state)
{
    struct world *world = *state;
    start(world);
    assert_call(world, "get k", "_0 ");
    assert_call(world, "set k 5", "+OK ");
    assert_call(world, "incr k", ":6 ");
    assert_call(world, "DECRBY k 4", ":2 ");
    assert_call(world, "append k 0", ":2 ");
    assert_call(world, "get k", "$20 ");
    assert_call(world, "exists k", ":1 ");
    assert_call(world, "type k", "+string ");
    assert_call(world, "sadd s a", ":1 ");
    assert_call(world, "type s", "+set ");
    assert_call(world, "del k s none", ":2 ");
    assert_call(world, "exists k", ":0 ");
    assert_call(world, "type k", "+none ");
    assert_failure(world, "incrby k x", KV_ERR_NOT_INTEGER, "");
    assert_call(world, "set k 1 px 100000 nx", "+OK ");
    assert_call(world, "set k 2 nx", "_0 ");
    assert_call(world, "ttl k", ":100 ");
    assert_call(world, "persist k", ":1 ");
    assert_call(world, "mset l 2 m 3", "+OK ");
    assert_call(world, "mget k none m", "*3 $1 _0 $3 ");
    assert_call(world, "getrange m -1 -1", "$3 ");
    assert_call(world, "keys ?", "*3 $k $l $m ");
}

int main(void)
{
    static const struct CMUnitTest cases[] = {
        cmocka_unit_test(a_result_can_be_walked_through),
        cmocka_unit_test(documents_and_filters_have_the_results_of_resp2),
        cmocka_unit_test(an_element_that_was_removed_is_not_lost_with_the_connection),
        cmocka_unit_test(a_removed_element_beyond_the_limit_is_reported),
        cmocka_unit_test(a_command_that_waits_returns_at_once),
        cmocka_unit_test(a_rejected_command_has_its_reason),
        cmocka_unit_test(strings_and_keys_have_the_names_of_redis),
    };
    return run_client_cases("client_words", cases, sizeof cases / sizeof cases[0]);
}
