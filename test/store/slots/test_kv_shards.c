/* Shards in the state: assembly, the ownership check, and the copying of users and settings. */
#include "../kv_lines.h"
#include "../kv_snapshots.h"
#include "base/memory.h"
#include "search/state/definitions/catalog.h"
#include "store/commands/call.h"
#include "store/encoding/shard_split.h"
#include "store/records/machines.h"
#include "store/records/users.h"
#include "store/slots/records.h"
#include "store/slots/shared_items.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { COUNT = 2, DELUSER = 1101, SETUSER = 1102 };

/* "b" belongs to shard 0, and "a" to shard 1. */
struct cluster {
    struct driver shards[COUNT];
    uint64_t cluster_ids[COUNT];
    struct prng chance;
    struct shard_assembly plan;
    struct shared_history histories[COUNT];
};

static const struct map *map_of(const struct cluster *cluster, size_t shard)
{
    return kv_map(cluster->shards[shard].kv);
}

static int64_t number_of(const char *name)
{
    return command_row_named(text(name))->number;
}

static struct command shard_command(const char *word, uint64_t number, const struct slice *rest,
                                    size_t count, struct buf *arguments)
{
    char digits[24];
    (void)snprintf(digits, sizeof digits, "%" PRIu64, number);
    buf_put_sized(arguments, text(word));
    if (strcmp(word, "merge") != 0) {
        buf_put_sized(arguments, text(digits));
    }
    for (size_t i = 0; i < count; i++) {
        buf_put_sized(arguments, rest[i]);
    }
    return command_call(call_row(SHARD_NUMBER), 0, buf_slice(arguments));
}

static struct reply_value value_of(struct reply reply)
{
    struct reply_value value;
    struct reader reader = reader_of(reply.data);
    assert_true(reply_value_next(&reader, &value));
    return value;
}

static struct reply_value change_records(struct driver *driver, const char *word, uint64_t number,
                                         const struct slice *rest, size_t count)
{
    struct buf arguments = {0};
    const struct reply reply = apply(driver, shard_command(word, number, rest, count, &arguments));
    buf_done(&arguments);
    return value_of(reply);
}

static bool plan(struct cluster *cluster)
{
    struct shard_candidate candidates[COUNT];
    for (size_t i = 0; i < COUNT; i++) {
        const struct map *map = map_of(cluster, i);
        candidates[i] = (struct shard_candidate){
            .report = {.directory = shard_directory_decode(shard_stored_directory(map)),
                       .number = shard_stored_own(map).number,
                       .identity = shard_stored_own(map).identity,
                       .users_complete = shard_users_version(map).complete,
                       .users_newest = shard_users_version(map).newest},
            .row = {.cluster_id = cluster->cluster_ids[i],
                    .member_count = 1,
                    .members = {{.id = 1, .address = "db:8080"}}},
        };
    }
    memset(&cluster->plan, 0, sizeof cluster->plan);
    const bool is_planned =
        shard_assembly_plan(candidates, COUNT, NULL, &cluster->chance, &cluster->plan);
    for (size_t i = 0; i < COUNT; i++) {
        free(candidates[i].report.directory);
    }
    return is_planned;
}

static enum reply_value_kind send_plan(struct cluster *cluster, size_t shard)
{
    struct buf bytes = {0};
    shard_directory_encode(&cluster->plan.directory, &bytes);
    const struct slice directory = buf_slice(&bytes);
    const char *word = cluster->plan.steps[shard] == ASSEMBLY_KEPT ? "merge" : "assign";
    const struct reply_value value =
        change_records(&cluster->shards[shard], word, shard, &directory, 1);
    buf_done(&bytes);
    return value.kind;
}

static void assemble(struct cluster *cluster)
{
    assert_true(plan(cluster));
    for (size_t i = 0; i < COUNT; i++) {
        assert_int_equal(send_plan(cluster, i), VALUE_INTEGER);
    }
}

/* A page on its way to another shard. */
struct page {
    uint64_t version;
    struct buf after;
    struct buf bytes;
    bool is_exact;
};

static void fetch(const struct cluster *cluster, size_t from, struct page *page)
{
    buf_clear(&page->after);
    buf_clear(&page->bytes);
    page->version = shard_users_version(map_of(cluster, from)).complete;
    buf_append_slice(&page->after, shard_users_version(map_of(cluster, 1 - from)).cursor);
    shared_items_put_page(map_of(cluster, from), buf_slice(&page->after), &page->bytes);
}

/* What a server does after each entry. Only KV.SHARD USERS needs its command. */
static void note(struct cluster *cluster, size_t shard, struct slice command)
{
    struct shared_history *history = &cluster->histories[shard];
    shared_history_note(history, map_of(cluster, shard), history->index + 1, command);
}

