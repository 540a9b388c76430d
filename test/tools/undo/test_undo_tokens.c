/*
 * Every value has a unique token. After a mistake, each write of the command table runs with all
 * its options, and then undo. The oracle knows nothing of undo's rules, and requires:
 *
 * - A token that the mistake has destroyed is back, unless its key is named as lost, or a client
 *   has received it, or has asked for its removal without any condition.
 * - A token that was written later stays, and one that a client has taken does not come back.
 *
 * $KVAPP_UNDO_SEED chooses other histories.
 */
#include "undo_driver.h"

#include "base/amounts.h"
#include "sim/generated/requests.h"
#include "store/encoding/command_iterator.h"
#include "store/executor/executor.h"

enum { TOKENS_MAX = 1024, TOKEN_SIZE = 7, WORDS_MAX = 200, HISTORIES_MIN = 8, HISTORIES_MAX = 400 };

/* The generator's keys have these names, followed by 0 or 1. Each "@" becomes a new token. */
static const struct {
    const char *group;
    const char *first;
    const char *more;
} writers[] = {
    {"string", "set K @", "append K @"},
    {"bitmap", "set K @", "append K @"},
    {"hyperloglog", "pfadd K @", "pfadd K @"},
    {"hash", "hset K 0 @ 1 @ 2 7 @ 1", "hset K @ 1"},
    {"list", "rpush K @ 1 @ @", "lpush K @"},
    {"set", "sadd K @ 1 @", "sadd K @"},
    {"sorted-set", "zadd K 0 @ 1 1 2 @ 5 @", "zadd K 3 @"},
    {"geo", "geoadd K 13.4 52.5 @ 13.5 52.6 1", "geoadd K 13.4 52.4 @"},
    {"stream", "xadd K 0-1 a @", "xadd K * a @"},
    {"bloom", "bf.add K @", "bf.add K @"},
    {"json", "json.set K $ {\"a\":[\"@\",3],\"o\":{\"s\":\"@\",\"n\":1},\"n\":2,\"s\":\"@\"}",
     "json.set K $.@ 1"},
    {"suggestion", "ft.sugadd K 1 1 payload @", "ft.sugadd K @ 1"},
};

enum { GROUPS = sizeof writers / sizeof writers[0], KEYS = 2 * GROUPS };

struct tokens {
    bool has[TOKENS_MAX];
};

struct key {
    char name[16];
    struct map museum; /* the state before the mistake */
    struct tokens destroyed;
    struct tokens lost;  /* those of them that must come back */
    struct tokens later; /* Clients have added them after the mistake. */
    struct tokens taken; /* and have removed them again, or others that the mistake had left */
};

struct model {
    uint64_t seed;
    struct prng random;
    struct generator generator;
    struct site site;
    struct kv *scratch;
    struct key keys[KEYS];
    unsigned token_count;
    bool is_after_mistake;
    struct buf story;
    struct buf drawn; /* the words of all requests of the present row, each between spaces */
    uint64_t restored, named;
};

/* ---- tokens ---- */

static void find_in_bytes(struct slice bytes, struct tokens *tokens)
{
    for (size_t at = 0; at + TOKEN_SIZE <= bytes.size; at++) {
        unsigned number;
        char text[TOKEN_SIZE + 1] = "";
        memcpy(text, bytes.data + at, TOKEN_SIZE);
        if (strncmp(text, "tok", 3) == 0 && strspn(text + 3, "0123456789") == 4 &&
            sscanf(text + 3, "%u", &number) == 1 && number < TOKENS_MAX) {
            tokens->has[number] = true;
        }
    }
}

static struct tokens tokens_in(const struct map *map, const struct key *key)
{
    struct tokens tokens = {0};
    struct item room;
    const struct item *item = key_value_find(map, (struct key_name){0, text(key->name)}, 0, &room);
    if (item != NULL && item->type == TYPE_STRING) {
        find_in_bytes(item->value, &tokens);
    } else if (item != NULL) {
        const struct collection collection = collection_of_item(item, map->time_ms);
        struct elements_place place;
        elements_seek(&collection.elements, 0, &place);
        for (struct element one; elements_next(&collection.elements, &place, &one);) {
            if (one.expires_ms == 0 || one.expires_ms > map->time_ms) {
                find_in_bytes(one.key, &tokens);
                find_in_bytes(one.value, &tokens);
            }
        }
    }
    return item != NULL && item->facts.expires_ms != 0 && item->facts.expires_ms <= map->time_ms
               ? (struct tokens){0}
               : tokens;
}

