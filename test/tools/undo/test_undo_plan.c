/*
 * Undoes a mistake in random histories, which are drawn from the command table and from etcd's
 * requests, several to an entry. $KVAPP_UNDO_SEED chooses other histories.
 *
 * The model knows no merge rules. It sees a state as *facts*, one for each element or string, and
 * executes every request alone on a second state machine. The expected facts get the changes of all
 * requests except the mistake's.
 */
#include "undo_driver.h"

#include "base/hash.h"
#include "sim/generated/requests.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"
#include "types/sorted_set/sorted_set.h"

enum { HISTORIES = 400, REQUESTS = 70, FACTS_MAX = 4096, KEYS_MAX = 256, REQUEST_SIZE_MAX = 700 };

struct fact {
    uint64_t key;  /* hashes */
    uint64_t name; /* of an element; for a string or stream, 0 */
    uint64_t value;
    int64_t count; /* A list may have a value several times. */
};

struct facts {
    struct fact at[FACTS_MAX];
    size_t count;
};

struct model_key {
    uint64_t hash;
    unsigned database;
    struct buf name;
    bool is_affected; /* The mistake has changed it. */
    bool is_named;    /* A later request has named it. */
    bool is_trimmed;  /* A later request has removed elements without naming them. */
    bool is_adopted;  /* The mistake has created it, and a later request has built on that. */
};

struct model {
    uint64_t seed;
    struct prng random;
    struct generator generator;
    struct site site;
    struct driver reference;
    struct buf batch; /* commands that the site has not got yet */
    struct model_key keys[KEYS_MAX];
    size_t key_count;
    struct facts before, after, expected;
    struct facts mentioned; /* elements that a later request had as arguments */
    struct facts removed;   /* elements and keys (name 0) whose last request was a removal */
    struct buf story;
    uint64_t outcomes[OUTCOMES + 1];
};

/* ---- facts ---- */

static uint64_t hash_of(struct slice bytes)
{
    return hash_bytes(bytes.data, bytes.size) | 1;
}

static struct model_key *key_of(struct model *model, unsigned database, struct slice name)
{
    const uint64_t hash = hash_of(name) + 2 * database;
    size_t at = 0;
    while (at < model->key_count && model->keys[at].hash != hash) {
        at++;
    }
    if (at == model->key_count) {
        assert_true(model->key_count++ < KEYS_MAX);
        model->keys[at] = (struct model_key){.hash = hash, .database = database};
        buf_append_slice(&model->keys[at].name, name);
    }
    return &model->keys[at];
}

static struct fact *find(struct facts *facts, uint64_t key, uint64_t name)
{
    for (size_t i = 0; i < facts->count; i++) {
        if (facts->at[i].key == key && facts->at[i].name == name) {
            return &facts->at[i];
        }
    }
    return NULL;
}

static struct fact *find_or_add(struct facts *facts, uint64_t key, uint64_t name)
{
    struct fact *fact = find(facts, key, name);
    if (fact == NULL) {
        assert_true(facts->count < FACTS_MAX);
        fact = &facts->at[facts->count++];
        *fact = (struct fact){.key = key, .name = name};
    }
    return fact;
}

static struct fact read_fact(struct facts *facts, uint64_t key, uint64_t name)
{
    const struct fact *fact = find(facts, key, name);
    return fact != NULL && fact->count > 0 ? *fact : (struct fact){.key = key, .name = name};
}

static void add_fact(struct facts *facts, uint64_t key, uint64_t name, uint64_t value)
{
    struct fact *fact = find_or_add(facts, key, name);
    fact->value = value;
    fact->count++;
}

static void add_item(struct facts *facts, uint64_t key, const struct item *item)
{
    const enum value_type type = key_value_type(item);
    if (type == TYPE_STRING || type == TYPE_STREAM) {
        add_fact(facts, key, 0, type == TYPE_STRING ? hash_of(item->value) : 1);
        return;
    }
    const struct collection collection = collection_of_item(item, 0);
    struct elements_place place;
    elements_seek(&collection.elements, 0, &place);
    for (struct element one; elements_next(&collection.elements, &place, &one);) {
        const bool has_score = type == TYPE_SORTED_SET;
        add_fact(facts, key, hash_of(has_score ? sorted_set_decode(&one).member : one.key),
                 type + hash_of(has_score ? one.key : one.value));
    }
}

