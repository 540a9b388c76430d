/*
 * Examples of what undo makes of the key `k`. Each runs twice: with whole values, and with patches.
 * In a history, ";" ends an entry, "," separates the commands of one, and "+500" lets time pass.
 */
#include "undo_driver.h"

#include "store/commands/call.h"
#include "store/tree/tree_memory.h"
#include "store/values/tombstones.h"
#include "types/json/printer.h"
#include "types/sorted_set/sorted_set.h"
#include "types/stream/stream.h"

struct example {
    const char *history;
    const char *value; /* afterwards, with its TTL after "@"; "" if the key is missing */
    enum outcome outcome;
    const char *mistake; /* NULL: flushall */
    const char *race;    /* happens between the plan and its writes */
};

static void add_request(struct site *site, const char *request, struct buf *commands)
{
    struct slice words[16];
    size_t count = 0;
    while (slice_next_word(&request, &words[count])) {
        count++;
    }
    if (words[0].data[0] == '+') {
        site->driver.time_ms += strtoull((const char *)words[0].data, NULL, 10);
        return;
    }
    const struct command_row *row = slice_is_word(words[0], "xgroup")
                                        ? command_row_of(words[0], words[1])
                                        : command_row_named(words[0]);
    assert_true(translate(row, words, count, (struct translation_context){0}, commands));
}

static void play(struct site *site, const char *history)
{
    struct buf commands = {0};
    for (const char *at = history; *at != '\0'; at += strspn(at, ",; ")) {
        char request[128];
        const size_t size = strcspn(at, ",;");
        (void)snprintf(request, sizeof request, "%.*s", (int)size, at);
        add_request(site, request, &commands);
        at += size;
        if (*at != ',') {
            (void)(commands.size > 0 ? site_apply(site, command_batch(buf_slice(&commands), true))
                                     : site_apply_bytes(site, command_encoded_purge()));
            buf_clear(&commands);
        }
    }
    buf_done(&commands);
}

static void put_elements(const struct collection *collection, struct buf *out)
{
    struct elements_place place;
    elements_seek(&collection->elements, 0, &place);
    for (struct element one; elements_next(&collection->elements, &place, &one);) {
        buf_print(out, "%s", out->size > 0 ? " " : "");
        if (collection->type == TYPE_SORTED_SET) {
            const struct scored_member member = sorted_set_decode(&one);
            buf_print(out, "%.*s=%g", SLICE_ARGS(member.member), member.score);
        } else {
            buf_append_slice(out, one.key);
            buf_print(out, "%s", collection->type == TYPE_HASH ? "=" : "");
            buf_append_slice(out, one.value);
        }
    }
}

static void put_value(const struct site *site, struct key_name key, struct buf *out)
{
    struct item room;
    const uint64_t now_ms = site->driver.time_ms;
    const struct item *item = key_value_find(site->plan.present, key, now_ms, &room);
    if (item != NULL && item_is_string(item)) {
        buf_append_slice(out, item->value);
    } else if (item != NULL) {
        const struct collection collection = collection_of_item(item, now_ms);
        if (collection.type == TYPE_STREAM) {
            buf_print(out, "%" PRIu64 " entries", stream_of(&collection).length);
        } else if (collection.type == TYPE_JSON) {
            struct document document = {.collection = collection};
            (void)print_json(&document, document_root(&document), SIZE_MAX, out);
        } else {
            put_elements(&collection, out);
        }
    }
    if (item != NULL && item->facts.expires_ms != 0) {
        buf_print(out, "@%" PRIu64, item->facts.expires_ms - now_ms);
    }
    buf_put_u8(out, 0);
}

static void check_example(const struct example *example, const char *name, bool patches)
{
    const struct key_name key = {0, text(name)};
    struct site site;
    struct buf value = {0};
    site_init(&site, example->mistake != NULL ? example->mistake : "flushall");
    play(&site, example->history);
    for (size_t round = 0; site_plan_round(&site, patches || round > 0) > 0; round++) {
        assert_true(round < 3);
        play(&site, round == 0 && example->race != NULL ? example->race : "");
        site_apply_round(&site);
    }
    put_value(&site, key, &value);
    const enum outcome outcome = site_outcome(&site, key);
    if (strcmp((const char *)value.data, example->value) != 0 ||
        (example->race == NULL && outcome != example->outcome) || site_second_run(&site) != 0) {
        fail_msg("%s%s: '%s' with outcome %d, and %zu keys in a second run", example->history,
                 patches ? " (patched)" : "", value.data, outcome, site_second_run(&site));
    }
    buf_done(&value);
    site_done(&site);
}

