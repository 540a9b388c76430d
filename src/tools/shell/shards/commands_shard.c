#include "tools/shell/shards/commands_shard.h"

#include "tools/shell/shards/assemble.h"
#include "tools/shell/shards/like.h"
#include "tools/shell/shards/shard_list.h"

enum exit_status commands_shard(struct cli *cli, const struct cli_call *call)
{
    if (slice_is_word(call->arguments[0], "assemble")) {
        if (options_given(call->options, OPTION_LIKE)) {
            return shards_assemble_like(cli, call->options);
        }
        return shards_assemble(cli, NULL, options_number(call->options, OPTION_FORCE) != 0);
    }
    if (slice_is_word(call->arguments[0], "list") && !options_given(call->options, OPTION_FORCE) &&
        !options_given(call->options, OPTION_LIKE)) {
        return shard_list_run(cli);
    }
    return cli_show_usage(cli, call->command);
}
