/*
 * A backup appears at its destination only after it has been fully verified:
 *
 *     cluster ──► FILE.unfinished ──verify──► renamed
 *     cluster ──► temporary file ───verify──► a pipe or a bucket
 */
#include "tools/backup/job.h"

#include "base/fixed_text.h"
#include "client/client.h"
#include "config/program/clock.h"
#include "tools/backup/publisher.h"
#include "tools/common/shard_choice.h"
#include "tools/common/spool.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

enum { NAMES_MAX = 64 /* names to try for one backup */ };

/* One attempt to store the backup. */
struct attempt {
    struct kvapp_backup backup;
    struct backup_job *job;
    uint64_t began_ns;
    const char *temporary; /* a path that opens `file` */
    int file;
    uint64_t written;
    struct backup_origin origin; /* zero until the header arrives */
    char name[BACKUP_NAME_SIZE]; /* in the job's place */
    time_t name_time;
    unsigned names_tried;
    bool shows_progress; /* standard error is a terminal */
    bool is_interrupted;
    bool is_full;                     /* The destination has no room. */
    char sentence[BACKUP_ERROR_SIZE]; /* why storing has failed, or empty */
};

static bool errno_means_full(void)
{
    return errno == ENOSPC || errno == EDQUOT;
}

/* Stores the message for errno, and returns false. */
static bool fail(struct attempt *attempt, const char *what)
{
    attempt->is_full = errno_means_full();
    return EXPLAINED(false, attempt->sentence, sizeof attempt->sentence, "%s: %s failed: %s",
                     attempt->temporary, what, strerror(errno));
}

/* Gives the backup its first name, or the next one. Returns false if too many were taken. */
static bool take_next_name(struct attempt *attempt)
{
    attempt->name_time = attempt->names_tried == 0 ? time(NULL) : attempt->name_time + 1;
    backup_place_write_name(attempt->name, attempt->name_time, attempt->backup.index);
    return attempt->names_tried++ < NAMES_MAX;
}

/* ---- fetching ---- */

static bool begin_file(struct kvapp_backup *backup)
{
    struct attempt *attempt = CONTAINER_OF(backup, struct attempt, backup);
    attempt->written = 0;
    return (ftruncate(attempt->file, 0) == 0 && lseek(attempt->file, 0, SEEK_SET) == 0) ||
           fail(attempt, "truncating");
}

static bool write_piece(struct kvapp_backup *backup, const void *bytes, size_t size)
{
    struct attempt *attempt = CONTAINER_OF(backup, struct attempt, backup);
    const struct cli *cli = attempt->job->cli;
    struct backup_facts facts;
    if (attempt->written == 0 && attempt->job->place != NULL &&
        cli->backups->read(slice_of(bytes, size), &facts)) {
        attempt->origin = facts.origin;
    }
    if (!destination_write(attempt->file, slice_of(bytes, size))) {
        return fail(attempt, "writing");
    }
    attempt->written += size;
    if (attempt->shows_progress) {
        backup_progress_show(attempt->written, backup->size);
    }
    attempt->is_interrupted = cli_is_interrupted(cli);
    return !attempt->is_interrupted;
}

int backup_find_shards(struct cli *cli, const struct shard_directory **ret_directory)
{
    *ret_directory = NULL;
    if (cli->connection == NULL || cli->connection->options.has_shard) {
        return 0;
    }
    int err = client_shard_directory(cli->client, ret_directory);
    if (err == 0 && *ret_directory != NULL && (*ret_directory)->count == 1) {
        struct shard_report report = {0}; /* The client's copy may be from before the split. */
        err = client_shard_report(cli->client, true, &report);
        const bool has_shards = report.directory != NULL && report.directory->count > 1;
        if (report.directory != NULL) {
            client_learn_shards(cli->client, report.directory, report.number);
        }
        *ret_directory = has_shards ? *ret_directory : NULL;
    }
    return err;
}

