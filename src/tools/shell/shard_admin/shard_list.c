/* The command `shard list`: a line for each shard, with its slots, members, size and load. */
#include "tools/shell/shard_admin/commands_shard.h"

#include "base/memory.h"
#include "client/shards.h"
#include "tools/shell/shard_admin/scope.h"
#include "tools/shell/split_job/progress.h"
#include "tools/shell/status/info.h"
#include "tools/shell/status/overview.h"
#include "tools/shell/status/status.h"
#include "tools/shell/table.h"

#include <stdlib.h>

enum { STATUS_WAIT_MS = 1000 };

enum state { SERVING, UNASSEMBLED, NO_LEADER, UNREACHABLE };

static const struct {
    const char *name;
    enum exit_status exit_status;
} states[] = {
    [SERVING] = {"serving", EXIT_DONE},
    [UNASSEMBLED] = {"unassembled", EXIT_NOT},
    [NO_LEADER] = {"leaderless", EXIT_NOT},
    [UNREACHABLE] = {"unreachable", EXIT_NO_ANSWER},
};

struct shard {
    unsigned number;
    enum state state;
    struct kvapp_member members[MEMBERS_MAX];
    size_t member_count;
    const struct kvapp_member *leader; /* NULL: none has replied */
    const struct kvapp_member *newest; /* the data member that has applied most, or NULL */
    struct overview overview;          /* of that member */
    uint64_t keys;
    bool has_load;
    uint64_t commands_per_s; /* at all members, because followers serve clients too */
    bool has_cpu;
    uint64_t cpu_percent; /* of the leader's main thread */
    struct split_progress split;
};

/* ---- asking ---- */

static void ask_for_load(struct cli *cli, const struct kvapp_member *member, struct shard *shard)
{
    struct redis_link *link = redis_link_new(cli->client, member->address, STATUS_WAIT_MS);
    struct kvapp_reply info;
    if (info_ask(link, "stats", &info)) {
        shard->has_load = true;
        shard->commands_per_s += info_number(&info, "kvapp_commands_per_sec");
        if (member == shard->leader) {
            shard->has_cpu = true;
            shard->cpu_percent = info_number(&info, "kvapp_main_thread_cpu_percent");
        }
    }
    redis_link_free(link);
}

/* cli->client is the shard's. */
static void ask(struct cli *cli, struct shard *shard)
{
    (void)kvapp_status(cli->client, STATUS_WAIT_MS, shard->members, &shard->member_count);
    const uint64_t leader = status_leader(shard->members, shard->member_count);
    shard->state = UNREACHABLE;
    for (size_t i = 0; i < shard->member_count; i++) {
        const struct kvapp_member *member = &shard->members[i];
        if (!member->reachable) {
            continue;
        }
        shard->state = NO_LEADER;
        shard->leader = leader != 0 && member->id == leader ? member : shard->leader;
        if (!member->witness) {
            ask_for_load(cli, member, shard);
        }
        if (!member->witness &&
            (shard->newest == NULL || member->applied_index > shard->newest->applied_index)) {
            shard->newest = member;
        }
    }
    if (shard->newest != NULL) {
        shard->keys =
            shard->newest->key_count + overview_add(&shard->overview, cli, shard->newest->address);
    }
    if (shard->leader != NULL) {
        struct shard_report report = {0};
        const int status = client_shard_report(cli->client, false, &report);
        shard->state = report.directory != NULL                  ? SERVING
                       : status == 0 || status == KV_ERR_REFUSED ? UNASSEMBLED
                                                                 : UNREACHABLE;
        split_progress_ask(cli->client, &report, &shard->split);
        free(report.directory);
    }
}

static bool has_all_members(const struct shard *shard, const struct shard_row *row)
{
    size_t found = 0;
    for (size_t i = 0; i < shard->member_count; i++) {
        const struct kvapp_member *member = &shard->members[i];
        const struct shard_member *known = shard_row_member(row, member->id);
        found +=
            known != NULL && (member->reachable || strcmp(known->address, member->address) == 0);
    }
    return found == row->member_count && found == shard->member_count;
}

/* --cluster may list only some members of a shard, former ones, or none with their ids. It still
 * comes first, because the directory's addresses may be unreachable from here. Returns the better
 * description, and frees the other one. */
static struct shard *ask_directory_members(struct cli *cli, struct shard *listed)
{
    struct kvapp_client *const root = cli->client;
    const struct shard_directory *directory = shard_known_directory(root);
    if (listed->state == UNASSEMBLED || !shard_directory_is_confirmed(root) ||
        listed->number >= directory->count ||
        has_all_members(listed, &directory->rows[listed->number])) {
        return listed;
    }
    struct buf members = {0};
    shard_row_put_cluster(&directory->rows[listed->number], &members);
    const struct kvapp_client_options options = {
        .cluster = (const char *)members.data,
        .timeout_ms = cli->timeout_ms,
        .client_port_offset = directory->rows[listed->number].client_port_offset,
        .share_loop_with = root,
        .has_shard = true,
        .shard = listed->number,
    };
    struct shard *known = memory_new(1, sizeof *known);
    *known = (struct shard){.number = listed->number, .state = UNREACHABLE};
    if (kvapp_client_new(&options, &cli->client) == 0) {
        ask(cli, known);
        kvapp_client_free(cli->client);
    }
    cli->client = root;
    buf_done(&members);
    const bool is_better = known->state != UNASSEMBLED && known->state <= listed->state;
    free(is_better ? listed : known);
    return is_better ? known : listed;
}

/* ---- printing ---- */

