/* A later state is as correct for a read as an earlier one, so no search needs a new read index. */
#include "node/search/waiting_searches.h"

#include "io/fiber.h"
#include "node/node.h"
#include "node/search/indexer.h"
#include "state/search/index/engine.h"

enum {
    WAIT_MS_MAX = REQUEST_TIMEOUT_MS - 5000, /* ends before a forwarded read times out */
    RETRY_MS = 500,
    STACK_SIZE = 1024 * 1024,
};

static void pause(struct pauser *pauser)
{
    pauser->busy_ms = 0; /* The search has its own time limit. */
    fiber_pause(CONTAINER_OF(pauser, struct waiting_searches, pauser)->fiber);
}

void waiting_searches_init(struct waiting_searches *searches)
{
    *searches = (struct waiting_searches){.pauser = {.pause = pause, .allocations = INT64_MAX}};
}

void waiting_searches_done(struct waiting_searches *searches)
{
    kv_free(searches->fork);
    fiber_free(searches->fiber);
    buf_done(&searches->parked);
    buf_done(&searches->slow.records);
    buf_done(&searches->command);
}

static bool has_waited_too_long(const struct kvapp_node *node, const struct request *request)
{
    return io_now_us(node->io) - request->started_us >= (uint64_t)WAIT_MS_MAX * 1000;
}

bool waiting_searches_add(struct kvapp_node *node, const struct request *request,
                          struct slice command)
{
    struct waiting_searches *searches = &node->indexer->searches;
    struct search_engine *engine = node->machine.search;
    const bool is_slow = engine->is_slow && !engine->is_busy;
    if (!is_slow && has_waited_too_long(node, request)) {
        return false;
    }
    const struct request parked = request_park(request);
    if (is_slow) {
        request_queue_put(&searches->slow, &parked, command, false);
        node->shared.more_work = true;
    } else {
        request_append(&searches->parked, &parked, command);
        engine->has_news = engine->has_news || engine->is_busy; /* once it is free */
    }
    return true;
}

/* ---- the slow search ---- */

static void query(void *context)
{
    struct waiting_searches *searches = context;
    struct command command;
    CHECK(command_decode(buf_slice(&searches->command), &command) == 0);
    const size_t size_max =
        searches->request.has_large_reply ? LOCAL_REPLY_SIZE_MAX : REPLY_SIZE_MAX;
    kv_query(searches->fork, &command, least(searches->room, size_max), &searches->reply);
}

/* Returns true when the search has ended. */
static bool run(struct waiting_searches *searches, int64_t budget)
{
    if (searches->is_cancelled) {
        kv_store(searches->fork)->work.shared = 0;
    }
    searches->pauser.budget = budget;
    pause_begin(&searches->pauser);
    const bool has_ended = searches->is_running ? fiber_resume(searches->fiber)
                                                : fiber_start(searches->fiber, query, searches);
    pause_end();
    searches->is_running = !has_ended;
    return has_ended;
}

static void finish(struct kvapp_node *node)
{
    struct waiting_searches *searches = &node->indexer->searches;
    const struct request *request = &searches->request;
    const struct slice command = buf_slice(&searches->command);
    struct result result = {.reply = searches->reply};
    if (reads_kind(node, request->reads) == READ_STALE) {
        result.is_stale = true;
        result.age_ms = searches->fresh_ms == UINT64_MAX
                            ? UINT64_MAX
                            : shared_now_ms(&node->shared) - searches->fresh_ms;
    }
    const bool lacks_room = result.reply.status == KV_ERR_REPLY_TOO_LARGE &&
                            request->has_large_reply && searches->room < LOCAL_REPLY_SIZE_MAX;
    if (searches->is_cancelled || lacks_room) {
        starved_reads_add(node, request, command, searches->room);
    } else if (!kv_store(searches->fork)->awaits_index ||
               !waiting_searches_add(node, request, command)) {
        request_finish(request, &result);
    }
    buf_done(&searches->command);
}

/* Makes the fork for the next slow search. Returns false if it cannot start now. */
static bool prepare(struct kvapp_node *node)
{
    struct waiting_searches *searches = &node->indexer->searches;
    struct search_engine *engine = node->machine.search;
    struct kv *kv = node->machine.kv;
    struct slice command;
    if (engine->is_busy || kv_is_suspended(kv) ||
        !request_queue_peek(&searches->slow, &searches->request, &command)) {
        return false;
    }
    request_queue_take(&searches->slow);
    if (has_waited_too_long(node, &searches->request)) {
        request_fail(&searches->request, KV_ERR_TIMEOUT, "too many slow searches are queued");
    } else if (node->load.has_dropped_state || engine_is_outdated(engine, kv_map(kv))) {
        request_append(&node->reads.resumed, &searches->request, command);
    } else {
        buf_append_slice(&searches->command, command);
        searches->fiber = searches->fiber != NULL ? searches->fiber : fiber_new_sized(STACK_SIZE);
        searches->fork = kv_fork(kv);
        searches->is_cancelled = false;
        searches->fresh_ms = node->reads.fresh_ms;
        searches->room = memory_reply_room(&node->memory);
        kv_limit_scratch(searches->fork, (REPLY_COPIES - 1) * searches->room);
        kv_limit_time(searches->fork, node->options.command_time_limit_ms);
        engine_serve_fork(engine, kv_store(searches->fork), &kv_store(kv)->map);
    }
    request_queue_tidy(&searches->slow);
    node->shared.more_work = true;
    return searches->fork != NULL;
}

/* ---- the turn ---- */

void waiting_searches_step(struct kvapp_node *node)
{
    struct waiting_searches *searches = &node->indexer->searches;
    struct search_engine *engine = node->machine.search;
    if (searches->is_running || (searches->fork == NULL && prepare(node))) {
        /* The fork keeps overwritten values in memory. */
        searches->is_cancelled |=
            node->load.has_dropped_state || memory_pressure(&node->memory) == PRESSURE_CRITICAL;
        if (run(searches, node->config.timing.paced ? INT64_MAX : node->machine.turn_budget / 2)) {
            finish(node);
        }
    }
    node->shared.more_work |= searches->fork != NULL;
    if (searches->fork != NULL && !searches->is_running &&
        kv_free_step(searches->fork, 8 * LAZY_FREE_NODES)) {
        searches->fork = NULL;
    }
    const uint64_t now_ms = shared_now_ms(&node->shared);
    if ((engine->has_news && !engine->is_busy) || now_ms >= searches->retry_ms) {
        engine->has_news = false;
        searches->retry_ms = now_ms + RETRY_MS;
        buf_append_slice(&node->reads.resumed, buf_slice(&searches->parked));
        buf_done(&searches->parked);
    }
}

bool waiting_searches_none(const struct kvapp_node *node)
{
    const struct waiting_searches *searches = &node->indexer->searches;
    return searches->parked.size == 0 && searches->slow.size == 0 && searches->fork == NULL;
}

void waiting_searches_stop(struct kvapp_node *node)
{
    struct waiting_searches *searches = &node->indexer->searches;
    if (searches->is_running) {
        searches->is_cancelled = true;
        while (!run(searches, node->machine.turn_budget)) {
        }
        request_fail(&searches->request, KV_ERR_STOPPED, NULL);
    }
    struct request request;
    for (struct slice command; request_queue_peek(&searches->slow, &request, &command);) {
        request_queue_take(&searches->slow);
        request_fail(&request, KV_ERR_STOPPED, NULL);
    }
    request_fail_all(&searches->parked, KV_ERR_STOPPED);
    buf_clear(&searches->parked);
}
