/* Random requests against a model that keeps a copy of all keys for each revision. */
#include "etcd_driver.h"

#include <inttypes.h>

enum { KEYS = 10, LEASES = 3, REVISIONS = 2000, STEPS = 600, SEEDS = 40 };

/* In their order. Zero bytes and prefixes try the order of the history. */
static const char *const names[KEYS] = {"~",   "a",     "a~", "a~~", "a~\xff",
                                        "a\1", "a\xff", "b",  "ba",  "\xff"};

struct version {
    int64_t create; /* 0: the key is absent */
    int64_t modify;
    int64_t version;
    int64_t lease;
    uint8_t letter; /* The value is `size` times this byte. */
    size_t size;
};

struct revision {
    struct version keys[KEYS];
    size_t changed[KEYS];
    size_t changes;
};

struct model {
    struct driver driver;
    struct prng prng;
    struct revision revisions[REVISIONS];
    int64_t revision;
    int64_t compacted;
    struct etcd_lease leases[LEASES + 1]; /* by id; the id is 0 if it does not exist */
};

static uint64_t below(struct model *model, uint64_t count)
{
    return prng_between(&model->prng, 0, count - 1);
}

static struct slice key_of(size_t key, uint8_t room[4])
{
    for (size_t i = 0; names[key][i] != '\0'; i++) {
        room[i] = names[key][i] == '~' ? 0 : (uint8_t)names[key][i];
    }
    return slice_of(room, strlen(names[key]));
}

/* Returns a bit for each key of a range. */
static unsigned keys_in(struct slice first, struct slice end)
{
    unsigned bits = 0;
    for (size_t i = 0; i < KEYS; i++) {
        uint8_t room[4];
        const struct slice key = key_of(i, room);
        const bool is_endless = end.size == 1 && end.data[0] == 0;
        const bool is_in = end.size == 0 ? slice_equal(key, first)
                                         : slice_compare(key, first) >= 0 &&
                                               (is_endless || slice_compare(key, end) < 0);
        bits |= (unsigned)is_in << i;
    }
    return bits;
}

static unsigned keys_named(struct slice request)
{
    return keys_in(protobuf_bytes(request, 1), protobuf_bytes(request, 2));
}

static int64_t number(struct slice message, uint32_t field)
{
    return (int64_t)protobuf_number(message, field);
}

static void put_version(size_t key, const struct version *version, uint32_t field, struct buf *out)
{
    uint8_t room[4];
    const size_t begin = protobuf_begin(out, field);
    protobuf_put_bytes(out, 1, key_of(key, room));
    protobuf_put_number(out, 2, (uint64_t)version->create);
    protobuf_put_number(out, 3, (uint64_t)version->modify);
    protobuf_put_number(out, 4, (uint64_t)version->version);
    if (version->size > 0) {
        protobuf_put_head(out, 5, version->size);
        memset(buf_extend(out, version->size), version->letter, version->size);
    }
    protobuf_put_number(out, 6, (uint64_t)version->lease);
    protobuf_end(out, begin);
}

/* ---- the model ---- */

/* The revision that is being made. */
static struct revision *next_of(struct model *model)
{
    return &model->revisions[model->revision + 1];
}

static void begin(struct model *model)
{
    *next_of(model) = model->revisions[model->revision];
    next_of(model)->changes = 0;
}

static int64_t present(struct model *model)
{
    return model->revision + (next_of(model)->changes > 0);
}

static void change(struct model *model, size_t key, struct version version)
{
    next_of(model)->keys[key] = version;
    next_of(model)->changed[next_of(model)->changes++] = key;
}

static int64_t value_rank(const struct version *version)
{
    return version->size == 0 ? 0 : version->letter * 10000 + (int64_t)version->size;
}

static int64_t sort_rank(size_t key, const struct version *version, struct slice request)
{
    const int64_t ranks[] = {(int64_t)key, version->version, version->create, version->modify,
                             value_rank(version)};
    return ranks[number(request, 6)] * (number(request, 5) == 2 ? -1 : 1);
}

static bool is_filtered(int64_t revision, int64_t min, int64_t max)
{
    return (min != 0 && revision < min) || (max != 0 && revision > max);
}

