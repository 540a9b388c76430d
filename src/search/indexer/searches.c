#include "search/indexer/searches.h"

#include "base/memory.h"
#include "cluster/apply/apply.h"
#include "cluster/node.h"
#include "cluster/reads/reads.h"
#include "io/task.h"
#include "search/indexer/indexer.h"
#include "search/state/index/hold.h"
#include "store/encoding/command_iterator.h"

#include <stdlib.h>

enum {
    WAIT_MS_MAX = REQUEST_TIMEOUT_MS - 5000, /* ends before a forwarded read times out */
    RETRY_MS = 250,
    SMALL_PARTS = 32, /* of the first task's memory, of which each other task gets one */
    DEFERRED_MAX = LIMIT(64 * 1024 * 1024, 1024), /* bytes of keys that frozen indexes set aside */
    KEPT_SIZE = 64 * 1024,                        /* of a buffer between two searches */
};

struct search_task {
    struct task task;
    struct kv *fork; /* NULL: the task is free */
    struct index_hold hold;
    struct request request;
    struct buf command;
    struct buf page;   /* the fork's, between two searches */
    size_t room;       /* for the reply */
    uint64_t fresh_ms; /* of the fork, as in struct shared */
    struct reply reply;
};

static size_t reply_size_max(const struct search_task *search)
{
    return search->request.has_large_reply ? LOCAL_REPLY_SIZE_MAX : REPLY_SIZE_MAX;
}

static void query(struct task *task)
{
    struct search_task *search = CONTAINER_OF(task, struct search_task, task);
    struct command command;
    CHECK(command_decode(buf_slice(&search->command), &command) == 0);
    kv_query(search->fork, &command, least(search->room, reply_size_max(search)), &search->reply);
}

static const struct task_kind search_kind = {
    .name = "a search", .stack_size = 1024 * 1024, .has_own_time_limit = true, .run = query};

/* ---- the end of a search ---- */

static bool has_lacked_room(const struct search_task *search)
{
    struct command command;
    command_decode_checked(buf_slice(&search->command), &command);
    return search->room < reply_size_max(search) &&
           starved_reads_lacked_room(&command, &search->reply, search->room);
}

static void finish(struct kvapp_node *node, struct search_task *search)
{
    struct searches *searches = &node->indexer->searches;
    const struct slice command = buf_slice(&search->command);
    hold_end(&search->hold, node_search(node));
    if (!task_is_cancelled(&search->task) && !has_lacked_room(search)) {
        reads_finish(node, &search->request, search->reply, search->fresh_ms);
    } else if (search == searches->tasks[0]) {
        starved_reads_add(node, &search->request, command, search->room);
    } else {
        const struct request parked = request_park(&search->request);
        request_queue_put(&searches->large, &parked, command, false);
    }
    buf_reset(&search->command, KEPT_SIZE);
    buf_move(&search->page, &kv_store(search->fork)->page);
    buf_reset(&search->page, KEPT_SIZE);
}

static void free_task(struct search_task *search)
{
    if (search != NULL) {
        kv_free(search->fork);
        task_done(&search->task);
        buf_done(&search->command);
        buf_done(&search->page);
        free(search);
    }
}

/* Runs a search for a slice, or frees a part of its fork. Returns the work that it has done. */
static int64_t advance(struct kvapp_node *node, struct search_task *search, int64_t budget)
{
    struct searches *searches = &node->indexer->searches;
    int64_t work = 0;
    if (search->command.size > 0) {
        if (task_run(&search->task, budget)) {
            finish(node, search);
        } else {
            memory_note_large_request(&node->memory);
        }
        work = budget - search->task.pauser.budget;
    }
    if (!search->task.is_running && kv_free_step(search->fork, 8 * LAZY_FREE_NODES)) {
        search->fork = NULL;
        node_search(node)->has_news |= searches->active_count-- == SEARCH_TASKS_MAX;
    }
    node->shared.more_work |= search->fork != NULL;
    return work;
}

/* ---- the start of a search ---- */

/* Returns NULL if all tasks are in use, or there is no memory for another stack. */
static struct search_task *idle_task(struct kvapp_node *node)
{
    for (size_t i = 0; i < SEARCH_TASKS_MAX; i++) {
        struct search_task **search = &node->indexer->searches.tasks[i];
        if (*search == NULL && scheduler_admits(&node->shared.scheduler, &search_kind,
                                                memory_request_room(&node->memory))) {
            *search = memory_new(1, sizeof **search);
            task_init(&(*search)->task, &node->shared.scheduler, &search_kind);
        }
        if (*search != NULL && (*search)->fork == NULL) {
            return *search;
        }
    }
    return NULL;
}