static void check_examples(const struct example *examples, const char *key)
{
    for (; examples->history != NULL; examples++) {
        check_example(examples, key, false);
        check_example(examples, key, true);
    }
}

#define CHECK_EXAMPLES(...) check_examples((const struct example[]){__VA_ARGS__, {0}}, "k")
#define RESTORED(history_, value_, ...)                                                            \
    {.history = history_, .value = value_, .outcome = OUTCOME_RESTORED, __VA_ARGS__}
#define KEPT(history_, value_, outcome_, ...)                                                      \
    {.history = history_, .value = value_, .outcome = OUTCOME_##outcome_, __VA_ARGS__}

static void only_the_writes_of_the_mistake_are_reverted(void **state)
{
    (void)state;
    CHECK_EXAMPLES(
        RESTORED("set k 1; incr k, del k", "2", .mistake = "del"),
        {.history = "set k 1; del j, incr k", .value = "2", .outcome = OUTCOMES, .mistake = "del"},
        KEPT("set k 1; del k, set k 2", "2", WRITTEN, .mistake = "del"),
        RESTORED("sadd k a b; srem k a, sadd k c, srem k b", "a b c", .mistake = "srem"),
        RESTORED("hset k a 1; hmset k a 0 b 0; hset k c 3", "a=1 c=3", .mistake = "hmset"),
        RESTORED("rpush k a; flushall; rpush k b; flushall; rpush k c", "a b c"),
        RESTORED("set k a; flushall; set k b; flushall", "b"),
        KEPT("set j 1; rename j k", "1", CREATED, .mistake = "rename"));
}

static void a_later_replacement_or_removal_holds(void **state)
{
    (void)state;
    CHECK_EXAMPLES(KEPT("sadd k a; flushall; del k", "", DELETED),
                   KEPT("sadd k a; flushall; expire k 0", "", DELETED),
                   KEPT("sadd k a; flushall; flushdb", "", DELETED),
                   KEPT("sadd k a; flushall; sunionstore k j", "", DELETED),
                   KEPT("sadd k a; flushall; set j 1; rename j k", "1", WRITTEN),
                   KEPT("set k me; flushall; delifeq k me", "", DELETED),
                   RESTORED("set k me; flushall; delifeq k you", "me"),
                   RESTORED("sadd k a b; flushall; srem k a", "b"),
                   RESTORED("hset k a 1 b 2; flushall; hgetdel k fields 1 a", "b=2"),
                   RESTORED("hset k a 1 b 2; flushall; hexpire k 0 fields 1 b", "a=1"),
                   RESTORED("rpush k a b a; flushall; lrem k 1 a", "b a"),
                   RESTORED("xadd k 1-1 a b; xadd k 2-1 a b; flushall; xdel k 1-1", "1 entries"));
}

static void lost_elements_are_older_than_new_ones(void **state)
{
    (void)state;
    CHECK_EXAMPLES(RESTORED("lpush k a b; flushall; lpush k c d; brpop k 1", "d b a"),
                   RESTORED("rpush k a b; flushall; rpush k c d; lmpop 1 k left", "a b d"),
                   RESTORED("lpush k a b a; flushall; lpush k a; rpop k", "a b a"),
                   RESTORED("lpush k a; flushall; lpush k b c; lmove k j right left", "c a"),
                   RESTORED("lpush k a; flushall; lpush j b; rpoplpush j k", "b a"),
                   RESTORED("zadd k 1 a; flushall; zadd k 2 b 3 c; zpopmin k", "a=1 c=3"),
                   RESTORED("hset k a 1; flushall; hsetnx k b 3", "a=1 b=3"),
                   RESTORED("hset k a 1; flushall; hincrby k b 2", "a=1 b=2"),
                   RESTORED("xadd k * a b; flushall; +5; xadd k * a b", "2 entries"));
}

static void what_nobody_has_received_comes_back(void **state)
{
    (void)state;
    CHECK_EXAMPLES(
        RESTORED("zadd k 1 a 2 b; flushall; zremrangebyscore k 0 9", "a=1 b=2"),
        RESTORED("zadd k 1 a; flushall; zadd k 2 b 7 c; zremrangebyscore k 0 5", "a=1 c=7"),
        RESTORED("rpush k a; flushall; lpop k", "a"),
        RESTORED("rpush k a b c; flushall; rpush k d; ltrim k -3 -1", "a b c d"),
        RESTORED("rpush k a; flushall; rpush k b c d; ltrim k 1 -2", "a c"),
        RESTORED("rpush k a; flushall; rpush k b c d; lmove k k left right", "a c d b"),
        RESTORED("rpush k a; flushall; rpush k b d; linsert k before d c; lset k -1 e", "a b c e"),
        RESTORED("sadd k a; flushall; smove k j a", "a"),
        RESTORED("sadd k a; flushall; rename k j", "a"),
        RESTORED("set k a; flushall; set k b xx", "a"),
        RESTORED("xadd k 1-1 a b; flushall; xtrim k minid 5", "1 entries"),
        RESTORED("xadd k 1-1 a b; flushall; xadd k 2-1 a b; xadd k maxlen 1 3-1 a b", "2 entries"));
}

static void documents_merge_by_path(void **state)
{
    (void)state;
#define DOCUMENT "json.set k $ {\"a\":[1]}; json.set k $.o {\"n\":1}; json.set k $.o.p 4; "
#define WITHOUT_PRICE DOCUMENT "json.forget k $.o.p; "
    CHECK_EXAMPLES(
        RESTORED(WITHOUT_PRICE "json.numincrby k $.o.n 1; json.arrappend k $.a 2",
                 "{\"a\":[1,2],\"o\":{\"n\":2,\"p\":4}}", .mistake = "json.forget"),
        RESTORED(DOCUMENT "flushall; json.del k $.o.n; json.merge k $ {\"a\":2}",
                 "{\"a\":2,\"o\":{\"p\":4}}"),
        KEPT(WITHOUT_PRICE "json.set k $.o 7", "{\"a\":[1],\"o\":7}", WRITTEN,
             .mistake = "json.forget"),
        KEPT(WITHOUT_PRICE "json.numincrby k $.o.* 1", "{\"a\":[1],\"o\":{\"n\":2}}", CONFLICT,
             .mistake = "json.forget"),
        KEPT("kv.config json-empty-documents keep; json.set k $ {\"a\":1}; "
             "json.numincrby k $.a 1; json.del k $.a",
             "{}", WRITTEN, .mistake = "json.numincrby"),
        RESTORED(WITHOUT_PRICE "json.numincrby k $.o.p 1; json.del k $.a",
                 "{\"o\":{\"n\":1,\"p\":4}}", .mistake = "json.forget"),
        RESTORED(
            "json.set k $ [{\"a\":1}]; json.set k $[0].b 2; json.del k $[*].a; json.set k $[0].b 3",
            "[{\"a\":1,\"b\":3}]", .mistake = "json.del"));
#define QUEUE "json.set k $ {\"q\":[1]}; json.clear k $.q; "
    CHECK_EXAMPLES(RESTORED(QUEUE "json.arrpop k $.q 0; json.del k $.q[0]", "{\"q\":[1]}",
                            .mistake = "json.clear"),
                   KEPT(QUEUE "json.arrappend k $.q 2; json.arrtrim k $.q -1 -1", "{\"q\":[2]}",
                        CONFLICT, .mistake = "json.clear"),
                   KEPT(QUEUE "json.set k $.q []", "{\"q\":[]}", WRITTEN, .mistake = "json.clear"),
                   RESTORED("json.set k $ {\"a\":1}; flushall; json.del k $.*", "{\"a\":1}"),
                   KEPT(WITHOUT_PRICE "json.del k $.o.*", "{\"a\":[1],\"o\":{}}", CONFLICT,
                        .mistake = "json.forget"));
}

static void a_key_that_was_repaired_is_no_longer_lost(void **state)
{
    (void)state;
    CHECK_EXAMPLES(
        KEPT("hset k a 1 b 5; flushall; hincrby k b 1; hset k b 6; hset k a 1", "a=1 b=6", WRITTEN),
        RESTORED("hset k a 1 b 5; flushall; hincrby k b 1; hset k b 6", "a=1 b=6"),
        RESTORED("hset k a 1 b 5; flushall; hsetnx k b 1; hdel k b", "a=1"),
        KEPT("hset k a 1 b 5; flushall; hincrby k a 1; hincrby k b 1; hset k b 6", "a=1 b=6",
             CONFLICT),
        KEPT("set k 7; flushall; incr k; del k", "", DELETED));
}

static void a_write_that_depends_on_lost_data_is_a_conflict(void **state)
{
    (void)state;
    CHECK_EXAMPLES(
        KEPT("set k 7; flushall; incr k", "1", CONFLICT),
        KEPT("set k 7; flushall; incr k; set k 8", "8", WRITTEN),
        KEPT("hset k a 7; flushall; hincrby k a 1", "a=1", CONFLICT),
        KEPT("zadd k 7 a; flushall; zadd k gt 1 a", "a=1", CONFLICT),
        KEPT("set k 1; flushall; incr k; incr k; incr k", "3", CONFLICT),
        KEPT("hset k a 1; flushall; hincrby k a 1; hincrby k a 1", "a=2", CONFLICT),
        KEPT("hset k a 1 b 2; flushall; hsetnx k a 3", "a=3", CONFLICT),
        KEPT("set k old; flushall; setnx k new", "new", CONFLICT),
        KEPT("set k old; flushall; msetnx j 1 k new", "new", CONFLICT),
        KEPT("sadd k a; flushall; sadd j b; sunionstore k k j", "b", CONFLICT),
        KEPT("sadd k a; flushall; sadd k b; rename k j", "", CONFLICT),
        KEPT("sadd k a; flushall; sadd k b; rename k j; del k", "", CONFLICT),
        KEPT("set k old; flushall; set k new nx px 5; +9; set k new nx", "new", CONFLICT),
        KEPT("hset k a 1; expire k 99; flushall; hset k b 2; pexpire k 5 nx; +9", "", CONFLICT),
        KEPT("zadd k 100 a; flushall; zincrby k 1 a; zremrangebyscore k 0 5", "", CONFLICT),
        KEPT("sadd k a; flushall; sadd j b; copy j k", "b", CONFLICT),
        KEPT("rpush k a; flushall; rpush k b; lset k 0 c", "c", CONFLICT),
        KEPT("sadd k a; flushall; rpush k b", "b", CONFLICT),
        KEPT("xadd k 5-1 a b; flushall; xadd k 1-1 a b", "1 entries", CONFLICT),
        KEPT("xadd k 1-1 a b; flushall; xgroup create k g $ mkstream", "0 entries", CONFLICT));
    check_examples(
        (const struct example[]){
            KEPT("incr id, hset job:1 a old b old; flushall; incr id, hset job:1 a new; del job:1",
                 "", CONFLICT),
            RESTORED("incr id, hset job:1 a old b old; flushall; incr id; hset job:1 a new",
                     "a=new b=old"),
            {0}},
        "job:1");
}

static void a_later_ttl_applies_to_the_old_value(void **state)
{
    (void)state;
    CHECK_EXAMPLES(
        RESTORED("set k a px 100; flushall; +30", "a@70"),
        RESTORED("set k a px 100; flushall; pexpire k 500", "a@500"),
        RESTORED("set k a px 100; append k b; persist k", "a", .mistake = "append"),
        RESTORED("set k 1; pexpire k 100; incr k; +200", "2", .mistake = "expire"),
        KEPT("set k a px 100; flushall; +200", "", EXPIRED),
        KEPT("sadd k a; pexpire k 100; flushall; sadd k b; +200; sadd k c", "b c", EXPIRED));
}

static void a_write_between_the_plan_and_its_writes_holds(void **state)
{
    (void)state;
    CHECK_EXAMPLES(
        RESTORED("set k a; flushall", "", .race = "del k"),
        RESTORED("set k 7; flushall", "1", .race = "incr k"),
        RESTORED("sadd k a b; flushall", "", .race = "flushall"),
        RESTORED("sadd k a b; flushall", "b", .race = "srem k a"),
        RESTORED("sadd k a b; flushall", "c", .race = "del k; sadd k c"),
        RESTORED("hset k a 1 b 2; flushall", "a=3 b=2", .race = "hset k a 3"),
        RESTORED("hset k a 1; hmset k a 0", "a=3", .mistake = "hmset", .race = "hset k a 3"),
        RESTORED("lpush k a b; flushall; lpush k c", "d b a", .race = "lpush k d; rpop k"),
        RESTORED("rpush k a b; flushall; rpush k c", "b c", .race = "lrem k 1 a"));
}

/* The last command exceeds the memory budget. */
static void a_transaction_that_is_rolled_back_does_not_count(void **state)
{
    (void)state;
    struct site site;
    struct buf commands = {0};
    site_init(&site, "flushall");
    play(&site, "sadd k a; flushall");
    add_request(&site, "del k", &commands);
    add_request(&site, "setrange j 100000 x", &commands);
    struct command batch = command_batch(buf_slice(&commands), true);
    struct buf bytes = {0};
    struct buf logged = {0};
    command_encode(&batch, &bytes);
    command_encode_with_budget(buf_slice(&bytes), &(struct entry_budget){.weight_max = 1000},
                               &logged);
    assert_int_equal(site_apply_bytes(&site, buf_slice(&logged)).status, KV_ERR_FULL);
    assert_int_equal(site_outcome(&site, (struct key_name){0, text("k")}), OUTCOME_MISSING);
    buf_done(&commands);
    buf_done(&bytes);
    buf_done(&logged);
    site_done(&site);
}

/* Whether a guard on the missing key `k`, as of now, still holds after this history. */
static bool guard_holds_after(struct site *site, const char *history)
{
    struct command guard = command_guard(text("k"), 0, 1);
    struct buf commands = {0};
    struct reply reply;
    guard.last = (int64_t)site->plan.present->revision;
    command_encode_into_batch(&guard, &commands);
    play(site, history);
    struct reader replies =
        reader_of(site_apply(site, command_batch(buf_slice(&commands), true)).data);
    assert_int_equal(reply_decode(reader_sized(&replies), &reply), 0);
    buf_done(&commands);
    return reply.status == 0;
}

static void a_guard_notices_deletes_that_leave_no_other_trace(void **state)
{
    (void)state;
    struct site site;
    site_init(&site, "none");
    play(&site, "set j 1");
    assert_false(guard_holds_after(&site, "")); /* It starts the tombstones. */
    assert_true(guard_holds_after(&site, "del j; set i 1; rpop k; get k"));
    const char *const deletes[] = {"del k",      "srem k a",        "expire k 0",       "flushall",
                                   "swapdb 0 1", "sunionstore k j", "set k 1 px 1; +5", "+700000"};
    for (size_t i = 0; i < sizeof deletes / sizeof deletes[0]; i++) {
        assert_false(guard_holds_after(&site, deletes[i]));
        assert_true(guard_holds_after(&site, "set i 2"));
    }
    play(&site, "+700000; set i 3");
    assert_false(tombstones_exist(site.plan.present));
    site_done(&site);
}

/* ---- many keys ---- */

enum { MANY_KEYS = 600, VALUE_SIZE = 200 };

static void set_many_keys(struct site *site)
{
    struct buf commands = {0};
    for (unsigned i = 0; i < MANY_KEYS; i++) {
        char request[VALUE_SIZE + 16];
        (void)snprintf(request, sizeof request, "set k%03u v%0*u", i, VALUE_SIZE - 1, i);
        add_request(site, request, &commands);
        (void)site_apply(site, command_batch(buf_slice(&commands), true));
        buf_clear(&commands);
    }
    buf_done(&commands);
}

static void keys_return_after_a_write_that_deletes_most_of_a_database(void **state)
{
    (void)state;
    CHECK_EXAMPLES(
        RESTORED("mset k 1 a 1; flushall; mset k 2 a 2; flushall", "2"),
        RESTORED("mset k 1 a 1; flushall; mset b 1 c 1; flushall", "1"),
        KEPT("mset k 1 a 1; flushall; del k a; mset a 1 b 1; flushall", "", DELETED),
        RESTORED("set k 2; move k 1; mset k 1 a 1 b 1 c 1; swapdb 0 1", "1", .mistake = "swapdb"),
        {.history = "mset k 1 a 1 b 1 c 1; del a b c; incr k",
         .value = "2",
         .outcome = OUTCOMES,
         .mistake = "del"});
}

static void a_flush_takes_no_memory_for_each_key(void **state)
{
    (void)state;
    struct site site;
    uint64_t allocated = 0;
    site_init(&site, "flushall");
    set_many_keys(&site);
    const struct map *present = site.plan.present;
    struct map kept = {0}; /* Freeing the old tree would hide a copy from the count. */
    map_fork(&kept, present);
    tree_memory_count(&allocated);
    play(&site, "flushall");
    tree_memory_count(NULL);
    assert_true(allocated < 8 * MANY_KEYS);
    assert_int_equal(site_plan_round(&site, false), MANY_KEYS);
    key_value_drop_fork(&kept);
    site_done(&site);
}

static void a_flush_keeps_only_the_selected_values(void **state)
{
    (void)state;
    struct site site;
    site_init(&site, "flushall");
    site.mistake.filter.key = text("k007");
    set_many_keys(&site);
    play(&site, "flushall");
    assert_int_equal(map_count(&site.tracker.keys.intended->map), 1);
    assert_int_equal(site_outcome(&site, (struct key_name){0, text("k007")}), OUTCOME_MISSING);
    site_done(&site);
}

static void a_plan_shows_the_writes_between_its_steps(void **state)
{
    (void)state;
    struct site site;
    struct plan_cursor cursor = {0};
    unsigned count = 0;
    site_init(&site, "flushall");
    set_many_keys(&site);
    play(&site, "flushall");
    for (struct planned_key key; plan_next(&site.plan, &cursor, &key); count++) {
        const enum outcome outcomes[] = {OUTCOME_MISSING, OUTCOME_WRITTEN, OUTCOME_DELETED};
        char history[64];
        assert_int_equal(key.outcome, outcomes[count % 3]);
        if (count % 3 == 0) {
            assert_int_equal(key.intended->value.size, VALUE_SIZE);
            plan_note_send(&site.plan, key.key, SEND_ACCEPTED);
            (void)snprintf(history, sizeof history, "set k%03u x; del k%03u", count + 1, count + 2);
            play(&site, history);
        }
    }
    assert_int_equal(count, MANY_KEYS);
    plan_cursor_done(&cursor);
    site_done(&site);
}

static void undo_leaves_a_change_stream_with_the_name_of_a_lost_key_alone(void **state)
{
    (void)state;
    struct site site;
    site_init(&site, "flushall");
    play(&site, "mset k 1 changes 1; flushall; del changes");
    play(&site, "kv.config changes-stream changes");
    assert_int_equal(site_plan_round(&site, false), 1);
    site_apply_round(&site);
    assert_true(changes_size(site.plan.present).length > 0);
    assert_int_equal(site_plan_round(&site, false), 0);
    site_done(&site);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_writes_of_the_mistake_are_reverted),
        cmocka_unit_test(a_later_replacement_or_removal_holds),
        cmocka_unit_test(lost_elements_are_older_than_new_ones),
        cmocka_unit_test(what_nobody_has_received_comes_back),
        cmocka_unit_test(documents_merge_by_path),
        cmocka_unit_test(a_key_that_was_repaired_is_no_longer_lost),
        cmocka_unit_test(a_write_that_depends_on_lost_data_is_a_conflict),
        cmocka_unit_test(a_later_ttl_applies_to_the_old_value),
        cmocka_unit_test(a_write_between_the_plan_and_its_writes_holds),
        cmocka_unit_test(a_guard_notices_deletes_that_leave_no_other_trace),
        cmocka_unit_test(a_transaction_that_is_rolled_back_does_not_count),
        cmocka_unit_test(keys_return_after_a_write_that_deletes_most_of_a_database),
        cmocka_unit_test(a_flush_takes_no_memory_for_each_key),
        cmocka_unit_test(a_flush_keeps_only_the_selected_values),
        cmocka_unit_test(a_plan_shows_the_writes_between_its_steps),
        cmocka_unit_test(undo_leaves_a_change_stream_with_the_name_of_a_lost_key_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