static enum etcd_error model_range(struct model *model, struct slice request, struct buf *out)
{
    const int64_t at = number(request, 4);
    const size_t limit = (size_t)number(request, 3);
    if (at > model->revision || (at > 0 && at < model->compacted)) {
        return at > model->revision ? ETCD_ERR_FUTURE_REVISION : ETCD_ERR_COMPACTED;
    }
    const struct version *keys = at > 0 ? model->revisions[at].keys : next_of(model)->keys;
    const bool reads_all =
        limit == 0 || (number(request, 5) | number(request, 10) | number(request, 11) |
                       number(request, 12) | number(request, 13)) != 0;
    const unsigned named = keys_named(request);
    size_t order[KEYS];
    size_t found = 0;
    uint64_t count = 0;
    for (size_t i = 0; i < KEYS; i++) {
        if ((named >> i & 1) == 0 || keys[i].create == 0) {
            continue;
        }
        count++;
        if (number(request, 9) != 0 || (!reads_all && found > limit) ||
            is_filtered(keys[i].modify, number(request, 10), number(request, 11)) ||
            is_filtered(keys[i].create, number(request, 12), number(request, 13))) {
            continue;
        }
        size_t place = found++;
        for (; place > 0 && sort_rank(order[place - 1], &keys[order[place - 1]], request) >
                                sort_rank(i, &keys[i], request);
             place--) {
            order[place] = order[place - 1];
        }
        order[place] = i;
    }
    for (size_t i = 0; i < found && (limit == 0 || i < limit); i++) {
        struct version version = keys[order[i]];
        if (number(request, 8) != 0) {
            version.size = 0;
        }
        put_version(order[i], &version, 2, out);
    }
    protobuf_put_number(out, 3, limit != 0 && found > limit);
    protobuf_put_number(out, 4, count);
    return ETCD_OK;
}

static enum etcd_error model_put(struct model *model, struct slice request, struct buf *out)
{
    const size_t key = (size_t)__builtin_ctz(keys_in(protobuf_bytes(request, 1), text("")));
    const struct version old = next_of(model)->keys[key];
    const struct slice value = protobuf_bytes(request, 2);
    const int64_t lease = number(request, 3);
    if (model->leases[lease].id != lease) {
        return ETCD_ERR_LEASE_NOT_FOUND;
    }
    if (old.create == 0 && (number(request, 5) != 0 || number(request, 6) != 0)) {
        return ETCD_ERR_KEY_NOT_FOUND;
    }
    if (old.create != 0 && number(request, 4) != 0) {
        put_version(key, &old, 2, out);
    }
    struct version version = old;
    version.modify = model->revision + 1;
    version.create = old.create == 0 ? version.modify : old.create;
    version.version++;
    version.lease = number(request, 6) != 0 ? old.lease : lease;
    if (number(request, 5) == 0) {
        version.size = value.size;
        version.letter = value.size > 0 ? value.data[0] : 0;
    }
    change(model, key, version);
    return ETCD_OK;
}

static enum etcd_error model_delete(struct model *model, struct slice request, struct buf *out)
{
    const struct revision before = *next_of(model);
    for (size_t i = 0; i < KEYS; i++) {
        if ((keys_named(request) >> i & 1) != 0 && before.keys[i].create != 0) {
            change(model, i, (struct version){0});
        }
    }
    protobuf_put_number(out, 2, next_of(model)->changes - before.changes);
    for (size_t i = before.changes; i < next_of(model)->changes && number(request, 3) != 0; i++) {
        const size_t key = next_of(model)->changed[i];
        put_version(key, &before.keys[key], 3, out);
    }
    return ETCD_OK;
}

static bool holds_for(struct slice compare, const struct version *version)
{
    const struct slice value = protobuf_bytes(compare, 7);
    const struct version other = {.size = value.size, .letter = value.size > 0 ? value.data[0] : 0};
    const int64_t differences[] = {
        version->version - number(compare, 4), version->create - number(compare, 5),
        version->modify - number(compare, 6), value_rank(version) - value_rank(&other),
        version->lease - number(compare, 8)};
    const int64_t difference = differences[number(compare, 2)];
    const bool results[] = {difference == 0, difference > 0, difference < 0, difference != 0};
    return results[number(compare, 1)];
}

static bool model_compare(const struct model *model, struct slice compare)
{
    const unsigned named = keys_in(protobuf_bytes(compare, 3), protobuf_bytes(compare, 64));
    bool has_keys = false;
    bool holds = true;
    for (size_t i = 0; i < KEYS; i++) {
        const struct version *version = &model->revisions[model->revision].keys[i];
        if ((named >> i & 1) != 0 && version->create != 0) {
            has_keys = true;
            holds = holds && holds_for(compare, version);
        }
    }
    return has_keys ? holds : number(compare, 2) != 3 && holds_for(compare, &(struct version){0});
}

static enum etcd_error model_execute(struct model *model, enum etcd_kind kind, struct slice request,
                                     struct buf *out);

