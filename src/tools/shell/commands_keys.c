/* The commands for single keys, and for writes with an unknown outcome. */
#include "tools/shell/handlers.h"

#include "tools/shell/keyspace/keyspace.h"
#include "tools/shell/shell_words.h"

/* ---- values ---- */

enum exit_status commands_keys_get(struct cli *cli, const struct cli_call *call)
{
    struct kvapp_reply reply = {0};
    reply.status = keyspace_get(cli, call->arguments[0], &reply);
    return cli_show_reply(cli, call->arguments[0], &reply, output_value);
}

enum exit_status commands_keys_delete(struct cli *cli, const struct cli_call *call)
{
    struct kvapp_reply reply = {0};
    struct kvapp_how how = {.only_if = call->count == 1 ? KVAPP_ALWAYS : KVAPP_IF_REVISION};
    if (call->count > 1 &&
        !cli_parse_number(cli, OPTION_U64, "the revision", call->arguments[1], &how.revision)) {
        return EXIT_USAGE;
    }
    reply.status = keyspace_delete(cli, call->arguments[0], &how, &reply);
    return cli_show_reply(cli, call->arguments[0], &reply, output_ok);
}

/* Stores the arguments from `first` on, joined with spaces, as the value. */
static enum exit_status put_joined(struct cli *cli, const struct cli_call *call, size_t first,
                                   struct kvapp_how how)
{
    struct kvapp_reply reply = {0};
    struct slice key = call->arguments[0];
    struct buf value = {0};
    how.ttl_ms = options_number(call->options, OPTION_TTL);
    shell_words_join(call->arguments, first, call->count, &value);
    reply.status = keyspace_put(cli, key, buf_slice(&value), &how, &reply);
    buf_done(&value);
    return cli_show_reply(cli, key, &reply, output_ok);
}

enum exit_status commands_keys_put(struct cli *cli, const struct cli_call *call)
{
    bool if_absent = options_number(call->options, OPTION_IF_ABSENT) != 0;
    return put_joined(cli, call, 1,
                      (struct kvapp_how){.only_if = if_absent ? KVAPP_IF_ABSENT : KVAPP_ALWAYS});
}

enum exit_status commands_keys_put_if(struct cli *cli, const struct cli_call *call)
{
    struct kvapp_how how = {.only_if = KVAPP_IF_REVISION};
    if (!cli_parse_number(cli, OPTION_U64, "the revision", call->arguments[1], &how.revision)) {
        return EXIT_USAGE;
    }
    return put_joined(cli, call, 2, how);
}

enum exit_status commands_keys_append(struct cli *cli, const struct cli_call *call)
{
    struct kvapp_reply reply = {0};
    struct slice key = call->arguments[0];
    struct buf value = {0};
    shell_words_join(call->arguments, 1, call->count, &value);
    reply.status = kvapp_append(cli->client, key.data, key.size, value.data, value.size, &reply);
    buf_done(&value);
    return cli_show_reply(cli, key, &reply, output_size);
}

/* ---- numbers ---- */

/* Parses a number that may be negative, which option_check does not accept. */
static bool parse_signed(struct cli *cli, struct slice word, int64_t *ret_number)
{
    bool negative = word.size > 0 && word.data[0] == '-';
    const struct option magnitude = {
        .type = OPTION_U64,
        .max = negative ? (uint64_t)INT64_MAX + 1 : INT64_MAX,
    };
    struct slice digits = slice_of(word.data + negative, word.size - negative);
    char sentence[OPTIONS_ERROR_SIZE];
    uint64_t number = 0;
    if (option_check(&magnitude, "", digits, &number, sentence, sizeof sentence) != 0) {
        (void)output_usage(&cli->output, "Error: \"%.*s\" is not an integer in %lld..%lld",
                           word.size > 200 ? 200 : (int)word.size, (const char *)word.data,
                           (long long)INT64_MIN, (long long)INT64_MAX);
        return false;
    }
    *ret_number = (int64_t)(negative ? 0 - number : number);
    return true;
}

enum exit_status commands_keys_incr(struct cli *cli, const struct cli_call *call)
{
    struct kvapp_reply reply = {0};
    struct slice key = call->arguments[0];
    int64_t delta = 1;
    if (call->count > 1 && !parse_signed(cli, call->arguments[1], &delta)) {
        return EXIT_USAGE;
    }
    reply.status = kvapp_add(cli->client, key.data, key.size, delta, &reply);
    return cli_show_reply(cli, key, &reply, output_number);
}