static void read_facts(struct model *model, const struct map *map, struct facts *facts)
{
    static const struct map nothing;
    struct changed_keys all = {
        .before = map, .after = &nothing, .databases = model->site.mistake.databases};
    facts->count = 0;
    for (struct key_name key; changed_keys_next(&all, &key);) {
        struct item room;
        const struct item *item = key_value_find(map, key, map->time_ms, &room);
        if (item != NULL) {
            add_item(facts, key_of(model, key.database, key.name)->hash, item);
        }
    }
}

static void forget_key(struct facts *facts, uint64_t key)
{
    for (size_t i = 0; i < facts->count; i++) {
        facts->at[i].count = facts->at[i].key == key ? 0 : facts->at[i].count;
    }
}

static bool has_facts(const struct facts *facts, uint64_t key)
{
    for (size_t i = 0; i < facts->count; i++) {
        if (facts->at[i].key == key && facts->at[i].count > 0) {
            return true;
        }
    }
    return false;
}

/* ---- the model ---- */

static bool is_one_of(const char *name, const char *names)
{
    return slice_is_one_of(text(name), names);
}

static void expect_change(struct model *model, struct fact before, struct fact after)
{
    if (before.count == after.count && before.value == after.value) {
        return;
    }
    struct fact *fact = find_or_add(&model->expected, after.key, after.name);
    const bool is_list = (after.count > 0 ? after : before).value == TYPE_LIST + hash_of(text(""));
    fact->count = is_list ? fact->count + after.count - before.count : after.count;
    fact->count = fact->count < 0 ? 0 : fact->count;
    fact->value = after.count > 0 ? after.value : fact->value;
}

/* Notes what a later command has asked for, whether or not it had an effect. */
static void note_request(struct model *model, const struct command *command)
{
    const char *name = command_name(command);
    const bool is_wide = is_one_of(name, "clear swapdb");
    for (size_t i = 0; i < model->key_count && (is_wide || command_is_internal(command)); i++) {
        model->keys[i].is_named = true;
        model->keys[i].is_trimmed = model->keys[i].is_trimmed || is_wide;
    }
    /* The row does not say where the key after STORE is. */
    struct reader options = reader_of(command->arguments);
    while (command_has(command, ROW_STORES) && options.left > 0) {
        if (slice_is_one_of(reader_sized(&options), "store storedist") && options.left > 0) {
            key_of(model, command->database, reader_sized(&options))->is_named = true;
        }
    }
    struct command_keys keys;
    command_keys_begin(&keys, command);
    for (struct slice word; !command_is_internal(command) && command_keys_next(&keys, &word);) {
        struct model_key *key = key_of(model, keys.database, word);
        const bool is_removal = is_one_of(name, "srem hdel zrem");
        key->is_named = true;
        key->is_trimmed = key->is_trimmed || !command_is_call(command->operation) ||
                          strstr(name, "trim") != NULL || strstr(name, "range") != NULL ||
                          strstr(name, "store") != NULL ||
                          is_one_of(name, "bitop delex delifeq kv.swap") ||
                          is_one_of(name, "json.clear json.del json.forget");
        if (!is_removal && command->operation != OPERATION_DELETE) {
            forget_key(&model->removed, key->hash);
        } else if (!is_removal && (command->options & OPTION_RETURN) == 0) {
            add_fact(&model->removed, key->hash, 0, 0);
        }
        struct reader arguments = reader_of(command->arguments);
        for ((void)reader_sized(&arguments); arguments.left > 0;) {
            const uint64_t argument = hash_of(reader_sized(&arguments));
            add_fact(&model->mentioned, key->hash, argument, 0);
            if (is_removal) {
                const uint64_t type = name[0] == 's'   ? TYPE_SET
                                      : name[0] == 'h' ? TYPE_HASH
                                                       : TYPE_SORTED_SET;
                add_fact(&model->removed, key->hash, argument, type);
            }
        }
    }
}

/* Without the mistake, RENAMENX or MOVE may have found its target, and kept its source. */
static bool replaces_key(const struct command *command, struct key_name key)
{
    if (command->operation == OPERATION_RENAME && (command->options & OPTION_ABSENT) != 0 &&
        key.database == command->database && slice_equal(key.name, command->key)) {
        return false;
    }
    const char *name = command_name(command);
    return strstr(name, "store") != NULL || strstr(name, "georadius") != NULL ||
           is_one_of(name, "put delete rename copy clear swapdb bitop set sort kv.load");
}