static enum etcd_error model_txn(struct model *model, struct slice request, struct buf *out)
{
    struct protobuf_field field;
    bool holds = true;
    for (struct reader reader = reader_of(request); protobuf_next(&reader, &field);) {
        holds = holds && (field.number != 1 || model_compare(model, field.bytes));
    }
    protobuf_put_number(out, 2, holds);
    for (struct reader reader = reader_of(request); protobuf_next(&reader, &field);) {
        struct reader operation = reader_of(field.bytes);
        if (field.number != (holds ? 2 : 3) || !protobuf_next(&operation, &field)) {
            continue;
        }
        const size_t outer = protobuf_begin(out, 3);
        const size_t inner = protobuf_begin(out, field.number);
        const enum etcd_error error = model_execute(model, field.number - 1, field.bytes, out);
        if (error != ETCD_OK) {
            return error;
        }
        const size_t header = protobuf_begin(out, 1);
        protobuf_put_number(out, 3, field.number == 4 ? 0 : (uint64_t)present(model));
        protobuf_end(out, header);
        protobuf_end(out, inner);
        protobuf_end(out, outer);
    }
    return ETCD_OK;
}

static enum etcd_error model_execute(struct model *model, enum etcd_kind kind, struct slice request,
                                     struct buf *out)
{
    return kind == ETCD_RANGE          ? model_range(model, request, out)
           : kind == ETCD_PUT          ? model_put(model, request, out)
           : kind == ETCD_DELETE_RANGE ? model_delete(model, request, out)
                                       : model_txn(model, request, out);
}

struct writes {
    unsigned puts;
    unsigned deletes;
    bool has_duplicate;
};

static struct writes writes_of(enum etcd_kind kind, struct slice request)
{
    if (kind != ETCD_TXN) {
        return (struct writes){
            .puts = kind == ETCD_PUT ? keys_in(protobuf_bytes(request, 1), text("")) : 0,
            .deletes = kind == ETCD_DELETE_RANGE ? keys_named(request) : 0};
    }
    struct writes branches[4] = {0};
    struct protobuf_field field;
    for (struct reader reader = reader_of(request); protobuf_next(&reader, &field);) {
        struct writes *all = &branches[field.number];
        struct reader operation = reader_of(field.bytes);
        if (field.number != 1 && protobuf_next(&operation, &field)) {
            const struct writes one = writes_of(field.number - 1, field.bytes);
            all->has_duplicate |= one.has_duplicate || (one.deletes & all->puts) != 0 ||
                                  (one.puts & (all->puts | all->deletes)) != 0;
            all->puts |= one.puts;
            all->deletes |= one.deletes;
        }
    }
    return (struct writes){branches[2].puts | branches[3].puts,
                           branches[2].deletes | branches[3].deletes,
                           branches[2].has_duplicate || branches[3].has_duplicate};
}

static void model_revoke(struct model *model, int64_t id)
{
    begin(model);
    for (size_t i = 0; i < KEYS; i++) {
        if (next_of(model)->keys[i].lease == id) {
            change(model, i, (struct version){0});
        }
    }
    model->revision = present(model);
    model->leases[id].id = 0;
}

/* ---- random requests ---- */

static void maybe(struct model *model, uint32_t field, uint64_t one_in, uint64_t value,
                  struct buf *out)
{
    protobuf_put_number(out, field, below(model, one_in) == 0 ? value : 0);
}

static uint64_t some_revision(struct model *model)
{
    const uint64_t back = below(model, 12);
    return (uint64_t)model->revision + 1 > back ? (uint64_t)model->revision + 1 - back : 1;
}

static void add_keys(struct model *model, uint32_t key_field, uint32_t end_field, struct buf *out)
{
    uint8_t room[4];
    protobuf_put_bytes(out, key_field, key_of(below(model, 1 + below(model, KEYS)), room));
    if (below(model, 3) != 0) {
        protobuf_put_bytes(out, end_field, key_of(below(model, 3) * below(model, 5), room));
    }
}

/* Large values are outside of the tree's leaves. */
static void add_value(struct model *model, uint32_t field, struct buf *out)
{
    static const size_t sizes[] = {0, 1, 2, 300, 1500};
    const size_t size = sizes[below(model, 5)];
    protobuf_put_head(out, field, size);
    if (size > 0) {
        memset(buf_extend(out, size), 'a' + (int)below(model, 3), size);
    }
}

static void add_request(struct model *model, enum etcd_kind kind, int depth, struct buf *out);

