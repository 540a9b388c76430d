/* What happens between the plan and the first write: the preview, the checks and the prompt. */
#include "tools/shell/split_job/job.h"

#include "base/amounts.h"
#include "base/feature_level.h"
#include "base/number.h"
#include "redis/state/resp/resp_client.h"
#include "store/encoding/reply_value.h"
#include "store/values/settings.h"
#include "tools/common/terminal.h"
#include "tools/setup/host_list.h"
#include "tools/shell/shard_admin/commands_shard.h"
#include "tools/shell/shard_admin/machine_room.h"
#include "tools/shell/shard_admin/shard_pins.h"
#include "tools/shell/status/info.h"
#include "tools/shell/table.h"

#include <inttypes.h>

enum {
    BASE_MEMORY = 64 << 20, /* all that a witness needs */
    REDIS_DATABASES = 16,
};

/* The data of a shard. */
struct amount {
    uint64_t keys;
    uint64_t bytes;
};

struct estimate {
    struct amount whole;
    struct amount moved;
    struct member_needs needs;
    bool is_checked;         /* by the setting check-slots */
    bool has_old_level;      /* The cluster is below LEVEL_PINS. */
    struct pins_report pins; /* with the rules of the options */
    uint64_t direct_offset;  /* the setting direct-port-offset, as the split will leave it */
};

/* ---- asking the parent ---- */

/* Reads a field such as "db0:keys=12,expires=0". */
static uint64_t keys_of_database(const struct kvapp_reply *info, unsigned database)
{
    char field[8];
    uint64_t keys = 0;
    (void)snprintf(field, sizeof field, "db%u", database);
    struct slice text = info_text(info, field);
    (void)text_split(&text, '=');
    return number_parse_digits(text_split(&text, ','), &keys) ? keys : 0;
}

static int ask_setting(struct redis_link *link, const char *name, struct slice *ret_value)
{
    const struct slice words[] = {slice_of_string("CONFIG"), slice_of_string("GET"),
                                  slice_of_string(name)};
    struct kvapp_reply reply;
    const int status = redis_link_call(link, 0, words, 3, &reply);
    struct reader values = reader_of(slice_of(reply.data, status == 0 ? reply.size : 0));
    *ret_value = slice_of(NULL, 0);
    for (struct reply_value value; values.left > 0 && reply_value_next(&values, &value);) {
        *ret_value = value.bytes;
    }
    return status;
}

static int ask_settings(const struct split_job *job, struct redis_link *link,
                        struct estimate *estimate)
{
    struct slice value;
    int status = ask_setting(link, "check-slots", &value);
    estimate->is_checked = slice_is_one_of(value, "count enforce");
    status = status != 0 ? status : ask_setting(link, "direct-port-offset", &value);
    if (status == 0 && number_parse_digits(value, &estimate->direct_offset) &&
        estimate->direct_offset == 0 && job->reports[0].directory == NULL) {
        estimate->direct_offset = DIRECT_PORT_OFFSET_DEFAULT;
    }
    return status;
}

static enum exit_status ask_pins(struct split_job *job, struct estimate *estimate)
{
    struct kvapp_client *parent = job->clients[job->parent];
    const bool has_options = pins_have_options(job->options);
    if (has_options && job->count > 1) {
        return split_refuse(
            job, "the cluster has shards already, so change the prefix rules with '%sshard pins'",
            output_program(&job->cli->output));
    }
    struct kvapp_levels levels;
    int status = kvapp_upgrade(parent, false, &levels);
    estimate->has_old_level = status == 0 && levels.used < LEVEL_PINS;
    if (estimate->has_old_level) {
        return has_options ? split_refuse(job, "prefix rules need '%supgrade finish'",
                                          output_program(&job->cli->output))
                           : EXIT_DONE;
    }
    status = status != 0 ? status : pins_ask(parent, NULL, &estimate->pins);
    if (status != 0) {
        return cli_show_error(job->cli, status);
    }
    const enum exit_status exit_status =
        pins_read_options(job->cli, job->options, &estimate->pins.pins.rules, &job->added_pins);
    status = exit_status == EXIT_DONE ? pins_ask(parent, &job->added_pins, &estimate->pins) : 0;
    pin_rules_merge(&estimate->pins.pins.rules, &job->added_pins);
    return status == 0 ? exit_status : cli_show_error(job->cli, status);
}

/* Only the keys of database 0 move, unless they are pinned, and they are taken to be of average
 * size. */
