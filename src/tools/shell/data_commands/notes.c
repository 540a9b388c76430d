#include "tools/shell/data_commands/notes.h"

#include "tools/connection/links.h"
#include "tools/shell/keyspace/keyspace.h"

#include "base/number.h"
#include "tools/common/advice.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { UNWATCHED_NOTES_MAX = 100 }; /* A file of commands can repeat a mistake a million times. */

void notes_print(struct cli *cli, const char *format, ...)
{
    if (!notes_reserve(cli)) {
        return;
    }
    va_list arguments;
    va_start(arguments, format);
    (void)fflush(cli->output.out);
    (void)fputs("Note: ", cli->remarks);
    (void)vfprintf(cli->remarks, format, arguments);
    (void)fputc('\n', cli->remarks);
    va_end(arguments);
}

void notes_warn(struct cli *cli, const char *format, ...)
{
    const bool is_limited = !notes_are_watched(cli);
    if (is_limited && cli->warnings_used == UNWATCHED_NOTES_MAX) {
        return;
    }
    cli->warnings_used += is_limited;
    (void)fflush(cli->output.out);
    if (cli->output.line != 0) {
        (void)fprintf(cli->remarks, "line %zu: ", cli->output.line);
    }
    va_list arguments;
    va_start(arguments, format);
    (void)fputs("Warning: ", cli->remarks);
    (void)vfprintf(cli->remarks, format, arguments);
    (void)fputc('\n', cli->remarks);
    va_end(arguments);
    if (cli->warnings_used == UNWATCHED_NOTES_MAX) {
        (void)fputs("Further warnings are suppressed\n", cli->remarks);
    }
}

bool notes_reserve(struct cli *cli)
{
    if (cli->output.quiet || (cli->notes_used == UNWATCHED_NOTES_MAX && !notes_are_watched(cli))) {
        return false;
    }
    cli->notes_used += cli->notes_used < UNWATCHED_NOTES_MAX;
    return true;
}

bool notes_are_watched(const struct cli *cli)
{
    return isatty(fileno(cli->remarks)) != 0;
}

/* ---- differences from Redis ---- */

/* Whether a number is small, or round only as seconds: 86400 and 2592000, but not 60000. */
static bool looks_like_seconds(uint64_t number)
{
    return number < 10000 || (number % 60 == 0 && number % 1000 != 0) ||
           (number % 3600 == 0 && number % 60000 != 0);
}

static void note_time(struct cli *cli, struct slice time, bool always)
{
    uint64_t number = 0;
    if (number_parse_digits(time, &number) && number > 0 &&
        (always || looks_like_seconds(number))) {
        /* A lease lasts whole seconds. */
        const uint64_t ms = cli->keyspace == KEYSPACE_ETCD ? (number + 999) / 1000 * 1000 : number;
        notes_warn(cli,
                   "the key expires in %llu milliseconds; for seconds, as in Redis, write %llus",
                   (unsigned long long)ms, (unsigned long long)number);
    }
}

/* Notes a prefix that is the first cursor of Redis's SCAN. */
static void note_cursor(struct cli *cli, const struct cli_call *call)
{
    if (call->count > 0 && slice_equal(call->arguments[0], slice_of_string("0"))) {
        notes_warn(cli, "scan takes a prefix, not a cursor; 'list' prints all keys, and 'keys "
                        "PATTERN' those that match");
    }
}

void notes_after_success(struct cli *cli, const struct cli_call *call)
{
    const char *name = call->command->name;
    if (options_given(call->options, OPTION_TTL)) {
        note_time(cli, call->options->values[OPTION_TTL].text, false);
    }
    if (call->command->group != NULL) {
        return;
    }
    if (strcmp(name, "expire") == 0) {
        note_time(cli, call->arguments[1], notes_are_watched(cli));
        if (slice_equal(call->arguments[1], slice_of_string("0"))) {
            notes_warn(cli, "the key now never expires; in Redis, EXPIRE with 0 deletes it");
        }
    } else if (strcmp(name, "ttl") == 0 && notes_are_watched(cli)) {
        notes_print(cli, "ttl counts milliseconds, like Redis's PTTL");
    } else if (strcmp(name, "scan") == 0) {
        note_cursor(cli, call);
    }
}

void notes_after_usage(struct cli *cli, const struct cli_call *call)
{
    const char *name = call->command->name;
    const struct slice first = call->count > 0 ? call->arguments[0] : slice_of(NULL, 0);
    if (call->command->group != NULL) {
        return;
    }
    if (strcmp(name, "scan") == 0) {
        note_cursor(cli, call);
    } else if (strcmp(name, "expire") == 0 && call->count > 2) {
        notes_print(cli, "for NX, XX, GT and LT, use Redis's command: pexpire KEY 60000 NX");
    } else if (strcmp(name, "config") == 0 && slice_is_word(first, "rewrite")) {
        notes_print(cli, "'config save' does what CONFIG REWRITE does in Redis");
    } else if (strcmp(name, "config") == 0 && slice_is_word(first, "resetstat")) {
        char text[REDIS_CLI_TEXT_SIZE];
        notes_print(cli, "CONFIG RESETSTAT needs a Redis client: %s",
                    notes_redis_cli(cli->client, text));
    }
}

const char *notes_redis_cli(struct kvapp_client *client, char text[REDIS_CLI_TEXT_SIZE])
{
    const char *address = client_server_address(client);
    const char *colon = strrchr(address, ':');
    if (colon == NULL) {
        return "redis-cli"; /* A server has redirected the client to a malformed address. */
    }
    const int bracket = address[0] == '['; /* redis-cli takes IPv6 addresses without brackets. */
    (void)snprintf(text, REDIS_CLI_TEXT_SIZE, "redis-cli%s -h %.*s -p %s",
                   shard_known_directory(client) != NULL ? " -c" : "",
                   (int)(colon - address) - 2 * bracket, address + bracket, colon + 1);
    return text;
}

/* ---- after a failure ---- */

/* Notes after a failed request, about options and variables that the user may have overlooked. */

/* A variable that was exported for another cluster is easily forgotten. */
static void explain_overrides(const struct cli *cli)
{
    static const char *const variables[] = {"KVAPP_CLUSTER",       "KVAPP_USER", "KVAPP_PASSWORD",
                                            "KVAPP_PASSWORD_FILE", "KVAPP_TLS",  "KVAPP_TLS_CA",
                                            "KVAPP_TLS_CERT"};
    for (size_t i = 0; i < sizeof variables / sizeof variables[0]; i++) {
        if (cli_config_path(cli) != NULL && getenv(variables[i]) != NULL) {
            (void)fprintf(cli->output.complaints, "Note: %s in the environment overrides %s\n",
                          variables[i], cli_config_path(cli));
        }
    }
}

void cli_explain_failure(const struct cli *cli)
{
    const struct cli_connection *connection = cli->connection;
    if (connection == NULL || cli->output.json) {
        return;
    }
    const bool is_login =
        advice_unreachable_status(kvapp_client_error(cli->client)) == KV_ERR_LOGIN;
    const char *note =
        is_login ? password_suspicion(connection->password) : connection->given->found;
    if (note != NULL) {
        (void)fprintf(cli->output.complaints, "Note: %s\n", note);
    }
    explain_overrides(cli);
}
