#include "tools/shell/shards/commands_shard.h"

#include "tools/shell/shards/assemble.h"

enum exit_status commands_shard(struct cli *cli, const struct cli_call *call)
{
    if (slice_is_word(call->arguments[0], "assemble")) {
        return shards_assemble(cli, NULL, options_number(call->options, OPTION_FORCE) != 0);
    }
    return cli_show_usage(cli, call->command);
}
