/*
 * Plants bugs in kvapp for test_quarantine.py. The linker puts these wrappers around functions of
 * the unchanged program (--wrap), so the shipped binary has no trace of them.
 *
 * An argument "PLACE:KIND" sets a bug off. PLACE is `execute` (any call of the state machine),
 * `translate` or `render` (the Redis front), or `index`; the kinds are below. With
 * PLANTED_LEASE_BUG in the environment, lease expiry crashes. With PLANTED_DIVERGENCE, a command
 * with the argument "execute:twice" runs twice. One with "execute:busy" is always refused.
 */
#include "base/memory.h"
#include "base/pause.h"
#include "etcd/state/calls.h"
#include "redis/state/translate.h"
#include "search/state/words.h"
#include "store/commands/operations.h"

#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum {
    CHUNK_SIZE = 1024 * 1024,
    CHUNKS_MAX = 1024, /* in case a test forgets its memory limit */
    HOARDED_CHUNKS = 160,
};

static bool names(struct slice bytes, const char *place, const char *kind)
{
    char word[64];
    const int size = snprintf(word, sizeof word, "%s:%s", place, kind);
    return bytes.size > 0 && memmem(bytes.data, bytes.size, word, (size_t)size) != NULL;
}

static void spin(clock_t ticks)
{
    for (const clock_t until = clock() + ticks; clock() < until;) {
    }
}

/* Spends a second in the allocator, mostly with its lock held. */
static void churn(void)
{
    for (const clock_t until = clock() + CLOCKS_PER_SEC; clock() < until;) {
        for (int i = 0; i < 100; i++) {
            (void)malloc_trim(0);
        }
    }
}

/* Holds much memory for two seconds, and then succeeds. */
static void hoard(void)
{
    spin(CLOCKS_PER_SEC / 10);
    void *volatile bytes = memory_new(HOARDED_CHUNKS, CHUNK_SIZE);
    memset(bytes, 1, (size_t)HOARDED_CHUNKS * CHUNK_SIZE);
    spin(2 * CLOCKS_PER_SEC);
    free(bytes);
}

static void set_off(struct slice bytes, const char *place)
{
    volatile bool forever = true;
    CHECK(!names(bytes, place, "check"));
    if (names(bytes, place, "segfault")) {
        volatile uintptr_t unmapped = 8; /* Otherwise the compiler rejects the store. */
        *(volatile int *)unmapped = 1;
    }
    if (names(bytes, place, "slow")) {
        spin(CLOCKS_PER_SEC);
    }
    if (names(bytes, place, "churn")) {
        churn();
    }
    if (names(bytes, place, "hoard")) {
        hoard();
    }
    while (names(bytes, place, "loop") && forever) {
    }
    while (names(bytes, place, "pausing") && forever) {
        pause_point(100);
    }
    while (names(bytes, place, "sleep") && forever) {
        (void)sleep(1);
    }
    for (int i = 0; names(bytes, place, "allocate"); i++) {
        CHECK(i < CHUNKS_MAX);
        void *volatile chunk = memory_new(1, CHUNK_SIZE);
        memset(chunk, 1, CHUNK_SIZE);
    }
}

/* NOLINTBEGIN(bugprone-reserved-identifier) */
typeof(call_execute) __real_call_execute, __wrap_call_execute;
typeof(redis_translate) __real_redis_translate, __wrap_redis_translate;
typeof(redis_render) __real_redis_render, __wrap_redis_render;
typeof(words_next) __real_words_next, __wrap_words_next;

/* `busy` refuses the command without executing it. The other bugs strike after the command has
 * changed the state, as a real one may. */
void __wrap_call_execute(struct store *store, const struct command *command, struct reply *reply)
{
    if (names(command->arguments, "execute", "busy")) {
        *reply = (struct reply){.status = KV_ERR_BUSY};
        return;
    }
    __real_call_execute(store, command, reply);
    if (names(command->arguments, "execute", "twice") && getenv("PLANTED_DIVERGENCE") != NULL) {
        __real_call_execute(store, command, reply);
    }
    set_off(command->arguments, "execute");
    CHECK(command->number != ETCD_CALL_END_LEASES || getenv("PLANTED_LEASE_BUG") == NULL);
}

bool __wrap_redis_translate(const struct command_row *row, const struct resp_request *request,
                            const struct translation_context *context,
                            const struct resp_writer *writer, struct buf *commands,
                            struct buf *notes, struct reply_form *ret_form)
{
    set_off(request->arguments[request->count - 1], "translate");
    return __real_redis_translate(row, request, context, writer, commands, notes, ret_form);
}

int __wrap_redis_render(const struct reply_form *form, struct store_replies *replies,
                        const struct rendering_context *context, const struct resp_writer *writer)
{
    const size_t before = writer->out->size;
    const int status = __real_redis_render(form, replies, context, writer);
    if (writer->out->size > before) {
        set_off(slice_of(writer->out->data + before, writer->out->size - before), "render");
    }
    return status;
}

bool __wrap_words_next(struct slice *text, struct buf *word, struct slice *ret_original)
{
    set_off(*text, "index");
    return __real_words_next(text, word, ret_original);
}
/* NOLINTEND(bugprone-reserved-identifier) */
