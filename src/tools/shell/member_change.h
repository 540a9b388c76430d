/* Changes the membership, and prints the result or the plan. */
#ifndef TOOLS_SHELL_MEMBER_CHANGE_H
#define TOOLS_SHELL_MEMBER_CHANGE_H

#include "tools/common/cli.h"
#include "tools/shell/new_member.h"

struct change_flags {
    bool dry_run;
    bool force;
};

enum exit_status member_change(struct cli *cli, struct change_flags flags,
                               const struct kvapp_edit *edits, size_t count);
/* For a change that adds or moves the member. Also prints how to start it. */
enum exit_status member_change_and_advise(struct cli *cli, struct change_flags flags,
                                          struct new_member *new, const struct kvapp_edit *edits,
                                          size_t count);
/* Prints what kvapp_change has returned. */
enum exit_status member_change_show(struct cli *cli, struct change_flags flags, int status,
                                    const struct kvapp_change_result *result);

/* Takes the steps of `member replace` after new_member_prepare: member_replace.c. */
enum exit_status member_replace(struct cli *cli, struct change_flags flags, struct new_member *new);

#endif