/* A request for a backup names no shard, so the servers would not notice that it covers only one
 * shard, or the wrong one. */
static int check_shard(struct backup_job *job)
{
    struct cli *cli = job->cli;
    if (cli->connection != NULL && cli->connection->options.has_shard) {
        return shard_await_own_state(cli->client, &cli->connection->options);
    }
    const struct shard_directory *directory = NULL;
    const int err = job->place == NULL ? backup_find_shards(cli, &directory) : 0;
    job->needs_set = directory != NULL;
    return job->needs_set ? KV_ERR_WRONG_SHARD : err;
}

/* A split may have moved slots since check_shard, so only the file tells what it covers. */
static int check_file(struct attempt *attempt)
{
    struct backup_job *job = attempt->job;
    const struct cli *cli = job->cli;
    const int err = cli->backups->verify(attempt->temporary, &job->shard, attempt->sentence,
                                         sizeof attempt->sentence);
    if (err != 0 || job->shard.count == 0 || cli->connection == NULL) {
        return err;
    }
    if (!cli->connection->options.has_shard) {
        job->needs_set = job->shard.count > 1;
        return job->needs_set ? KV_ERR_WRONG_SHARD : 0;
    }
    if (job->shard.number != cli->connection->options.shard) {
        return EXPLAINED(KV_ERR_REFUSED, attempt->sentence, sizeof attempt->sentence,
                         "its servers still have the data of shard %zu: wait for the end of the "
                         "split, or after a restore, run `kvapp client shard assemble`",
                         job->shard.number);
    }
    if (job->publisher != NULL) {
        set_publisher_note_file(job->publisher, job->shard, attempt->origin.cluster_id,
                                attempt->backup.index);
    }
    return 0;
}

/* Writes the backup to the open file, verifies it and names it. Returns 0 or KV_ERR_*. */
static int fetch(struct attempt *attempt, int file, const char *path)
{
    attempt->file = file;
    attempt->temporary = path;
    int err = check_shard(attempt->job);
    err = err != 0 ? err : kvapp_backup(attempt->job->cli->client, &attempt->backup);
    if (attempt->sentence[0] != '\0') {
        return KV_ERR_IO;
    }
    (void)take_next_name(attempt);
    return err != 0 ? err : check_file(attempt);
}

/* ---- storing ---- */

/* Gives the complete file its name. In a folder it never replaces another backup. */
static bool finish_file(struct attempt *attempt, struct unfinished_file *unfinished)
{
    const struct backup_place *place = attempt->job->place;
    for (;;) {
        char *path = place == NULL ? NULL : backup_place_path(place, attempt->name);
        const bool is_finished =
            unfinished_file_finish(unfinished, path, attempt->sentence, sizeof attempt->sentence);
        const bool is_taken = errno == EEXIST;
        attempt->is_full = !is_finished && errno_means_full(); /* NFS reports it this late. */
        free(path);
        if (is_finished || place == NULL || !is_taken || !take_next_name(attempt)) {
            return is_finished;
        }
    }
}

static int fill_file(struct attempt *attempt, struct unfinished_file *unfinished)
{
    attempt->sentence[0] = '\0';
    int err = fetch(attempt, unfinished->file, unfinished->path);
    if (err == 0 && !finish_file(attempt, unfinished)) {
        err = KV_ERR_IO;
    }
    unfinished_file_done(unfinished);
    return err;
}

static int save(struct attempt *attempt, const struct destination *destination)
{
    struct unfinished_file unfinished;
    if (!unfinished_file_create(&unfinished, destination, attempt->sentence,
                                sizeof attempt->sentence)) {
        return KV_ERR_IO;
    }
    return fill_file(attempt, &unfinished);
}

