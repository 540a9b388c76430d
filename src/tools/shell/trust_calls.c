#include "tools/shell/trust_calls.h"

#include "base/memory.h"
#include "store/records/trust.h"
#include "tools/cert/pem_keys.h"

#include <stdlib.h>

enum { KEYS_AT_ONCE = LIMIT(1000, 16) };

/* `arguments` are sized. */
static enum exit_status call(struct cli *cli, const char *name, struct slice arguments,
                             struct kvapp_reply *ret_reply)
{
    struct kvapp_word *words = memory_new(1 + arguments.size / sizeof(uint32_t), sizeof *words);
    size_t count = 0;
    words[count++] = (struct kvapp_word){name, strlen(name)};
    for (struct reader reader = reader_of(arguments); reader.left > 0;) {
        const struct slice word = reader_sized(&reader);
        words[count++] = (struct kvapp_word){word.data, word.size};
    }
    *ret_reply = (struct kvapp_reply){0};
    ret_reply->status = kvapp_call(cli->client, words, count, ret_reply);
    free(words);
    return ret_reply->status == 0 ? EXIT_DONE
                                  : cli_show_failure(cli, "server", slice_of(NULL, 0), ret_reply);
}

/* Frees the arguments. */
static enum exit_status change(struct cli *cli, struct buf *arguments)
{
    struct kvapp_reply reply;
    const enum exit_status exit_status = call(cli, "kv.trust", buf_slice(arguments), &reply);
    buf_done(arguments);
    return exit_status;
}

enum exit_status trust_calls_read(struct cli *cli, const char *user, struct buf *revoked,
                                  struct buf *user_keys)
{
    struct buf arguments = {0};
    struct kvapp_reply reply;
    buf_put_sized(&arguments, slice_of_string(user == NULL ? "" : user));
    const enum exit_status exit_status = call(cli, "kv.trusted", buf_slice(&arguments), &reply);
    buf_done(&arguments);
    if (exit_status == EXIT_DONE) {
        trust_calls_take_keys(&reply, user, revoked, user_keys);
    }
    return exit_status;
}

void trust_calls_take_keys(const struct kvapp_reply *reply, const char *user, struct buf *revoked,
                           struct buf *user_keys)
{
    struct buf *set = revoked;
    struct kvapp_value value;
    for (size_t cursor = 0; set != NULL && kvapp_reply_value(reply, &cursor, &value);) {
        const struct slice text = slice_of(value.bytes, value.size);
        struct key_hash key;
        if (set == revoked && slice_is_word(text, "certificates")) {
            set = user_keys;
        } else if (key_hash_parse(text, &key) &&
                   (user == NULL || !slice_equal(text, slice_of_string(user)))) {
            (void)key_set_add(set, key_hash_slice(&key));
        }
    }
}

enum exit_status trust_calls_revoke(struct cli *cli, struct slice keys)
{
    enum exit_status exit_status = EXIT_DONE;
    for (size_t at = 0; at < keys.size && exit_status == EXIT_DONE;) {
        struct buf arguments = {0};
        buf_put_sized(&arguments, slice_of_string("revoke"));
        for (size_t count = 0; count < KEYS_AT_ONCE && at < keys.size; count++) {
            const struct slice key = slice_of(keys.data + at, KEY_HASH_SIZE);
            buf_put_sized(&arguments, slice_of_string(key_hash_text(key).text));
            at += KEY_HASH_SIZE;
        }
        exit_status = change(cli, &arguments);
    }
    return exit_status;
}

enum exit_status trust_calls_disconnect(struct cli *cli, const char *user)
{
    struct buf arguments = {0};
    buf_put_sized(&arguments, slice_of_string("disconnect"));
    buf_put_sized(&arguments, slice_of_string(user));
    return change(cli, &arguments);
}

enum exit_status trust_calls_certify(struct cli *cli, const char *user, const char *path)
{
    struct buf text = {0};
    struct buf arguments = {0};
    struct io_tls_identity identity;
    const bool is_read =
        pem_read_file(path, &text) && pem_find_identity(buf_slice(&text), &identity);
    buf_done(&text);
    if (!is_read) {
        return output_refusal(&cli->output, "file", "the new certificate cannot be read");
    }
    trust_put_certify(user, key_hash_slice(&identity.key), identity.expires_ms, identity.renew_ms,
                      &arguments);
    buf_put_sized(&arguments, slice_of_string("issued"));
    return change(cli, &arguments);
}
