#include "server/server.h"

#include "base/fixed_text.h"
#include "base/memory.h"
#include "base/version.h"
#include "cluster/admin/admin.h"
#include "cluster/apply/apply.h"
#include "cluster/disk/small_disk.h"
#include "cluster/log.h"
#include "cluster/members/membership.h"
#include "cluster/memory/eviction.h"
#include "cluster/memory/key_uses.h"
#include "cluster/node.h"
#include "cluster/own_facts.h"
#include "cluster/peers/peers.h"
#include "cluster/propose/user_changes.h"
#include "cluster/quarantine/quarantine.h"
#include "cluster/raft_inputs/inputs.h"
#include "cluster/reads/reads.h"
#include "cluster/requests/user_names.h"
#include "cluster/snapshots/snapshots.h"
#include "cluster/staging/stage.h"
#include "cluster/waits/waits.h"
#include "cluster/writes/pending_writes.h"
#include "cluster/writes/write_phases.h"
#include "cluster/writes/write_queue.h"
#include "io/process.h"
#include "server/connections/front.h"
#include "server/feature.h"
#include "server/http_port/http_status.h"
#include "server/logins/login.h"
#include "server/options.h"
#include "server/protected_mode.h"
#include "store/commands/check.h"
#include "store/encoding/command_row.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

STATIC_CHECK((int)RAFT_MEMBERS_MAX == (int)MEMBERS_MAX, "the core takes every cluster");

enum {
    /* file descriptors that are reserved for members, the log and snapshots */
    DESCRIPTORS_KEPT = 128,
    NETWORK_THREADS_MAX = 64,
    SEGMENT_SIZE_MIN = 4 * 1024 * 1024, /* Every entry has to fit into one segment (storage.h). */
};

/* Every segment is filled with zeros before it is used. */
static const uint64_t SEGMENT_SIZE_MAX = 4ULL * 1024 * 1024 * 1024;

/* ---- the log ---- */

static void write_line(void *context, enum trace_level level, const char *line)
{
    const struct kvapp_node *node = context;
    char text[1100];
    (void)snprintf(text, sizeof text, "node %" PRIu64 ": %s", node->config.id, line);
    node->options.log(node->options.log_context, (enum kvapp_log_level)level, text);
}

static void take_line(void *context, enum trace_level level, const char *line)
{
    struct kvapp_node *node = context;
    bool logs_everything = node->options.log_level >= KVAPP_LOG_DEBUG || node->config.timing.paced;
    if (node->io == NULL || logs_everything) {
        write_line(node, level, line);
    } else {
        log_take(node->log, io_now_us(node->io), level, line);
    }
}

/* ---- proposing ---- */

static void on_proposal_done(struct caller *caller, const struct request *request,
                             const struct result *result)
{
    struct kvapp_proposal *proposal = (struct kvapp_proposal *)(uintptr_t)request->id;
    (void)caller;
    proposal->done(proposal, result->reply.status, result->reply.revision);
}

int kvapp_node_propose(struct kvapp_node *node, const void *command, size_t command_size,
                       struct kvapp_proposal *proposal)
{
    if (node->shared.state != NODE_SERVING || !view_is_leader(node)) {
        return KV_ERR_NOT_LEADER;
    }
    struct command decoded;
    struct slice bytes = slice_of(command, command_size);
    int err = command_decode(bytes, &decoded);
    if (err == 0) {
        err = command_check(&decoded);
    }
    if (err == 0 && !operation_is_write(decoded.operation)) {
        err = KV_ERR_INVALID;
    }
    if (err == 0 && node_is_busy(node)) {
        err = KV_ERR_BUSY;
    }
    if (err != 0) {
        return err;
    }
    const struct request request = {
        .caller = &node->server->embedder,
        .id = (uintptr_t)proposal,
        .started_us = io_now_us(node->io),
        .size = (uint32_t)command_size,
    };
    request_accept(&request);
    submit_here(&request, bytes);
    node->shared.more_work = true;
    return 0;
}

/* ---- making ---- */