static const struct column columns[] = {
    {"SHARD", "shard", COLUMN_NUMBER},
    {"STATE", "state", COLUMN_TEXT},
    {"SLOTS", "slots", COLUMN_SLOTS},
    {"KEYS", "keys", COLUMN_NUMBER},
    {"MEMORY", "memory_bytes", COLUMN_SIZE},
    {"OPS/S", "commands_per_second", COLUMN_NUMBER},
    {"CPU", "leader_cpu_percent", COLUMN_PERCENT},
    {"MEMBERS", "members", COLUMN_NUMBER},
    {0},
};

/* Moves to the shard's next range. There is none until a server has confirmed the directory. */
static bool next_range(const struct cli *cli, unsigned shard, struct slot_range *range)
{
    while (shard_directory_is_confirmed(cli->client) &&
           shard_directory_next_range(shard_known_directory(cli->client), range)) {
        if (range->shard == shard) {
            return true;
        }
    }
    return false;
}

static json_t *shard_json(const struct cli *cli, const struct shard *shard)
{
    json_t *slots = json_array();
    json_t *members = json_array();
    for (struct slot_range range = {0}; next_range(cli, shard->number, &range);) {
        output_add(slots, json_pack("[i, i]", (int)range.first, (int)range.end - 1));
    }
    for (size_t i = 0; i < shard->member_count; i++) {
        const struct kvapp_member *member = &shard->members[i];
        output_add(members,
                   json_pack("{s:I, s:o, s:b, s:o}", "id", (json_int_t)member->id, "address",
                             output_json_text(member->address), "reachable", member->reachable,
                             "witness",
                             member->reachable ? json_boolean(member->witness) : json_null()));
    }
    return json_pack(
        "{s:i, s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "shard", (int)shard->number, "state",
        states[shard->state].name, "slots", slots, "leader",
        shard->leader == NULL ? json_null() : json_integer((json_int_t)shard->leader->id),
        "members", members, "keys", output_json_number(shard->newest != NULL, shard->keys),
        "memory_bytes",
        output_json_number(shard->overview.has_info, shard->overview.numbers[OVERVIEW_MEMORY]),
        "commands_per_second", output_json_number(shard->has_load, shard->commands_per_s),
        "leader_cpu_percent", output_json_number(shard->has_cpu, shard->cpu_percent), "split",
        split_progress_json(&shard->split));
}

/* Addresses and several ranges would not fit into 80 columns. So the members get lines of their
 * own: all of a chosen shard, and otherwise those that have not replied. */
static json_t *shard_cells(const struct cli *cli, const struct shard *shard, struct buf *lines)
{
    json_t *row = shard_json(cli, shard);
    const size_t ranges = json_array_size(json_object_get(row, "slots"));
    size_t reachable = 0;
    for (size_t i = 0; i < shard->member_count; i++) {
        const struct kvapp_member *member = &shard->members[i];
        reachable += member->reachable;
        if (scope_is_chosen(cli) || (!member->reachable && shard->state != UNREACHABLE)) {
            buf_print(lines, "Shard %u: %s is %s\n", shard->number, member->address,
                      !member->reachable        ? "unreachable"
                      : member == shard->leader ? "the leader"
                      : member->witness         ? "a witness"
                                                : "a follower");
        }
    }
    output_set(row, "members", json_sprintf("%zu of %zu", reachable, shard->member_count));
    if (ranges > 1 && !scope_is_chosen(cli)) {
        output_set(row, "slots", json_sprintf("%zu ranges", ranges));
    }
    return row;
}

/* ---- the command ---- */

static enum exit_status list(struct cli *cli, unsigned first, size_t end)
{
    struct kvapp_client *const root = cli->client;
    json_t *array = json_array();
    enum exit_status worst = EXIT_DONE;
    struct buf problems = {0};
    struct buf lines = {0};
    for (unsigned number = first; number < end; number++) {
        struct shard *shard = memory_new(1, sizeof *shard);
        *shard = (struct shard){.number = number, .state = UNREACHABLE};
        if (kvapp_shard_client(root, number, &cli->client) == 0) {
            ask(cli, shard);
        }
        cli->client = root;
        shard = ask_directory_members(cli, shard);
        if (shard->state == UNREACHABLE || shard->state == UNASSEMBLED) {
            buf_print(&problems, "Shard %u: %s\n", number, kvapp_client_error(root));
        }
        split_progress_put_lines(&shard->split, &lines);
        output_add(array,
                   cli->output.json ? shard_json(cli, shard) : shard_cells(cli, shard, &lines));
        worst = states[shard->state].exit_status > worst ? states[shard->state].exit_status : worst;
        free(shard);
    }
    if (cli->output.json) {
        output_json(&cli->output,
                    json_pack("{s:b, s:O}", "ok", worst == EXIT_DONE, "shards", array));
    } else {
        table_print(cli->output.out, columns, array);
        if (lines.size > 0) {
            (void)fprintf(cli->output.out, "\n%.*s", SLICE_ARGS(buf_slice(&lines)));
        }
        (void)fflush(cli->output.out);
        output_write(cli->output.complaints, buf_slice(&problems));
    }
    json_decref(array);
    buf_done(&problems);
    buf_done(&lines);
    return worst;
}

enum exit_status shard_list_run(struct cli *cli)
{
    uint32_t count = 0;
    const enum shard_presence presence = scope_discover_again(cli);
    const bool is_known = presence == SHARDS_NONE || presence == SHARDS_PRESENT;
    const int status = is_known ? 0 : kvapp_shard_count(cli->client, &count);
    if (presence == SHARDS_PRESENT) {
        count = (uint32_t)shard_known_directory(cli->client)->count;
    }
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    if (count == 0) {
        return output_refusal(&cli->output, "refused",
                              "this cluster has no shards; `status` shows its members");
    }
    const unsigned chosen = cli->connection->options.shard;
    return scope_is_chosen(cli) ? list(cli, chosen, chosen + 1) : list(cli, 0, count);
}
