/*
 * The body of the console's write route: a JSON array of Redis commands, each an array of
 * percent-encoded words. Pure.
 *
 *     [["SET", "greeting", "hello%20world"], ["TTL", "greeting"]]
 */
#include "console/command_route.h"

#include "redis/state/resp/resp_client.h"

static const char malformed[] = "the body must be a JSON array of commands, each an array of "
                                "percent-encoded words, such as [[\"GET\", \"my%20key\"]]";

static void skip_spaces(struct slice *rest)
{
    while (rest->size > 0 && byte_is_one_of(rest->data[0], " \t\r\n")) {
        *rest = slice_after(*rest, 1);
    }
}

/* Takes the next token if it is this character. */
static bool take(struct slice *rest, char token)
{
    skip_spaces(rest);
    if (rest->size == 0 || rest->data[0] != (uint8_t)token) {
        return false;
    }
    *rest = slice_after(*rest, 1);
    return true;
}

/* Percent-encoded text needs no backslashes, so a string ends at the next quote. */
static bool take_string(struct slice *rest, struct slice *ret_text)
{
    if (!take(rest, '"') || rest->size == 0 || memchr(rest->data, '"', rest->size) == NULL) {
        return false;
    }
    *ret_text = text_split(rest, '"');
    return ret_text->size == 0 || memchr(ret_text->data, '\\', ret_text->size) == NULL;
}

/* Returns the number of words in the command that `rest` begins with, or 0 if it is malformed. */
static size_t count_words(struct slice rest)
{
    struct slice text;
    size_t count = 0;
    for (char before = '['; take(&rest, before); before = ',') {
        if (!take_string(&rest, &text)) {
            return 0;
        }
        count++;
    }
    return take(&rest, ']') ? count : 0;
}

static const char *take_command(struct slice *rest, struct buf *word, struct buf *out)
{
    const size_t count = count_words(*rest);
    if (count == 0) {
        return malformed;
    }
    request_begin(out, count);
    for (size_t i = 0; i < count; i++) {
        struct slice text = {0};
        CHECK(take(rest, i == 0 ? '[' : ',') && take_string(rest, &text));
        buf_clear(word);
        http_put_unescaped(text, '+', word);
        if (i == 0 && slice_is_one_of(buf_slice(word), "auth hello reset quit")) {
            return "AUTH, HELLO, RESET and QUIT are not available in the console, because each "
                   "request has its own connection";
        }
        request_add(out, buf_slice(word));
    }
    CHECK(take(rest, ']'));
    return NULL;
}

const char *command_list_decode(struct slice body, struct buf *out)
{
    struct buf word = {0};
    const char *refusal = take(&body, '[') ? take_command(&body, &word, out) : malformed;
    while (refusal == NULL && take(&body, ',')) {
        refusal = take_command(&body, &word, out);
    }
    buf_done(&word);
    if (refusal != NULL) {
        return refusal;
    }
    const bool is_closed = take(&body, ']');
    skip_spaces(&body);
    return is_closed && body.size == 0 ? NULL : malformed;
}
