/* Turns the command line into a plan. The rules for slots and ids are in
 * store/encoding/shard_split.c. */
#include "tools/shell/split_job/job.h"

#include "base/amounts.h"
#include "base/fixed_text.h"
#include "base/memory.h"
#include "base/number.h"
#include "client/client.h"
#include "tools/setup/host_list.h"
#include "tools/shell/shard_admin/commands_shard.h"
#include "tools/shell/shard_admin/machine_room.h"

#include <stdlib.h>

#define EXAMPLE "shard split 0 db4 db5 --witness db6"

/* ---- the command line ---- */

static bool parse_slot(const char *text, size_t size, uint64_t *ret_slot)
{
    return number_parse_digits(slice_of(text, size), ret_slot) && *ret_slot < SLOTS;
}

/* Takes a list such as 0-99,5461. */
static bool parse_slots(const char *text, bool slots[SLOTS])
{
    for (;; text++) {
        const size_t size = strcspn(text, ",");
        const size_t first_size = strcspn(text, ",-");
        const size_t last_at = first_size == size ? 0 : first_size + 1;
        uint64_t first = 0;
        uint64_t last = 0;
        if (!parse_slot(text, first_size, &first) ||
            !parse_slot(text + last_at, size - last_at, &last) || last < first) {
            return false;
        }
        memset(slots + first, true, last + 1 - first);
        text += size;
        if (*text == '\0') {
            return true;
        }
    }
}

static enum exit_status parse_hosts(struct split_job *job, const struct slice *words, size_t count)
{
    struct output *output = &job->cli->output;
    bool follows_flag = false;
    bool has_witness = false;
    for (size_t i = 0; i < count; i++) {
        const bool is_flag = slice_is_word(words[i], "--witness");
        if (!is_flag && job->host_count == MEMBERS_MAX) {
            return output_usage(output, "Error: a shard has at most %d members", MEMBERS_MAX);
        }
        if (!is_flag) {
            if (!machine_place_parse(job->cli, words[i], EXAMPLE, &job->hosts[job->host_count])) {
                return EXIT_USAGE;
            }
            job->wish.members[job->host_count++].is_witness = follows_flag;
            has_witness |= follows_flag;
        }
        follows_flag = is_flag;
    }
    if (follows_flag || has_witness != split_has_flag(job, OPTION_WITNESS)) {
        return output_usage(output, "Error: --witness goes before a host, as in `" EXAMPLE "`");
    }
    return job->host_count > 0
               ? EXIT_DONE
               : output_usage(output, "Error: name the new servers' hosts, as in `" EXAMPLE "`");
}

enum exit_status split_parse(struct split_job *job, const struct slice *words, size_t count)
{
    struct output *output = &job->cli->output;
    const char *slots = options_string(job->options, OPTION_SLOTS);
    uint64_t parent = 0;
    if (count == 0 && slots == NULL && !split_has_flag(job, OPTION_DRY_RUN)) {
        return EXIT_DONE;
    }
    if (count == 0 || !number_parse_digits(words[0], &parent) || parent >= SHARDS_MAX) {
        return output_usage(output, "Error: begin with the number of the shard, as in `" EXAMPLE
                                    "`. A cluster without shards is shard 0");
    }
    if (slots != NULL && !parse_slots(slots, job->slots)) {
        return output_usage(output,
                            "Error: --slots takes slots and ranges from 0 to %d, such as 0-99,5461",
                            SLOTS - 1);
    }
    job->wish.parent = (unsigned)parent;
    job->wish.slots = slots == NULL ? NULL : job->slots;
    return parse_hosts(job, words + 1, count - 1);
}

bool split_has_hosts(const struct split_job *job, const struct shard_row *row)
{
    bool has_all = row->member_count == job->host_count;
    for (size_t i = 0; has_all && i < job->host_count; i++) {
        has_all = false;
        for (size_t j = 0; j < row->member_count; j++) {
            has_all |= machine_place_has(&job->hosts[i], row->members[j].address) &&
                       row->members[j].is_witness == job->wish.members[i].is_witness;
        }
    }
    return has_all;
}

/* ---- the plan ---- */

/* A host without a port gets the first free one, after those that the user has named. `taken` has
 * all members, and gets a row for the new servers. */