static void on_signal(struct io_signal *signal, int number)
{
    struct server_state *server = CONTAINER_OF(signal, struct server_state, signal);
    struct kvapp_node *node = server->embedder.node;
    if (number == SIGHUP) {
        node_tls_reload(node->tls);
        node->options.settings->reload(node->options.settings->context);
        return;
    }
    TRACE(&node->trace, TRACE_INFO, "signal %d: shutting down", number);
    kvapp_node_stop(node);
}

static void on_wake(struct io_timer *timer)
{
    (void)timer; /* The timer only wakes the server; the next turn checks the time. */
}

/* Limits the number of clients, because a server that cannot open its own files stops. */
static void limit_clients(struct kvapp_node *node)
{
    uint64_t all = io_descriptors_max();
    uint64_t kept = DESCRIPTORS_KEPT + io_threads_count(node->io) * IO_THREAD_DESCRIPTORS_MAX;
    uint64_t most = all < 2 * kept ? all / 2 : all - kept;
    node->front->clients->count_limit = most < CLIENTS_MAX ? most : CLIENTS_MAX;
    if (most < node->options.clients_max) {
        TRACE(&node->trace, TRACE_INFO,
              "at most %zu clients can connect: this process may open %" PRIu64
              " files (ulimit -n)",
              node->front->clients->count_limit, all);
    }
    node->front->clients->count_max = node->options.clients_max < node->front->clients->count_limit
                                          ? node->options.clients_max
                                          : node->front->clients->count_limit;
}

static int make_io(struct kvapp_node *node, char *error, size_t error_size)
{
    static const enum io_backend backends[] = {
        [KVAPP_IO_AUTO] = IO_BACKEND_AUTO,
        [KVAPP_IO_URING] = IO_BACKEND_URING,
        [KVAPP_IO_PORTABLE] = IO_BACKEND_PORTABLE,
    };
    char reason[256];
    int err = io_new(backends[node->options.io], reason, sizeof reason, &node->io);
    if (err != 0) {
        return EXPLAINED(err, error, error_size, "cannot initialize I/O: %s", reason);
    }
    node->server->owns_io = true;
    const size_t wanted = node->options.network_threads == KVAPP_NETWORK_THREADS_AUTO
                              ? (node->config.is_witness ? 0 : io_threads_default())
                              : node->options.network_threads;
    char failure[160];
    const size_t count =
        wanted == 0 ? 0 : io_threads_start(node->io, wanted, failure, sizeof failure);
    TRACE(&node->trace, TRACE_INFO, "kvapp %s, I/O by %s, %s timing, %zu network thread%s",
          KVAPP_VERSION, reason,
          node->config.timing.name == NULL ? "own" : node->config.timing.name, count,
          count == 1 ? "" : "s");
    if (count < wanted) {
        TRACE(&node->trace, TRACE_WARN,
              "only %zu of %zu network threads could be started (%s): raise the limits of this "
              "process (ulimit -u, -n and -l), or lower --network-threads",
              count, wanted, failure);
    }
    return 0;
}

static struct client_totals measure_clients(const struct kvapp_node *node)
{
    struct client_totals totals = client_buffers_measure(node->front);
    totals.forwarded = peers_response_backlog(node->peers);
    totals.buffers +=
        totals.forwarded + node->reads->starved.queue.size + features_client_memory(node->front);
    return totals;
}

static const struct node_callbacks callbacks = {
    .close = server_close,
    .on_leadership_lost = inputs_on_leadership_lost,
    .on_read_index = reads_set_index,
    .on_membership_changed = membership_changed,
    .submit_own = submit_own,
    .on_snapshot_failed = admin_snapshot_failed,
    .find_peer = peers_find,
    .reconnect = peers_reconnect_to,
    .send = peers_send,
    .send_buffer = peers_send_buffer,
    .reply_buffer = peers_reply_buffer,
    .protections_of = protections_of,
    .is_receiving_snapshot = peers_receive_snapshot,
    .reaches_leader = forward_has_way,
    .forward = forward_send_checked,
    .forward_admin = forward_admin,
    .release_scripts = forward_release_scripts,
    .has_forwarded = forward_is_pending,
    .on_forwarded_applied = forward_applied,
    .measure_clients = measure_clients,
    .admits_clients = login_has_current_users,
    .check_protected_mode = protected_mode_check,
};