static struct reply_value deliver(struct cluster *cluster, size_t to, const struct page *page)
{
    const struct slice rest[] = {buf_slice(&page->after), buf_slice(&page->bytes)};
    struct buf arguments = {0};
    struct buf encoded = {0};
    struct command command = shard_command("users", page->version, rest, 2, &arguments);
    command.last = page->is_exact ? SHARED_IS_EXACT : 0;
    command_encode(&command, &encoded);
    const struct reply reply = apply(&cluster->shards[to], command);
    note(cluster, to, buf_slice(&encoded));
    buf_done(&arguments);
    buf_done(&encoded);
    return value_of(reply);
}

static void page_done(struct page *page)
{
    buf_done(&page->after);
    buf_done(&page->bytes);
}

static void copy_users(struct cluster *cluster, size_t from)
{
    struct page page = {0};
    while (shard_users_version(map_of(cluster, 1 - from)).complete <
           shard_users_version(map_of(cluster, from)).complete) {
        fetch(cluster, from, &page);
        assert_int_equal(deliver(cluster, 1 - from, &page).integer, 1);
    }
    page_done(&page);
}

static struct cluster *cluster_new(uint64_t seed)
{
    struct cluster *cluster = memory_new(1, sizeof *cluster);
    prng_init(&cluster->chance, seed);
    for (size_t i = 0; i < COUNT; i++) {
        cluster->shards[i] = driver_new(10, 10);
        cluster->cluster_ids[i] = 1 + i;
    }
    return cluster;
}

static struct cluster *cluster_assembled(uint64_t seed)
{
    struct cluster *cluster = cluster_new(seed);
    assemble(cluster);
    copy_users(cluster, 0);
    return cluster;
}

static void cluster_free(struct cluster *cluster)
{
    for (size_t i = 0; i < COUNT; i++) {
        driver_done(&cluster->shards[i]);
        shared_history_done(&cluster->histories[i]);
    }
    free(cluster);
}

static void restore(struct cluster *cluster, size_t shard, struct driver backup)
{
    driver_done(&cluster->shards[shard]);
    cluster->shards[shard] = backup;
    cluster->cluster_ids[shard] += 100;
}

/* ---- ownership ---- */

static void keys_have_the_slots_of_redis_cluster(void **state)
{
    (void)state;
    assert_int_equal(key_slot(text("123456789")), 0x31c3); /* the check value of CRC-16/XMODEM */
    assert_int_equal(key_slot(text("x{123456789}{y}")), 0x31c3);
    assert_int_equal(key_slot(text("x{{123456789}}")), key_slot(text("{123456789")));
    assert_int_not_equal(key_slot(text("{}{123456789}")), 0x31c3);
    assert_int_equal(key_slot(text("")), 0);
}

static void the_executor_refuses_foreign_keys_also_after_a_snapshot(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_assembled(1);
    struct driver copy = restored_copy(&cluster->shards[1]);
    struct driver *drivers[] = {&cluster->shards[1], &copy};
    struct buf arguments = {0};
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(put(drivers[i], "a", "1").status, 0);
        assert_int_equal(put(drivers[i], "b", "1").status, KV_ERR_WRONG_SHARD);
        assert_int_equal(get(drivers[i], "b").status, KV_ERR_WRONG_SHARD);
        const struct command refused[] = {
            {.operation = OPERATION_RENAME, .key = text("a"), .target = text("b")},
            {.operation = OPERATION_PUT, .key = text("a"), .database = 1},
            command_of(SETUSER, "setuser bob", &arguments),
        };
        for (size_t j = 0; j < 3; j++) {
            assert_int_equal(apply(drivers[i], refused[j]).status, KV_ERR_WRONG_SHARD);
        }
        assert_int_equal(
            apply(drivers[i], command_of(number_of("sunionstore"), "{a}x b", &arguments)).status,
            KV_ERR_WRONG_SHARD);
        assert_int_equal(kv_key_count(drivers[i]->kv), 1);
    }
    buf_done(&arguments);
    driver_done(&copy);
    cluster_free(cluster);
}

/* ---- assembly ---- */

static void a_shard_serves_only_once_it_has_the_users(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(1);
    assemble(cluster);
    assert_int_equal(put(&cluster->shards[0], "b", "1").status, 0);
    assert_int_equal(put(&cluster->shards[1], "a", "1").status, KV_ERR_WRONG_SHARD);
    copy_users(cluster, 0);
    assert_int_equal(put(&cluster->shards[1], "a", "1").status, 0);
    cluster_free(cluster);
}

static void a_cluster_with_keys_cannot_become_a_shard(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(1);
    (void)put(&cluster->shards[0], "a", "1");
    assert_true(plan(cluster));
    assert_int_equal(send_plan(cluster, 0), VALUE_ERROR);
    assert_int_equal(get(&cluster->shards[0], "a").status, 0);
    cluster_free(cluster);
}