static void note_changes(struct model *model, const struct command *command, const struct map *old,
                         bool is_mistake)
{
    const struct map *map = kv_map(model->reference.kv);
    struct changed_keys changed = {
        .before = old, .after = map, .databases = model->site.mistake.databases};
    read_facts(model, old, &model->before);
    read_facts(model, map, &model->after);
    for (struct key_name name; changed_keys_next(&changed, &name);) {
        struct model_key *key = key_of(model, name.database, name.name);
        const bool is_replaced = replaces_key(command, name);
        key->is_affected = key->is_affected || is_mistake;
        if (is_mistake) {
            continue;
        }
        key->is_named = true;
        key->is_adopted = key->is_adopted || (has_facts(&model->before, key->hash) &&
                                              !has_facts(&model->expected, key->hash));
        forget_key(&model->removed, key->hash);
        if (is_replaced) {
            forget_key(&model->expected, key->hash);
            forget_key(&model->before, key->hash);
        }
        for (size_t i = 0; i < model->before.count; i++) {
            const struct fact fact = model->before.at[i];
            if (fact.key == key->hash && fact.count > 0 &&
                find(&model->after, fact.key, fact.name) == NULL) {
                expect_change(model, fact, (struct fact){.key = fact.key, .name = fact.name});
            }
        }
        for (size_t i = 0; i < model->after.count; i++) {
            const struct fact fact = model->after.at[i];
            if (fact.key == key->hash) {
                expect_change(model, read_fact(&model->before, fact.key, fact.name), fact);
            }
        }
    }
}

/* Executes one write on the reference. The site gets it in its next entry. */
static void add_command(struct model *model, const struct command *command)
{
    const struct entry entry = {.index = site_next_index(&model->site)};
    const struct logged_write write = {&entry, command};
    const bool is_mistake = mistake_has_write(&model->site.mistake, &write, entry.index);
    struct map old = {0};
    buf_print(&model->story, "%s", is_mistake ? "! " : "  ");
    logged_write_describe(&write, &model->story);
    buf_print(&model->story, "\n");
    map_fork(&old, kv_map(model->reference.kv));
    (void)apply(&model->reference, *command);
    note_changes(model, command, &old, is_mistake);
    key_value_drop_fork(&old);
    if (!is_mistake) {
        note_request(model, command);
    }
}

/* ---- histories ---- */

static size_t below(struct model *model, size_t count)
{
    return generate_below(&model->generator, count);
}

static void end_entry(struct model *model)
{
    if (model->batch.size > 0) {
        (void)site_apply(&model->site, command_batch(buf_slice(&model->batch), true));
        buf_clear(&model->batch);
    }
}

/* Guards are left out, since the reference executes each command alone. Large values and offsets
 * would only take time. */
static void add_redis_request(struct model *model, const struct command_row *row)
{
    struct buf request = {0};
    struct buf commands = {0};
    struct slice words[REQUEST_SIZE_MAX / 4];
    size_t count = 0;
    char syntax[512];
    (void)snprintf(syntax, sizeof syntax, "%s", row->syntax != NULL ? row->syntax : "");
    for (char *at = syntax; (at = strstr(at, "value")) != NULL;) {
        memcpy(at, "field", strlen("field")); /* A value may have hundreds of megabytes. */
    }
    generate_request(&model->generator, row, syntax, &request);
    bool is_small = request.size <= REQUEST_SIZE_MAX;
    for (struct reader reader = reader_of(buf_slice(&request)); is_small && reader.left > 0;) {
        words[count] = reader_sized(&reader);
        is_small = words[count++].size < 5 || count == 1 || count == 2 ||
                   !is_one_of(row->name, "setbit setrange bitfield");
    }
    const struct translation_context context = {.random = prng_next(&model->random),
                                                .now_ms = model->generator.now_ms,
                                                .database = below(model, 16) == 0};
    if (is_small && translate(row, words, count, context, &commands)) {
        struct command_iterator iterator = command_iterator_of_batch(buf_slice(&commands));
        for (struct command command; command_next(&iterator, &command);) {
            if (operation_is_write(command.operation)) {
                add_command(model, &command);
                command_encode_into_batch(&command, &model->batch);
            }
        }
    }
    buf_done(&request);
    buf_done(&commands);
}