static void add_txn(struct model *model, int depth, struct buf *out)
{
    for (uint64_t count = below(model, 7); count > 0; count--) {
        const uint32_t field = 1 + (uint32_t)below(model, 3);
        const size_t outer = protobuf_begin(out, field);
        if (field == 1) {
            const uint32_t target = (uint32_t)below(model, 5);
            protobuf_put_number(out, 1, below(model, 4));
            protobuf_put_number(out, 2, target);
            add_keys(model, 3, 64, out);
            if (target == 3) {
                add_value(model, 7, out);
            } else {
                maybe(model, 4 + target, 2, target % 4 == 0 ? 1 : some_revision(model), out);
            }
        } else {
            const enum etcd_kind kind = (enum etcd_kind)below(model, depth < 3 ? 4 : 3);
            const size_t inner = protobuf_begin(out, kind + 1);
            add_request(model, kind, depth + 1, out);
            protobuf_end(out, inner);
        }
        protobuf_end(out, outer);
    }
}

static void add_request(struct model *model, enum etcd_kind kind, int depth, struct buf *out)
{
    uint8_t room[4];
    if (kind == ETCD_RANGE) {
        add_keys(model, 1, 2, out);
        maybe(model, 3, 2, 1 + below(model, 3), out);
        maybe(model, 4, 2, some_revision(model), out);
        maybe(model, 5, 2, below(model, 3), out);
        maybe(model, 6, 2, below(model, 5), out);
        for (uint32_t field = 8; field <= 13; field++) {
            maybe(model, field, 10, some_revision(model), out);
        }
    } else if (kind == ETCD_PUT) {
        const uint64_t keeps = below(model, 10);
        protobuf_put_bytes(out, 1, key_of(below(model, KEYS), room));
        if (keeps != 0) {
            add_value(model, 2, out);
        }
        maybe(model, 3, 3, keeps == 1 ? 0 : 1 + below(model, LEASES), out);
        maybe(model, 4, 2, 1, out);
        protobuf_put_number(out, 5 + (uint32_t)keeps, keeps < 2);
    } else if (kind == ETCD_DELETE_RANGE) {
        add_keys(model, 1, below(model, 3) == 0 ? 2 : 9, out); /* 9 is unknown, and ignored. */
        maybe(model, 3, 2, 1, out);
    } else {
        add_txn(model, depth, out);
    }
}

/* ---- comparing ---- */

static void try_request(struct model *model, enum etcd_kind kind)
{
    struct buf request = {0};
    struct buf expected = {0};
    add_request(model, kind, 0, &request);
    begin(model);
    const enum etcd_error error = writes_of(kind, buf_slice(&request)).has_duplicate
                                      ? ETCD_ERR_DUPLICATE_KEY
                                      : model_execute(model, kind, buf_slice(&request), &expected);
    const uint64_t digest = map_digest(map_of(&model->driver));
    const struct etcd_reply reply = send_bytes(&model->driver, kind, buf_slice(&request));
    assert_int_equal(reply.error, error);
    if (error == ETCD_OK) {
        model->revision = present(model);
        assert_int_equal(reply.revision, model->revision);
        assert_bytes(reply.fields, buf_slice(&expected));
    } else {
        assert_int_equal(map_digest(map_of(&model->driver)), digest);
    }
    buf_done(&request);
    buf_done(&expected);
}

static void try_lease(struct model *model)
{
    struct driver *driver = &model->driver;
    const int64_t id = 1 + (int64_t)below(model, LEASES);
    struct etcd_lease *lease = &model->leases[id];
    if (lease->id == 0) {
        *lease = (struct etcd_lease){.id = id, .ttl = 2 + (int64_t)below(model, 5)};
        (void)send_text(driver, ETCD_LEASE_GRANT, "1=%" PRId64 " 2=%" PRId64, lease->ttl, id);
    } else if (below(model, 4) == 0) {
        (void)send_text(driver, ETCD_LEASE_REVOKE, "1=%" PRId64, id);
        model_revoke(model, id);
    } else {
        (void)send_text(driver, ETCD_LEASE_KEEP_ALIVE, "1=%" PRId64, id);
    }
    lease->end_ms = driver->time_ms + 1000 * (uint64_t)lease->ttl;
}

static void end_leases(struct model *model)
{
    (void)do_duty(&model->driver, ETCD_CALL_END_LEASES, 100);
    for (int round = 0; round < LEASES; round++) {
        const struct etcd_lease *first = NULL;
        for (const struct etcd_lease *at = model->leases + LEASES; at > model->leases; at--) {
            first = at->id != 0 && (first == NULL || at->end_ms <= first->end_ms) ? at : first;
        }
        if (first != NULL && first->end_ms <= model->driver.time_ms) {
            model_revoke(model, first->id);
        }
    }
}