static void an_interrupted_assembly_continues_and_a_second_one_fails(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(1);
    assert_true(plan(cluster));
    const struct shard_assembly *first =
        memcpy(memory_new(1, sizeof *first), &cluster->plan, sizeof *first);
    assert_true(plan(cluster));
    assert_int_equal(send_plan(cluster, 0), VALUE_INTEGER);
    cluster->plan = *first;
    assert_int_equal(send_plan(cluster, 0), VALUE_ERROR);
    assemble(cluster);
    assert_int_equal(cluster->plan.steps[0], ASSEMBLY_KEPT);
    assert_int_equal(cluster->plan.steps[1], ASSEMBLY_NEW);
    assert_true(slice_equal(shard_stored_directory(map_of(cluster, 0)),
                            shard_stored_directory(map_of(cluster, 1))));
    free((void *)first);
    cluster_free(cluster);
}

static void a_backup_of_another_shard_or_cluster_is_refused(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_assembled(1);
    struct cluster *other = cluster_assembled(2);
    const struct driver own = restored_copy(&cluster->shards[1]);
    restore(cluster, 1, restored_copy(&other->shards[1]));
    assert_false(plan(cluster));
    assert_non_null(strstr(cluster->plan.error, "another cluster"));
    restore(cluster, 1, restored_copy(&cluster->shards[0]));
    assert_false(plan(cluster));
    assert_non_null(strstr(cluster->plan.error, "the data of shard 0"));
    restore(cluster, 1, own);
    assemble(cluster);
    assert_int_equal(cluster->plan.steps[1], ASSEMBLY_RESTORED);
    cluster_free(other);
    cluster_free(cluster);
}

static void restored_shards_get_the_newest_users_of_their_backups(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_assembled(1);
    (void)run(&cluster->shards[0], SETUSER, "setuser fired");
    const struct driver early = restored_copy(&cluster->shards[0]);
    (void)run(&cluster->shards[0], DELUSER, "deluser fired");
    copy_users(cluster, 0);
    const uint64_t old_id = cluster->plan.directory.id;
    restore(cluster, 0, early);
    restore(cluster, 1, restored_copy(&cluster->shards[1]));
    assemble(cluster);
    assert_int_not_equal(cluster->plan.directory.id, old_id);
    assert_int_equal(put(&cluster->shards[0], "b", "1").status, KV_ERR_WRONG_SHARD);
    struct page page = {0};
    fetch(cluster, 1, &page);
    assert_int_equal(deliver(cluster, 0, &page).integer, 1);
    copy_users(cluster, 0);
    for (size_t i = 0; i < COUNT; i++) {
        assert_int_equal(users_digest(map_of(cluster, i)), 0);
        assert_int_equal(put(&cluster->shards[i], i == 0 ? "b" : "a", "1").status, 0);
    }
    page_done(&page);
    cluster_free(cluster);
}

/* ---- assembly across a split ---- */

enum { PARENT = 1, CHILD = COUNT, AFTER = COUNT + 1 };

/* The directories of a cluster before and after a split, and the clusters that are listed. */
struct family {
    struct split_plan split;
    struct shard_candidate listed[AFTER];
    struct shard_assembly plan;
    struct prng chance;
};

/* Lists a copy of the shard `from` as the shard `number`. */
static void list_copy(struct family *family, size_t number, struct shard_directory *directory,
                      unsigned from)
{
    family->listed[number] = (struct shard_candidate){
        .report = {.directory = directory,
                   .number = from,
                   .identity = directory == NULL ? 0 : directory->rows[from].identity},
        .row = {.cluster_id = prng_next(&family->chance),
                .member_count = 1,
                .members = {{.id = 1, .address = "copy:8080"}}},
    };
}

/* All three shards are running, and the child has not changed its row yet. */
static struct family *family_new(void)
{
    struct family *family = memory_new(1, sizeof *family);
    struct cluster *cluster = cluster_assembled(1);
    struct shard_directory *before = &cluster->plan.directory;
    const struct shard_report reports[COUNT] = {{.directory = before},
                                                {.directory = before, .number = 1}};
    const struct split_wish wish = {
        .parent = PARENT, .member_count = 1, .members = {{.address = "new:8080"}}};
    prng_init(&family->chance, 2);
    assert_true(shard_split_plan(reports, COUNT, &wish, &family->chance, &family->split));
    for (unsigned i = 0; i < AFTER; i++) {
        list_copy(family, i, &family->split.after, i);
        family->listed[i].row = family->split.after.rows[i];
    }
    cluster_free(cluster);
    return family;
}

static bool plan_family(struct family *family, size_t count)
{
    memset(&family->plan, 0, sizeof family->plan);
    return shard_assembly_plan(family->listed, count, NULL, &family->chance, &family->plan);
}

static void expect_split_slots(const struct family *family)
{
    assert_memory_equal(family->plan.directory.owners, family->split.after.owners, SLOTS);
    assert_true(shard_directory_descends(&family->plan.directory, CHILD, PARENT));
}