/* ---- the oracle ---- */

/* Whether a request asks to remove or replace something of this key, whatever it contains. */
static bool is_unconditional(const struct slice *words, size_t count, const struct key *key)
{
    size_t mentions = 0;
    for (size_t i = 1; i < count; i++) {
        mentions += slice_is_word(words[i], key->name);
        if (slice_is_one_of(words[i], "nx fnx")) {
            return false;
        }
    }
    if (slice_is_one_of(words[0], "del unlink flushall flushdb mset msetex json.mset ft.drop "
                                  "ft.dropindex ft._dropifx ft._dropindexifx")) {
        return true;
    }
    if (slice_is_one_of(words[0], "rename copy sort georadius georadiusbymember")) {
        return mentions > 0 && !slice_is_word(words[1], key->name);
    }
    if (slice_is_one_of(words[0], "bitop")) {
        return mentions == 1 && slice_is_word(words[2], key->name);
    }
    return mentions == 1 && slice_is_word(words[1], key->name) &&
           slice_is_one_of(words[0],
                           "set setex psetex getset kv.swap setrange setbit bitfield "
                           "getdel getex delex delifeq restore kv.load "
                           "expire pexpire expireat pexpireat sdiffstore sinterstore sunionstore "
                           "zdiffstore zinterstore zunionstore zrangestore geosearchstore hset "
                           "hmset hsetex hdel hgetdel hgetex hexpire hpexpire hexpireat "
                           "hpexpireat xdel xdelex xackdel json.set json.merge json.del "
                           "json.forget json.clear ft.sugadd ft.sugdel");
}

/* Runs the commands with the old value in the key, and forgives the tokens that they remove. */
static void forgive_removed(struct model *model, struct key *key, struct slice commands)
{
    struct store *store = kv_store(model->scratch);
    const struct key_name name = {0, text(key->name)};
    struct item room;
    const struct item *old = key_value_find(&key->museum, name, 0, &room);
    key_value_drop_fork(&store->map);
    map_fork(&store->map, model->site.plan.present);
    key_value_store(&store->map, name, old, 0);
    struct command_iterator iterator = command_iterator_of_batch(commands);
    for (struct command command; command_next(&iterator, &command);) {
        store->room = LOCAL_REPLY_SIZE_MAX;
        store->work = (struct work_budget){.shared = UINT64_MAX};
        if (operation_is_write(command.operation)) {
            executor_write(store, &command, &(struct reply){0});
        }
    }
    const struct tokens left = tokens_in(&store->map, key);
    for (size_t i = 0; i < model->token_count; i++) {
        key->lost.has[i] &= left.has[i];
    }
    key_value_drop_fork(&store->map);
}

static bool has_any(const struct tokens *tokens)
{
    return memchr(tokens->has, true, sizeof tokens->has) != NULL;
}

/* ---- histories ---- */

static void send_words(struct model *model, const struct command_row *row,
                       const struct slice *words, size_t count)
{
    struct site *site = &model->site;
    struct buf commands = {0};
    const struct translation_context context = {.random = prng_next(&model->random),
                                                .now_ms = site->driver.time_ms};
    if (!translate(row, words, count, context, &commands)) {
        buf_done(&commands);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        buf_print(&model->story, "%.*s%c", SLICE_ARGS(words[i]), i + 1 < count ? ' ' : '\n');
    }
    struct tokens before[KEYS];
    for (size_t i = 0; i < KEYS && model->is_after_mistake; i++) {
        struct key *key = &model->keys[i];
        before[i] = tokens_in(site->plan.present, key);
        if (has_any(&key->lost) && is_unconditional(words, count, key)) {
            forgive_removed(model, key, buf_slice(&commands));
        }
    }
    struct tokens received = {0};
    find_in_bytes(site_apply(site, command_batch(buf_slice(&commands), true)).data, &received);
    for (size_t i = 0; i < KEYS && model->is_after_mistake; i++) {
        struct key *key = &model->keys[i];
        const struct tokens after = tokens_in(site->plan.present, key);
        for (size_t token = 0; token < model->token_count; token++) {
            const bool is_changed = before[i].has[token] != after.has[token];
            key->lost.has[token] &= !received.has[token] && !is_changed;
            key->later.has[token] = is_changed ? after.has[token] : key->later.has[token];
            key->taken.has[token] = is_changed ? !after.has[token] && !key->destroyed.has[token]
                                               : key->taken.has[token];
        }
    }
    buf_done(&commands);
}

