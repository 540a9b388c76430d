/* The command `member`. */
#include "tools/shell/commands_member.h"

#include "base/address_list.h"
#include "config/wrap.h"
#include "tools/common/cli.h"
#include "tools/setup/host_list.h"
#include "tools/shell/member_change.h"
#include "tools/shell/member_output.h"
#include "tools/shell/new_member.h"

#include <stdio.h>

/* ---- arguments ---- */

bool commands_member_parse_id(struct cli *cli, struct slice word, uint64_t *ret_id)
{
    static const struct option id = {.type = OPTION_U64, .min = 1, .max = INT64_MAX};
    char sentence[OPTIONS_ERROR_SIZE];
    if (option_check(&id, "the id", word, ret_id, sentence, sizeof sentence) != 0) {
        (void)output_usage(&cli->output, "Error: %s", sentence);
        return false;
    }
    return true;
}

static bool has_flag(const struct cli_call *call, enum option_id id)
{
    return options_number(call->options, id) != 0;
}

static struct change_flags flags_of(const struct cli_call *call)
{
    return (struct change_flags){has_flag(call, OPTION_DRY_RUN), has_flag(call, OPTION_FORCE)};
}

/* ---- changes ---- */

static enum exit_status run_add(struct cli *cli, const struct cli_call *call)
{
    struct new_member new = {.is_witness = has_flag(call, OPTION_WITNESS)};
    if (!new_member_parse(cli, call->arguments[1], &new)) {
        return EXIT_USAGE;
    }
    enum exit_status exit_status = new_member_prepare(cli, &new);
    const struct kvapp_edit edit = {
        .kind = has_flag(call, OPTION_LEARNER) ? KVAPP_ADD_KEPT : KVAPP_ADD_LEARNER,
        .id = new.member.id,
        .address = new.member.address,
    };
    if (exit_status == EXIT_DONE && new.is_added) {
        member_output_changed(&cli->output, &new.peers);
    }
    if (exit_status == EXIT_DONE) {
        exit_status =
            member_change_and_advise(cli, flags_of(call), &new, &edit, new.is_added ? 0 : 1);
    }
    new_member_done(&new);
    return exit_status;
}

static enum exit_status run_one(struct cli *cli, const struct cli_call *call,
                                enum kvapp_edit_kind kind)
{
    struct kvapp_edit edit = {.kind = kind};
    if (!commands_member_parse_id(cli, call->arguments[1], &edit.id)) {
        return EXIT_USAGE;
    }
    return member_change(cli, flags_of(call), &edit, 1);
}

static enum exit_status run_remove(struct cli *cli, const struct cli_call *call)
{
    return run_one(cli, call, KVAPP_REMOVE);
}

static enum exit_status run_promote(struct cli *cli, const struct cli_call *call)
{
    return run_one(cli, call, KVAPP_PROMOTE);
}

static enum exit_status run_move(struct cli *cli, const struct cli_call *call)
{
    struct kvapp_edit edit = {.kind = KVAPP_MOVE, .address = (const char *)call->arguments[2].data};
    if (!commands_member_parse_id(cli, call->arguments[1], &edit.id) ||
        !new_member_check_address(cli, edit.address)) {
        return EXIT_USAGE;
    }
    if (cli_config_path(cli) == NULL) {
        return member_change(cli, flags_of(call), &edit, 1);
    }
    char error[OPTIONS_ERROR_SIZE];
    struct address_list addresses;
    if (host_list_parse(&call->arguments[2], 1, &addresses, error, sizeof error) != 0) {
        return output_usage(&cli->output, "Error: %s", error);
    }
    struct new_member moved = {.member = addresses.at[0], .has_port = true};
    moved.member.id = edit.id;
    edit.address = moved.member.address;
    enum exit_status exit_status = new_member_prepare(cli, &moved);
    if (exit_status == EXIT_DONE) {
        exit_status = member_change_and_advise(cli, flags_of(call), &moved, &edit, 1);
    }
    new_member_done(&moved);
    return exit_status;
}

/* Moves all members in one change. Each change rewrites the administrator's file, so separate ones
 * would put the other members' old addresses back into it. */
static enum exit_status run_move_list(struct cli *cli, const struct cli_call *call)
{
    char error[OPTIONS_ERROR_SIZE];
    struct address_list moved;
    struct kvapp_edit edits[MEMBERS_MAX];
    if (host_list_parse(&call->arguments[1], 1, &moved, error, sizeof error) != 0) {
        return output_usage(&cli->output, "Error: %s", error);
    }
    for (size_t i = 0; i < moved.count; i++) {
        edits[i] = (struct kvapp_edit){
            .kind = KVAPP_MOVE, .id = moved.at[i].id, .address = moved.at[i].address};
    }
    return member_change(cli, flags_of(call), edits, moved.count);
}