static void a_backup_from_before_a_split_restores_either_side(void **state)
{
    (void)state;
    for (size_t side = PARENT; side <= CHILD; side++) {
        struct family *family = family_new();
        list_copy(family, side, &family->split.before, PARENT);
        assert_true(plan_family(family, AFTER));
        assert_int_equal(family->plan.steps[side], ASSEMBLY_RESTORED);
        assert_int_equal(family->plan.steps[PARENT + CHILD - side], ASSEMBLY_KEPT);
        expect_split_slots(family);
        free(family);
    }
}

static void a_state_without_the_slots_restores_neither_side(void **state)
{
    (void)state;
    static const struct {
        size_t side;
        unsigned from;
    } mistakes[] = {{CHILD, PARENT}, {PARENT, CHILD}, {CHILD, 0}};
    for (size_t i = 0; i < sizeof mistakes / sizeof mistakes[0]; i++) {
        struct family *family = family_new();
        list_copy(family, mistakes[i].side, &family->split.after, mistakes[i].from);
        assert_false(plan_family(family, AFTER));
        assert_non_null(strstr(family->plan.error, "have the data of shard"));
        free(family);
    }
}

static void one_file_of_a_set_is_enough_to_know_of_a_split(void **state)
{
    (void)state;
    struct family *family = family_new();
    list_copy(family, 0, &family->split.before, 0);
    list_copy(family, PARENT, &family->split.before, PARENT);
    list_copy(family, CHILD, &family->split.after, CHILD);
    assert_true(plan_family(family, AFTER));
    expect_split_slots(family);
    free(family);
}

static void a_restored_parent_never_takes_back_the_slots_of_a_known_child(void **state)
{
    (void)state;
    struct family *family = family_new();
    list_copy(family, PARENT, &family->split.before, PARENT);
    assert_false(plan_family(family, COUNT));
    assert_non_null(strstr(family->plan.error, "has 3 shards"));
    free(family);
}

static void a_child_has_had_data_even_if_it_has_never_run(void **state)
{
    (void)state;
    struct family *family = family_new();
    list_copy(family, CHILD, NULL, 0);
    assert_true(plan_family(family, AFTER));
    assert_int_equal(family->plan.steps[CHILD], ASSEMBLY_EMPTY);
    free(family);
}

/* ---- users and settings ---- */

static void change_something(struct cluster *cluster)
{
    static char line[30 * 1024];
    struct prng *chance = &cluster->chance;
    const unsigned name = (unsigned)prng_between(chance, 0, 40);
    const uint64_t kind = prng_between(chance, 0, 9);
    if (kind < 2) {
        (void)snprintf(line, sizeof line, "%s",
                       kind == 0       ? (name % 2 == 0 ? "maxmemory 0" : "maxmemory 100mb")
                       : name % 2 == 0 ? "notify-keyspace-events KEA"
                                       : "notify-keyspace-events Kx");
        assert_int_equal(run(&cluster->shards[0], number_of("kv.config"), line).kind, VALUE_OK);
    } else if (kind < 4) {
        (void)snprintf(line, sizeof line, "deluser u%u", name);
        (void)run(&cluster->shards[0], DELUSER, line);
    } else { /* The users are large, so that a copy takes several pages. */
        (void)snprintf(line, sizeof line, "setuser u%u reset ~%028000" PRIu64, name, kind);
        assert_int_equal(run(&cluster->shards[0], SETUSER, line).kind, VALUE_OK);
    }
}

static void an_emptied_first_shard_takes_the_users_of_an_interrupted_copy(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_assembled(1);
    struct page page = {0};
    for (unsigned step = 0; step < 60; step++) {
        change_something(cluster);
    }
    copy_users(cluster, 0);
    const uint64_t version = shard_users_version(map_of(cluster, 1)).complete;
    (void)run(&cluster->shards[0], SETUSER, "setuser last");
    fetch(cluster, 0, &page);
    assert_int_equal(deliver(cluster, 1, &page).integer, 1);
    assert_int_equal(shard_users_version(map_of(cluster, 1)).complete, version);
    restore(cluster, 0, driver_new(10, 10));
    assemble(cluster);
    assert_int_equal(cluster->plan.directory.rows[0].users_min, version);
    assert_false(map_of(cluster, 0)->shard.is_ready);
    page_done(&page);
    cluster_free(cluster);
}

static void an_emptied_shard_repeats_no_revision_and_no_session_id(void **state)
{
    (void)state;
    for (size_t number = 0; number < COUNT; number++) {
        struct cluster *cluster = cluster_assembled(1);
        struct driver *shard = &cluster->shards[number];
        uint64_t session = 0;
        for (unsigned i = 0; i < 20; i++) {
            session = open_session(shard);
        }
        assert_true(session < 100); /* The first assembly skips nothing. */
        restore(cluster, number, driver_new(10, 10));
        assemble(cluster);
        assert_true(open_session(shard) > session);
        cluster_free(cluster);
    }
}