/* ---- expiries ---- */

enum exit_status commands_keys_expire(struct cli *cli, const struct cli_call *call)
{
    uint64_t ttl_ms;
    if (!cli_parse_number(cli, OPTION_MS, "the time", call->arguments[1], &ttl_ms)) {
        return EXIT_USAGE;
    }
    struct kvapp_reply reply = {0};
    struct slice key = call->arguments[0];
    reply.status = kvapp_expire(cli->client, key.data, key.size, ttl_ms, &reply);
    return cli_show_reply(cli, key, &reply, output_ok);
}

enum exit_status commands_keys_ttl(struct cli *cli, const struct cli_call *call)
{
    struct kvapp_reply reply = {0};
    struct kvapp_stat stat;
    struct slice key = call->arguments[0];
    if (keyspace_stat(cli, key, &reply, &stat) != 0) {
        return cli_show_reply(cli, key, &reply, NULL);
    }
    output_ttl(&cli->output, key, &reply, &stat);
    output_age(&cli->output, &reply);
    return EXIT_DONE;
}

/* ---- writes with an unknown outcome ---- */

struct outcome {
    const char *name;
    const char *sentence;
};

/* Returns NULL if the status does not say what happened to the write. */
static const struct outcome *outcome_of(int status)
{
    static const struct outcome applied = {"applied", "Applied"};
    static const struct outcome refused = {"no_effect", "Not applied, and never will be"};
    static const struct outcome possible = {
        "possible", "Not applied yet, but a delayed copy may still be; 'cancel' prevents that"};
    static const struct outcome forgotten = {
        "forgotten", "No longer known, but it cannot be applied later; read the key to find out"};
    switch (status) {
    case 0:
    case KV_ERR_RESULT_GONE:
        return &applied;
    case KV_ERR_NOT_FOUND:
    case KV_ERR_CONDITION:
    case KV_ERR_NOT_INTEGER:
    case KV_ERR_OVERFLOW:
    case KV_ERR_VALUE_TOO_LARGE:
        return &refused;
    case KV_ERR_OUTCOME_UNKNOWN:
        return &possible;
    case KV_ERR_SESSION_UNKNOWN:
    case KV_ERR_SEQUENCE_STALE:
        return &forgotten;
    default:
        return NULL;
    }
}

/* Prints the result of kvapp_outcome or kvapp_cancel. Returns EXIT_DONE if the write was applied.
 */
static enum exit_status print_outcome(struct output *output, const struct kvapp_reply *reply,
                                      const char *detail)
{
    const struct outcome *outcome = outcome_of(reply->status);
    if (outcome == NULL) {
        output_failure(output, slice_of(NULL, 0), reply, detail);
        return output_exit_status(reply->status);
    }
    const bool is_applied = reply->status == 0 || reply->status == KV_ERR_RESULT_GONE;
    if (output->json) {
        json_t *object = json_pack("{s:b}", "ok", 1);
        output_set(object, "outcome", json_string(outcome->name));
        if (is_applied) {
            output_set_number(object, "revision", reply->revision);
        }
        output_json(output, object);
    } else if (is_applied) {
        (void)fprintf(output->out, "%s, at revision %llu\n", outcome->sentence,
                      (unsigned long long)reply->revision);
    } else {
        (void)fprintf(output->out, "%s\n", outcome->sentence);
    }
    return is_applied ? EXIT_DONE : EXIT_NOT;
}

static enum exit_status query_outcome(struct cli *cli, const struct cli_call *call,
                                      int (*query)(struct kvapp_client *client, uint64_t session,
                                                   uint64_t sequence,
                                                   struct kvapp_reply *ret_reply))
{
    uint64_t session;
    uint64_t sequence;
    if (!cli_parse_number(cli, OPTION_U64, "the session", call->arguments[0], &session) ||
        !cli_parse_number(cli, OPTION_U64, "the sequence", call->arguments[1], &sequence)) {
        return EXIT_USAGE;
    }
    struct kvapp_reply reply = {0};
    reply.status = query(cli->client, session, sequence, &reply);
    return print_outcome(&cli->output, &reply, kvapp_client_error(cli->client));
}

enum exit_status commands_keys_outcome(struct cli *cli, const struct cli_call *call)
{
    return query_outcome(cli, call, kvapp_outcome);
}

enum exit_status commands_keys_cancel(struct cli *cli, const struct cli_call *call)
{
    return query_outcome(cli, call, kvapp_cancel);
}
