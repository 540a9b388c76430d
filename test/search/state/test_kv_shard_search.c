/* Searches of two shards directly after a split, while each still stores the other's documents.
 * With real servers, that state passes too quickly for a test. */
#include "../../store/kv_lines.h"
#include "base/memory.h"
#include "search/state/index/hold.h"
#include "search/state/merge/search_parts.h"
#include "store/commands/call.h"
#include "store/encoding/shard_directory.h"
#include "store/slots/records.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { PARENT, CHILD, WHOLE, STORES, DOCUMENTS = 60, CHILD_IDENTITY = 22 };

static int64_t number_of(const char *name)
{
    return command_row_named(text(name))->number;
}

static void write_document(struct driver *driver, unsigned number, unsigned variant)
{
    static const char *const words[] = {"tea", "cup", "teapot", "milk", "tea-cup-tea"};
    const unsigned choice = number + variant;
    char line[128];
    (void)snprintf(line, sizeof line, "doc%u text %s tag t%u-%u n %u v %c%cAA", number,
                   words[choice % 5], number, variant, choice % 7, 'A' + choice % 26,
                   'A' + number / 26);
    assert_int_equal(run(driver, number_of("hset"), line).kind, VALUE_INTEGER);
}

static void begin_split(struct driver *driver)
{
    struct shard_directory *directory = memory_new(1, sizeof *directory);
    directory->origin = directory->id = 1;
    directory->count = 2;
    for (size_t i = 0; i < directory->count; i++) {
        directory->rows[i] = (struct shard_row){.epoch = 1,
                                                .identity = i == CHILD ? CHILD_IDENTITY : 11,
                                                .has_parent = i == CHILD,
                                                .member_count = 1,
                                                .members = {{.id = 1, .address = "db:8080"}}};
    }
    memset(directory->owners + SLOTS / 2, CHILD, SLOTS / 2);
    struct buf arguments = {0};
    struct buf bytes = {0};
    struct command command = command_of(SHARD_NUMBER, "split 1", &arguments);
    shard_directory_encode(directory, &bytes);
    buf_put_sized(&arguments, buf_slice(&bytes));
    command.arguments = buf_slice(&arguments);
    assert_int_equal(apply(driver, command).status, 0);
    assert_int_equal(run(driver, SHARD_NUMBER, "freeze 22 1").integer, 1);
    buf_done(&bytes);
    buf_done(&arguments);
    free(directory);
}

static void end_split(struct driver *driver, const char *word)
{
    char line[64];
    (void)snprintf(line, sizeof line, "%s %" PRIu64, word,
                   shard_stored_split(kv_map(driver->kv)).index);
    assert_int_equal(run(driver, SHARD_NUMBER, line).integer, 1);
    assert_true(kv_map(driver->kv)->shard.has_foreign_keys);
}

/* Both shards are frozen afterwards. */
static void stores_init(struct driver stores[STORES])
{
    for (size_t i = 0; i < STORES; i++) {
        stores[i] = driver_new(10, 10);
        assert_int_equal(run(&stores[i], number_of("ft.create"),
                             "i SCHEMA text TEXT tag TAG n NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 "
                             "DIM 1 DISTANCE_METRIC L2")
                             .kind,
                         VALUE_OK);
        for (unsigned number = 0; number < DOCUMENTS; number++) {
            write_document(&stores[i], number, 0);
        }
    }
    begin_split(&stores[PARENT]);
    begin_split(&stores[CHILD]);
}

static void stores_done(struct driver stores[STORES])
{
    for (size_t i = 0; i < STORES; i++) {
        driver_done(&stores[i]);
    }
}

