#include "sim/redis/replies.h"

#include "kvapp/err.h"
#include "redis/connection.h"
#include "sim/clients/client_kinds.h"
#include "sim/cluster.h"
#include "sim/faults/faults.h"
#include <stdarg.h>

enum { LINE_MAX_SIZE = 4096 };

/* Returns the first line, without its line end. */
static int decode_line(struct slice bytes, struct slice *ret_line)
{
    for (size_t i = 0; i + 1 < bytes.size; i++) {
        if (bytes.data[i] == '\r') {
            *ret_line = slice_of(bytes.data, i);
            return bytes.data[i + 1] == '\n' ? 0 : KV_ERR_MALFORMED;
        }
    }
    return bytes.size > LINE_MAX_SIZE ? KV_ERR_MALFORMED : KV_ERR_INCOMPLETE;
}

static bool parse(struct slice text, int64_t *ret_number)
{
    bool negative = text.size > 0 && text.data[0] == '-';
    uint64_t number = 0;
    if (text.size == negative || text.size - negative > 19) {
        return false;
    }
    for (size_t i = negative; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9') {
            return false;
        }
        number = number * 10 + (uint64_t)(text.data[i] - '0');
    }
    *ret_number = (int64_t)(negative ? -number : number);
    return true;
}

static int decode_bulk(struct slice bytes, size_t from, struct redis_reply *value, size_t *ret_size)
{
    size_t size = (size_t)value->number;
    if (value->number == -1) {
        value->null = true;
        *ret_size = from;
        return 0;
    }
    if (value->number < 0 || size > INT32_MAX) { /* JSON text may be longer than any string. */
        return KV_ERR_MALFORMED;
    }
    if (bytes.size < from + size + 2) {
        return KV_ERR_INCOMPLETE;
    }
    value->text = slice_of(bytes.data + from, size);
    *ret_size = from + size + 2;
    return memcmp(bytes.data + from + size, "\r\n", 2) == 0 ? 0 : KV_ERR_MALFORMED;
}

int redis_reply_decode(struct slice bytes, struct redis_reply *ret_value, size_t *ret_size)
{
    struct slice line;
    int err = decode_line(bytes, &line);
    if (err != 0) {
        return err;
    }
    struct redis_reply value = {.kind = line.size == 0 ? '\0' : (char)line.data[0]};
    struct slice rest = slice_of(line.data + 1, line.size == 0 ? 0 : line.size - 1);
    size_t size = line.size + 2;
    switch (value.kind) {
    case '+':
    case '-':
        value.text = rest;
        break;
    case '_':
        value.null = true;
        break;
    case '%':
    case '>':
    case ':':
    case '*':
    case '$':
        err = parse(rest, &value.number) ? 0 : KV_ERR_MALFORMED;
        value.null = value.kind == '*' && value.number == -1;
        if (err == 0 && value.kind == '$') {
            err = decode_bulk(bytes, line.size + 2, &value, &size);
        }
        break;
    default:
        err = KV_ERR_MALFORMED;
        break;
    }
    if (err == 0) {
        *ret_value = value;
        *ret_size = size;
    }
    return err;
}

int redis_reply_next(struct slice bytes, struct redis_reply *ret_value, size_t *used)
{
    size_t size = 0;
    int err =
        redis_reply_decode(slice_of(bytes.data + *used, bytes.size - *used), ret_value, &size);
    *used += err == 0 ? size : 0;
    return err;
}

struct redis_reply redis_reply_take(struct slice bytes, size_t *used)
{
    struct redis_reply value;
    CHECK(redis_reply_next(bytes, &value, used) == 0);
    return value;
}

int redis_reply_next_whole(struct slice bytes, struct redis_reply *ret_value, size_t *offset)
{
    struct redis_reply first = {0};
    size_t used = *offset;
    for (int64_t left = 1; left > 0; left--) {
        struct redis_reply value;
        const bool is_first = used == *offset;
        const int err = redis_reply_next(bytes, &value, &used);
        if (err != 0) {
            return err;
        }
        first = is_first ? value : first;
        left += value.kind == '*' && !value.null ? value.number : 0;
        left += value.kind == '%' ? 2 * value.number : 0;
    }
    *ret_value = first;
    *offset = used;
    return 0;
}

size_t redis_replies_decode(struct slice bytes, struct redis_reply *ret_values, size_t count)
{
    size_t used = 0;
    for (size_t i = 0; i < count; i++) {
        const int err = redis_reply_next(bytes, &ret_values[i], &used);
        if (err == KV_ERR_INCOMPLETE) {
            return 0;
        }
        CHECK(err == 0);
    }
    return used;
}

bool redis_reply_starts_with(const struct redis_reply *value, const char *word)
{
    const size_t size = strlen(word);
    return slice_has_prefix(value->text, slice_of_string(word)) &&
           (value->text.size == size || value->text.data[size] == ' ');
}

void redis_put_words(struct buf *words, const char *format, ...)
{
    struct buf text = {0};
    va_list arguments;
    va_start(arguments, format);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized) */
    buf_vprint(&text, format, arguments);
    va_end(arguments);
    buf_put_u8(&text, '\0');
    struct slice word;
    for (const char *rest = (const char *)text.data; slice_next_word(&rest, &word);) {
        buf_put_sized(words, word);
    }
    buf_done(&text);
}

void redis_request_encode(struct slice words, struct buf *out)
{
    struct reader reader = reader_of(words);
    buf_print(out, "*%zu\r\n", reader_count_sized(reader));
    while (reader.left > 0) {
        const struct slice word = reader_sized(&reader);
        buf_print(out, "$%zu\r\n", word.size);
        buf_append_slice(out, word);
        buf_append(out, "\r\n", 2);
    }
}

/* ---- uploads, and clients without a model ---- */

/* What several kinds of Redis clients share. */

bool unmodelled_client_may_run(const struct simulation *simulation)
{
    return !memory_faults_are_drawn(simulation->memory) &&
           clients_with(simulation, CLIENTS_UNMODELLED | CLIENTS_NEED_MODEL) == NULL;
}

bool unmodelled_command(const struct command *command, uint8_t database)
{
    const struct command first = command_first(command);
    return first.database == database ||
           operation_has(first.operation, CHANGES_UPLOAD | RUNS_UPLOAD);
}

bool redis_use_parts(struct tcp_link *link, const struct redis_reply *id, size_t part_size)
{
    const struct server *server = link->server;
    if (id->kind != ':' || server == NULL || server->starts != link->server_start ||
        server->node == NULL) {
        return false;
    }
    struct redis_connection *redis = redis_find_client(server->node->front, (uint64_t)id->number);
    if (redis != NULL) {
        redis->part_size = part_size;
    }
    return redis != NULL;
}
