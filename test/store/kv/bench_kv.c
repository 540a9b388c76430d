/*
 * Measures the speed of the tree and the state machine, and the memory of a key, with 10^6 random
 * keys of 16 bytes and values of 100. Run it on a release build, by hand or by `meson test
 * --benchmark`.
 */
#include "base/prng.h"
#include "store/kv/kv.h"
#include "store/tree/items.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { COUNT = 1000000, KEY_SIZE = 16, VALUE_SIZE = 100 };

static double now(void)
{
    struct timespec time;
    (void)clock_gettime(CLOCK_MONOTONIC, &time);
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static void report(const char *what, uint64_t count, double start)
{
    double seconds = now() - start;
    printf("%-40s %10.0f/s  %6.0f ns each\n", what, (double)count / seconds,
           seconds * 1e9 / (double)count);
}

/* Returns the key for a number. Keys of neighbouring numbers are far apart. */
static struct slice random_key(uint64_t number, uint8_t room[KEY_SIZE])
{
    struct prng prng;
    prng_init(&prng, number);
    put_u64(room, prng_next(&prng));
    put_u64(room + 8, prng_next(&prng));
    return slice_of(room, KEY_SIZE);
}

/* Keys with a common prefix, as people often choose them. */
static struct slice named_key(uint64_t number, uint8_t room[KEY_SIZE])
{
    memcpy(room, "bench:0000000000", KEY_SIZE);
    for (unsigned at = KEY_SIZE - 1; number > 0; at--) {
        room[at] = (uint8_t)('0' + number % 10);
        number /= 10;
    }
    return slice_of(room, KEY_SIZE);
}

typedef struct slice (*key_fn)(uint64_t number, uint8_t room[KEY_SIZE]);

static uint64_t shuffled(uint64_t i)
{
    return i * 611953 % COUNT; /* a prime that does not divide COUNT */
}

static uint64_t heap_in_use(void)
{
    struct mallinfo2 info = mallinfo2();
    return info.uordblks + info.hblkhd;
}

/* A tree with what was dropped from it. */
struct scene {
    struct items items;
    struct elements_garbage garbage;
};

static void put(struct scene *scene, struct slice key, struct slice value)
{
    struct item_place place;
    const struct item item = {
        .key = key, .value = value, .facts = {.create = 1, .modify = 1, .version = 1}};
    (void)items_find(&scene->items, key, &place);
    items_put(&scene->items, &place, &item, &scene->garbage);
}

static void drop(struct scene *scene)
{
    size_t nodes = SIZE_MAX;
    elements_drop(scene->items.elements.root, &scene->garbage);
    (void)elements_free_step(&scene->garbage, &nodes);
}

static void bench_tree(const char *name, key_fn key_of)
{
    printf("tree, %s keys\n", name);
    uint8_t room[KEY_SIZE];
    uint8_t value[VALUE_SIZE] = {0};
    struct item item;
    uint64_t heap = heap_in_use();
    struct scene scene = {.items = items_new()};
    double start = now();
    for (uint64_t i = 0; i < COUNT; i++) {
        put(&scene, key_of(shuffled(i), room), slice_of(value, VALUE_SIZE));
    }
    report("put, new", COUNT, start);
    heap = heap_in_use() - heap;
    double payload = KEY_SIZE + VALUE_SIZE;
    printf("%-40s %10.1f (by malloc), %.1f (by items_memory)\n",
           "bytes for a key beyond key and value", (double)heap / (double)COUNT - payload,
           (double)items_memory(&scene.items) / (double)COUNT - payload);
    uint64_t found = 0;
    start = now();
    for (uint64_t i = 0; i < COUNT; i++) {
        found += items_get(&scene.items, key_of(shuffled(COUNT - 1 - i), room), &item) != NULL;
    }
    report("get", found, start);
    start = now();
    for (uint64_t i = 0; i < COUNT; i++) {
        put(&scene, key_of(shuffled(i), room), slice_of(value, VALUE_SIZE));
    }
    report("put, over, same size", COUNT, start);
    struct elements_place place;
    uint64_t bytes = 0;
    start = now();
    items_seek(&scene.items, slice_of(NULL, 0), &place);
    while (items_next(&scene.items, &place, &item) != NULL) {
        bytes += item.value.size;
    }
    report("iterate", bytes / VALUE_SIZE, start);
    struct scene frozen = {.items = scene.items};
    elements_share(frozen.items.elements.root);
    start = now();
    for (uint64_t i = 0; i < COUNT; i++) {
        put(&scene, key_of(shuffled(i), room), slice_of(value, VALUE_SIZE));
    }
    report("put, over, while frozen", COUNT, start);
    start = now();
    drop(&frozen);
    report("free the frozen tree", COUNT, start);
    start = now();
    for (uint64_t i = 0; i < COUNT; i++) {
        struct item_place at;
        (void)items_find(&scene.items, key_of(shuffled(i), room), &at);
        items_remove(&scene.items, &at, &scene.garbage);
    }
    report("delete", COUNT, start);
    drop(&scene);
}

/* Applies a command as the next entry, one millisecond after the last. */
static void apply(struct kv *kv, const struct command *command)
{
    static struct buf bytes;
    buf_clear(&bytes);
    command_encode(command, &bytes);
    struct reply reply;
    uint64_t index = kv_applied_index(kv) + 1;
    kv_apply(kv, index, index, buf_slice(&bytes), &reply);
}

/* Lets every session write once. Returns the longest of these steps in milliseconds. */
static double use_sessions(struct kv *kv, uint64_t sessions, uint64_t sequence)
{
    double longest = 0;
    for (uint64_t session = 1; session <= sessions; session++) {
        struct command put = {.operation = OPERATION_PUT,
                              .session = session,
                              .sequence = sequence,
                              .key = slice_of_string("key")};
        double start = now();
        apply(kv, &put);
        double took = now() - start;
        longest = took > longest ? took : longest;
    }
    return longest * 1e3;
}

static void bench_freeze_sessions(void)
{
    enum { SESSIONS = 10000, REPLIES = 100 };
    printf("%d sessions with %d replies\n", SESSIONS, REPLIES);
    struct kv *kv = kv_new(&kv_options_default);
    for (uint64_t i = 0; i < SESSIONS; i++) {
        apply(kv, &(struct command){.operation = OPERATION_OPEN_SESSION});
    }
    for (uint64_t sequence = 1; sequence <= REPLIES; sequence++) {
        (void)use_sessions(kv, SESSIONS, sequence);
    }
    double start = now();
    struct kv_snapshot *snapshot = kv_freeze(kv);
    printf("%-40s %10.3f ms\n", "freeze", (now() - start) * 1e3);
    start = now();
    double longest = use_sessions(kv, SESSIONS, REPLIES + 1);
    report("first write of each while frozen", SESSIONS, start);
    printf("%-40s %10.3f ms\n", "the longest of these", longest);
    (void)kv_snapshot_free_step(snapshot, SIZE_MAX);
    start = now();
    (void)use_sessions(kv, SESSIONS, REPLIES + 2);
    report("write of each while not frozen", SESSIONS, start);
    kv_free(kv);
}

static void put_all(struct kv *kv)
{
    uint8_t room[KEY_SIZE];
    uint8_t value[VALUE_SIZE] = {0};
    for (uint64_t i = 0; i < COUNT; i++) {
        apply(kv, &(struct command){.operation = OPERATION_PUT,
                                    .key = random_key(i, room),
                                    .value = slice_of(value, VALUE_SIZE)});
    }
}

static void bench_snapshot(void)
{
    printf("snapshot\n");
    struct kv *kv = kv_new(&kv_options_default);
    put_all(kv);
    struct kv_snapshot *snapshot = kv_freeze(kv);
    uint64_t index = kv_snapshot_index(snapshot);
    uint64_t digest = kv_snapshot_digest(snapshot);
    struct buf bytes = {0};
    double start = now();
    while (kv_snapshot_next(snapshot, &bytes)) {
    }
    report("read a snapshot", COUNT, start);
    (void)kv_snapshot_free_step(snapshot, SIZE_MAX);
    kv_free(kv);
    struct kv_load *restore = kv_load_begin(&kv_options_default);
    start = now();
    int err = kv_load_chunk(restore, buf_slice(&bytes));
    err = err != 0 ? err : kv_load_end(restore, index, digest, &kv);
    report(err == 0 ? "restore it" : "restore it: FAILED", COUNT, start);
    buf_done(&bytes);
    snapshot = kv_freeze(kv);
    put_all(kv); /* so that the snapshot shares nothing any more */
    double longest = 0;
    start = now();
    for (bool gone = false; !gone;) {
        double step = now();
        gone = kv_snapshot_free_step(snapshot, 64);
        step = now() - step;
        longest = step > longest ? step : longest;
    }
    report("release all of it, 64 nodes a step", COUNT, start);
    printf("%-40s %10.3f ms\n", "the longest step", longest * 1e3);
    kv_free(kv);
}

static void bench_kv(void)
{
    printf("state machine, named keys\n");
    struct kv *kv = kv_new(&kv_options_default);
    uint8_t room[KEY_SIZE];
    uint8_t value[VALUE_SIZE] = {0};
    struct buf bytes = {0};
    struct reply reply;
    struct command open = {.operation = OPERATION_OPEN_SESSION};
    command_encode(&open, &bytes);
    kv_apply(kv, 1, 1, buf_slice(&bytes), &reply);
    for (uint64_t round = 0; round < 2; round++) {
        double start = now();
        for (uint64_t i = 0; i < COUNT; i++) {
            uint64_t sequence = round * COUNT + i + 1;
            struct command put = {.operation = OPERATION_PUT,
                                  .session = 1,
                                  .sequence = sequence,
                                  .acknowledged = sequence > 16 ? sequence - 16 : 0,
                                  .key = named_key(shuffled(i), room),
                                  .value = slice_of(value, VALUE_SIZE)};
            buf_clear(&bytes);
            command_encode(&put, &bytes);
            kv_apply(kv, sequence + 1, sequence, buf_slice(&bytes), &reply);
        }
        report(round == 0 ? "apply put, new, in a session" : "apply put, over, in a session", COUNT,
               start);
    }
    uint64_t found = 0;
    double start = now();
    for (uint64_t i = 0; i < COUNT; i++) {
        struct command get = {.operation = OPERATION_GET, .key = named_key(shuffled(i), room)};
        kv_query(kv, &get, REPLY_SIZE_MAX, &reply);
        found += reply.status == 0;
    }
    report("query get", found, start);
    buf_done(&bytes);
    kv_free(kv);
}

/* Gives each key an expiry, in a random order, and lets it expire. */
static void bench_expiries(void)
{
    printf("keys that expire\n");
    struct kv *kv = kv_new(&kv_options_default);
    uint8_t room[KEY_SIZE];
    struct command command = {.operation = OPERATION_PUT};
    for (uint64_t i = 0; i < COUNT; i++) {
        command.key = named_key(shuffled(i), room);
        apply(kv, &command);
    }
    uint64_t memory = kv_memory(kv);
    command.operation = OPERATION_EXPIRE;
    double start = now();
    for (uint64_t i = 0; i < COUNT; i++) {
        command.key = named_key(i, room);
        command.expiry =
            (struct expiry){.kind = EXPIRY_AT, .ms = (int64_t)(COUNT * 10 + shuffled(i))};
        apply(kv, &command);
    }
    report("apply expire", COUNT, start);
    printf("%-40s %10.1f (by tree_memory)\n", "bytes for the expiry of a key",
           (double)(kv_memory(kv) - memory) / (double)COUNT);
    struct buf bytes = {0};
    command_encode(&(struct command){.operation = OPERATION_PURGE}, &bytes);
    struct reply reply = {.more = true};
    double longest = 0;
    start = now();
    while (reply.more) {
        double step = now();
        kv_apply(kv, kv_applied_index(kv) + 1, COUNT * 20, buf_slice(&bytes), &reply);
        step = now() - step;
        longest = step > longest ? step : longest;
    }
    report("purge, each key", COUNT, start);
    printf("%-40s %10.3f ms\n", "the longest step", longest * 1e3);
    buf_done(&bytes);
    kv_free(kv);
}

int main(void)
{
    bench_tree("random", random_key);
    bench_tree("named", named_key);
    bench_kv();
    bench_expiries();
    bench_snapshot();
    bench_freeze_sessions();
    return EXIT_SUCCESS;
}