/* Copies the reply to `out`. `parts` is for SEARCH_MERGE, and otherwise NULL. */
static int execute(struct driver *driver, struct command command, enum search_step step,
                   const struct search_parts *parts, struct buf *out)
{
    struct store *store = kv_store(driver->kv);
    struct index_hold hold = {.parts = parts};
    list_init(&hold.link);
    store->search = engine_new(1);
    store->hold = parts == NULL ? NULL : &hold;
    command.operation = OPERATION_READ_CALL;
    command.last = (int64_t)step << SEARCH_STEP_SHIFT;
    const struct reply reply = query(driver, command);
    assert_false(reply_is_error(&reply));
    buf_clear(out);
    buf_append_slice(out, reply.data);
    engine_free(store->search);
    store->search = NULL;
    store->hold = NULL;
    return reply.status;
}

static struct search_parts collect(struct driver stores[STORES], struct command command,
                                   enum search_step step, struct buf replies[2])
{
    struct search_parts parts = {.count = 2};
    for (size_t i = 0; i < parts.count; i++) {
        assert_int_equal(execute(&stores[i], command, step, NULL, &replies[i]), 0);
        assert_true(search_part_decode(buf_slice(&replies[i]), &parts.at[i]));
    }
    return parts;
}

static void assert_same_result(struct driver stores[STORES], const char *name, const char *line)
{
    struct buf buffers[6] = {0};
    struct buf *arguments = &buffers[2];
    struct buf *statistics = &buffers[3];
    struct command command = command_of(number_of(name), line, arguments);
    struct search_parts parts = collect(stores, command, SEARCH_FIRST, buffers);
    if (parts.at[0].has_statistics) {
        assert_true(search_parts_add_statistics(&parts, SIZE_MAX, statistics));
        buf_put_sized(arguments, buf_slice(statistics));
        command.arguments = buf_slice(arguments);
        parts = collect(stores, command, SEARCH_SCORED, buffers);
        command = command_of(number_of(name), line, arguments);
    }
    assert_true(search_parts_cover_slots(&parts) && search_parts_agree(&parts));
    assert_int_equal(execute(&stores[CHILD], command, SEARCH_MERGE, &parts, &buffers[4]), 0);
    assert_int_equal(execute(&stores[WHOLE], command, SEARCH_WHOLE, NULL, &buffers[5]), 0);
    if (strcmp(name, "ft.info") == 0) {
        assert_int_equal(parts.at[0].total + parts.at[1].total, DOCUMENTS);
    } else if (!slice_equal(buf_slice(&buffers[4]), buf_slice(&buffers[5]))) {
        fail_msg("the shards have another result for %s %s", name, line);
    }
    for (size_t i = 0; i < sizeof buffers / sizeof buffers[0]; i++) {
        buf_done(&buffers[i]);
    }
}

static void results_and_scores_leave_out_moved_documents(void **state)
{
    static const char *const queries[][2] = {
        {"ft.search", "i * LIMIT 0 0"},
        {"ft.search", "i tea* WITHSCORES LIMIT 3 20"},
        {"ft.search", "i -milk SORTBY n DESC NOCONTENT LIMIT 0 100"},
        {"ft.search", "i *=>[KNN\t9\t@v\t$v] PARAMS 2 v KBAA DIALECT 2"},
        {"ft.search", "i @v:[VECTOR_RANGE\t1\t$v] NOCONTENT PARAMS 2 v KBAA DIALECT 2"},
        {"ft.aggregate", "i * GROUPBY 1 @n REDUCE COUNT 0 REDUCE COUNT_DISTINCT 1 @text"},
        {"ft.aggregate", "i cup ADDSCORES LOAD 1 @tag"},
        {"ft.tagvals", "i tag"},
        {"ft.info", "i"},
    };
    struct driver stores[STORES];
    (void)state;
    stores_init(stores);
    end_split(&stores[PARENT], "release");
    end_split(&stores[CHILD], "own");
    /* The other shard keeps the old version of these documents. */
    for (unsigned number = 0; number < DOCUMENTS; number += 2) {
        char key[16];
        (void)snprintf(key, sizeof key, "doc%u", number);
        write_document(&stores[key_slot(text(key)) < SLOTS / 2 ? PARENT : CHILD], number, 1);
        write_document(&stores[WHOLE], number, 1);
    }
    for (size_t i = 0; i < sizeof queries / sizeof queries[0]; i++) {
        assert_same_result(stores, queries[i][0], queries[i][1]);
    }
    stores_done(stores);
}

