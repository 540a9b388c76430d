#include "tools/shell/withdrawals.h"

#include "base/memory.h"
#include "config/program/clock.h"
#include "tools/setup/withdrawn_file.h"

#include <stdio.h>
#include <stdlib.h>

/* Appends the name and the rules of each user, sized. Returns the status of the request. */
static int read_users(struct cli *cli, struct buf *out)
{
    const struct kvapp_word words[] = {KVAPP_WORD("kv.users")};
    struct kvapp_reply reply = {0};
    struct kvapp_value value;
    size_t cursor = 0;
    const int status = kvapp_call(cli->client, words, 1, &reply);
    if (status == 0 && kvapp_reply_value(&reply, &cursor, &value)) { /* the map */
        while (kvapp_reply_value(&reply, &cursor, &value)) {
            buf_put_sized(out, slice_of(value.bytes, value.size));
        }
    }
    return status;
}

/* Returns an empty slice if the user does not exist. */
static struct slice rules_of(const struct buf *users, struct slice name)
{
    for (struct reader reader = reader_of(buf_slice(users)); reader.left > 0;) {
        const bool is_found = slice_equal(reader_sized(&reader), name);
        const struct slice rules = reader_sized(&reader);
        if (is_found) {
            return rules;
        }
    }
    return slice_of(NULL, 0);
}

/* ---- recording ---- */

static bool has_word(const struct cli_call *call, const char *word)
{
    for (size_t i = 0; i < call->count; i++) {
        if (slice_is_word(call->arguments[i], word)) {
            return true;
        }
    }
    return false;
}

/* A command that changes no user may match too, which only costs two reads. */
static bool may_change_users(const struct cli_call *call)
{
    const char *name = call->command->name;
    const bool is_administrative = strcmp(name, "acl") == 0 || strcmp(name, "config") == 0 ||
                                   slice_has_prefix(slice_of_string(name), slice_of_string("kv."));
    return strcmp(name, "user") == 0 ||
           (is_administrative && (has_word(call, "setuser") || has_word(call, "deluser") ||
                                  has_word(call, "requirepass") || has_word(call, "resetadmin")));
}

/* Returns whether the file must be saved. Most users are unchanged, and in the same order. */
static bool note_changes(struct withdrawn_file *file, const struct buf *before,
                         const struct buf *after)
{
    const uint64_t now_ms = clock_wall_ms();
    bool has_changed = false;
    struct reader next = reader_of(buf_slice(after));
    for (struct reader reader = reader_of(buf_slice(before)); reader.left > 0;) {
        const struct slice name = reader_sized(&reader);
        const struct slice rules = reader_sized(&reader);
        struct reader found = next;
        while (found.left > 0 && !slice_equal(reader_sized(&found), name)) {
            (void)reader_sized(&found);
        }
        const bool is_later = found.left > 0;
        const struct slice new_rules = is_later ? reader_sized(&found) : rules_of(after, name);
        next = is_later ? found : next;
        has_changed |= withdrawn_file_note(file, name, rules, new_rules, now_ms);
    }
    for (size_t i = 0; i < file->count; i++) { /* A deleted user may have been created again. */
        const struct slice name = buf_slice(&file->users[i].name);
        if (rules_of(before, name).size == 0) {
            has_changed |=
                withdrawn_file_note(file, name, slice_of(NULL, 0), rules_of(after, name), now_ms);
        }
    }
    return has_changed;
}

static enum exit_status fail_unrecorded(struct cli *cli, const char *cause)
{
    (void)fflush(cli->output.out);
    (void)fprintf(stderr,
                  "Error: the change is in effect, but is not recorded in " WITHDRAWN_FILE_NAME
                  ", so a restore would undo it: %s. Take a new backup, or repeat the change after "
                  "a restore.\n",
                  cause);
    return EXIT_FAILED;
}

static enum exit_status save_changes(struct cli *cli, const struct buf *before,
                                     const struct buf *after)
{
    struct withdrawn_file file;
    const bool is_saved = withdrawn_file_open(&file, cli_config_path(cli)) &&
                          (!note_changes(&file, before, after) || withdrawn_file_save(&file));
    const enum exit_status exit_status = is_saved ? EXIT_DONE : fail_unrecorded(cli, file.error);
    withdrawn_file_done(&file);
    return exit_status;
}

