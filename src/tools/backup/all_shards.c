#include "tools/backup/all_shards.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "client/client.h"
#include "io/background_thread.h"
#include "program/clock.h"
#include "tools/backup/job.h"
#include "tools/backup/publisher.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

enum { ATTEMPTS_MAX = 3, NS_PER_MS = 1000000, RECONNECT_MS_MAX = 5000 };

/* The backups of one shard. */
struct shard_part {
    struct cli cli;
    struct cli_connection connection;
    struct backup_plan plan;
    char *place_name;

    struct background_thread thread; /* with a schedule */

    struct backup_place place; /* without one */
    struct backup_claim_state claim;
    struct backup_job job; /* It has no place until the first attempt. */
};

static void part_init(struct shard_part *part, const struct cli *cli, const char *place,
                      const struct backup_plan *plan, size_t shard)
{
    cli_copy_init(&part->cli, &part->connection, cli);
    part->cli.backups = cli->backups;
    part->cli.timeout_ms = cli->timeout_ms;
    part->place_name = backup_set_shard_place(place, shard);
    part->plan = *plan;
    part->plan.place = part->place_name;
    backup_claim_init(&part->claim, plan);
}

static void part_done(struct shard_part *part)
{
    if (part->job.place != NULL) {
        backup_place_done(&part->place);
    }
    backup_claim_done(&part->claim);
    cli_copy_done(&part->cli);
    free(part->place_name);
}

/* Replaces the client by one for the shard's present members. */
static enum exit_status connect_part(struct shard_part *part)
{
    kvapp_client_free(part->cli.client);
    part->cli.client = NULL;
    const int err = cli_copy_connect(&part->cli);
    return err == 0 ? EXIT_DONE : backup_show_failure(&part->cli, err, part->connection.reason);
}

/* ---- one set ---- */

static enum exit_status back_up(struct shard_part *part, const struct backup_place *set_place)
{
    const size_t shard = part->connection.options.shard;
    if (part->job.place == NULL && !backup_set_init_place(&part->place, set_place, shard)) {
        return backup_show_failure(&part->cli, KV_ERR_IO, part->place.error);
    }
    part->job = (struct backup_job){.cli = &part->cli,
                                    .place = &part->place,
                                    .keep = part->plan.keep,
                                    .claim = &part->claim,
                                    .may_make_room = true,
                                    .set_place = set_place->name,
                                    .defers_trim = true};
    const enum exit_status exit_status = connect_part(part);
    return exit_status != EXIT_DONE ? exit_status : backup_job_run(&part->job);
}

static bool is_current(const struct shard_part *part, const struct shard_row *row)
{
    return part->job.is_stored && part->job.origin.cluster_id == row->cluster_id;
}

/* Backs up the shards that have no file of their present epoch. A failure does not stop the others,
 * whose files can also be restored without a manifest. */
static enum exit_status back_up_rest(const struct cli *cli, struct shard_part *parts,
                                     const struct backup_place *place,
                                     const struct shard_directory *directory)
{
    enum exit_status worst = EXIT_DONE;
    for (size_t i = 0; i < directory->count; i++) {
        struct shard_part *part = &parts[i];
        if (cli_is_interrupted(cli)) {
            return EXIT_NO_ANSWER;
        }
        if (!is_current(part, &directory->rows[i])) {
            part->connection.options.cluster = cli->connection->options.cluster;
            shard_choice_pin(&part->connection.options, directory, i, part->connection.address);
            const enum exit_status exit_status = back_up(part, place);
            worst = exit_status > worst ? exit_status : worst;
        }
    }
    return worst;
}

/* Takes the rows that have changed meanwhile. A shard that does not reply has its file already. */
static bool refresh(struct shard_part *parts, struct shard_directory *directory)
{
    for (size_t i = 0; i < directory->count; i++) {
        struct shard_report report = {0};
        (void)client_shard_report(parts[i].cli.client, false, &report);
        if (report.directory != NULL && shard_directory_is_related(directory, report.directory)) {
            (void)shard_directory_merge(directory, report.directory);
        }
        free(report.directory);
    }
    bool is_complete = true;
    for (size_t i = 0; i < directory->count; i++) {
        is_complete = is_complete && is_current(&parts[i], &directory->rows[i]);
    }
    return is_complete;
}

static void print_set(struct output *output, const char *path, const struct manifest *manifest)
{
    uint64_t size = 0;
    for (size_t i = 0; i < manifest->count; i++) {
        size += manifest->files[i].backup.size;
    }
    if (!output->json) {
        (void)fprintf(output->out, "%s: OK, %zu shards, %llu bytes\n", path, manifest->count,
                      (unsigned long long)size);
        return;
    }
    json_t *object = json_pack("{s:b}", "ok", 1);
    output_set_bytes(output, object, "manifest", slice_of_string(path));
    output_set_number(object, "shards", manifest->count);
    output_set_number(object, "bytes", size);
    output_json(output, object);
}