static void init_node(struct kvapp_node *node, const struct node_config *config,
                      const struct kvapp_node_options *options)
{
    node->config = *config;
    node->options = *options;
    node->shared = (struct shared){
        .config = &node->config,
        .options = &node->options,
        .trace = &node->trace,
        .callbacks = &callbacks,
        .fresh_ms = UINT64_MAX,
    };
    node->trace = (struct trace){
        .sink = options->log == NULL ? NULL : take_line,
        .context = node,
        .level = (enum trace_level)options->log_level,
    };
    node->latency->shared = &node->shared;
    *node->tls = (struct node_tls){
        .node = node, .shared = &node->shared, .core = &node->core, .facts = node->facts};
    node->level = (struct level){.understood = LEVEL_NEWEST, .used = LEVEL_FIRST};
    node->membership->own_index = PEER_NO_MEMBERSHIP;
    memory_init(&node->memory, node);
    list_init(&node->callers);
    scheduler_init(&node->shared.scheduler);
    log_init(node->log, write_line, node);
    reads_init(node->reads);
    waits_init(node->waits, node);
    list_init(&node->user_changes->held.all);
    snapshot_init(node->snapshot, node);
    state_machine_init(&node->machine, &node->shared);
    node->machine.loans.has_client = apply_has_client;
    quarantine_init(node);
    pending_writes_init(node->pending_writes, PENDING_WRITES_MAX);
    node->server = memory_new(1, sizeof *node->server);
    io_timer_init(&node->server->wake, on_wake);
    node->server->signal.on_done = on_signal;
    node->server->signal.takes_hangup =
        options->settings != NULL && options->settings->reload != NULL;
    caller_init(&node->server->embedder, node, on_proposal_done);
    node->server->embedder.has_many_clients = true;
}

static bool read_free_space(const struct kvapp_node *node, uint64_t *ret_free)
{
    uint64_t size;
    return io_disk_space(node->config.data_dir, ret_free, &size);
}

static void init_rooms(struct kvapp_node *node)
{
    node->peers = peers_new(node);
    node->shared.io = node->io;
    node->shared.peers = node->peers;
    node->front = front_new(&(struct front){.node = node,
                                            .io = node->io,
                                            .scheduler = &node->shared.scheduler,
                                            .config = &node->config,
                                            .options = &node->options,
                                            .trace = &node->trace,
                                            .tls = node->tls,
                                            .memory = &node->memory,
                                            .loans = &node->machine.loans,
                                            .latency = node->latency,
                                            .peers = node->peers,
                                            .reports = &node->peers->reports,
                                            .histories = &node->peers->histories,
                                            .witness_metrics = &node->peers->witness_metrics,
                                            .stop = kvapp_node_stop});
    node->peers->reports.write_own = http_status_write_report;
    node->peers->witness_metrics.write_own = statistics_write_metrics;
    if (node->server->owns_io) {
        node->front->process = io_process;
        node->small_disk->read_space = read_free_space;
        node->front->process_start_ms = io_process_start_ms();
        node->front->busy_us = io_busy_us;
        limit_clients(node);
    }
    login_init(node->front);
    features_init(node);
    node->shared.checked_users = &node->front->users->accounts.digest;
}