static int put_in_session(struct driver *shard, uint64_t session)
{
    const struct command write = {
        .operation = OPERATION_PUT, .key = text("a"), .session = session, .sequence = 1};
    return apply(shard, write).status;
}

static void an_old_client_cannot_share_a_session_with_one_of_the_emptied_shard(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_new(1);
    struct driver *shard = &cluster->shards[1];
    const uint64_t session = open_session(shard);
    assemble(cluster);
    copy_users(cluster, 0);
    assert_int_equal(put_in_session(shard, session), 0);
    restore(cluster, 1, driver_new(10, 10));
    assert_int_equal(open_session(shard), session);
    assemble(cluster);
    copy_users(cluster, 0);
    assert_int_equal(put_in_session(shard, session), KV_ERR_SESSION_UNKNOWN);
    assert_int_equal(put_in_session(shard, open_session(shard)), 0);
    cluster_free(cluster);
}

static void change_index(struct cluster *cluster, const char *name, const char *line)
{
    struct buf arguments = {0};
    struct command command = command_of(number_of(name), line, &arguments);
    command.options |= OPTION_SHARED;
    const struct reply reply = apply(&cluster->shards[0], command);
    assert_int_equal(reply.status, 0);
    assert_int_equal(reply.data.data[0], VALUE_OK);
    buf_done(&arguments);
}

static void a_shard_that_missed_the_drop_of_an_index_does_not_extend_it(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_assembled(1);
    change_index(cluster, "ft.create", "i SCHEMA a TEXT");
    change_index(cluster, "ft.create", "other SCHEMA a TEXT");
    copy_users(cluster, 0);
    const uint64_t created = catalog_creation(map_of(cluster, 1), text("i"));
    change_index(cluster, "ft.alter", "i SCHEMA ADD b TEXT");
    copy_users(cluster, 0);
    assert_int_equal(catalog_creation(map_of(cluster, 1), text("i")), created);
    change_index(cluster, "ft.dropindex", "i");
    change_index(cluster, "ft.create", "i SCHEMA a TEXT b TEXT c TEXT");
    copy_users(cluster, 0);
    assert_true(catalog_creation(map_of(cluster, 1), text("i")) > created);
    assert_int_equal(catalog_creation(map_of(cluster, 1), text("other")), created);
    cluster_free(cluster);
}

static void assert_same_items(const struct cluster *cluster)
{
    struct buf pages[COUNT] = {0};
    struct buf after = {0};
    for (bool is_last = false; !is_last;) {
        for (size_t i = 0; i < COUNT; i++) {
            buf_clear(&pages[i]);
            shared_items_put_page(map_of(cluster, i), buf_slice(&after), &pages[i]);
        }
        assert_true(slice_equal(buf_slice(&pages[0]), buf_slice(&pages[1])));
        struct reader items = reader_of(buf_slice(&pages[0]));
        for (is_last = reader_u8(&items) != 0; items.left > 0; (void)reader_sized(&items)) {
            buf_clear(&after);
            buf_append_slice(&after, reader_sized(&items));
        }
    }
    assert_string_equal(map_of(cluster, 0)->settings[SETTING_MAXMEMORY].text,
                        map_of(cluster, 1)->settings[SETTING_MAXMEMORY].text);
    buf_done(&pages[0]);
    buf_done(&pages[1]);
    buf_done(&after);
}

static void equal_versions_mean_equal_users_whatever_pages_are_late_or_repeated(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_assembled(7);
    struct page pages[3] = {0};
    unsigned compared = 0;
    for (unsigned step = 0; step < 600; step++) {
        struct page *page = &pages[prng_between(&cluster->chance, 0, 2)];
        if (step < 60 || prng_chance(&cluster->chance, 1, 8)) {
            change_something(cluster);
        }
        if (page->version == 0 || prng_chance(&cluster->chance, 2, 3)) {
            fetch(cluster, 0, page);
        }
        assert_int_equal(deliver(cluster, 1, page).kind, VALUE_INTEGER);
        if (shard_users_version(map_of(cluster, 0)).complete ==
            shard_users_version(map_of(cluster, 1)).complete) {
            assert_same_items(cluster);
            compared++;
        }
    }
    assert_true(compared > 20);
    for (size_t i = 0; i < 3; i++) {
        page_done(&pages[i]);
    }
    cluster_free(cluster);
}