static int save_in_folder(struct attempt *attempt)
{
    struct backup_place *place = attempt->job->place;
    struct destination destination;
    struct unfinished_file unfinished;
    if (!backup_place_create(place, "", &destination, &unfinished)) {
        attempt->is_full = errno_means_full();
        memcpy(attempt->sentence, place->error, sizeof place->error);
        return KV_ERR_IO;
    }
    const int err = fill_file(attempt, &unfinished);
    destination_done(&destination);
    return err;
}

static bool send_to_stream(struct attempt *attempt, int file)
{
    const struct backup_job *job = attempt->job;
    if (destination_send(job->destination, file, job->cli->interrupted)) {
        return true;
    }
    attempt->is_interrupted = errno == EINTR;
    return EXPLAINED(false, attempt->sentence, sizeof attempt->sentence,
                     "cannot write the whole backup: %s", strerror(errno));
}

static bool send_to_bucket(struct attempt *attempt, int file)
{
    struct backup_place *place = attempt->job->place;
    place->s3.progress = attempt->shows_progress ? backup_progress_show : NULL;
    do {
        if (backup_place_upload(place, attempt->name, file, attempt->backup.size)) {
            return true;
        }
    } while (place->s3.failure == S3_EXISTS && take_next_name(attempt));
    attempt->is_full = place->s3.failure == S3_FULL;
    memcpy(attempt->sentence, place->error, sizeof place->error);
    return false;
}

static int spool_and_send(struct attempt *attempt, bool (*send)(struct attempt *attempt, int file))
{
    struct spool spool;
    if (!spool_open(&spool, attempt->sentence, sizeof attempt->sentence)) {
        return KV_ERR_IO;
    }
    int err = fetch(attempt, spool.file, spool.path);
    if (attempt->is_full) {
        attempt->is_full = false; /* The temporary file lacks room, and not the destination. */
        spool_explain(&spool, ENOSPC, attempt->sentence, sizeof attempt->sentence);
    } else if (err == 0 && !send(attempt, spool.file)) {
        err = KV_ERR_IO;
    }
    attempt->temporary = NULL;
    spool_close(&spool);
    return err;
}

static int store(struct backup_job *job, struct attempt *attempt)
{
    const struct output *output = &job->cli->output;
    *attempt = (struct attempt){
        .backup = {.begin = begin_file, .piece = write_piece},
        .job = job,
        .began_ns = clock_now_ns(),
        .shows_progress =
            isatty(STDERR_FILENO) == 1 && !output->json && !output->quiet && job->publisher == NULL,
    };
    int err;
    if (job->place != NULL) {
        err = job->place->is_bucket ? spool_and_send(attempt, send_to_bucket)
                                    : save_in_folder(attempt);
    } else {
        err = job->destination->stream >= 0 ? spool_and_send(attempt, send_to_stream)
                                            : save(attempt, job->destination);
    }
    if (attempt->shows_progress) {
        backup_progress_end();
    }
    return err;
}

/* ---- old backups ---- */

static struct backup_rotation rotation_of(const struct backup_job *job,
                                          const struct backup_origin *origin)
{
    return (struct backup_rotation){
        .place = job->place,
        .functions = job->cli->backups,
        .origin = *origin,
        .cli = job->companion == NULL ? job->cli : NULL,
        .set_place = job->set_place,
        .shard = job->set_place == NULL ? 0 : job->cli->connection->options.shard,
    };
}

/* Returns 0 if there is no leader. */
static uint64_t ask_cluster_id(struct cli *cli)
{
    struct kvapp_member members[MEMBERS_MAX];
    size_t count = 0;
    uint64_t cluster_id = 0;
    (void)cli_get_status(cli, members, &count);
    for (size_t i = 0; i < count; i++) {
        const bool has_leader = members[i].reachable && members[i].leader != 0;
        cluster_id = has_leader ? members[i].cluster_id : cluster_id;
    }
    return cluster_id;
}

