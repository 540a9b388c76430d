#include "tools/shell/shard_admin/commands_shard.h"

#include "tools/shell/shard_admin/shard_pins.h"

static enum exit_status run_assemble(struct cli *cli, const struct cli_call *call)
{
    return shards_assemble(cli, call->options);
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