/* The result must still be a state that a snapshot can hold. */
static void no_damaged_page_or_directory_harms_the_state(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_assembled(1);
    struct page page = {0};
    struct buf directory = {0};
    (void)run(&cluster->shards[0], SETUSER, "setuser bob on ~a +get");
    (void)run(&cluster->shards[0], number_of("kv.config"),
              "maxmemory 1mb changes-stream __shard__:c");
    fetch(cluster, 0, &page);
    shard_directory_encode(&cluster->plan.directory, &directory);
    for (size_t at = 0; at < page.bytes.size + directory.size; at++) {
        const bool is_page = at < page.bytes.size;
        uint8_t *byte = is_page ? &page.bytes.data[at] : &directory.data[at - page.bytes.size];
        const uint8_t flipped = (uint8_t)(1 << prng_between(&cluster->chance, 0, 7));
        const struct slice bytes = buf_slice(&directory);
        *byte ^= flipped;
        page.version++;
        (void)(is_page ? deliver(cluster, 1, &page)
                       : change_records(&cluster->shards[1], "merge", 0, &bytes, 1));
        *byte ^= flipped;
        struct driver copy = restored_copy(&cluster->shards[1]);
        driver_done(&copy);
    }
    page_done(&page);
    buf_done(&directory);
    cluster_free(cluster);
}

/* ---- patches ---- */

/* Fetches a patch from shard 0 if there is one, and else a page. */
static void fetch_exact(struct cluster *cluster, struct page *page)
{
    struct buf patch = {0};
    fetch(cluster, 0, page);
    page->is_exact = true;
    if (shared_history_put_patch(&cluster->histories[0],
                                 shared_items_exact_version(map_of(cluster, 1)), &patch)) {
        buf_clear(&page->bytes);
        buf_append_slice(&page->bytes, buf_slice(&patch));
    }
    buf_done(&patch);
}

static void change_at_first(struct cluster *cluster, const char *name, const char *line)
{
    struct buf arguments = {0};
    const struct command_row *row = command_row_named(text(name));
    struct command command =
        command_of(row->newest.number != 0 ? row->newest.number : row->number, line, &arguments);
    command.options |= OPTION_SHARED;
    assert_int_equal(apply(&cluster->shards[0], command).status, 0);
    note(cluster, 0, text(""));
    buf_done(&arguments);
}

/* Returns whether one patch was enough. */
static bool catch_up(struct cluster *cluster)
{
    struct page page = {0};
    do {
        fetch_exact(cluster, &page);
        assert_int_equal(deliver(cluster, 1, &page).integer, 1);
    } while (shard_users_version(map_of(cluster, 1)).complete < page.version);
    const bool is_patch = shared_items_is_patch(buf_slice(&page.bytes));
    assert_same_items(cluster);
    page_done(&page);
    return is_patch;
}

static struct cluster *cluster_with_exact_copy(uint64_t seed)
{
    struct cluster *cluster = cluster_assembled(seed);
    change_at_first(cluster, "acl|setuser", "setuser first");
    assert_false(catch_up(cluster));
    return cluster;
}

/* Some of these commands fail, and change nothing. */
static void change_any_kind(struct cluster *cluster)
{
    char line[1024];
    const unsigned name = (unsigned)prng_between(&cluster->chance, 0, 2);
    const uint64_t word = prng_between(&cluster->chance, 0, 50);
    const uint64_t kind = prng_between(&cluster->chance, 0, 39);
    const char *command = "ft.synupdate";
    (void)snprintf(line, sizeof line, "i%u g %0400" PRIu64 " %0300" PRIu64, name, word, word);
    if (kind < 8) {
        change_something(cluster);
        note(cluster, 0, text(""));
        return;
    }
    if (kind < 12) {
        command = "kv.trust";
        (void)snprintf(line, sizeof line, kind < 10 ? "revoke %064" PRIu64 : "disconnect u%" PRIu64,
                       word);
    } else if (kind < 18) {
        command = kind < 16 ? "ft.create" : "ft.alter";
        (void)snprintf(line, sizeof line, "i%u SCHEMA %sf%" PRIu64 " TAG", name,
                       kind < 16 ? "" : "ADD ", word);
    } else if (kind < 20) {
        command = kind == 18 ? "ft.aliasupdate" : "ft.dropindex";
        (void)snprintf(line, sizeof line, "%si%u", kind == 18 ? "alias " : "", name);
    }
    change_at_first(cluster, command, line);
}

static void equal_versions_mean_equal_items_whatever_patches_are_late_or_repeated(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_with_exact_copy(7);
    struct page pages[3] = {0};
    unsigned patches = 0;
    for (unsigned step = 0; step < 1500; step++) {
        struct page *page = &pages[prng_between(&cluster->chance, 0, 2)];
        /* Now and then, shard 1 misses more than the history holds. */
        for (uint64_t count = step % 500 == 250 ? 400 : prng_between(&cluster->chance, 0, 2);
             count > 0; count--) {
            change_any_kind(cluster);
        }
        if (page->version == 0 || prng_chance(&cluster->chance, 2, 3)) {
            fetch_exact(cluster, page);
        }
        const struct reply_value taken = deliver(cluster, 1, page);
        assert_int_equal(taken.kind, VALUE_INTEGER);
        patches += taken.integer == 1 && shared_items_is_patch(buf_slice(&page->bytes));
        if (shard_users_version(map_of(cluster, 0)).complete ==
            shard_users_version(map_of(cluster, 1)).complete) {
            assert_same_items(cluster);
        }
    }
    assert_true(patches > 300);
    for (size_t i = 0; i < 3; i++) {
        page_done(&pages[i]);
    }
    cluster_free(cluster);
}