/* Derives the users after an ACL DELUSER from those before it. Returns false for other commands. */
static bool infer_deletion(const struct cli_call *call, const struct buf *before, struct buf *out)
{
    if (strcmp(call->command->name, "acl") != 0 || !slice_is_word(call->arguments[0], "deluser")) {
        return false;
    }
    for (struct reader reader = reader_of(buf_slice(before)); reader.left > 0;) {
        const struct slice name = reader_sized(&reader);
        const struct slice rules = reader_sized(&reader);
        bool is_deleted = false;
        for (size_t i = 1; i < call->count; i++) {
            is_deleted |= slice_equal(call->arguments[i], name);
        }
        if (!is_deleted) {
            buf_put_sized(out, name);
            buf_put_sized(out, rules);
        }
    }
    return true;
}

enum exit_status withdrawals_record(struct cli *cli, const struct cli_call *call,
                                    enum exit_status (*run)(struct cli *cli,
                                                            const struct cli_call *call))
{
    if (cli_config_path(cli) == NULL || !may_change_users(call)) {
        return run(cli, call);
    }
    struct buf before = {0};
    struct buf after = {0};
    int status = read_users(cli, &before);
    const enum exit_status exit_status = run(cli, call);
    if (status == 0) {
        status = read_users(cli, &after);
        /* A client that has deleted its own user cannot read the others any longer. */
        if (status != 0 && exit_status == EXIT_DONE && infer_deletion(call, &before, &after)) {
            status = 0;
        }
    }
    enum exit_status recorded = EXIT_DONE;
    if (status == 0) {
        recorded = save_changes(cli, &before, &after);
    } else if (exit_status == EXIT_DONE && !has_word(call, "add")) {
        recorded = fail_unrecorded(cli, "the users cannot be read");
    }
    buf_done(&before);
    buf_done(&after);
    return exit_status != EXIT_DONE ? exit_status : recorded;
}

/* ---- repeating ---- */

static enum exit_status reapply_user(struct cli *cli, const struct changed_user *user)
{
    const struct slice rules = buf_slice(&user->rules);
    struct kvapp_word *words = memory_new(5 + rules.size, sizeof *words);
    size_t count = 0;
    words[count++] = (struct kvapp_word)KVAPP_WORD("acl");
    words[count++] = (struct kvapp_word){rules.size == 0 ? "deluser" : "setuser", 7};
    words[count++] = (struct kvapp_word){user->name.data, user->name.size};
    if (rules.size > 0) {
        words[count++] = (struct kvapp_word)KVAPP_WORD("reset");
    }
    for (size_t begin = 0, at = 1; at <= rules.size; at++) {
        if (at == rules.size || rules.data[at] == ' ') {
            words[count++] = (struct kvapp_word){rules.data + begin, at - begin};
            begin = at + 1;
        }
    }
    struct kvapp_reply reply = {0};
    reply.status = kvapp_call(cli->client, words, count, &reply);
    free(words);
    if (reply.status != 0) {
        return cli_show_failure(cli, "server", slice_of(NULL, 0), &reply);
    }
    (void)fprintf(cli->remarks, "%s the user %.*s again.\n",
                  rules.size == 0 ? "Deleted" : "Changed", SLICE_ARGS(buf_slice(&user->name)));
    return EXIT_DONE;
}

enum exit_status withdrawals_reapply(struct cli *cli)
{
    struct withdrawn_file file;
    struct buf users = {0};
    enum exit_status exit_status = withdrawn_file_open(&file, cli_config_path(cli))
                                       ? EXIT_DONE
                                       : output_refusal(&cli->output, "file", "%s", file.error);
    const int status = exit_status != EXIT_DONE || file.count == 0 ? 0 : read_users(cli, &users);
    exit_status = status != 0 ? cli_show_error(cli, status) : exit_status;
    for (size_t i = 0; i < file.count && exit_status == EXIT_DONE; i++) {
        const struct slice rules = rules_of(&users, buf_slice(&file.users[i].name));
        if (rules.size > 0 && changed_user_outdates(&file.users[i], rules, 0)) {
            exit_status = reapply_user(cli, &file.users[i]);
        }
    }
    buf_done(&users);
    withdrawn_file_done(&file);
    return exit_status;
}
