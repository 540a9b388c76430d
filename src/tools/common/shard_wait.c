#include "tools/common/shard_wait.h"

#include "client/client.h"
#include "config/program/clock.h"

#include <stdlib.h>

enum { NS_PER_MS = 1000000, POLL_MS = 20 };

int shard_await_own_state(struct kvapp_client *client, const struct kvapp_client_options *options)
{
    const uint64_t until_ns = clock_now_ns() + (uint64_t)options->timeout_ms * NS_PER_MS;
    for (;;) {
        struct shard_report report = {0};
        const int err = client_shard_report(client, true, &report);
        free(report.directory);
        if (err != 0 || report.phase != SPLIT_FROZEN || report.child != options->shard ||
            clock_now_ns() >= until_ns) {
            return err;
        }
        (void)kvapp_client_run(client, POLL_MS);
    }
}