static void start(struct kvapp_node *node, struct search_task *search,
                  const struct request *request, struct slice bytes, const struct command *command)
{
    struct searches *searches = &node->indexer->searches;
    struct search_engine *engine = node_search(node);
    search->request = *request;
    buf_append_slice(&search->command, bytes);
    search->fresh_ms = node->shared.fresh_ms;
    search->room =
        memory_reply_room(&node->memory) / (search == searches->tasks[0] ? 1 : SMALL_PARTS);
    search->fork = kv_fork(node_kv(node));
    kv_limit_scratch(search->fork, (REPLY_COPIES - 1) * larger(search->room, 1));
    kv_limit_time(search->fork, node->options.command_time_limit_ms);
    hold_begin(&search->hold, engine, kv_map(node_kv(node)), command, &search->task.pauser);
    search->hold.parts = request->search_parts;
    struct store *store = kv_store(search->fork);
    store->search = engine;
    store->hold = &search->hold;
    buf_move(&store->page, &search->page);
    searches->active_count++;
    const int64_t budget = searches->budget < 0 ? 0 : state_machine_slice(&node->machine) / 2;
    searches->budget -= advance(node, search, budget);
    if (search->task.is_running && apply_awaits_compaction(node->apply)) {
        /* Cancel it in this turn, or a stream of new searches would block compaction forever. */
        task_cancel(&search->task);
        searches->budget -= advance(node, search, budget);
    }
    if (search->task.is_running) {
        search->request = request_park(request);
    }
}

/* A cursor exists only on the server that has opened it. */
static bool may_open_cursor(const struct command *command)
{
    struct command_iterator commands = command_iterator_of(command);
    for (struct command one; command_next(&commands, &one);) {
        struct reader arguments = reader_of(one.arguments);
        while (one.operation == OPERATION_READ_CALL && arguments.left > 0 && !arguments.failed) {
            if (slice_is_word(reader_sized(&arguments), "withcursor")) {
                return true;
            }
        }
    }
    return false;
}

static bool may_forward(struct kvapp_node *node, const struct request *request,
                        const struct command *command)
{
    return request->read_place == READ_ANYWHERE && indexer_is_rebuilding(node, node->config.id) &&
           !node_leads(node) && node->shared.callbacks->reaches_leader(node) &&
           !may_open_cursor(command);
}

bool searches_take(struct kvapp_node *node, const struct request *request, struct slice bytes,
                   const struct command *command)
{
    struct searches *searches = &node->indexer->searches;
    /* While an index is frozen, start the search even if this turn's budget is spent. By the next
     * turn, a write may have outdated the index, and the search would have to wait for the thaw. */
    const bool may_start = searches->budget >= 0 || !list_empty(&node_search(node)->holds);
    struct search_task *search = may_start ? idle_task(node) : NULL;
    if (searches->budget < 0 && search == NULL) {
        node->shared.more_work = true;
        return false;
    }
    const enum search_delay delay =
        search == NULL ? DELAY_OTHER
                       : hold_delay(node_search(node), kv_map(node_kv(node)), command);
    const bool is_late = io_now_us(node->io) - request->started_us >= (uint64_t)WAIT_MS_MAX * 1000;
    if (delay == DELAY_SCAN && may_forward(node, request, command)) {
        struct request refused = *request;
        refused.needs_leader = true;
        request_fail(&refused, KV_ERR_NOT_LEADER, NULL);
    } else if (delay != DELAY_NONE && !is_late) {
        const struct request parked = request_park(request);
        request_append(&searches->queued, &parked, bytes);
        searches->await_backlog |= delay == DELAY_BACKLOG;
        node->shared.more_work |= delay == DELAY_BACKLOG;
    } else if (search == NULL) {
        request_fail(request, KV_ERR_TIMEOUT, "too many slow searches are queued");
    } else {
        start(node, search, request, bytes, command); /* If it is late, the index says why. */
    }
    return true;
}

/* ---- the turn ---- */

/* A fork keeps overwritten values in memory and prevents compaction, and a frozen index collects
 * changed keys. The log must not wait for either. */
