/*
 * Who has subscribed to what: src/redis/state/subscriptions.c, compared with a simple model, and
 * the hash table below it.
 */
#include "redis/state/subscriptions.h"

#include "base/glob.h"
#include "base/memory.h"
#include "base/prng.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { CLIENTS = 5, NAMES = 8, SERVERS = 2, STEPS = 20000 };

static struct slice text(const char *string)
{
    return slice_of_string(string);
}

/* ---- the hash table ---- */

struct number {
    struct hash_node node;
    bool is_in;
};

static bool has(const struct hash_table *table, const struct number *number, uint64_t hash)
{
    size_t found = 0;
    for (struct hash_node *node = hash_table_find(table, hash); node != NULL;
         node = hash_node_next(node)) {
        assert_int_equal(node->hash, hash);
        found += node == &number->node;
    }
    assert_true(found <= 1);
    return found == 1;
}

static void a_hash_table_finds_what_is_in_it_while_it_grows(void **state)
{
    (void)state;
    enum { COUNT = 3000 };
    static const uint64_t factors[] = {1, 2, 64, 0x9E3779B97F4A7C15};
    struct number *numbers = memory_new(COUNT, sizeof *numbers);
    for (size_t round = 0; round < 4; round++) {
        struct hash_table table = {0};
        size_t count = 0;
        for (size_t i = 0; i < COUNT; i++) {
            hash_table_insert(&table, &numbers[i].node, i / 2 * factors[round]);
            numbers[i].is_in = true;
            count++;
            struct number *other = &numbers[i * 7 % (i + 1)];
            if (i % 3 == 0 && other->is_in) {
                hash_table_remove(&table, &other->node);
                other->is_in = false;
                count--;
            }
        }
        assert_int_equal(table.count, count);
        for (size_t i = 0; i < COUNT; i++) {
            assert_int_equal(has(&table, &numbers[i], i / 2 * factors[round]), numbers[i].is_in);
        }
        hash_table_done(&table);
    }
    free(numbers);
}

/* ---- subscriptions ---- */

static uint64_t receivers(struct subscriptions *subscriptions, const char *name)
{
    return subscriptions_receivers(subscriptions, CHANNEL_PLAIN, text(name));
}

static void a_message_goes_to_the_channel_and_all_matching_patterns(void **state)
{
    (void)state;
    static const char *const patterns[] = {"a*", "*", "a", "?b", "[a-c]b", "a*b*", "x*", "\\a*"};
    struct subscriptions subscriptions;
    struct subscriber client;
    subscriptions_init(&subscriptions);
    subscriber_init(&client);
    subscriptions_add(&subscriptions, &client, CHANNEL_PLAIN, text("ab"));
    subscriptions_add(&subscriptions, &client, CHANNEL_SHARD, text("ab"));
    for (size_t i = 0; i < sizeof patterns / sizeof patterns[0]; i++) {
        subscriptions_add(&subscriptions, &client, CHANNEL_PATTERN, text(patterns[i]));
    }
    assert_int_equal(receivers(&subscriptions, "ab"), 7);
    assert_int_equal(receivers(&subscriptions, "a"), 4);
    assert_int_equal(receivers(&subscriptions, "xyz"), 2);
    assert_int_equal(receivers(&subscriptions, ""), 1); /* "*" alone */
    assert_int_equal(subscriptions_receivers(&subscriptions, CHANNEL_SHARD, text("ab")), 1);
    assert_int_equal(subscriptions_receivers(&subscriptions, CHANNEL_SHARD, text("a")), 0);
    subscriptions_remove_all(&subscriptions, &client);
    assert_int_equal(receivers(&subscriptions, "ab"), 0);
    subscriptions_done(&subscriptions);
}

enum { RANDOM_SIZE_MAX = 14 };

static struct slice random_text(struct prng *prng, const char *alphabet, char *room)
{
    const size_t size = prng_between(prng, 0, RANDOM_SIZE_MAX);
    for (size_t i = 0; i < size; i++) {
        room[i] = alphabet[prng_between(prng, 0, strlen(alphabet) - 1)];
    }
    return slice_of(room, size);
}

static void the_index_finds_the_same_patterns_as_a_scan(void **state)
{
    (void)state;
    enum { COUNT = 200, ROUNDS = 2000 };
    char rooms[COUNT + 1][RANDOM_SIZE_MAX];
    struct slice texts[COUNT];
    struct indexed_pattern *patterns[COUNT];
    struct pattern_index index;
    struct prng prng;
    prng_init(&prng, 1);
    pattern_index_init(&index);
    for (size_t round = 0; round < ROUNDS; round++) {
        const size_t at = round % COUNT;
        if (round >= COUNT) {
            pattern_index_remove(&index, patterns[at]);
        }
        texts[at] = random_text(&prng, "aaaaaabb***?[]^-\\", rooms[at]);
        patterns[at] = pattern_index_add(&index, texts[at], &texts[at]);
        const struct slice name = random_text(&prng, "aaaaaabb]*", rooms[COUNT]);
        pattern_index_search(&index, name);
        for (size_t i = round + 1 - index.count; i <= round; i++) {
            if (glob_matches(texts[i % COUNT], name)) {
                assert_ptr_equal(pattern_index_next(&index), &texts[i % COUNT]);
            }
        }
        assert_null(pattern_index_next(&index));
    }
    for (size_t i = 0; i < COUNT; i++) {
        pattern_index_remove(&index, patterns[i]);
    }
    pattern_index_done(&index);
}

/* A server that is told about changes, and what it should know. */
struct told {
    struct change cursor;
    bool is_told;
    uint32_t counts[CHANNEL_KINDS][NAMES];
};

