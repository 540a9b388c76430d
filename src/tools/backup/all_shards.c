/* `kvapp client backup` for a sharded cluster: writes sets (set.h). */
#include "tools/backup/schedule.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "client/client.h"
#include "config/program/clock.h"
#include "io/background_thread.h"
#include "tools/backup/job.h"
#include "tools/backup/publisher.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    ATTEMPTS_MAX = 3,
    NS_PER_MS = 1000000,
    RECONNECT_MS_MAX = 5000,
    WATCH_MS_MAX = 1000, /* between two requests for the directory */
    NAMING_MS_MAX = 3000,
    NAP_MS = 20,
};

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

struct all_shards {
    struct cli *cli;
    const struct backup_plan *plan;
    struct backup_place place;
    struct shard_directory directory;
    size_t count; /* of the initialized parts; a split adds one */
    struct shard_part parts[SHARDS_MAX];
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

/* Gives each shard of the directory a part and a place. Prints any failure. */
static enum exit_status add_parts(struct all_shards *all)
{
    if (all->count < all->directory.count &&
        !backup_set_prepare(&all->place, all->directory.count)) {
        return backup_show_failure(all->cli, KV_ERR_IO, all->place.error);
    }
    for (; all->count < all->directory.count; all->count++) {
        part_init(&all->parts[all->count], all->cli, all->place.name, all->plan, all->count);
    }
    return EXIT_DONE;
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

/* Takes the rows that have changed or were added meanwhile. A shard that does not reply has its
 * file already. Returns whether the files are a set. */
static bool refresh(struct shard_part *parts, struct shard_directory *directory)
{
    for (size_t i = 0, count = directory->count; i < count; i++) {
        struct shard_report report = {0};
        /* A follower may not have applied the split that the file shows. */
        (void)client_shard_report(parts[i].cli.client, parts[i].job.shard.count > count, &report);
        if (report.directory != NULL && shard_directory_is_related(directory, report.directory)) {
            (void)shard_directory_merge(directory, report.directory);
        }
        free(report.directory);
    }
    bool is_complete = true;
    for (size_t i = 0; i < directory->count; i++) {
        is_complete = is_complete && is_current(&parts[i], &directory->rows[i]) &&
                      parts[i].job.shard.count <= directory->count;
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

static enum exit_status take_set(struct all_shards *all)
{
    struct cli *cli = all->cli;
    struct backup_place *place = &all->place;
    for (size_t i = 0; i < ATTEMPTS_MAX; i++) {
        enum exit_status exit_status = add_parts(all);
        if (exit_status == EXIT_DONE) {
            exit_status = back_up_rest(cli, all->parts, place, &all->directory);
        }
        if (exit_status != EXIT_DONE) {
            (void)fprintf(cli->remarks,
                          "Note: the backup lacks a shard, so no manifest was written to %s\n",
                          place->name);
            return exit_status;
        }
        if (refresh(all->parts, &all->directory)) {
            return finish_set(cli, all->parts, place, &all->directory);
        }
    }
    return backup_show_failure(cli, KV_ERR_REFUSED,
                               "a shard was restored, replaced or split, so no manifest was "
                               "written: check --cluster, run `kvapp client shard assemble` after "
                               "a restore, and try again");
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

/* Asks one shard whether a split has added another. Its own schedule reports any failure. */
static void watch_shard(struct all_shards *all, size_t shard)
{
    struct kvapp_client *client = NULL;
    struct shard_report report = {0};
    cli_read_login_again(all->cli);
    if (kvapp_shard_client(all->cli->client, (uint32_t)shard, &client) == 0) {
        (void)client_shard_report(client, false, &report);
    }
    if (report.directory != NULL && report.directory->origin == all->directory.origin &&
        report.directory->count > all->directory.count) {
        all->directory = *report.directory;
    }
    free(report.directory);
}

/* Starts the threads of the parts that have none. Prints any failure. */
static enum exit_status start_threads(struct all_shards *all, struct set_publisher *publisher,
                                      size_t *started)
{
    for (; *started < all->count; ++*started) {
        struct shard_part *part = &all->parts[*started];
        part->plan.publisher = publisher;
        shard_choice_pin(&part->connection.options, &all->directory, *started,
                         part->connection.address);
        const int err =
            background_thread_start(&part->thread, THREAD_STACK_NORMAL, run_schedule, part);
        if (err != 0) {
            return output_usage(&all->cli->output, "Error: cannot start a thread for shard %zu: %s",
                                *started, strerror(-err));
        }
    }
    return EXIT_DONE;
}

static enum exit_status run_schedules(struct all_shards *all, time_t plain_time)
{
    enum exit_status exit_status = add_parts(all);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    struct set_publisher publisher = {.place = all->place.name,
                                      .identity = all->place.identity,
                                      .origin = all->directory.origin,
                                      .plain_time = plain_time};
    const uint64_t pause_ns = least(backup_plan_retry_ms(all->plan), WATCH_MS_MAX) * NS_PER_MS;
    size_t started = 0;
    (void)pthread_mutex_init(&publisher.mutex, NULL);
    for (size_t turn = 0; (exit_status = start_threads(all, &publisher, &started)) == EXIT_DONE &&
                          cli_wait_until(all->cli, clock_now_ns() + pause_ns);
         turn++) {
        CHECK(started > 0);
        watch_shard(all, turn % started);
        (void)add_parts(all); /* The next turn tries again. */
    }
    if (exit_status != EXIT_DONE) {
        (void)kill(getpid(), SIGINT); /* The other threads stop as after Ctrl-C. */
    }
    for (size_t i = 0; i < started; i++) {
        (void)pthread_join(all->parts[i].thread.id, NULL);
    }
    (void)pthread_mutex_destroy(&publisher.mutex);
    return exit_status;
}

/* Returns the time of the newest backup without shards, or 0. Waits until that second has passed,
 * because readers choose between the two kinds by their names. */
static time_t pass_plain_backups(struct all_shards *all)
{
    struct placed_backups list = {0};
    (void)backup_place_list(&all->place, &list); /* A single set needs no permission to list. */
    const time_t newest = list.count == 0 ? 0 : placed_backups_newest(&list, INT64_MAX)->time;
    free(list.at);
    const uint64_t until_ns = clock_now_ns() + (uint64_t)NAMING_MS_MAX * NS_PER_MS;
    while (time(NULL) <= newest && clock_now_ns() < until_ns &&
           cli_wait_until(all->cli, clock_now_ns() + (uint64_t)NAP_MS * NS_PER_MS)) {
    }
    return newest < time(NULL) ? newest : 0;
}

enum exit_status backup_all_shards(struct cli *cli, const struct backup_plan *plan,
                                   const struct shard_directory *directory)
{
    struct all_shards *all = memory_new(1, sizeof *all);
    all->cli = cli;
    all->plan = plan;
    all->directory = *directory;
    enum exit_status exit_status;
    if (backup_place_init(&all->place, plan->place)) {
        all->place.s3.interrupted = cli->interrupted;
        const time_t plain_time = pass_plain_backups(all);
        exit_status = plan->every_ms == 0 ? take_set(all) : run_schedules(all, plain_time);
        backup_place_done(&all->place);
    } else {
        exit_status = output_usage(&cli->output, "Error: %s", all->place.error);
    }
    for (size_t i = 0; i < all->count; i++) {
        part_done(&all->parts[i]);
    }
    free(all);
    return exit_status;
}
