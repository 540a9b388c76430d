#include "tools/shell/shard_admin/each_shard.h"

#include "base/assert.h"

#include <stdlib.h>

enum exit_status each_shard_run_one(struct cli *cli, unsigned shard, const struct cli_call *call)
{
    struct kvapp_client *const root = cli->client;
    struct cli_connection *const connection = cli->connection;
    struct redis_link *const redis = cli->redis;
    const unsigned keyspace = cli->keyspace;
    const int status = kvapp_shard_client(root, shard, &cli->client);
    if (status != 0) {
        return cli_show_error(cli, status);
    }
    struct cli_connection of_shard = *connection;
    of_shard.options.has_shard = true;
    of_shard.options.shard = shard;
    cli->connection = &of_shard;
    cli->redis = cli->shards.links[shard];
    cli->keyspace = 0; /* the only one that every shard has */
    client_select(cli->client, 0);

    const enum exit_status exit_status = call->command->run(cli, call);

    cli->shards.links[shard] = cli->redis;
    cli->client = root;
    cli->connection = connection;
    cli->redis = redis;
    cli->keyspace = keyspace;
    return exit_status;
}

static enum exit_status run_as_text(struct cli *cli, unsigned shard, const struct cli_call *call)
{
    (void)fprintf(cli->output.out, "%sShard %u:\n", shard == 0 ? "" : "\n", shard);
    (void)fflush(cli->output.out);
    const enum exit_status exit_status = each_shard_run_one(cli, shard, call);
    (void)fflush(cli->output.out);
    return exit_status;
}

static enum exit_status run_as_json(struct cli *cli, unsigned shard, const struct cli_call *call,
                                    json_t *array)
{
    FILE *const out = cli->output.out;
    char *text = NULL;
    size_t size = 0;
    cli->output.out = open_memstream(&text, &size);
    CHECK(cli->output.out != NULL);
    const enum exit_status exit_status = each_shard_run_one(cli, shard, call);
    CHECK(fclose(cli->output.out) == 0);
    cli->output.out = out;
    json_t *object = json_pack("{s:i}", "shard", (int)shard);
    json_t *printed = json_loadb(text, size, JSON_ALLOW_NUL | JSON_DISABLE_EOF_CHECK, NULL);
    (void)json_object_update(object, printed); /* An interrupted command may print nothing. */
    output_add(array, object);
    json_decref(printed);
    free(text);
    return exit_status;
}

/* Errors go to another stream than the headings, so this names their shards. */
static void print_failed(struct cli *cli, uint32_t failed)
{
    FILE *out = cli->output.complaints;
    (void)fprintf(out, "\nNot OK: shard%s", (failed & (failed - 1)) != 0 ? "s" : "");
    for (unsigned shard = 0, printed = 0; shard < SHARDS_MAX; shard++) {
        if ((failed >> shard & 1) != 0) {
            (void)fprintf(out, "%s %u", printed++ == 0 ? "" : ",", shard);
        }
    }
    (void)fputc('\n', out);
}

enum exit_status each_shard_run(struct cli *cli, const struct cli_call *call)
{
    const size_t count = shard_known_directory(cli->client)->count;
    struct output *output = &cli->output;
    json_t *array = json_array();
    enum exit_status worst = EXIT_DONE;
    uint32_t failed = 0;
    size_t missed = 0;
    cli->shards.is_one_of_all = true;
    for (unsigned shard = 0; shard < count; shard++) {
        output->has_missed = false;
        const enum exit_status exit_status = cli_is_interrupted(cli) ? EXIT_NO_ANSWER
                                             : output->json ? run_as_json(cli, shard, call, array)
                                                            : run_as_text(cli, shard, call);
        if (exit_status == EXIT_NOT && output->has_missed) {
            missed++;
        } else if (exit_status != EXIT_DONE) {
            failed |= 1U << shard;
            worst = exit_status > worst ? exit_status : worst;
        }
    }
    cli->shards.is_one_of_all = false;
    output->has_missed = missed == count;
    worst = missed == count ? EXIT_NOT : worst;
    if (output->json) {
        output_json(output, json_pack("{s:b, s:O}", "ok", worst == EXIT_DONE, "shards", array));
    } else if (failed != 0) {
        print_failed(cli, failed);
    }
    json_decref(array);
    return worst;
}