struct model {
    struct subscriptions subscriptions;
    struct subscriber clients[CLIENTS];
    bool listens[CLIENTS][CHANNEL_KINDS][NAMES];
    struct remote_server remotes[SERVERS];
    uint32_t remote_counts[SERVERS][CHANNEL_KINDS][NAMES];
    struct told told[SERVERS];
};

static struct slice name_of(const char names[NAMES][2], size_t name)
{
    return slice_of(names[name], name == 0 ? 0 : 1);
}

static const char names[NAMES][2] = {"", "b", "c", "d", "e", "f", "g", "h"};

static void take_changes(struct model *model, struct told *told, size_t count)
{
    const struct channel *channel;
    for (; count > 0 &&
           (channel = subscriptions_next_change(&model->subscriptions, &told->cursor)) != NULL;
         count--) {
        const size_t name = channel->name_size == 0 ? 0 : (size_t)(channel->name[0] - 'a');
        told->counts[channel->kind][name] = channel->subscriber_count;
    }
}

static void check(struct model *model)
{
    for (size_t kind = 0; kind < CHANNEL_KINDS; kind++) {
        for (size_t name = 0; name < NAMES; name++) {
            uint32_t own = 0;
            uint64_t all = 0;
            for (size_t i = 0; i < CLIENTS; i++) {
                own += model->listens[i][kind][name];
            }
            for (size_t i = 0; i < SERVERS; i++) {
                all += model->remote_counts[i][kind][name];
                if (model->told[i].is_told) {
                    take_changes(model, &model->told[i], SIZE_MAX);
                    assert_int_equal(model->told[i].counts[kind][name], own);
                }
            }
            assert_int_equal(subscriptions_count(&model->subscriptions, (enum channel_kind)kind,
                                                 name_of(names, name)),
                             own + all);
        }
    }
}

static void change_client(struct model *model, struct prng *prng, size_t kind, size_t name)
{
    const size_t client = prng_between(prng, 0, CLIENTS - 1);
    struct subscriber *subscriber = &model->clients[client];
    const bool listens = prng_chance(prng, 1, 2);
    if (prng_chance(prng, 1, 20)) {
        subscriptions_remove_all(&model->subscriptions, subscriber);
        memset(model->listens[client], 0, sizeof model->listens[client]);
        return;
    }
    (listens ? subscriptions_add : subscriptions_remove)(
        &model->subscriptions, subscriber, (enum channel_kind)kind, name_of(names, name));
    model->listens[client][kind][name] = listens;
}

static void change_server(struct model *model, struct prng *prng, size_t kind, size_t name)
{
    const size_t server = prng_between(prng, 0, SERVERS - 1);
    struct told *told = &model->told[server];
    const struct subscription_change change = {
        .subscribers = (uint32_t)prng_between(prng, 0, 3),
        .kind = (enum channel_kind)kind,
        .name = name_of(names, name),
    };
    switch (prng_between(prng, 0, 9)) {
    case 0:
        while (!subscriptions_forget_remote(&model->subscriptions, &model->remotes[server], 2)) {
        }
        memset(model->remote_counts[server], 0, sizeof model->remote_counts[server]);
        break;
    case 1:
        if (told->is_told) {
            subscriptions_end_changes(&told->cursor);
        } else {
            memset(told->counts, 0, sizeof told->counts);
            subscriptions_begin_changes(&model->subscriptions, &told->cursor);
        }
        told->is_told = !told->is_told;
        break;
    case 2:
    case 3:
        if (told->is_told) {
            take_changes(model, told, prng_between(prng, 0, 5));
        }
        break;
    default:
        subscriptions_set_remote(&model->subscriptions, &model->remotes[server], &change);
        model->remote_counts[server][kind][name] = change.subscribers;
        break;
    }
}

static void every_server_learns_every_change_at_its_own_pace(void **state)
{
    (void)state;
    struct prng prng;
    prng_init(&prng, 1);
    struct model *model = memory_new(1, sizeof *model);
    subscriptions_init(&model->subscriptions);
    for (size_t i = 0; i < CLIENTS; i++) {
        subscriber_init(&model->clients[i]);
    }
    for (size_t i = 0; i < SERVERS; i++) {
        remote_server_init(&model->remotes[i]);
    }
    for (size_t step = 0; step < STEPS; step++) {
        const size_t kind = prng_between(&prng, 0, CHANNEL_KINDS - 1);
        const size_t name = prng_between(&prng, 0, NAMES - 1);
        (prng_chance(&prng, 2, 3) ? change_client : change_server)(model, &prng, kind, name);
        if (prng_chance(&prng, 1, 3)) {
            (void)subscriptions_settle(&model->subscriptions, prng_between(&prng, 0, 4));
        }
        if (prng_chance(&prng, 1, 10)) {
            check(model);
        }
    }
    check(model);
    for (size_t i = 0; i < CLIENTS; i++) {
        subscriptions_remove_all(&model->subscriptions, &model->clients[i]);
    }
    for (size_t i = 0; i < SERVERS; i++) {
        (void)subscriptions_forget_remote(&model->subscriptions, &model->remotes[i], SIZE_MAX);
        if (model->told[i].is_told) {
            subscriptions_end_changes(&model->told[i].cursor);
        }
    }
    subscriptions_done(&model->subscriptions); /* It checks that every channel was freed. */
    free(model);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hash_table_finds_what_is_in_it_while_it_grows),
        cmocka_unit_test(a_message_goes_to_the_channel_and_all_matching_patterns),
        cmocka_unit_test(the_index_finds_the_same_patterns_as_a_scan),
        cmocka_unit_test(every_server_learns_every_change_at_its_own_pace),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