static void ask_with_choice(struct driver *driver, struct command command, struct slice choice,
                            struct buf *reply, struct search_part *ret_part)
{
    struct buf encoded = {0};
    search_step_encode(command, &(struct step_arguments){.choice = choice}, &encoded);
    command_decode_checked(buf_slice(&encoded), &command);
    assert_int_equal(execute(driver, command, SEARCH_CHOSEN, NULL, reply), 0);
    assert_true(search_part_decode(buf_slice(reply), ret_part));
    buf_done(&encoded);
}

/* Begins with only stubs, and then adds documents before the page. Returns the number of
 * follow-ups. */
static unsigned merge_shifted_page(const char *name, const char *line, unsigned added_count)
{
    static const uint8_t no_hits[] = {CHOICE_POSITIONS, 0, 0, 0, 0};
    struct driver stores[STORES];
    struct buf replies[STORES] = {0};
    struct buf arguments = {0};
    struct buf merged = {0};
    struct search_parts parts = {.count = 2};
    stores_init(stores);
    end_split(&stores[PARENT], "release");
    end_split(&stores[CHILD], "own");
    struct command command = command_of(number_of(name), line, &arguments);
    command.operation = OPERATION_READ_CALL;
    for (size_t i = 0; i < parts.count; i++) {
        ask_with_choice(&stores[i], command, slice_of(no_hits, sizeof no_hits), &replies[i],
                        &parts.at[i]);
    }
    for (unsigned number = 0; number < added_count; number++) {
        char words[32];
        (void)snprintf(words, sizeof words, "{doc}%u n -1", number);
        (void)run(&stores[key_slot(text("doc")) < SLOTS / 2 ? PARENT : CHILD], number_of("hset"),
                  words);
        (void)run(&stores[WHOLE], number_of("hset"), words);
    }
    for (struct follow_up follow_up;; parts.follow_up_count++) {
        assert_int_equal(execute(&stores[CHILD], command, SEARCH_MERGE, &parts, &merged), 0);
        if (!follow_up_decode(buf_slice(&merged), &follow_up)) {
            break;
        }
        for (size_t i = 0; i < parts.count; i++) {
            if (follow_up.at[i].choice.size > 0) {
                ask_with_choice(&stores[i], command, follow_up.at[i].choice, &replies[i],
                                &parts.at[i]);
            }
        }
    }
    assert_int_equal(execute(&stores[WHOLE], command, SEARCH_WHOLE, NULL, &replies[WHOLE]), 0);
    assert_true(slice_equal(buf_slice(&merged), buf_slice(&replies[WHOLE])));
    for (size_t i = 0; i < STORES; i++) {
        buf_done(&replies[i]);
    }
    buf_done(&arguments);
    buf_done(&merged);
    stores_done(stores);
    return parts.follow_up_count;
}

static void a_page_that_shifts_between_rounds_is_that_of_the_later_state(void **state)
{
    static const char *const queries[][2] = {
        {"ft.search", "i * SORTBY n LIMIT 40 10"},
        {"ft.aggregate", "i * LOAD * SORTBY 1 @n LIMIT 40 10"},
    };
    (void)state;
    for (size_t i = 0; i < sizeof queries / sizeof queries[0]; i++) {
        assert_int_equal(merge_shifted_page(queries[i][0], queries[i][1], 0), 1);
        assert_int_equal(merge_shifted_page(queries[i][0], queries[i][1], 1), 1);
        assert_true(merge_shifted_page(queries[i][0], queries[i][1], 30) > 1);
    }
}