static void a_patch_alters_an_index_and_recreates_a_dropped_one(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_with_exact_copy(1);
    change_at_first(cluster, "ft.create", "i SCHEMA a TEXT");
    assert_true(catch_up(cluster));
    const uint64_t created = catalog_creation(map_of(cluster, 1), text("i"));
    change_at_first(cluster, "ft.alter", "i SCHEMA ADD b TEXT");
    change_at_first(cluster, "acl|setuser", "setuser other");
    assert_true(catch_up(cluster));
    assert_int_equal(catalog_creation(map_of(cluster, 1), text("i")), created);
    /* These two become one step, as in a transaction. */
    change_index(cluster, "ft.dropindex", "i");
    change_at_first(cluster, "ft.create", "i SCHEMA a TEXT b TEXT c TEXT");
    assert_true(catch_up(cluster));
    assert_true(catalog_creation(map_of(cluster, 1), text("i")) > created);
    cluster_free(cluster);
}

static void a_shard_passes_on_the_steps_that_it_has_received(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_with_exact_copy(1);
    struct buf patches[COUNT] = {0};
    change_at_first(cluster, "acl|setuser", "setuser a");
    const uint64_t between = shard_users_version(map_of(cluster, 0)).complete;
    change_at_first(cluster, "acl|deluser", "deluser a");
    assert_true(catch_up(cluster));
    for (size_t i = 0; i < COUNT; i++) {
        assert_true(shared_history_put_patch(&cluster->histories[i], between, &patches[i]));
    }
    assert_true(slice_equal(buf_slice(&patches[0]), buf_slice(&patches[1])));
    /* After a snapshot, a server cannot know what it has missed. */
    shared_history_note(&cluster->histories[0], map_of(cluster, 0), 1000, text(""));
    assert_false(shared_history_put_patch(&cluster->histories[0], between, &patches[0]));
    buf_done(&patches[0]);
    buf_done(&patches[1]);
    cluster_free(cluster);
}

static void a_copy_that_a_restore_has_edited_takes_no_patch(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_with_exact_copy(1);
    struct page page = {0};
    change_at_first(cluster, "acl|setuser", "setuser second");
    fetch_exact(cluster, &page);
    assert_true(shared_items_is_patch(buf_slice(&page.bytes)));
    map_put_in(&kv_store(cluster->shards[1].kv)->map, USERS_DATABASE, text("first"), text("on"));
    assert_int_equal(deliver(cluster, 1, &page).integer, 0);
    assert_false(catch_up(cluster));
    change_at_first(cluster, "acl|setuser", "setuser third");
    assert_true(catch_up(cluster));
    page_done(&page);
    cluster_free(cluster);
}

static void a_copy_takes_patches_after_a_placement_in_its_shard(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_with_exact_copy(1);
    struct buf placement = {0};
    struct buf arguments = {0};
    placement_encode(&(struct placement){.shard = 1, .id = 4, .address = "db4:8080"}, &placement);
    buf_put_sized(&arguments, text("place"));
    buf_put_sized(&arguments, buf_slice(&placement));
    const struct command place = command_call(call_row(MACHINE_NUMBER), 0, buf_slice(&arguments));
    const uint64_t before = map_items_digest(map_of(cluster, 1), TRUST_DATABASE);
    assert_int_equal(apply(&cluster->shards[1], place).status, 0);
    assert_int_not_equal(map_items_digest(map_of(cluster, 1), TRUST_DATABASE), before);
    change_at_first(cluster, "acl|setuser", "setuser second");
    assert_true(catch_up(cluster));
    buf_done(&placement);
    buf_done(&arguments);
    cluster_free(cluster);
}

static void an_entry_of_the_last_release_cannot_have_a_patch(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_with_exact_copy(1);
    struct page page = {0};
    change_at_first(cluster, "acl|setuser", "setuser second");
    fetch_exact(cluster, &page);
    page.is_exact = false;
    assert_int_equal(deliver(cluster, 1, &page).kind, VALUE_ERROR);
    struct command command = command_call(call_row(SHARD_NUMBER), 0, text(""));
    assert_int_equal(command_level(&command), LEVEL_SHARDS);
    command.last = SHARED_IS_EXACT;
    assert_true(command_level(&command) > LEVEL_SHARDS);
    page_done(&page);
    cluster_free(cluster);
}