/* What the cluster cannot tell stays zero. */
static struct backup_origin ask_origin(struct cli *cli)
{
    struct backup_origin origin = {.cluster_id = ask_cluster_id(cli)};
    struct kvapp_peers peers;
    if (origin.cluster_id != 0 && kvapp_members(cli->client, &peers) == 0) {
        for (size_t i = 0; i < peers.count; i++) {
            origin.members[i] = (struct backup_member){peers.at[i].id, peers.at[i].incarnation};
        }
    }
    return origin;
}

/* The newest data matter more than the oldest. Returns whether there is more room now. */
static bool make_room(struct backup_job *job, const struct attempt *attempt)
{
    backup_notes_claim(job->cli, job->place, job->claim);
    if (job->claim->shared.count == BACKUPS_ALL) {
        return false;
    }
    struct backup_rotation rotation = rotation_of(job, &attempt->origin);
    if (rotation.origin.cluster_id == 0) { /* There was no room even for an empty file. */
        rotation.origin = ask_origin(job->cli);
    }
    const int deleted = backup_rotation_make_room(&rotation, attempt->backup.size);
    if (deleted < 0) {
        (void)fprintf(job->cli->remarks, "Note: %s\n", job->place->error);
    } else if (deleted > 0) {
        (void)fprintf(
            job->cli->remarks,
            "Note: %s has no space for %" PRIu64
            " backups, so the oldest %s deleted early (%d); enlarge it, or lower --keep\n",
            job->place->name, job->keep, deleted == 1 ? "one was" : "ones were", deleted);
    }
    job->has_made_room = deleted > 0;
    return job->has_made_room;
}

static void add_cure_for_full(const struct backup_job *job, struct attempt *attempt)
{
    const size_t size = strlen(attempt->sentence);
    (void)snprintf(attempt->sentence + size, sizeof attempt->sentence - size, "; enlarge %.200s%s",
                   job->place->name,
                   job->keep == 0 ? ", or use --keep to delete old backups"
                                  : ": it needs space for at least two backups");
}

static int trim(const struct backup_job *job, char error[BACKUP_ERROR_SIZE])
{
    struct backup_rotation rotation = rotation_of(job, &job->origin);
    const struct backup_facts stored = {.origin = job->origin, .index = job->stored.index};
    const int err =
        job->publisher == NULL ? 0 : set_publisher_publish(job->publisher, job->cli, error);
    if ((job->companion != NULL &&
         !job->companion->on_stored(job->companion, job->place, &stored, &rotation.spare_count)) ||
        job->keep == 0 || err != 0) {
        return err == KV_ERR_NOT_FOUND ? 0 : err;
    }
    CHECK(job->place != NULL); /* --keep works only with a directory or bucket. */
    backup_notes_claim(job->cli, job->place, job->claim);
    rotation.span_ms = job->claim->shared.span_ms;
    if (backup_rotation_trim(&rotation, job->stored.name, job->claim->shared.count) < 0) {
        memcpy(error, job->place->error, sizeof job->place->error);
        return KV_ERR_IO;
    }
    return job->publisher == NULL ? 0 : set_publisher_trim(job->publisher, job->cli, error);
}

static void note_what_stays(const struct backup_job *job)
{
    const struct backup_place *place = job->place;
    if (place->unrelated_count > 0) {
        (void)fprintf(job->cli->remarks,
                      "Note: %s has %zu %s with this cluster's id but from other data directories, "
                      "which --keep neither counts nor deletes; if the servers lost their disks, "
                      "restore from a backup taken before that\n",
                      place->name, place->unrelated_count,
                      place->unrelated_count == 1 ? "backup" : "backups");
    }
    if (place->base_count > 0) {
        (void)fprintf(job->cli->remarks,
                      "Note: --keep leaves %zu older %s to the archiver that uses %s; if archiving "
                      "has ended, run `kvapp client kv.backup forget`\n",
                      place->base_count, place->base_count == 1 ? "backup" : "backups",
                      place->name);
    }
    if (place->archived_count > 0) {
        (void)fprintf(
            job->cli->remarks,
            "Note: --keep neither counts nor deletes backups in an archive storage class (%s has "
            "%zu), because it cannot read them; expire them with a bucket lifecycle rule\n",
            place->name, place->archived_count);
    }
    if (place->unreadable[0] != '\0') {
        (void)fprintf(job->cli->remarks,
                      "Note: --keep neither counts nor deletes a backup that it cannot read; %s\n",
                      place->unreadable);
    }
    if (place->s3.keeps_versions) {
        (void)fprintf(job->cli->remarks,
                      "Note: %s is in a versioned bucket, so the backups that --keep deletes still "
                      "use space; expire noncurrent versions with a bucket lifecycle rule\n",
                      place->name);
    }
}