static void parts_from_both_sides_of_a_split_do_not_cover_the_slots(void **state)
{
    struct driver stores[STORES];
    struct buf buffers[3] = {0};
    const struct command command = command_of(number_of("ft.search"), "i * LIMIT 0 0", &buffers[2]);
    (void)state;
    stores_init(stores);
    end_split(&stores[CHILD], "own");
    struct search_parts parts = collect(stores, command, SEARCH_FIRST, buffers);
    assert_false(search_parts_cover_slots(&parts)); /* The parent has not released them yet. */
    end_split(&stores[PARENT], "release");
    parts = collect(stores, command, SEARCH_FIRST, buffers);
    parts.count = 1;
    assert_false(search_parts_cover_slots(&parts)); /* The coordinator does not know the child. */
    assert_int_equal(execute(&stores[PARENT], command, SEARCH_WHOLE, NULL, &buffers[0]),
                     KV_ERR_WRONG_SHARD);
    for (size_t i = 0; i < sizeof buffers / sizeof buffers[0]; i++) {
        buf_done(&buffers[i]);
    }
    stores_done(stores);
}

/* Returns the status of a shard's step of FT.DROPINDEX DD. */
static int delete_documents(struct driver *driver, uint64_t version)
{
    struct buf arguments = {0};
    char line[64];
    (void)snprintf(line, sizeof line, "i DD %" PRIu64 " app", version);
    struct command command = command_of(number_of("ft.dropindex"), line, &arguments);
    command.last = (int64_t)SEARCH_FIRST << SEARCH_STEP_SHIFT;
    const struct reply reply = apply(driver, command);
    assert_false(reply_is_error(&reply));
    buf_done(&arguments);
    return reply.status;
}

static size_t count_stored(const struct driver *driver)
{
    return items_count(&kv_map(driver->kv)->databases[0].items);
}

static void each_shard_deletes_only_its_own_documents(void **state)
{
    struct driver stores[STORES];
    (void)state;
    stores_init(stores);
    end_split(&stores[PARENT], "release");
    end_split(&stores[CHILD], "own");
    const uint64_t version = shard_users_version(kv_map(stores[PARENT].kv)).complete;
    assert_int_equal(delete_documents(&stores[PARENT], version), 0);
    assert_int_equal(delete_documents(&stores[CHILD], version), 0);
    assert_in_range(count_stored(&stores[PARENT]), 1, DOCUMENTS - 1);
    assert_int_equal(count_stored(&stores[PARENT]) + count_stored(&stores[CHILD]), DOCUMENTS);
    stores_done(stores);
}

/* Sends the command as a server with shards does. */
static void change_index(struct driver *driver, const char *name, const char *line)
{
    struct buf arguments = {0};
    struct command command = command_of(number_of(name), line, &arguments);
    command.options = OPTION_SHARED;
    const struct reply reply = apply(driver, command);
    assert_int_equal(reply.status, 0);
    assert_false(reply_is_error(&reply));
    buf_done(&arguments);
}

static void a_delayed_deletion_spares_the_documents_of_a_new_index(void **state)
{
    struct driver stores[STORES];
    struct driver *shard = &stores[PARENT];
    (void)state;
    stores_init(stores);
    end_split(shard, "release");
    const uint64_t version = shard_users_version(kv_map(shard->kv)).complete;
    change_index(shard, "ft.dropindex", "i");
    change_index(shard, "ft.create", "i SCHEMA tag TAG");
    assert_int_equal(delete_documents(shard, version), KV_ERR_CONDITION);
    assert_int_equal(count_stored(shard), DOCUMENTS);
    stores_done(stores);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(results_and_scores_leave_out_moved_documents),
        cmocka_unit_test(a_page_that_shifts_between_rounds_is_that_of_the_later_state),
        cmocka_unit_test(parts_from_both_sides_of_a_split_do_not_cover_the_slots),
        cmocka_unit_test(each_shard_deletes_only_its_own_documents),
        cmocka_unit_test(a_delayed_deletion_spares_the_documents_of_a_new_index),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
