/*
 * Each round extends the chain and then writes a note to the Raft log. The next round archives that
 * note like any other entry, so the restorable range grows even if the cluster is idle.
 */
#include "tools/archive/archiver.h"

#include "base/amounts.h"
#include "base/feature_level.h"
#include "base/memory.h"
#include "client/shards.h"
#include "config/program/clock.h"
#include "io/background_thread.h"
#include "tools/archive/chain_writer.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

enum {
    NS_PER_MS = 1000000,
    NAP_MS = 50,
    RETRY_MS = 1000,
    RETRY_AFTER_S_MAX = 60,
    REPEAT_ERROR_MS = 60 * 1000,
};

struct archiver {
    const struct backup_plan *plan;
    struct background_thread thread;
    atomic_bool is_hurried;
    atomic_bool is_stopped;

    /* Only the thread uses these. */
    struct cli cli;
    struct cli_connection connection;
    struct backup_place place;
    bool has_place;
    struct chain_writer writer;
    bool needs_set;
    int reported_err;
    uint64_t reported_until_ns;

    pthread_mutex_t mutex; /* guards the rest */
    struct archiver_progress progress;
    uint64_t range_chain;
    struct history_point range_start;
};

static void close_place(struct archiver *archiver)
{
    if (archiver->has_place) {
        backup_place_done(&archiver->place);
        archiver->has_place = false;
    }
}

static bool open_place(struct archiver *archiver)
{
    if (!archiver->has_place && backup_plan_init_place(archiver->plan, &archiver->place)) {
        archiver->place.s3.interrupted = archiver->cli.interrupted;
        archiver->has_place = true;
    }
    return archiver->has_place;
}

/* Publishes the progress, and returns the start of the restorable range. */
static struct history_point exchange(struct archiver *archiver, bool ends_round)
{
    const struct chain_writer *writer = &archiver->writer;
    const struct archive_note *note = &writer->fetch.note;
    (void)pthread_mutex_lock(&archiver->mutex);
    archiver->progress = (struct archiver_progress){
        .chain = writer->tail.size != 0 ? writer->tail.chain : 0,
        .last_index = writer->tail.last.index,
        .bytes = writer->bytes,
        .rounds = archiver->progress.rounds + (ends_round ? 1 : 0),
        .needs_set = archiver->needs_set,
    };
    const bool is_known = archiver->range_chain == writer->tail.chain;
    const struct history_point start = archiver->range_start;
    (void)pthread_mutex_unlock(&archiver->mutex);
    /* Until the first survey, the range is what the previous archiver has reported. */
    if (note->chain == writer->tail.chain && !is_known) {
        return (struct history_point){note->first_index, note->first_ms};
    }
    return is_known ? start : (struct history_point){0};
}

static void report(struct archiver *archiver, int err, const char *cause)
{
    struct cli *cli = &archiver->cli;
    if (err == 0 && archiver->reported_err != 0 && !cli->output.quiet) {
        (void)fputs("Note: archiving the log has resumed\n", cli->remarks);
    } else if (err != 0 && !cli_is_interrupted(cli) &&
               (err != archiver->reported_err || clock_now_ns() >= archiver->reported_until_ns)) {
        char detail[BACKUP_ERROR_SIZE + 64];
        (void)snprintf(detail, sizeof detail, "log archiving failed and will be retried: %.*s",
                       BACKUP_ERROR_SIZE, cause);
        (void)output_error(&cli->output, err == KV_ERR_NOT_FOUND ? KV_ERR_CONNECTION : err, detail);
        (void)fflush(cli->output.out);
        archiver->reported_until_ns = clock_now_ns() + (uint64_t)REPEAT_ERROR_MS * NS_PER_MS;
    }
    archiver->reported_err = err;
}

/* After its first split, the cluster's log has only the writes of shard 0. */
static bool has_been_split(const struct archiver *archiver)
{
    struct shard_report report = {0};
    if (!archiver->connection.options.has_shard &&
        archiver->writer.fetch.mark.membership.level >= LEVEL_SHARDS) {
        (void)client_shard_report(archiver->cli.client, false, &report);
    }
    const bool has_shards = report.directory != NULL && report.directory->count > 1;
    free(report.directory);
    return has_shards;
}