/* ---- the job ---- */

static void print_success(const struct backup_job *job, const struct attempt *attempt)
{
    struct output *output = &job->cli->output;
    char *path = job->place == NULL ? NULL : backup_place_path(job->place, attempt->name);
    flockfile(output->out); /* The shards of a schedule have a thread each. */
    if (path != NULL && !output->json) {
        (void)fprintf(output->out, "%s: ", path);
    }
    output_backup(output, path != NULL ? path : job->name, attempt->backup.size,
                  attempt->backup.index);
    (void)fflush(output->out);
    funlockfile(output->out);
    free(path);
}

enum exit_status backup_show_failure(struct cli *cli, int err, const char *detail)
{
    char text[2 * BACKUP_ERROR_SIZE];
    if (cli->connection != NULL && cli->connection->options.has_shard) {
        (void)snprintf(text, sizeof text, "shard %" PRIu32 "%s%.2000s",
                       cli->connection->options.shard, detail[0] == '\0' ? "" : ": ", detail);
        detail = text;
    }
    FILE *out = cli->output.json ? cli->output.out : cli->output.complaints;
    flockfile(out);
    output_failure(&cli->output, slice_of(NULL, 0), &(struct kvapp_reply){.status = err}, detail);
    funlockfile(out);
    (void)fflush(cli->output.out);
    return output_exit_status(err);
}

enum exit_status backup_job_trim(struct backup_job *job)
{
    char error[BACKUP_ERROR_SIZE];
    const int err = trim(job, error);
    if (!job->cli->output.quiet) {
        note_what_stays(job);
    }
    return err == 0 ? EXIT_DONE : backup_show_failure(job->cli, err, error);
}

enum exit_status backup_job_run(struct backup_job *job)
{
    struct cli *cli = job->cli;
    struct attempt attempt;
    int err = store(job, &attempt);
    if (job->needs_set) {
        return EXIT_USAGE;
    }
    if (attempt.is_full && job->keep > 0 && job->may_make_room && make_room(job, &attempt)) {
        err = store(job, &attempt);
    }
    if (attempt.is_full && job->place != NULL) {
        add_cure_for_full(job, &attempt);
    }
    job->is_stored = err == 0;
    if (job->is_stored) {
        backup_notes_done(cli, job->place == NULL ? "" : job->place->identity, job->every_ms,
                          attempt.began_ns);
        print_success(job, &attempt);
        job->origin = attempt.origin;
        job->stored = (struct placed_backup){
            .time = attempt.name_time, .index = attempt.backup.index, .size = attempt.backup.size};
        memcpy(job->stored.name, attempt.name, sizeof attempt.name);
        err = job->defers_trim ? 0 : trim(job, attempt.sentence);
    }
    if (job->place != NULL && !cli->output.quiet) {
        note_what_stays(job);
    }
    if (err == 0) {
        return EXIT_DONE;
    }
    const char *detail =
        attempt.sentence[0] != '\0' ? attempt.sentence : kvapp_client_error(cli->client);
    return backup_show_failure(cli, err, attempt.is_interrupted ? "interrupted" : detail);
}