/* Servers of the last release reject that page, so the others must too. */
static void an_entry_of_the_last_release_cannot_copy_a_newer_setting(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_assembled(1);
    struct buf arguments = {0};
    struct page page = {0};
    buf_put_sized(&arguments, text("direct-port-offset"));
    buf_put_sized(&arguments, text("3000"));
    struct command set = command_call(call_row(number_of("kv.config")), 0, buf_slice(&arguments));
    set.options |= OPTION_SHARED;
    assert_int_equal(value_of(apply(&cluster->shards[0], set)).kind, VALUE_ERROR);
    set.last = 1;
    assert_true(command_level(&set) > LEVEL_SHARDS);
    assert_int_equal(value_of(apply(&cluster->shards[0], set)).kind, VALUE_OK);
    fetch(cluster, 0, &page);
    assert_int_equal(deliver(cluster, 1, &page).kind, VALUE_ERROR);
    page.is_exact = true;
    assert_int_equal(deliver(cluster, 1, &page).integer, 1);
    assert_int_equal(map_of(cluster, 1)->settings[SETTING_DIRECT_PORT_OFFSET].number, 3000);
    buf_done(&arguments);
    page_done(&page);
    cluster_free(cluster);
}

static void no_damaged_patch_harms_the_state(void **state)
{
    (void)state;
    struct cluster *cluster = cluster_with_exact_copy(1);
    struct page page = {0};
    change_at_first(cluster, "ft.create", "i SCHEMA a TEXT");
    for (unsigned i = 0; i < 12; i++) {
        char line[512];
        (void)snprintf(line, sizeof line, "i g %0400u", i);
        change_at_first(cluster, "ft.synupdate", line);
    }
    assert_true(catch_up(cluster));
    change_at_first(cluster, "ft.synupdate", "i g word");
    change_at_first(cluster, "acl|deluser", "deluser first");
    change_at_first(cluster, "kv.config", "maxmemory 1mb changes-stream __shard__:c");
    fetch_exact(cluster, &page);
    assert_true(page.bytes.size < 400);
    struct driver before = restored_copy(&cluster->shards[1]);
    for (size_t bit = 0; bit < 8 * page.bytes.size; bit++) {
        page.bytes.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        (void)deliver(cluster, 1, &page);
        page.bytes.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        struct driver copy = restored_copy(&cluster->shards[1]);
        driver_done(&copy);
        restore(cluster, 1, restored_copy(&before));
    }
    assert_true(catch_up(cluster));
    driver_done(&before);
    page_done(&page);
    cluster_free(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_have_the_slots_of_redis_cluster),
        cmocka_unit_test(the_executor_refuses_foreign_keys_also_after_a_snapshot),
        cmocka_unit_test(a_shard_serves_only_once_it_has_the_users),
        cmocka_unit_test(a_cluster_with_keys_cannot_become_a_shard),
        cmocka_unit_test(an_interrupted_assembly_continues_and_a_second_one_fails),
        cmocka_unit_test(a_backup_of_another_shard_or_cluster_is_refused),
        cmocka_unit_test(restored_shards_get_the_newest_users_of_their_backups),
        cmocka_unit_test(a_backup_from_before_a_split_restores_either_side),
        cmocka_unit_test(a_state_without_the_slots_restores_neither_side),
        cmocka_unit_test(one_file_of_a_set_is_enough_to_know_of_a_split),
        cmocka_unit_test(a_restored_parent_never_takes_back_the_slots_of_a_known_child),
        cmocka_unit_test(a_child_has_had_data_even_if_it_has_never_run),
        cmocka_unit_test(an_emptied_first_shard_takes_the_users_of_an_interrupted_copy),
        cmocka_unit_test(an_emptied_shard_repeats_no_revision_and_no_session_id),
        cmocka_unit_test(an_old_client_cannot_share_a_session_with_one_of_the_emptied_shard),
        cmocka_unit_test(a_shard_that_missed_the_drop_of_an_index_does_not_extend_it),
        cmocka_unit_test(equal_versions_mean_equal_users_whatever_pages_are_late_or_repeated),
        cmocka_unit_test(no_damaged_page_or_directory_harms_the_state),
        cmocka_unit_test(equal_versions_mean_equal_items_whatever_patches_are_late_or_repeated),
        cmocka_unit_test(a_patch_alters_an_index_and_recreates_a_dropped_one),
        cmocka_unit_test(a_shard_passes_on_the_steps_that_it_has_received),
        cmocka_unit_test(a_copy_that_a_restore_has_edited_takes_no_patch),
        cmocka_unit_test(a_copy_takes_patches_after_a_placement_in_its_shard),
        cmocka_unit_test(an_entry_of_the_last_release_cannot_have_a_patch),
        cmocka_unit_test(an_entry_of_the_last_release_cannot_copy_a_newer_setting),
        cmocka_unit_test(no_damaged_patch_harms_the_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