static bool is_in_the_way(struct kvapp_node *node, const struct search_task *search)
{
    return node->shared.has_dropped_state || memory_pressure(&node->memory) == PRESSURE_CRITICAL ||
           state_machine_awaits_memory(&node->machine) || apply_awaits_compaction(node->apply) ||
           memory_must_drop_forks(&node->memory) ||
           hold_deferred_size(&search->hold) > memory_share(&node->memory, DEFERRED_MAX);
}

static void advance_all(struct kvapp_node *node)
{
    struct searches *searches = &node->indexer->searches;
    const int64_t budget =
        state_machine_slice(&node->machine) / 2 / (int64_t)larger(searches->active_count, 1);
    for (size_t i = 0; i < SEARCH_TASKS_MAX; i++) {
        struct search_task *search = searches->tasks[i];
        if (search != NULL && search->fork != NULL) {
            if (search->task.is_running && is_in_the_way(node, search)) {
                task_cancel(&search->task);
            }
            (void)advance(node, search, budget);
            node->shared.more_work = true; /* A script may wait for the thaw. */
        } else if (i > 0 && searches->active_count == 0) {
            free_task(search);
            searches->tasks[i] = NULL;
        }
    }
}

/* Resumes the oldest large search if the first task is free. */
static void resume_large(struct kvapp_node *node)
{
    struct searches *searches = &node->indexer->searches;
    struct request request;
    struct slice command;
    if (request_queue_peek(&searches->large, &request, &command) &&
        searches->tasks[0]->fork == NULL) {
        request_append(&node->reads->resumed, &request, command);
        request_queue_take(&searches->large);
        request_queue_tidy(&searches->large);
        node->shared.more_work = true;
    }
}

void searches_step(struct kvapp_node *node)
{
    struct searches *searches = &node->indexer->searches;
    struct search_engine *engine = node_search(node);
    searches->budget = state_machine_slice(&node->machine);
    advance_all(node);
    resume_large(node);
    const uint64_t now_ms = shared_now_ms(&node->shared);
    const bool has_caught_up = searches->await_backlog && engine->backlog.size == 0;
    if ((!engine->is_busy && (engine->has_news || has_caught_up)) || now_ms >= searches->retry_ms) {
        engine->has_news = false;
        searches->await_backlog = false;
        searches->retry_ms = now_ms + RETRY_MS;
        buf_append_slice(&node->reads->resumed, buf_slice(&searches->queued));
        buf_done(&searches->queued);
    }
}

uint64_t searches_queued(const struct searches *searches)
{
    struct request request;
    struct slice command;
    uint64_t count = 0;
    struct reader queued = reader_of(buf_slice(&searches->queued));
    while (request_next(&queued, &request, &command)) {
        count++;
    }
    struct request_queue large = searches->large; /* Taking a request changes only this copy. */
    while (request_queue_peek(&large, &request, &command)) {
        request_queue_take(&large);
        count++;
    }
    return count;
}

bool searches_are_running(const struct kvapp_node *node)
{
    return node->indexer->searches.active_count > 0;
}

bool searches_none(const struct kvapp_node *node)
{
    const struct searches *searches = &node->indexer->searches;
    return searches->queued.size == 0 && searches->large.size == 0 && searches->active_count == 0;
}

bool searches_are_idle(const struct kvapp_node *node)
{
    return searches_none(node) && node->indexer->searches.budget >= 0;
}

/* ---- shutdown ---- */

void searches_stop(struct kvapp_node *node)
{
    struct searches *searches = &node->indexer->searches;
    for (size_t i = 0; i < SEARCH_TASKS_MAX; i++) {
        struct search_task *search = searches->tasks[i];
        if (search != NULL && search->task.is_running) {
            task_cancel(&search->task);
            while (!task_run(&search->task, 0)) {
            }
            hold_end(&search->hold, node_search(node));
            buf_clear(&search->command);
            request_fail(&search->request, KV_ERR_STOPPED, NULL);
        }
    }
    struct request request;
    for (struct slice command; request_queue_peek(&searches->large, &request, &command);) {
        request_queue_take(&searches->large);
        request_fail(&request, KV_ERR_STOPPED, NULL);
    }
    request_fail_all(&searches->queued, KV_ERR_STOPPED);
    buf_clear(&searches->queued);
}

void searches_done(struct searches *searches)
{
    for (size_t i = 0; i < SEARCH_TASKS_MAX; i++) {
        free_task(searches->tasks[i]);
    }
    buf_done(&searches->queued);
    buf_done(&searches->large.records);
}
