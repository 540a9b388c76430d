#include "tools/undo/log_follower.h"

#include "base/amounts.h"
#include "tools/common/interrupt.h"
#include "tools/undo/writers.h"

enum {
    INTERVAL_MS = 1000,
    ATTEMPT_MS = 3000,      /* for one request to one server */
    INTERRUPTED_MS = 10000, /* limits the retries after Ctrl-C */
    RETRY_MS = 50,
};

static bool fail(struct log_follower *follower, int err, const char *detail)
{
    (void)snprintf(follower->error, sizeof follower->error, "%s%s%s", kvapp_err_sentence(err),
                   detail[0] == '\0' ? "" : ": ", detail);
    return false;
}

static bool read_log(struct log_follower *follower)
{
    const uint64_t began_ns = clock_now_ns();
    for (;;) {
        const int err = client_log_fetch(follower->reader, follower->fetch);
        if (follower->fetch->voided_index != 0) {
            return fail(follower, KV_ERR_STOPPED, "the log has voided entries");
        }
        if (err == 0) {
            return true;
        }
        const bool is_final = err == KV_ERR_MISMATCH || err == KV_ERR_FORBIDDEN ||
                              (err == KV_ERR_NOT_FOUND && follower->fetch->unreached_count == 0);
        const uint64_t limit_ms =
            interrupt_pending() ? INTERRUPTED_MS : follower->options->timeout_ms;
        if (is_final || clock_now_ns() - began_ns >= limit_ms * 1000000) {
            return fail(follower, err, kvapp_client_error(follower->reader));
        }
        const struct timespec pause = {.tv_nsec = RETRY_MS * 1000L * 1000};
        (void)nanosleep(&pause, NULL);
    }
}

static bool delete_revived(struct log_follower *follower)
{
    struct plan *plan = follower->plan;
    struct later_writes *later = plan->later;
    const struct slice keys = buf_slice(&later->revived);
    if (keys.size == 0) {
        return true;
    }
    const int err = key_selection_is_etcd(later->selection)
                        ? delete_etcd_keys(keys, follower->client, follower->options->timeout_ms)
                        : delete_redis_keys(keys, follower->client);
    struct reader rest = reader_of(keys);
    for (struct revived_key key; err == 0 && revived_key_next(&rest, &key);) {
        struct item room;
        const struct item *item = map_find_stored(kv_map(later->kv), key.database, key.name, &room);
        const bool is_newer = item != NULL && item->facts.modify != key.revision;
        tally_add(&plan->tally, is_newer ? OUTCOME_RACED : OUTCOME_DELETED, key.database, key.name);
        plan->revived++;
    }
    buf_clear(&later->revived);
    return err == 0 || fail(follower, err, kvapp_client_error(follower->client));
}

static bool catch_up(struct log_follower *follower)
{
    if (follower->error[0] != '\0') {
        return false;
    }
    const bool is_read = read_log(follower);
    const bool is_deleted = delete_revived(follower); /* even after a part of the log */
    follower->due_ns = clock_now_ns() + INTERVAL_MS * 1000000ULL;
    return is_read && is_deleted;
}

void log_follower_begin(struct log_follower *follower)
{
    struct kvapp_client_options options = *follower->options;
    options.timeout_ms = (uint32_t)least(options.timeout_ms, ATTEMPT_MS);
    const int err = kvapp_client_new(&options, &follower->reader);
    if (err != 0) {
        (void)fail(follower, err, "");
    }
    follower->plan->later->mistake_end = follower->plan->last;
    follower->due_ns = err != 0 ? 0 : clock_now_ns() + INTERVAL_MS * 1000000ULL;
}

bool log_follower_poll(struct log_follower *follower)
{
    return clock_now_ns() < follower->due_ns || catch_up(follower);
}

bool log_follower_finish(struct log_follower *follower)
{
    const bool is_complete = catch_up(follower);
    kvapp_client_free(follower->reader);
    return is_complete;
}