static void send_line(struct model *model, const char *pattern, const char *key)
{
    struct buf line = {0};
    for (const char *at = pattern; *at != '\0'; at++) {
        if (*at == '@') {
            assert_true(model->token_count < TOKENS_MAX);
            buf_print(&line, "tok%04u", model->token_count++);
        } else {
            buf_append_slice(&line, *at == 'K' ? text(key) : slice_of(at, 1));
        }
    }
    buf_put_u8(&line, 0);
    struct slice words[WORDS_MAX];
    size_t count = 0;
    for (const char *at = (const char *)line.data; slice_next_word(&at, &words[count]);) {
        count++;
    }
    send_words(model, command_row_named(words[0]), words, count);
    buf_done(&line);
}

/* Large offsets would only take time. */
static void send_random(struct model *model, const struct command_row *row)
{
    struct buf request = {0};
    struct slice words[WORDS_MAX];
    size_t count = 0;
    generate_request(&model->generator, row, row->syntax, &request);
    struct reader reader = reader_of(buf_slice(&request));
    while (reader.left > 0 && count < WORDS_MAX) {
        words[count++] = reader_sized(&reader);
    }
    for (size_t i = 0; i < count && model->is_after_mistake; i++) {
        buf_print(&model->drawn, " %.*s ", (int)least(words[i].size, 30), words[i].data);
    }
    if (reader.left == 0 && request.size < 4096) {
        send_words(model, row, words, count);
    }
    buf_done(&request);
}

/* Scripts are logged as their effects. */
static bool is_write(const struct command_row *row)
{
    return (row->flags & ROW_WRITES) != 0 && (row->flags & ROW_ADMIN) == 0 &&
           strcmp(row->group, "scripting") != 0 && (row->execute != NULL || row->translate != NULL);
}

static const struct command_row *any_write(struct model *model)
{
    const struct command_row *row;
    do {
        row = generate_row(&model->generator);
    } while (!is_write(row));
    return row;
}

static void fill(struct model *model, const char *focus, size_t chance)
{
    for (size_t i = 0; i < KEYS; i++) {
        const bool is_in_focus = strcmp(writers[i / 2].group, focus) == 0;
        if (generate_one_in(&model->generator, is_in_focus ? chance : 6 * chance)) {
            const bool is_first = !model->is_after_mistake || generate_one_in(&model->generator, 4);
            send_line(model, is_first ? writers[i / 2].first : writers[i / 2].more,
                      model->keys[i].name);
        }
    }
}

static void make_mistake(struct model *model)
{
    struct site *site = &model->site;
    for (size_t i = 0; i < KEYS; i++) {
        map_fork(&model->keys[i].museum, site->plan.present);
    }
    buf_print(&model->story, "the mistake: ");
    site->mistake.first = site_next_index(site);
    if (generate_one_in(&model->generator, 2)) {
        send_line(model, "flushall", "");
    }
    while (site_next_index(site) == site->mistake.first) {
        send_random(model, any_write(model));
    }
    site->mistake.last = site->mistake.first;
    model->is_after_mistake = true;
    for (size_t i = 0; i < KEYS; i++) {
        struct key *key = &model->keys[i];
        const struct tokens left = tokens_in(site->plan.present, key);
        key->lost = tokens_in(&key->museum, key);
        for (size_t token = 0; token < model->token_count; token++) {
            key->lost.has[token] &= !left.has[token];
        }
        key->destroyed = key->lost;
    }
}