static void compare_leases(struct model *model)
{
    const struct map *map = map_of(&model->driver);
    struct etcd_lease_walk walk;
    struct etcd_lease lease;
    struct slice key;
    uint8_t room[4];
    for (int64_t id = 1; id <= LEASES; id++) {
        etcd_leases_begin(&walk, map, id - 1);
        assert_int_equal(etcd_leases_next(&walk, &lease) && lease.id == id,
                         model->leases[id].id != 0);
        assert_true(model->leases[id].id == 0 || lease.end_ms == model->leases[id].end_ms);
        etcd_lease_keys_begin(&walk, map, id, text(""));
        for (size_t i = 0; i < KEYS; i++) {
            if (model->revisions[model->revision].keys[i].lease == id) {
                assert_true(etcd_lease_keys_next(&walk, &key));
                assert_bytes(key, key_of(i, room));
            }
        }
        assert_false(etcd_lease_keys_next(&walk, &key));
    }
}

static void compare_events(struct model *model)
{
    const int64_t wanted = (int64_t)some_revision(model);
    const int64_t first = wanted < model->compacted ? model->compacted : wanted;
    struct buf expected = {0};
    struct buf events = {0};
    for (int64_t at = first; at <= model->revision; at++) {
        for (size_t i = 0; i < model->revisions[at].changes; i++) {
            const size_t key = model->revisions[at].changed[i];
            struct version version = model->revisions[at].keys[key];
            const size_t event = protobuf_begin(&expected, 11);
            protobuf_put_number(&expected, 1, version.create == 0);
            version.modify = at;
            put_version(key, &version, 2, &expected);
            if (at > model->compacted && model->revisions[at - 1].keys[key].create != 0) {
                put_version(key, &model->revisions[at - 1].keys[key], 3, &expected);
            }
            protobuf_end(&expected, event);
        }
    }
    read_events(map_of(&model->driver), first, true, &events);
    assert_bytes(buf_slice(&events), buf_slice(&expected));
    buf_done(&expected);
    buf_done(&events);
}

static void step(struct model *model)
{
    const uint64_t dice = below(model, 100);
    model->driver.time_ms += below(model, 200);
    if (dice < 85) {
        try_request(model, dice < 25   ? ETCD_RANGE
                           : dice < 50 ? ETCD_PUT
                           : dice < 55 ? ETCD_DELETE_RANGE
                                       : ETCD_TXN);
    } else if (dice < 93) {
        try_lease(model);
    } else if (dice < 97) {
        end_leases(model);
    } else if (dice < 99) {
        const int64_t to = (int64_t)some_revision(model);
        const bool is_valid = to > model->compacted && to <= model->revision;
        assert_int_equal(send_text(&model->driver, ETCD_COMPACT, "1=%" PRId64, to).error == ETCD_OK,
                         is_valid);
        model->compacted = is_valid ? to : model->compacted;
    } else {
        reload(&model->driver);
    }
    assert_int_equal(etcd_revision(map_of(&model->driver)), model->revision);
}

/* Reads a Range one key at a time, while other requests go on. */
static void read_slowly(struct model *model)
{
    struct buf request = {0};
    struct buf expected = {0};
    struct buf answer = {0};
    add_request(model, ETCD_RANGE, 0, &request);
    begin(model);
    const int64_t asked = number(buf_slice(&request), 4);
    const int64_t at = asked == 0 ? model->revision : asked;
    struct etcd_range *range = etcd_range_new(buf_slice(&request));
    bool goes_on = model_range(model, buf_slice(&request), &expected) == ETCD_OK;
    while (goes_on) {
        const struct etcd_progress progress =
            etcd_range_step(range, map_of(&model->driver), 1, &answer);
        assert_int_equal(progress.error, at < model->compacted ? ETCD_ERR_COMPACTED : ETCD_OK);
        assert_true(!progress.is_done || slice_equal(buf_slice(&answer), buf_slice(&expected)));
        goes_on = progress.error == ETCD_OK && !progress.is_done;
        step(model);
    }
    etcd_range_free(range);
    buf_done(&request);
    buf_done(&expected);
    buf_done(&answer);
}

static void all_answers_are_those_of_the_model(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct model *model = memory_new(1, sizeof *model);
        printf("# seed %" PRIu64 "\n", seed);
        model->driver = driver_with(&kv_options_default);
        model->revision = 1;
        model->compacted = -1;
        prng_init(&model->prng, seed);
        for (int i = 0; i < STEPS; i++) {
            step(model);
            if (i % 4 == 0) {
                read_slowly(model);
                compare_events(model);
                compare_leases(model);
            }
        }
        driver_done(&model->driver);
        free(model);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(all_answers_are_those_of_the_model)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