static enum exit_status ask_parent(const struct split_job *job, struct estimate *estimate)
{
    struct redis_link *link = redis_link_new(job->clients[job->parent], NULL, 0);
    struct kvapp_reply info;
    int status = ask_settings(job, link, estimate);
    if (status == 0 && !info_ask(link, "everything", &info)) {
        status = info.status;
    }
    if (status == 0) {
        struct amount *whole = &estimate->whole;
        estimate->needs = member_needs_of(&info);
        whole->bytes = estimate->needs.memory;
        whole->keys = info_number(&info, "etcd_keys");
        for (unsigned database = 0; database < REDIS_DATABASES; database++) {
            whole->keys += keys_of_database(&info, database);
        }
        estimate->moved.keys = minus(keys_of_database(&info, 0), estimate->pins.pinned_count) *
                               shard_directory_count_slots(&job->plan.after, job->child) /
                               shard_directory_count_slots(&job->plan.before, job->parent);
        estimate->moved.bytes = (uint64_t)((double)whole->bytes * (double)estimate->moved.keys /
                                           (double)larger(whole->keys, 1));
    }
    redis_link_free(link);
    return status == 0 ? EXIT_DONE : cli_show_error(job->cli, status);
}

/* ---- the preview ---- */

static const struct column side_columns[] = {
    {"SHARD", "shard", COLUMN_NUMBER},
    {"SLOTS", "slots", COLUMN_SLOTS},
    {"KEYS", "keys", COLUMN_NUMBER},
    {"MEMORY", "memory_bytes", COLUMN_SIZE},
    {0},
};

static const struct column server_columns[] = {
    {"NODE", "id", COLUMN_NUMBER},
    {"ADDRESS", "address", COLUMN_TEXT},
    {"CLIENT PORT", "port", COLUMN_NUMBER},
    {"ROLE", "role", COLUMN_TEXT},
    {"MEMORY", "memory_bytes", COLUMN_SIZE},
    {"DISK", "disk_bytes", COLUMN_SIZE},
    {0},
};

static json_t *side_json(const struct split_job *job, unsigned shard, struct amount amount)
{
    json_t *slots = json_array();
    for (struct slot_range range = {0}; shard_directory_next_range(&job->plan.after, &range);) {
        if (range.shard == shard) {
            output_add(slots, json_pack("[i, i]", (int)range.first, (int)range.end - 1));
        }
    }
    return json_pack("{s:i, s:o, s:I, s:I}", "shard", (int)shard, "slots", slots, "keys",
                     (json_int_t)amount.keys, "memory_bytes", (json_int_t)amount.bytes);
}

static json_t *server_json(const struct split_job *job, const struct shard_member *member,
                           struct member_needs needs)
{
    /* Servers keep a tenth of the memory free. */
    const uint64_t bytes = BASE_MEMORY + (member->is_witness ? 0 : needs.memory + needs.memory / 9);
    json_t *object =
        json_pack("{s:I, s:o, s:b, s:I, s:I}", "id", (json_int_t)member->id, "address",
                  output_json_text(member->address), "witness", member->is_witness, "memory_bytes",
                  (json_int_t)bytes, "disk_bytes", (json_int_t)needs.disk);
    if (!job->cli->output.json) {
        output_set_number(object, "port", host_port(member->address) + job->row.client_port_offset);
        output_set(object, "role", json_string(member->is_witness ? "witness" : "data member"));
    }
    return object;
}

static void show_direct_ports(const struct split_job *job, uint64_t offset, FILE *out)
{
    const struct shard_member *first = &job->row.members[0];
    (void)fprintf(out,
                  "Redis Cluster clients also use each data member's direct port, so open it in "
                  "firewalls.\nIt is the client port plus %" PRIu64 ", such as %" PRIu64 ".\n\n",
                  offset, host_port(first->address) + job->row.client_port_offset + offset);
}

