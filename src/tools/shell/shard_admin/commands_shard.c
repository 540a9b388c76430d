#include "tools/shell/shard_admin/commands_shard.h"

#include "base/fixed_text.h"
#include "tools/migrate/from_redis/slot_map.h"
#include "tools/migrate/url.h"
#include "tools/shell/shard_admin/shard_pins.h"

/* ---- assemble --like ---- */

/* `kvapp client shard assemble --like URL`: prepares a migration from a Redis Cluster. */

struct like {
    struct source_url url;
    struct io_tls *tls;
    struct channel node;
    struct slot_map *map;
    char error[1024];
};

#define REFUSE(like, ...) EXPLAINED(false, (like)->error, sizeof(like)->error, __VA_ARGS__)

static bool open_any_node(struct like *like)
{
    const struct address_list *servers = &like->url.servers;
    for (size_t i = 0; i < servers->count && !like->node.is_refused; i++) {
        if (channel_open(&like->node, servers->at[i].address)) {
            return true;
        }
    }
    return false;
}

/* Leaves the reason in like->node. */
static bool read_slots(struct like *like)
{
    struct channel *node = &like->node;
    struct response info;
    if (!open_any_node(like) || !channel_demand(node, WORDS("INFO"), &info)) {
        return false;
    }
    if (response_info_number(info.text, "cluster_enabled") != 1 ||
        info_field(info.text, "kvapp_version").size > 0) {
        return channel_fail(node, "it is not a node of a Redis Cluster; omit --like to divide the "
                                  "slots evenly");
    }
    like->map = slot_map_read(node);
    bool is_stable = like->map != NULL && slot_map_check_covered(like->map, node);
    for (size_t i = 0; is_stable && i < like->map->count; i++) {
        is_stable =
            channel_open(node, like->map->primaries[i].address) && slot_map_check_at_rest(node);
    }
    return is_stable;
}

static bool ask_source(struct like *like, const struct cli *cli, const struct options *options)
{
    struct io *io = NULL;
    if (!source_url_read(options, options_string(options, OPTION_LIKE), &like->url, like->error,
                         sizeof like->error)) {
        return false;
    }
    if (like->url.is_etcd) {
        return REFUSE(like, "--like needs the URL of a Redis Cluster, such as redis://old:6379");
    }
    if (io_new(IO_BACKEND_PORTABLE, like->error, sizeof like->error, &io) != 0) {
        return false;
    }
    bool is_read =
        source_url_open_tls(options, &like->url, io, like->error, sizeof like->error, &like->tls);
    like->node = source_url_channel(&like->url, io, like->tls, cli->timeout_ms);
    is_read = is_read && (read_slots(like) || REFUSE(like, "the source: %s", like->node.error));
    channel_close(&like->node);
    io_tls_free(like->tls);
    io_free(io);
    return is_read;
}

/* shards_assemble explains a --cluster that does not list the shards. */
static bool check_count(struct like *like, struct cli *cli)
{
    const size_t needed = like->map->count;
    uint32_t count = 0;
    if (needed > SHARDS_MAX) {
        return REFUSE(like,
                      "the Redis Cluster has %zu primaries, but there can be at most %d shards: "
                      "move its slots to fewer primaries first",
                      needed, SHARDS_MAX);
    }
    return kvapp_shard_count(cli->client, &count) != 0 || count == 0 || count == needed ||
           REFUSE(like,
                  "the Redis Cluster has %zu primaries, but the cluster has %u shards: each "
                  "primary needs one shard, so use `kvapp init --shards %zu`",
                  needed, count, needed);
}

/* As shards_assemble, but shard N gets the slots of the source's Nth primary, in the order of their
 * first slots. `options` has --like, --force, and the source's login and TLS files. */
static enum exit_status shards_assemble_like(struct cli *cli, const struct options *options)
{
    struct like like = {0};
    uint8_t owners[SLOTS];
    const bool is_read = ask_source(&like, cli, options) && check_count(&like, cli);
    for (unsigned slot = 0; is_read && slot < SLOTS; slot++) {
        owners[slot] = (uint8_t)like.map->owners[slot];
    }
    slot_map_free(like.map);
    return is_read ? shards_assemble(cli, owners, options)
                   : output_refusal(&cli->output, "refused", "%s", like.error);
}

/* ---- the subcommands ---- */

static enum exit_status run_assemble(struct cli *cli, const struct cli_call *call)
{
    if (options_given(call->options, OPTION_LIKE)) {
        return shards_assemble_like(cli, call->options);
    }
    return shards_assemble(cli, NULL, call->options);
}

static enum exit_status run_list(struct cli *cli, const struct cli_call *call)
{
    (void)call;
    return shard_list_run(cli);
}

static enum exit_status run_check(struct cli *cli, const struct cli_call *call)
{
    if (call->count > 1 && !slice_is_word(call->arguments[1], "reset")) {
        return output_usage(&cli->output, "Usage: %sshard check [reset]",
                            output_program(&cli->output));
    }
    return shard_check_run(cli, call->count > 1);
}

#define RULE_OPTIONS " [--pin PREFIXES] [--spread PREFIXES] [--loose PREFIXES]"

static const struct part {
    const char *name;
    const char *usage; /* It also tells which of the options below the subcommand has. */
    size_t count_min;  /* of the arguments, including the name */
    size_t count_max;
    enum exit_status (*run)(struct cli *cli, const struct cli_call *call);
} parts[] = {
    {"list", "", 1, 1, run_list},
    {"assemble", " [--like URL]" RULE_OPTIONS " [--force]", 1, 1, run_assemble},
    {"check", " [reset]", 1, 2, run_check},
    {"pins", PINS_USAGE, 1, SIZE_MAX, shard_pins_run},
    {"move", " SHARD FROM-HOST TO-HOST [--dry-run] [--force]", 4, 4, shard_move_run},
    {"split",
     " [SHARD HOST... [--witness HOST]] [--slots LIST] [--accept LIST]" RULE_OPTIONS
     " [--dry-run] [--yes] "
     "[--no-wait] [--force]",
     1, SIZE_MAX, split_run},
    {"cancel", "", 1, 1, split_cancel},
};

static bool fits(const struct part *part, const struct cli_call *call)
{
    static const enum option_id ids[] = {
        OPTION_LIKE,    OPTION_FORCE,  OPTION_DRY_RUN, OPTION_WITNESS, OPTION_SLOTS, OPTION_YES,
        OPTION_NO_WAIT, OPTION_ACCEPT, OPTION_PIN,     OPTION_SPREAD,  OPTION_LOOSE};
    for (size_t i = 0; i < sizeof ids / sizeof ids[0]; i++) {
        char typed[32];
        (void)snprintf(typed, sizeof typed, "--%s", option_table[ids[i]].name);
        if (options_given(call->options, ids[i]) && strstr(part->usage, typed) == NULL) {
            return false;
        }
    }
    return call->count >= part->count_min && call->count <= part->count_max;
}

enum exit_status commands_shard(struct cli *cli, const struct cli_call *call)
{
    for (const struct part *part = parts; part < parts + sizeof parts / sizeof parts[0]; part++) {
        if (slice_is_word(call->arguments[0], part->name)) {
            return fits(part, call)
                       ? part->run(cli, call)
                       : output_usage(&cli->output, "Usage: %sshard %s%s",
                                      output_program(&cli->output), part->name, part->usage);
        }
    }
    return cli_show_usage(cli, call->command);
}