static enum exit_status run_list(struct cli *cli, const struct cli_call *)
{
    struct kvapp_peers peers;
    int status = kvapp_members(cli->client, &peers);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    member_output_members(&cli->output, &peers);
    return EXIT_DONE;
}

static enum exit_status run_replace(struct cli *cli, const struct cli_call *call)
{
    struct new_member new = {.is_witness = has_flag(call, OPTION_WITNESS)};
    if (!commands_member_parse_id(cli, call->arguments[1], &new.leaving) ||
        !new_member_parse(cli, call->arguments[2], &new)) {
        return EXIT_USAGE;
    }
    if (new.leaving == new.member.id) {
        return output_usage(&cli->output,
                            "Error: the new member needs a new id; ids are never reused");
    }
    enum exit_status exit_status = new_member_prepare(cli, &new);
    if (exit_status == EXIT_DONE) {
        exit_status = member_replace(cli, flags_of(call), &new);
    }
    new_member_done(&new);
    return exit_status;
}

/* ---- the commands ---- */

/* A subcommand of `member`. */
struct part {
    const char *name;
    const char *arguments;
    const char *help;
    size_t argument_count; /* the number of arguments of `member`, including the name */
    bool changes;          /* the command changes the membership, so it has --dry-run and --force */
    enum exit_status (*run)(struct cli *cli, const struct cli_call *call);
};

static const struct part parts[] = {
    {
        .name = "list",
        .arguments = "",
        .help = "Show the members, their roles and how much they have stored",
        .argument_count = 1,
        .run = run_list,
    },
    {
        .name = "add",
        .arguments = " [ID=]HOST:PORT",
        .help = "Add a learner, which becomes a voter once it has caught up",
        .argument_count = 2,
        .changes = true,
        .run = run_add,
    },
    {
        .name = "promote",
        .arguments = " ID",
        .help = "Make a learner a voter",
        .argument_count = 2,
        .changes = true,
        .run = run_promote,
    },
    {
        .name = "remove",
        .arguments = " ID",
        .help = "Remove a member, which may be the leader",
        .argument_count = 2,
        .changes = true,
        .run = run_remove,
    },
    {
        .name = "replace",
        .arguments = " ID [NEW=]HOST:PORT",
        .help = "Replace a dead or running member with a new server",
        .argument_count = 3,
        .changes = true,
        .run = run_replace,
    },
    {
        .name = "convert",
        .arguments = " ID witness|data",
        .help = "Restart a member of a machine as a witness or as a data member",
        .argument_count = 3,
        .run = new_member_convert,
    },
    {
        .name = "move",
        .arguments = " ID HOST:PORT",
        .help = "Change the address of a member",
        .argument_count = 3,
        .changes = true,
        .run = run_move,
    },
    {
        .name = "move",
        .arguments = " ID=HOST:PORT,...",
        .help = "Advertise the addresses of members that have already moved, as after `kvapp init "
                "--move`",
        .argument_count = 2,
        .changes = true,
        .run = run_move_list,
    },
};

enum { PART_COUNT = sizeof parts / sizeof parts[0] };

static bool adds_server(const struct part *part)
{
    return part->run == run_add || part->run == run_replace;
}

static bool has_misplaced_flag(const struct part *part, const struct cli_call *call)
{
    bool of_changes = has_flag(call, OPTION_DRY_RUN) || has_flag(call, OPTION_FORCE);
    return (of_changes && !part->changes) ||
           (has_flag(call, OPTION_LEARNER) && part->run != run_add) ||
           (has_flag(call, OPTION_WITNESS) && !adds_server(part));
}

static enum exit_status show_part_usage(struct cli *cli, const struct part *part)
{
    return output_usage(&cli->output, "Usage: %smember %s%s%s%s%s", output_program(&cli->output),
                        part->name, part->arguments, part->run == run_add ? " [--learner]" : "",
                        adds_server(part) ? " [--witness]" : "",
                        part->changes ? " [--dry-run] [--force]" : "");
}

void commands_member_print_help(FILE *out)
{
    for (size_t i = 0; i < PART_COUNT; i++) {
        wrap_entry(out, parts[i].help, "member %s%s", parts[i].name, parts[i].arguments);
    }
}

enum exit_status commands_member_run(struct cli *cli, const struct cli_call *call)
{
    const bool has_list =
        call->count > 1 && memchr(call->arguments[1].data, '=', call->arguments[1].size) != NULL;
    for (size_t i = 0; i < PART_COUNT; i++) {
        const struct part *part = &parts[i];
        if (!slice_is_word(call->arguments[0], part->name) || (part->run == run_move && has_list)) {
            continue;
        }
        if (call->count != part->argument_count || has_misplaced_flag(part, call)) {
            return show_part_usage(cli, part);
        }
        return part->run(cli, call);
    }
    return cli_show_usage(cli, call->command);
}
