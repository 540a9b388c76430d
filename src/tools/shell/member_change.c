#include "tools/shell/member_change.h"

#include "tools/shell/member_output.h"

enum exit_status member_change_show(struct cli *cli, struct change_flags flags, int status,
                                    const struct kvapp_change_result *result)
{
    bool shows_plan = result->has_plan && (status == 0 || !cli->output.json);
    if (shows_plan) {
        member_output_plan(&cli->output, result);
    }
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    if (!shows_plan) {
        member_output_changed(&cli->output, &result->peers);
    }
    if (!flags.dry_run) {
        new_member_update_admin_file(cli, &result->peers);
    }
    return EXIT_DONE;
}

enum exit_status member_change(struct cli *cli, struct change_flags flags,
                               const struct kvapp_edit *edits, size_t count)
{
    const struct kvapp_change change = {
        .edits = edits, .edit_count = count, .dry_run = flags.dry_run, .force = flags.force};
    struct kvapp_change_result result;
    return member_change_show(cli, flags, kvapp_change(cli->client, &change, &result), &result);
}

enum exit_status member_change_and_advise(struct cli *cli, struct change_flags flags,
                                          struct new_member *new, const struct kvapp_edit *edits,
                                          size_t count)
{
    const enum exit_status exit_status =
        count == 0 ? EXIT_DONE : member_change(cli, flags, edits, count);
    return exit_status != EXIT_DONE || flags.dry_run ? exit_status : new_member_advise(cli, new);
}