static enum exit_status finish_set(struct cli *cli, struct shard_part *parts,
                                   struct backup_place *place,
                                   const struct shard_directory *directory)
{
    struct manifest manifest = {.origin = directory->origin, .count = directory->count};
    for (size_t i = 0; i < manifest.count; i++) {
        manifest.files[i] =
            (struct manifest_file){parts[i].job.stored, parts[i].job.origin.cluster_id};
    }
    char name[BACKUP_NAME_SIZE];
    if (!backup_set_write(place, &manifest, name)) {
        return backup_show_failure(cli, KV_ERR_IO, place->error);
    }
    char *path = backup_place_path(place, name);
    print_set(&cli->output, path, &manifest);
    free(path);
    enum exit_status worst = EXIT_DONE;
    for (size_t i = 0; i < manifest.count; i++) {
        const enum exit_status exit_status = backup_job_trim(&parts[i].job);
        worst = exit_status > worst ? exit_status : worst;
    }
    return parts[0].plan.keep == 0 ||
                   backup_set_drop_incomplete(place, manifest.origin, manifest.count)
               ? worst
               : backup_show_failure(cli, KV_ERR_IO, place->error);
}

static enum exit_status take_set(struct cli *cli, struct shard_part *parts,
                                 struct backup_place *place, struct shard_directory *directory)
{
    for (size_t i = 0; i < ATTEMPTS_MAX; i++) {
        const enum exit_status exit_status = back_up_rest(cli, parts, place, directory);
        if (exit_status != EXIT_DONE) {
            (void)fprintf(cli->remarks,
                          "Note: the backup lacks a shard, so no manifest was written to %s\n",
                          place->name);
            return exit_status;
        }
        if (refresh(parts, directory)) {
            return finish_set(cli, parts, place, directory);
        }
    }
    return backup_show_failure(cli, KV_ERR_REFUSED,
                               "a shard was restored or replaced, so no manifest was written: "
                               "check --cluster, and run `kvapp client shard assemble`");
}

/* ---- a schedule ---- */

static void *run_schedule(void *context)
{
    struct shard_part *part = context;
    struct cli *cli = &part->cli;
    const uint64_t pause_ms = least(backup_plan_retry_ms(&part->plan), RECONNECT_MS_MAX);
    while (connect_part(part) != EXIT_DONE) { /* Containers have no names until they run. */
        if (!cli_wait_until(cli, clock_now_ns() + pause_ms * NS_PER_MS)) {
            return NULL;
        }
    }
    if (part->plan.log_every_ms == 0) {
        backup_schedule_run(cli, &part->plan, NULL);
    } else {
        (void)cli->backups->archive(cli, &part->plan);
    }
    kvapp_client_free(cli->client); /* Its event loop belongs to this thread. */
    cli->client = NULL;
    return NULL;
}

static enum exit_status run_schedules(struct cli *cli, struct shard_part *parts, const char *place,
                                      const struct shard_directory *directory)
{
    struct set_publisher publisher = {
        .place = place, .origin = directory->origin, .count = directory->count};
    (void)pthread_mutex_init(&publisher.mutex, NULL);
    size_t started = 0;
    int err = 0;
    while (started < directory->count && err == 0) {
        struct shard_part *part = &parts[started];
        part->plan.publisher = &publisher;
        shard_choice_pin(&part->connection.options, directory, started, part->connection.address);
        err = background_thread_start(&part->thread, THREAD_STACK_NORMAL, run_schedule, part);
        started += err == 0;
    }
    if (err != 0) {
        (void)output_usage(&cli->output, "Error: cannot start a thread for shard %zu: %s", started,
                           strerror(-err));
        (void)kill(getpid(), SIGINT); /* The other threads stop as after Ctrl-C. */
    }
    for (size_t i = 0; i < started; i++) {
        (void)pthread_join(parts[i].thread.id, NULL);
    }
    (void)pthread_mutex_destroy(&publisher.mutex);
    return err == 0 ? EXIT_DONE : EXIT_USAGE;
}

enum exit_status backup_all_shards(struct cli *cli, const struct backup_plan *plan,
                                   const struct shard_directory *directory)
{
    struct backup_place place;
    if (!backup_place_init(&place, plan->place)) {
        return output_usage(&cli->output, "Error: %s", place.error);
    }
    place.s3.interrupted = cli->interrupted;
    enum exit_status exit_status;
    if (backup_set_prepare(&place, directory->count)) {
        struct shard_part *parts = memory_new(directory->count, sizeof *parts);
        struct shard_directory *own = memory_new(1, sizeof *own);
        *own = *directory;
        for (size_t i = 0; i < own->count; i++) {
            part_init(&parts[i], cli, place.name, plan, i);
        }
        exit_status = plan->every_ms == 0 ? take_set(cli, parts, &place, own)
                                          : run_schedules(cli, parts, place.name, own);
        for (size_t i = 0; i < own->count; i++) {
            part_done(&parts[i]);
        }
        free(own);
        free(parts);
    } else {
        exit_status = backup_show_failure(cli, KV_ERR_IO, place.error);
    }
    backup_place_done(&place);
    return exit_status;
}
