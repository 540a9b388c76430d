#include "store/users/key_rules.h"

#include "base/amounts.h"
#include "base/hash.h"
#include "store/commands/call.h"
#include "store/encoding/command_iterator.h"

typedef void encode_function(const struct command *command, struct buf *out);

static void encode_one(const struct accounts *accounts, const struct account *account,
                       struct command command, encode_function *encode, struct buf *out)
{
    struct buf rules = {0};
    if (command_has_trait(&command, USES_USER)) {
        /* A rule such as +ft.search|products depends on the first argument. */
        struct reader arguments = reader_of(command.arguments);
        const struct slice words[] = {{0}, reader_sized(&arguments)};
        const struct access_request request = {
            .row = command_row(&command), .arguments = words, .count = arguments.failed ? 1 : 2};
        user_put_key_rules(account->user, &accounts->commands, &request, &rules);
        command.pattern = buf_slice(&rules);
    }
    encode(&command, out);
    buf_done(&rules);
}

void key_rules_attach(const struct accounts *accounts, const struct account *account,
                      struct buf *commands, size_t from)
{
    struct reader last = reader_of(slice_of(commands->data + from, commands->size - from));
    struct command call;
    struct buf rewritten = {0};
    command_decode_checked(reader_sized(&last), &call);
    CHECK(reader_finished(&last));
    encode_one(accounts, account, call, command_encode_into_batch, &rewritten);
    commands->size = from;
    buf_append_slice(commands, buf_slice(&rewritten));
    buf_done(&rewritten);
}

bool key_rules_encode(const struct accounts *accounts, const struct account *account,
                      const struct command *command, struct buf *out)
{
    struct command whole = *command;
    struct buf content = {0};
    struct command_iterator commands = command_iterator_of_batch(command->commands);
    for (struct command one; content.size <= COMMAND_SIZE_MAX && command_next(&commands, &one);) {
        encode_one(accounts, account, one, command_encode_into_batch, &content);
    }
    whole.commands = buf_slice(&content);
    encode_one(accounts, account, whole, command_encode, out);
    buf_done(&content);
    return out->size <= COMMAND_SIZE_MAX;
}

int64_t key_rules_digest(const struct accounts *accounts, const struct account *account,
                         const struct command_row *row, const struct resp_request *request)
{
    const struct access_request wanted = {
        .row = row, .arguments = request->arguments, .count = request->count};
    struct buf rules = {0};
    user_put_key_rules(account->user, &accounts->commands, &wanted, &rules);
    const uint64_t digest = rules.size == 0 ? 0 : hash_bytes(rules.data, rules.size) | 1;
    buf_done(&rules);
    return (int64_t)digest;
}

struct slice key_rules_object(const struct command_row *row, const struct resp_request *request)
{
    const bool has_subcommand = strncmp(row->name, "ft.cursor", strlen("ft.cursor")) == 0;
    return request->arguments[least(has_subcommand ? 2 : 1, request->count - 1)];
}