static void show(struct split_job *job, const struct estimate *estimate)
{
    const struct amount kept = {estimate->whole.keys - estimate->moved.keys,
                                minus(estimate->whole.bytes, estimate->moved.bytes)};
    json_t *sides = json_pack("[o, o]", side_json(job, job->parent, kept),
                              side_json(job, job->child, estimate->moved));
    json_t *servers = json_array();
    for (size_t i = 0; i < job->row.member_count; i++) {
        output_add(servers, server_json(job, &job->row.members[i], estimate->needs));
    }
    output_set(job->result, "shards", sides);
    output_set(job->result, "servers", servers);
    const struct pin_rules *rules = &estimate->pins.pins.rules;
    output_set(job->result, "rules", pins_json(&job->cli->output, rules));
    output_set_number(job->result, "pinned_keys", estimate->pins.pinned_count);
    if (job->cli->output.json) {
        return;
    }
    FILE *out = job->cli->output.out;
    if (job->reports[0].directory == NULL) {
        (void)fputs("The cluster becomes shard 0. Databases 1 to 15 and etcd's keys stay there.\n",
                    out);
    }
    if (job->parent == 0 && rules->size > 0) {
        (void)fputs("The prefix rules are:\n", out);
        pins_print(out, rules);
        pins_print_share(out, &estimate->pins);
    }
    (void)fprintf(out, "Splitting shard %u creates shard %u. If the keys are spread evenly:\n\n",
                  job->parent, job->child);
    table_print(out, side_columns, sides);
    (void)fprintf(out,
                  "\nThe new servers hold all of shard %u until the split ends, so they need:\n\n",
                  job->parent);
    table_print(out, server_columns, servers);
    (void)fputc('\n', out);
    if (estimate->direct_offset != 0) {
        show_direct_ports(job, estimate->direct_offset, out);
    }
    (void)fflush(out);
}

/* ---- checks ---- */

/* Only a machine with running members can be checked here. The leader checks every new server. */
static enum exit_status check_room(const struct split_job *job, const char *address,
                                   struct member_needs needs)
{
    struct machine_guests guests = {.address = address, .needs = needs};
    bool is_known = false;
    for (size_t i = 0; i < job->row.member_count; i++) {
        const struct shard_member *member = &job->row.members[i];
        if (host_is_same(member->address, address)) {
            guests.count++;
            guests.witness_count += member->is_witness;
        }
    }
    return machine_room_check(job->cli, &job->plan.before, &guests, &is_known);
}

static enum exit_status check_clients(const struct split_job *job)
{
    return shard_check_admit_split(job->cli, job->clients[job->parent],
                                   job->reports[0].directory != NULL,
                                   options_string(job->options, OPTION_ACCEPT), &job->added_pins);
}

enum exit_status split_preview(struct split_job *job)
{
    const char *program = output_program(&job->cli->output);
    struct estimate estimate = {0};
    enum exit_status exit_status = ask_pins(job, &estimate);
    exit_status = exit_status != EXIT_DONE ? exit_status : ask_parent(job, &estimate);
    if (exit_status != EXIT_DONE) {
        return exit_status;
    }
    show(job, &estimate);
    exit_status = check_clients(job);
    if (exit_status != EXIT_DONE || split_has_flag(job, OPTION_FORCE)) {
        return exit_status;
    }
    if (job->reports[0].directory == NULL && estimate.has_old_level) {
        return split_refuse(job,
                            "only Redis Cluster clients could use the shards before '%supgrade "
                            "finish'. Run that first, or add --force",
                            program);
    }
    if (job->reports[0].directory == NULL && !estimate.is_checked) {
        return split_refuse(job,
                            "the first split needs the setting `check-slots count`, because "
                            "requests that span slots fail afterwards. Run '%sshard check' for the "
                            "steps, or add --force",
                            program);
    }
    const struct pin_rules *rules = &estimate.pins.pins.rules;
    if (pin_rules_pin(rules, slice_of_string("")) &&
        pin_rules_are_uniform(rules, slice_of_string(""))) {
        return split_refuse(
            job,
            "the rules pin every key to shard 0, so the new shard would stay empty. "
            "Exempt a prefix with '%sshard pins spread PREFIX', or add --force",
            program);
    }
    for (size_t i = 0; i < job->row.member_count && exit_status == EXIT_DONE; i++) {
        exit_status = check_room(job, job->row.members[i].address, estimate.needs);
    }
    return exit_status;
}

enum exit_status split_confirm(const struct split_job *job)
{
    struct cli *cli = job->cli;
    if (split_has_flag(job, OPTION_YES)) {
        return EXIT_DONE;
    }
    if (cli->output.json || !question_is_possible()) {
        return output_refusal(&cli->output, "cancelled",
                              "shards never merge, so a split needs a confirmation: add --yes");
    }
    /* The servers have continued to count while the question was open. */
    return question_ask("Shards never merge. Split shard %u?", job->parent)
               ? check_clients(job)
               : output_refusal(&cli->output, "cancelled", "not confirmed, so nothing was changed");
}
