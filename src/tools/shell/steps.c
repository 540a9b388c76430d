#include "tools/shell/steps.h"

#include "tools/shell/commands.h"

static void add(void *context, const struct kvapp_step *step)
{
    struct cli *cli = context;
    buf_print(&cli->steps, "%10.3f ms  %s\n", (double)step->after_us / 1000, step->text);
}

void steps_begin(struct cli *cli)
{
    kvapp_client_trace(cli->client, add, cli);
}

void steps_print(struct cli *cli)
{
    if (cli->steps.size > 0) {
        (void)fflush(cli->output.out); /* The result comes first. */
        (void)fwrite(cli->steps.data, 1, cli->steps.size, cli->remarks);
        buf_done(&cli->steps);
    }
}