static void check_key(struct model *model, const struct key *key)
{
    const struct tokens present = tokens_in(model->site.plan.present, key);
    const enum outcome outcome = site_outcome(&model->site, (struct key_name){0, text(key->name)});
    const bool is_named = outcome != OUTCOMES && outcome_is_lost(outcome);
    for (size_t i = 0; i < model->token_count; i++) {
        const char *problem = key->lost.has[i] && !present.has[i] && !is_named ? "is still lost"
                              : key->later.has[i] && !present.has[i]           ? "was written later"
                              : key->taken.has[i] && present.has[i] ? "was taken, and is back"
                                                                    : NULL;
        if (problem != NULL) {
            (void)fwrite(model->story.data, 1, model->story.size, stderr);
            fail_msg("seed %" PRIu64 ": tok%04zu of %s %s", model->seed, i, key->name, problem);
        }
        model->restored += key->lost.has[i] && present.has[i];
        model->named += key->lost.has[i] && !present.has[i];
    }
}

static void check_history(struct model *model, const struct command_row *row)
{
    struct site *site = &model->site;
    prng_init(&model->random, ++model->seed);
    site_init(site, NULL);
    site->mistake.first = UINT64_MAX;
    model->generator = (struct generator){
        .random = &model->random, .now_ms = site->driver.time_ms, .is_tame = true};
    model->generator.focus = row->group;
    model->token_count = 0;
    model->is_after_mistake = false;
    buf_clear(&model->story);
    for (size_t i = 0; i < KEYS; i++) {
        model->keys[i] = (struct key){0};
        (void)snprintf(model->keys[i].name, sizeof model->keys[i].name, "%s%zu",
                       writers[i / 2].group, i % 2);
    }
    fill(model, row->group, 1);
    make_mistake(model);
    for (size_t left = 1 + generate_below(&model->generator, 4); left > 0; left--) {
        fill(model, row->group, 2);
        send_random(model, left % 2 == 1 ? row : any_write(model));
    }
    for (size_t round = 0; site_plan_round(site, round == 0 && model->seed % 2 == 0) > 0; round++) {
        assert_true(round < 3);
        site_apply_round(site);
    }
    for (size_t i = 0; i < KEYS; i++) {
        check_key(model, &model->keys[i]);
        key_value_drop_fork(&model->keys[i].museum);
    }
    site_done(site);
}

/* The options are the words in capitals. */
static bool has_drawn_all_options(const struct model *model, const struct command_row *row)
{
    const char *capitals = "ABCDEFGHIJKLMNOPQRSTUVWXYZ";
    for (const char *at = row->syntax != NULL ? row->syntax : ""; *(at += strcspn(at, capitals));) {
        char word[40];
        const size_t size = strcspn(at, " |]}.:");
        (void)snprintf(word, sizeof word, " %.*s ", (int)size, at);
        if (memmem(model->drawn.data, model->drawn.size, word, strlen(word)) == NULL) {
            return false;
        }
        at += size;
    }
    return true;
}

static void each_token_is_back_or_named(void **state)
{
    (void)state;
    const char *given = getenv("KVAPP_UNDO_SEED");
    struct model *model = memory_new(1, sizeof *model);
    model->seed = given != NULL ? strtoull(given, NULL, 10) : 0;
    model->scratch = kv_new(&kv_options_default);
    print_message("# seed %" PRIu64 "\n", model->seed);
    const struct command_rows *rows;
    for (size_t file = 0; (rows = command_rows_at(file)) != NULL; file++) {
        for (const struct command_row *row = rows->rows; row < rows->rows + rows->count; row++) {
            buf_clear(&model->drawn);
            for (size_t i = 0;
                 is_write(row) && (i < HISTORIES_MIN || !has_drawn_all_options(model, row)); i++) {
                if (i == HISTORIES_MAX) {
                    fail_msg("some options of %s are never drawn", row->name);
                }
                check_history(model, row);
            }
        }
    }
    print_message("# %" PRIu64 " tokens restored, %" PRIu64 " named\n", model->restored,
                  model->named);
    assert_true(model->restored > 3 * model->named && model->named > 0);
    kv_free(model->scratch);
    buf_done(&model->story);
    buf_done(&model->drawn);
    free(model);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_token_is_back_or_named)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
