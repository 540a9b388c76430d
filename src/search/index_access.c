#include "search/index_access.h"

#include "search/state/definitions/schema.h"
#include "server/connections/front.h"
#include "server/logins/login.h"
#include "store/commands/command_table.h"
#include "store/users/check.h"
#include "wire/native_frames/health_problem.h"

/* With these, a finding and its example fit into HEALTH_SENTENCE_SIZE. */
enum { SHOWN_NAME_SIZE = 60, SHOWN_KEY_SIZE = 160, SHOWN_REASON_SIZE = 140 };

/* Checks only the command if `schema` is NULL. */
static bool allows(const struct client_connection *connection, const char *command,
                   struct slice name, const struct schema *schema)
{
    const struct user *user = connection->account->user;
    const struct access_commands *commands = &login_accounts(connection)->commands;
    const struct slice words[] = {slice_of_string(command), name};
    const struct access_request request = {
        .row = redis_find_name(connection->front->users->index, words[0]),
        .arguments = words,
        .count = name.size > 0 ? 2 : 1,
    };
    size_t place;
    bool is_allowed = user_check(user, commands, &request, &place) == USER_MAY;
    if (is_allowed && schema != NULL) {
        struct buf rules = {0};
        user_put_key_rules(user, commands, &request, &rules);
        is_allowed =
            key_rules_cover(buf_slice(&rules), schema->prefixes, schema->prefix_count, KEY_READ);
        buf_done(&rules);
    }
    return is_allowed;
}

bool index_access_has_command(const struct client_connection *connection, const char *command,
                              struct slice name)
{
    return allows(connection, command, name, NULL);
}

bool index_access_allows(const struct client_connection *connection, const char *command,
                         const struct index_view *index)
{
    return allows(connection, command, index->name, index->schema);
}

void index_access_put_example(const struct client_connection *connection, struct slice problem,
                              struct buf *out)
{
    /* Health is also served while the server cannot verify a login. */
    if (!slice_is_word(problem, health_problem_name(HEALTH_INDEX_KEYS)) ||
        login_is_missing(connection) || !login_is_certain(connection)) {
        return;
    }
    for (struct index_view index = {0}; view_next_index(connection->front->node, &index);) {
        if (index.counts.invalid_keys > 0 && index_access_allows(connection, "ft.info", &index)) {
            buf_print(out, ". For example, \"");
            index_text_put(index.invalid_key, SHOWN_KEY_SIZE, out);
            buf_print(out, "\" in \"");
            index_text_put(index.name, SHOWN_NAME_SIZE, out);
            buf_print(out, "\": ");
            index_text_put(slice_of_string(index.invalid_reason), SHOWN_REASON_SIZE, out);
            return;
        }
    }
}