static void add_etcd_request(struct model *model, size_t kind)
{
    const int key = 'a' + (int)below(model, 4);
    char words[128];
    struct buf request = {0};
    struct buf arguments = {0};
    const enum etcd_call_number numbers[] = {ETCD_CALL_PUT, ETCD_CALL_DELETE_RANGE,
                                             ETCD_CALL_DELETE_RANGE, ETCD_CALL_TXN_WITHOUT_PUTS};
    if (kind == 0) {
        (void)snprintf(words, sizeof words, "1='%c' 2='%" PRIu64 "'", key,
                       prng_next(&model->random));
    } else if (kind < 3) {
        (void)snprintf(words, sizeof words, kind == 1 ? "1='%c'" : "1='%c' 2='d'", key);
    } else { /* The key "z" never exists, so a nested Txn takes its second branch. */
        (void)snprintf(words, sizeof words, "2{4{1{1=1 3='z'} 2{3{1='a' 2='z'}} 3{3{1='%c'}}}}",
                       key);
    }
    (void)encode_text(words, &request);
    const struct command call = etcd_call_make(numbers[kind], buf_slice(&request), 0, &arguments);
    end_entry(model);
    add_command(model, &call);
    const struct entry entry = {.index = site_next_index(&model->site)};
    if (kind > 0 && !mistake_has_write(&model->site.mistake, &(struct logged_write){&entry, &call},
                                       entry.index)) {
        const char name = (char)key;
        const uint64_t hash = key_of(model, ETCD_KEYS_DATABASE, slice_of(&name, 1))->hash;
        if (kind != 2 || key < 'd') {
            add_fact(&model->removed, hash, 0, 0);
        }
    }
    assert_int_equal(etcd_reply_decode(site_apply(&model->site, call).data).error, ETCD_OK);
    buf_done(&request);
    buf_done(&arguments);
}

static const struct command_row *any_write(struct model *model)
{
    for (;;) {
        const struct command_row *row = generate_row(&model->generator);
        if ((row->flags & ROW_WRITES) != 0 && strncmp(row->name, "kv.", 3) != 0 &&
            strcmp(row->group, "scripting") != 0 && (row->flags & ROW_ADMIN) == 0) {
            return row;
        }
    }
}

/* The mistake is the writes of one command in the middle of the history. */
static void play_history(struct model *model)
{
    static const char *const groups[] = {"list", "list",   "hash",   "set",     "sorted-set",
                                         "geo",  "stream", "string", "generic", NULL};
    static const char *const usual[] = {"flushall", "flushall", "del", "swapdb"};
    struct mistake *mistake = &model->site.mistake;
    model->generator.focus = groups[below(model, sizeof groups / sizeof groups[0])];
    const struct command_row *row =
        below(model, 2) == 0 ? command_row_named(text(usual[below(model, 4)])) : any_write(model);
    const bool is_etcd = below(model, 8) == 0;
    const size_t etcd_kind = below(model, 4);
    mistake->filter.command = !is_etcd ? row->name : etcd_kind == 0 ? "etcd.put" : "etcd.del";
    mistake->first = UINT64_MAX;
    for (size_t i = 0; i < REQUESTS; i++) {
        const bool is_in_window = i >= REQUESTS / 2 && i < REQUESTS * 2 / 3;
        if (i == REQUESTS / 2 || i == REQUESTS * 2 / 3) {
            end_entry(model);
            *(is_in_window ? &mistake->first : &mistake->last) =
                site_next_index(&model->site) - !is_in_window;
        }
        for (size_t j = 0; i == REQUESTS / 2 && j < model->key_count; j++) {
            model->keys[j].is_named = model->keys[j].is_trimmed = false;
            model->mentioned.count = 0;
        }
        const bool errs = is_in_window && (i == REQUESTS / 2 || below(model, 4) == 0);
        model->generator.key_number = 1 + below(model, 2);
        if (is_etcd && (errs || below(model, 2) == 0)) {
            add_etcd_request(model, errs ? etcd_kind : below(model, 3) > 0 ? 0 : below(model, 4));
        } else {
            add_redis_request(model, errs ? row : any_write(model));
        }
        if (below(model, 2) == 0) {
            end_entry(model);
        }
    }
    end_entry(model);
}

/* ---- the checks ---- */

static void require(const struct model *model, bool holds, const struct model_key *key,
                    const char *property)
{
    if (!holds) {
        (void)fwrite(model->story.data, 1, model->story.size, stderr);
        fail_msg("seed %" PRIu64 ", key '%.*s' of database %u: %s", model->seed,
                 SLICE_ARGS(buf_slice(&key->name)), key->database, property);
    }
}

