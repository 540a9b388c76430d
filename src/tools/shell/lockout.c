#include "tools/shell/lockout.h"

#include "tools/common/cli.h"

#include "base/memory.h"
#include "store/users/administrator.h"

#include <stdlib.h>

struct change {
    const struct slice *names; /* of the users that it changes */
    size_t name_count;
    struct buf rules;    /* each sized. A deletion has the same effect as `reset`. */
    bool by_certificate; /* This client has a certificate, so the servers probably accept them. */
    struct access_commands commands;
};

static bool changes_user(const struct change *change, struct slice name)
{
    bool is_named = false;
    for (size_t i = 0; i < change->name_count && !is_named; i++) {
        is_named = slice_equal(change->names[i], name);
    }
    return is_named;
}

static bool is_admin(const struct change *change, struct user *user)
{
    user_compile(user, &change->commands);
    const enum admin_kind kind = administrator_kind(user, &change->commands);
    return kind == ADMIN_KIND_PASSWORD ||
           (kind == ADMIN_KIND_CERTIFICATE && change->by_certificate);
}

/* `users` is the reply to KV.USERS. */
static bool removes_last_admin(const struct change *change, const struct kvapp_reply *users)
{
    size_t cursor = 0;
    struct kvapp_value name;
    struct kvapp_value text;
    bool has_admin = false;
    bool keeps_admin = false;
    (void)kvapp_reply_value(users, &cursor, &name); /* the map */
    while (!keeps_admin && kvapp_reply_value(users, &cursor, &name) &&
           kvapp_reply_value(users, &cursor, &text)) {
        struct user *user = user_from_text(slice_of(text.bytes, text.size));
        has_admin |= is_admin(change, user);
        struct reader rules = reader_of(buf_slice(&change->rules));
        while (rules.left > 0 && changes_user(change, slice_of(name.bytes, name.size))) {
            (void)user_apply(user, reader_sized(&rules), NULL); /* An error fails the command. */
        }
        keeps_admin = is_admin(change, user);
        user_free(user);
    }
    return has_admin && !keeps_admin;
}

/* Returns false if the call changes no user. */
static bool read_change(const struct cli_call *call, struct change *change)
{
    size_t open;
    change->names = call->arguments + 1;
    if (slice_is_word(call->arguments[0], "deluser")) {
        change->name_count = call->count - 1;
        buf_put_sized(&change->rules, slice_of_string("reset"));
        return true;
    }
    change->name_count = 1;
    return slice_is_word(call->arguments[0], "setuser") && call->count > 2 &&
           user_prepare_rules(call->arguments + 2, call->count - 2, &change->rules, &open);
}

bool lockout_follows(struct cli *cli, const struct cli_call *call)
{
    const struct kvapp_word words[] = {KVAPP_WORD("kv.users")};
    struct kvapp_reply users;
    struct change *change = memory_new(1, sizeof *change);
    change->by_certificate = cli->connection != NULL && cli->connection->options.tls_cert != NULL;
    /* An administrator who changes other users remains one. So a file that creates thousands of
     * users does not read them all each time. With a certificate, the own name may be unknown. */
    const bool is_risky = read_change(call, change) &&
                          (change->by_certificate ||
                           changes_user(change, slice_of_string(kvapp_client_user(cli->client))));
    bool follows = false;
    if (is_risky && kvapp_call(cli->client, words, 1, &users) == 0) {
        access_commands_add_redis(&change->commands);
        follows = removes_last_admin(change, &users);
    }
    buf_done(&change->rules);
    free(change);
    return follows;
}