static bool run_round(struct archiver *archiver)
{
    struct cli *cli = &archiver->cli;
    int err = cli->client == NULL ? cli_copy_connect(cli) : 0;
    if (err != 0) {
        report(archiver, err, archiver->connection.reason);
        return false;
    }
    cli_read_login_again(cli);
    err = open_place(archiver) ? chain_writer_extend(&archiver->writer) : KV_ERR_IO;
    if (err == 0) {
        err = chain_writer_report(&archiver->writer, exchange(archiver, false));
    }
    report(archiver, err,
           err == KV_ERR_IO ? archiver->place.error : kvapp_client_error(cli->client));
    archiver->needs_set = archiver->needs_set || (err == 0 && has_been_split(archiver));
    return err == 0;
}

static void *run(void *context)
{
    struct archiver *archiver = context;
    struct cli *cli = &archiver->cli;
    const uint64_t every_ms = archiver->plan->log_every_ms;
    while (!cli_is_interrupted(cli) && !atomic_load(&archiver->is_stopped)) {
        uint64_t next_ns = clock_now_ns() + every_ms * NS_PER_MS;
        if (!run_round(archiver)) {
            const uint64_t asked_s = least(archiver->place.s3.retry_after_s, RETRY_AFTER_S_MAX);
            next_ns =
                clock_now_ns() + larger(least(every_ms, RETRY_MS), asked_s * 1000) * NS_PER_MS;
            close_place(archiver); /* Its settings may have been corrected. */
        }
        (void)exchange(archiver, true);
        while (!atomic_exchange(&archiver->is_hurried, false) && clock_now_ns() < next_ns &&
               cli_wait_until(cli, least(next_ns, clock_now_ns() + (uint64_t)NAP_MS * NS_PER_MS))) {
        }
    }
    close_place(archiver);
    cli_copy_done(cli);
    return NULL;
}

struct archiver *archiver_new(const struct cli *cli, const struct backup_plan *plan)
{
    struct archiver *archiver = memory_new(1, sizeof *archiver);
    archiver->plan = plan;
    archiver->writer.cli = &archiver->cli;
    archiver->writer.place = &archiver->place;
    archiver->writer.every_ms = plan->log_every_ms;
    archiver->writer.is_in_set = plan->publisher != NULL;
    cli_copy_init(&archiver->cli, &archiver->connection, cli);
    (void)pthread_mutex_init(&archiver->mutex, NULL);
    const int err = background_thread_start(&archiver->thread, THREAD_STACK_NORMAL, run, archiver);
    if (err != 0) {
        free(archiver);
        errno = -err;
        return NULL;
    }
    return archiver;
}

void archiver_free(struct archiver *archiver)
{
    atomic_store(&archiver->is_stopped, true);
    archiver_hurry(archiver);
    (void)pthread_join(archiver->thread.id, NULL);
    (void)pthread_mutex_destroy(&archiver->mutex);
    free(archiver);
}

void archiver_get_progress(struct archiver *archiver, struct archiver_progress *ret_progress)
{
    (void)pthread_mutex_lock(&archiver->mutex);
    *ret_progress = archiver->progress;
    (void)pthread_mutex_unlock(&archiver->mutex);
}

void archiver_hurry(struct archiver *archiver)
{
    atomic_store(&archiver->is_hurried, true);
}

void archiver_set_range_start(struct archiver *archiver, uint64_t chain, struct history_point start)
{
    (void)pthread_mutex_lock(&archiver->mutex);
    const bool is_new =
        chain != archiver->range_chain || start.index != archiver->range_start.index;
    archiver->range_chain = chain;
    archiver->range_start = start;
    (void)pthread_mutex_unlock(&archiver->mutex);
    if (is_new) {
        archiver_hurry(archiver);
    }
}
