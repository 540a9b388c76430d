/*
 * Reasons for the design that schedule.h describes:
 *
 * The cluster records what each job keeps, because a file would need more permissions in a bucket,
 * and space on a full volume. These claims expire, because a job may be killed or reconfigured.
 */
#include "tools/backup/schedule.h"

#include "base/amounts.h"
#include "base/memory.h"
#include "config/program/clock.h"
#include "store/records/backups.h"
#include "tools/connection/resp_channel.h"

#include <stdlib.h>
#include <sys/utsname.h>
#include <unistd.h>

enum { ATTEMPTS_MAX = 3, WORDS_MAX = 7, NS_PER_MS = 1000000, WITHDRAW_MS = 3000 };

struct text {
    char at[256];
};

static struct text program_name(void)
{
    struct utsname machine;
    struct text text;
    (void)uname(&machine);
    (void)snprintf(text.at, sizeof text.at, "%s/%d", machine.nodename, (int)getpid());
    return text;
}

/* Calls KV.BACKUP with the arguments, which end with NULL. Any of these calls may be applied twice,
 * so it is repeated when a leader dies meanwhile. */
static int call(struct cli *cli, const char *const *arguments, struct kvapp_reply *ret_reply)
{
    struct kvapp_word words[WORDS_MAX] = {KVAPP_WORD("kv.backup")};
    size_t count = 1;
    for (; *arguments != NULL; arguments++) {
        CHECK(count < WORDS_MAX);
        words[count++] = (struct kvapp_word){*arguments, strlen(*arguments)};
    }
    int status = KV_ERR_OUTCOME_UNKNOWN;
    for (int i = 0; i < ATTEMPTS_MAX && status == KV_ERR_OUTCOME_UNKNOWN; i++) {
        status = kvapp_call(cli->client, words, count, ret_reply);
    }
    return status;
}

bool backup_notes_ask_turn(struct cli *cli, const char *place, uint64_t every_ms,
                           uint64_t *ret_wait_ms)
{
    struct kvapp_reply reply;
    struct kvapp_value value;
    size_t cursor = 0;
    if (call(cli, WORDS("turn", place, decimal(every_ms).text, program_name().at), &reply) != 0 ||
        !kvapp_reply_value(&reply, &cursor, &value)) {
        return false;
    }
    *ret_wait_ms = (uint64_t)value.integer;
    return true;
}

void backup_notes_done(struct cli *cli, const char *place, uint64_t every_ms, uint64_t began_ns)
{
    const char *user = cli->connection == NULL ? NULL : cli->connection->options.user;
    struct utsname machine;
    struct text by;
    (void)uname(&machine);
    (void)snprintf(by.at, sizeof by.at, "%.60s%s%s", user == NULL ? "" : user,
                   user == NULL ? "" : "@", machine.nodename);
    const struct decimal took = decimal((clock_now_ns() - began_ns) / NS_PER_MS);
    struct kvapp_reply reply;
    if (call(cli, WORDS("done", place, decimal(every_ms).text, program_name().at, took.text, by.at),
             &reply) != 0 &&
        !cli->output.quiet) {
        (void)fprintf(cli->remarks,
                      "Note: the backup succeeded, but could not be recorded for `health`: %s\n",
                      kvapp_client_error(cli->client));
    }
}

bool backup_notes_damage(struct cli *cli, const char *place, const char *text)
{
    struct kvapp_reply reply;
    return call(cli, WORDS("damage", place, text), &reply) == 0;
}

/* ---- claims ---- */

void backup_claim_init(struct backup_claim_state *claim, const struct backup_plan *plan)
{
    *claim = (struct backup_claim_state){
        .every_ms = plan->every_ms,
        .own.count = plan->keep == 0 ? BACKUPS_ALL : plan->keep,
        .shared.count = BACKUPS_ALL,
    };
    /* An archiver's extra backups must not shorten the time that --keep covers. */
    if (plan->log_every_ms != 0 && plan->keep != 0) {
        claim->own.span_ms =
            least(plan->keep - 1, (uint64_t)BACKUP_TIME_MS_MAX / plan->every_ms) * plan->every_ms;
    }
}

void backup_claim_done(struct backup_claim_state *claim)
{
    free(claim->place);
}

static int call_keep(struct cli *cli, const char *place, uint64_t every_ms,
                     struct backup_retention retention, struct kvapp_reply *ret_reply)
{
    const struct decimal count = decimal(retention.count);
    /* The runs of a cron job are different processes, but share one claim. */
    const struct text program = program_name();
    return call(cli,
                WORDS("keep", place, decimal(every_ms).text,
                      every_ms == 0 ? count.text : program.at, count.text,
                      decimal(retention.span_ms).text),
                ret_reply);
}

static void note_others(const struct cli *cli, const struct backup_place *place, uint64_t count)
{
    (void)fprintf(cli->remarks, "Note: another job keeps %s backups in %s, so this one does too\n",
                  count == BACKUPS_ALL ? "all" : decimal(count).text, place->name);
}

void backup_notes_claim(struct cli *cli, const struct backup_place *place,
                        struct backup_claim_state *claim)
{
    struct kvapp_reply reply;
    struct kvapp_value values[3]; /* an array of two numbers */
    size_t cursor = 0;
    const int status = call_keep(cli, place->identity, claim->every_ms, claim->own, &reply);
    if (status == 0 && kvapp_reply_value(&reply, &cursor, &values[0]) &&
        kvapp_reply_value(&reply, &cursor, &values[1]) &&
        kvapp_reply_value(&reply, &cursor, &values[2])) {
        const uint64_t count = larger(claim->own.count, (uint64_t)values[1].integer);
        if (count > claim->own.count && (!claim->has_reply || count != claim->shared.count) &&
            !cli->output.quiet) {
            note_others(cli, place, count);
        }
        claim->shared = (struct backup_retention){count, (uint64_t)values[2].integer};
        claim->has_reply = true;
        free(claim->place);
        claim->place = memory_copy_string(place->identity);
    } else if (!claim->has_reply && status != KV_ERR_TIMEOUT && status != KV_ERR_CONNECTION &&
               status != KV_ERR_OUTCOME_UNKNOWN && status != KV_ERR_STOPPED) {
        claim->shared = claim->own;
    }
}

void backup_notes_withdraw(const struct cli *cli, const struct backup_claim_state *claim)
{
    if (claim->place == NULL) {
        return;
    }
    struct cli copy;
    struct cli_connection connection;
    struct kvapp_reply reply;
    cli_copy_init(&copy, &connection, cli);
    connection.options.timeout_ms = WITHDRAW_MS;
    if (cli_copy_connect(&copy) == 0) {
        kvapp_client_interrupt_when(copy.client, NULL, NULL);
        (void)call_keep(&copy, claim->place, claim->every_ms, (struct backup_retention){0}, &reply);
    }
    cli_copy_done(&copy);
}