/* `before` has the facts before the undo, and `after` those after it. */
static void check_fact(struct model *model, const struct model_key *key, enum outcome outcome,
                       uint64_t name)
{
    const struct fact real = read_fact(&model->before, key->hash, name);
    const struct fact undone = read_fact(&model->after, key->hash, name);
    const struct fact expected = read_fact(&model->expected, key->hash, name);
    const bool is_mentioned = find(&model->mentioned, key->hash, name) != NULL;
    const bool is_expected =
        undone.count == expected.count && (undone.count == 0 || undone.value == expected.value);
    if (outcome != OUTCOME_RESTORED) {
        require(model, undone.count == real.count && undone.value == real.value, key,
                "only restored keys change");
        require(model, is_expected || outcome != OUTCOMES || key->is_named, key,
                "whatever is lost is restored or named");
        return;
    }
    const struct fact removal = read_fact(&model->removed, key->hash, name);
    const struct key_name stored = {key->database, buf_slice(&key->name)};
    struct item room;
    const struct item *item = key_value_find(model->site.plan.present, stored, 0, &room);
    require(model, read_fact(&model->removed, key->hash, 0).count == 0, key,
            "a key that was deleted later stays deleted");
    require(model, removal.count == 0 || undone.count == 0 || key_value_type(item) != removal.value,
            key, "an element that was removed later stays removed");
    require(model,
            is_expected || is_mentioned || (key->is_adopted && undone.count > expected.count) ||
                (key->is_trimmed && undone.count <= expected.count),
            key, "the key has its old content, with the later changes");
}

static void check_key(struct model *model, const struct model_key *key)
{
    const enum outcome outcome =
        site_outcome(&model->site, (struct key_name){key->database, buf_slice(&key->name)});
    model->outcomes[outcome]++;
    require(model, key->is_affected || outcome == OUTCOMES, key, "only the mistake is reverted");
    require(model, outcome != OUTCOME_RACED, key, "undo finishes");
    const bool needs_reason =
        outcome == OUTCOME_WRITTEN || outcome == OUTCOME_DELETED || outcome == OUTCOME_CONFLICT;
    require(model, !needs_reason || key->is_named, key, "only a later write keeps a key lost");
    require(model,
            outcome != OUTCOME_CREATED || key->is_named || !has_facts(&model->expected, key->hash),
            key, "a key that had a value does not count as created");
    struct facts *const all[] = {&model->before, &model->after, &model->expected};
    for (size_t i = 0; i < 3; i++) {
        for (size_t j = 0; j < all[i]->count; j++) {
            if (all[i]->at[j].key == key->hash) {
                check_fact(model, key, outcome, all[i]->at[j].name);
            }
        }
    }
}

static void check_history(struct model *model, uint64_t seed)
{
    struct site *site = &model->site;
    model->seed = seed;
    prng_init(&model->random, seed);
    site_init(site, NULL);
    model->reference = driver_with(&kv_options_default);
    model->generator = (struct generator){.random = &model->random, .now_ms = site->driver.time_ms};
    model->expected.count = model->mentioned.count = model->removed.count = 0;
    play_history(model);
    read_facts(model, site->plan.present, &model->before);
    /* A patch does not reorder a list, so a round with whole values follows it, as in undo. */
    for (size_t round = seed % 2; round < 2; round++) {
        (void)site_plan_round(site, round == 0);
        site_apply_round(site);
    }
    const struct model_key none = {.name.data = (uint8_t[]){0}};
    require(model, site_plan_round(site, false) == 0, &none, "nothing is left to write");
    read_facts(model, site->plan.present, &model->after);
    for (size_t i = 0; i < model->key_count; i++) {
        check_key(model, &model->keys[i]);
    }
    require(model, site_second_run(site) == 0, &none, "a second run changes nothing");
    for (; model->key_count > 0; model->key_count--) {
        buf_done(&model->keys[model->key_count - 1].name);
    }
    buf_done(&model->story);
    buf_done(&model->batch);
    driver_done(&model->reference);
    site_done(site);
}

static void undo_reverts_the_mistake_and_nothing_else(void **state)
{
    (void)state;
    const char *given = getenv("KVAPP_UNDO_SEED");
    const uint64_t first = given != NULL ? strtoull(given, NULL, 10) : 1;
    struct model *model = memory_new(1, sizeof *model);
    print_message("# seed %" PRIu64 "\n", first);
    for (uint64_t i = 0; i < HISTORIES; i++) {
        check_history(model, first + i);
    }
    const enum outcome reached[] = {OUTCOME_RESTORED, OUTCOME_WRITTEN, OUTCOME_DELETED,
                                    OUTCOME_CREATED, OUTCOME_CONFLICT};
    for (size_t i = 0; i < sizeof reached / sizeof reached[0]; i++) {
        assert_true(model->outcomes[reached[i]] > 0);
    }
    free(model);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(undo_reverts_the_mistake_and_nothing_else),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