static enum exit_status choose_ports(struct split_job *job, struct shard_directory *taken)
{
    const uint32_t offset = taken->rows[job->wish.parent].client_port_offset;
    struct shard_row *row = &taken->rows[taken->count++];
    row->member_count = 0;
    for (size_t i = 0; i < 2 * job->host_count; i++) {
        const size_t place = i < job->host_count ? i : i - job->host_count;
        const struct machine_place *host = &job->hosts[place];
        struct shard_member *member = &job->wish.members[place];
        if (host->has_port != (i < job->host_count)) {
            continue;
        }
        memcpy(member->address, host->address, ADDRESS_SIZE_MAX);
        if (!machine_room_find_port(taken, offset, member->address) ||
            (host->has_port && strcmp(member->address, host->address) != 0)) {
            return split_refuse(
                job, "%s would share a port with another server; omit the port to get a free one",
                host->address);
        }
        row->members[row->member_count++] = *member;
    }
    return EXIT_DONE;
}

/* The new servers and the parent's members must reach each other. */
static enum exit_status check_reach(const struct split_job *job)
{
    const struct shard_row *rows[] = {&job->plan.after.rows[job->parent], &job->row};
    struct listed_member members[2 * MEMBERS_MAX] = {0};
    char error[OPTIONS_ERROR_SIZE];
    size_t count = 0;
    for (size_t side = 0; side < 2; side++) {
        for (size_t i = 0; i < rows[side]->member_count; i++) {
            memcpy(members[count++].address, rows[side]->members[i].address, ADDRESS_SIZE_MAX);
        }
    }
    return host_list_check(members, count, job->row.client_port_offset, error, sizeof error) == 0
               ? EXIT_DONE
               : split_refuse(job, "%s", error);
}

/* Fills `taken` with the members of all shards, as each shard knows its own. */
static enum exit_status list_members(struct split_job *job, struct shard_directory *taken)
{
    struct shard_candidate *first = memory_new(1, sizeof *first);
    int status = 0;
    if (job->count == 1 && job->reports[0].directory == NULL) {
        status = shards_describe(job->clients[0], first);
        free(first->report.directory);
        taken->rows[0] = job->wish.first_row = first->row;
    }
    free(first);
    for (size_t shard = 0; shard < job->count; shard++) {
        const struct shard_report *report = &job->reports[shard];
        if (report->directory != NULL) {
            taken->rows[shard] = report->directory->rows[report->number];
        }
    }
    taken->count = job->count;
    return status == 0 ? EXIT_DONE : cli_show_error(job->cli, status);
}

/* A machine that has missed a cancellation restarts its old server. With its old id, that server
 * would join this split, perhaps with the log of another parent. */
static enum exit_status skip_used_ids(struct split_job *job)
{
    struct machines *machines = &job->machines;
    enum exit_status exit_status =
        machines_open(machines, job->cli, job->clients[job->wish.parent]);
    for (size_t i = 1; i <= job->count && machines->is_described && exit_status == EXIT_DONE; i++) {
        /* The parent's description comes last, and stays. */
        struct kvapp_client *client = job->clients[(job->wish.parent + i) % job->count];
        const int status = machines_read(client, &machines->description);
        exit_status = status == 0 ? EXIT_DONE : cli_show_error(job->cli, status);
        job->wish.used_id = larger(job->wish.used_id,
                                   machines_highest_id(machines, (unsigned)job->count, INT32_MAX));
    }
    return exit_status;
}

enum exit_status split_make_plan(struct split_job *job)
{
    struct shard_directory *taken = memory_new(1, sizeof *taken);
    enum exit_status exit_status = list_members(job, taken);
    /* Otherwise the planner refuses the split. */
    if (exit_status == EXIT_DONE && job->wish.parent < job->count && job->count < SHARDS_MAX) {
        exit_status = choose_ports(job, taken);
        exit_status = exit_status != EXIT_DONE ? exit_status : skip_used_ids(job);
    }
    free(taken);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    struct prng chance;
    prng_init(&chance, io_random(job->cli->client->loop->io));
    job->wish.member_count = job->host_count;
    if (!shard_split_plan(job->reports, job->count, &job->wish, &chance, &job->plan)) {
        return split_refuse(job, "%s", job->plan.error);
    }
    job->parent = job->wish.parent;
    job->child = (unsigned)job->count;
    job->row = job->plan.after.rows[job->child];
    return check_reach(job);
}
