#include "tools/backup/notes.h"

#include "tools/common/clock.h"

#include <inttypes.h>
#include <sys/utsname.h>
#include <unistd.h>

enum { ATTEMPTS_MAX = 3, TEXT_SIZE = 128, NS_PER_MS = 1000000 };

static struct kvapp_word word_of(const char *text)
{
    return (struct kvapp_word){text, strlen(text)};
}

/* `began_ns` is 0 for TURN. */
static int call_once(struct cli *cli, const char *place, uint64_t every_ms, uint64_t began_ns,
                     struct kvapp_reply *ret_reply)
{
    const char *user = cli->connection == NULL ? NULL : cli->connection->options.user;
    struct utsname machine;
    char every[TEXT_SIZE];
    char program[TEXT_SIZE];
    char took[TEXT_SIZE];
    char by[2 * TEXT_SIZE];
    (void)uname(&machine);
    (void)snprintf(every, sizeof every, "%" PRIu64, every_ms);
    (void)snprintf(program, sizeof program, "%s/%d", machine.nodename, (int)getpid());
    (void)snprintf(took, sizeof took, "%" PRIu64, (clock_now_ns() - began_ns) / NS_PER_MS);
    (void)snprintf(by, sizeof by, "%.60s%s%s", user == NULL ? "" : user, user == NULL ? "" : "@",
                   machine.nodename);
    const struct kvapp_word words[] = {
        KVAPP_WORD("kv.backup"),
        word_of(began_ns == 0 ? "turn" : "done"),
        word_of(place),
        word_of(every),
        word_of(program),
        word_of(took),
        word_of(by),
    };
    return kvapp_call(cli->client, words, began_ns == 0 ? 5 : 7, ret_reply);
}

/* Both calls may be applied twice, so they are repeated when a leader dies meanwhile. */
static int call(struct cli *cli, const char *place, uint64_t every_ms, uint64_t began_ns,
                struct kvapp_reply *ret_reply)
{
    int status = KV_ERR_OUTCOME_UNKNOWN;
    for (int i = 0; i < ATTEMPTS_MAX && status == KV_ERR_OUTCOME_UNKNOWN; i++) {
        status = call_once(cli, place, every_ms, began_ns, ret_reply);
    }
    return status;
}

bool backup_notes_ask_turn(struct cli *cli, const char *place, uint64_t every_ms,
                           uint64_t *ret_wait_ms)
{
    struct kvapp_reply reply;
    struct kvapp_value value;
    size_t cursor = 0;
    if (call(cli, place, every_ms, 0, &reply) != 0 || !kvapp_reply_value(&reply, &cursor, &value)) {
        return false;
    }
    *ret_wait_ms = (uint64_t)value.integer;
    return true;
}

void backup_notes_done(struct cli *cli, const char *place, uint64_t every_ms, uint64_t began_ns)
{
    struct kvapp_reply reply;
    const int status = call(cli, place, every_ms, began_ns, &reply);
    /* Older servers know no such call, and their users miss nothing. */
    if (status != 0 && status != KV_ERR_COMMAND_UNKNOWN && status != KV_ERR_MALFORMED &&
        !cli->output.quiet) {
        (void)fprintf(cli->remarks,
                      "Note: the backup succeeded, but could not be recorded for `health`: %s\n",
                      kvapp_client_error(cli->client));
    }
}