static void free_parts(struct kvapp_node *node)
{
    quarantine_done(node);
    log_done(node->log);
    if (node->peers != NULL) {
        features_done(node);
        login_done(node->front);
        front_free(node->front);
        peers_free(node->peers);
    }
    pending_writes_done(node->pending_writes);
    write_phases_done(node->write_phases);
    reads_done(node->reads);
    waits_done(node->waits);
    eviction_done(node->eviction);
    key_uses_done(node->uses);
    latency_monitor_done(node->latency);
    buf_done(&node->apply->piece);
    receipts_done(&node->apply->receipts);
    buf_done(&node->membership->received);
    write_queue_done(node->queue);
    staging_done(node->staging);
    user_names_done(node->user_names);
    raft_free(node->core.raft);
    own_facts_done(node->facts);
    admin_reset_done(&node->server->admin_reset);
    defragment_done(node);
    snapshot_done(node);
    snapshot_load_done(node);
    if (node->machine.kv != NULL && !kv_is_suspended(node->machine.kv)) {
        kv_free(node->machine.kv);
    }
    state_machine_done(&node->machine);
    memory_done(&node->memory);
    if (node->io != NULL) {
        node_tls_done(node->tls);
    }
    if (node->server->signal_started) {
        io_signal_stop(node->io, &node->server->signal);
    }
    if (node->server->owns_io) {
        io_free(node->io);
    }
    free(node->server);
    free(node);
}

/* Does everything that can fail for a reason that the user can repair, before the data directory is
 * opened. */
static int bind_ports(struct kvapp_node *node, char *error, size_t error_size)
{
    int err = server_listen(node, error, error_size);
    if (err != 0 || !node->options.handle_signals) {
        return err;
    }
    err = io_signal_start(node->io, &node->server->signal);
    if (err != 0) {
        return EXPLAINED(KV_ERR_IO, error, error_size, "cannot install signal handlers: %s",
                         io_error_sentence(err));
    }
    node->server->signal_started = true;
    return 0;
}

int kvapp_node_new(const struct kvapp_node_options *options, char *error, size_t error_size,
                   struct kvapp_node **ret_node)
{
    /* The simulator may use smaller segments, because its entries are small. */
    if (options->segment_size < SEGMENT_SIZE_MIN || options->segment_size > SEGMENT_SIZE_MAX) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "log segments must have %d to %" PRIu64 " bytes, not %" PRIu64,
                         SEGMENT_SIZE_MIN, SEGMENT_SIZE_MAX, options->segment_size);
    }
    if ((size_t)options->io > KVAPP_IO_PORTABLE) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size, "invalid I/O backend %d",
                         (int)options->io);
    }
    if (options->network_threads > NETWORK_THREADS_MAX &&
        options->network_threads != KVAPP_NETWORK_THREADS_AUTO) {
        return EXPLAINED(KV_ERR_INVALID, error, error_size,
                         "a server has at most %d network threads, not %" PRIu32,
                         NETWORK_THREADS_MAX, options->network_threads);
    }
    int err = node_check_run_time_options(options, error, error_size);
    if (err != 0) {
        return err;
    }
    return node_new_on(NULL, options, error, error_size, ret_node);
}

int node_new_on(struct io *io, const struct kvapp_node_options *options, char *error,
                size_t error_size, struct kvapp_node **ret_node)
{
    struct node_config config;
    int err = node_config_init(options, &config, error, error_size);
    if (err != 0) {
        return err;
    }
    struct kvapp_node *node = node_allocate();
    init_node(node, &config, options);
    node->io = io;
    err = io == NULL ? make_io(node, error, error_size) : 0;
    if (err != 0) {
        free_parts(node);
        return err;
    }
    init_rooms(node);
    configured_settings_init(node, options);
    admin_reset_init(node);
    trust_init(node);
    err = node_tls_change(node->tls, options, error, error_size);
    if (err == 0) {
        err = bind_ports(node, error, error_size);
    }
    if (err != 0) {
        node->ended_err = err;
        kvapp_node_free(node); /* Members may have connected to the first port. */
        return err;
    }
    node->started_us = io_now_us(node->io);
    if (!io_timer_is_set(&node->server->listen_again)) {
        server_open_storage(node);
    }
    *ret_node = node;
    return 0;
}

void kvapp_node_free(struct kvapp_node *node)
{
    if (node == NULL) {
        return;
    }
    CHECK(!node->server->in_step);
    kvapp_node_stop(node);
    (void)kvapp_node_run(node);
    free_parts(node);
}
