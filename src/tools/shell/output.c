#include "tools/shell/output.h"

#include "base/escape.h"
#include "tools/common/advice.h"

#include "base/assert.h"
#include "base/base64.h"
#include "base/utf8.h"

#include <ctype.h>
#include <stdio.h>

void output_done(struct output *output)
{
    buf_done(&output->scratch);
}

enum exit_status output_exit_status(int status)
{
    switch (status) {
    case 0:
        return EXIT_DONE;
    case KV_ERR_NOT_FOUND:
    case KV_ERR_CONDITION:
    case KV_ERR_REFUSED:
    case KV_ERR_NOT_INTEGER:
    case KV_ERR_OVERFLOW:
    case KV_ERR_WRONG_TYPE:
        return EXIT_NOT;
    case KV_ERR_INVALID:
    case KV_ERR_KEY_EMPTY:
    case KV_ERR_KEY_TOO_LARGE:
    case KV_ERR_VALUE_TOO_LARGE:
    case KV_ERR_WRONG_SHARD:
        return EXIT_USAGE;
    default:
        return EXIT_NO_ANSWER;
    }
}

/* Whether to print the client library's own message, which says what went wrong on the way to a
 * reply. */
static bool has_detail(int status)
{
    return output_exit_status(status) == EXIT_NO_ANSWER || status == KV_ERR_INVALID ||
           status == KV_ERR_REFUSED || status == KV_ERR_WRONG_TYPE || status == KV_ERR_WRONG_SHARD;
}

/* ---- text ---- */

void output_write(FILE *out, struct slice bytes)
{
    /* An empty slice may point to NULL, which fwrite does not allow. */
    if (bytes.size > 0) {
        (void)fwrite(bytes.data, 1, bytes.size, out);
    }
}

void output_bytes(struct output *output, struct slice bytes)
{
    struct slice shown = bytes;
    if (!output->raw && !output->exact) {
        buf_clear(&output->scratch);
        escape_text(bytes, &output->scratch);
        shown = buf_slice(&output->scratch);
        output->has_escaped = output->has_escaped || !slice_equal(shown, bytes);
    }
    output_write(output->out, shown);
}

/* Errors name the line of the file with the commands. */
static void print_line_number(const struct output *output)
{
    if (output->line != 0) {
        (void)fprintf(output->complaints, "line %zu: ", output->line);
    }
}

/* Whether the detail states the cause by itself, so that the status's sentence would repeat it or,
 * as with FULL for both memory and disk, blur it. */
static bool states_cause(int status, const char *detail)
{
    switch (status) {
    case KV_ERR_IO:
    case KV_ERR_INVALID:
    case KV_ERR_TIMEOUT:
    case KV_ERR_CONNECTION:
    case KV_ERR_FULL:
    case KV_ERR_FORBIDDEN:
    case KV_ERR_WRONG_SHARD:
        return true;
    default:
        return strstr(detail, kvapp_err_sentence(status)) != NULL;
    }
}

static void print_error(struct output *output, struct slice key, int status, const char *detail)
{
    if (status == KV_ERR_STOPPED) { /* In this program, only Ctrl-C stops a client. */
        (void)fputs("Interrupted: the request had no effect\n", output->complaints);
        return;
    }
    const char *hint = advice_for(status, detail, output->program == NULL);
    if (status == KV_ERR_OUTCOME_UNKNOWN && key.size == 0) {
        hint = NULL; /* The command has no key that the user could read. */
    }
    if (status == KV_ERR_REFUSED && key.size > 0) {
        hint = NULL; /* The advice is about members, but here an older server does not know the
                        command. */
    }
    const bool is_known = has_detail(status) && detail[0] != '\0';
    const bool is_alone = is_known && states_cause(status, detail);
    const bool detailed = is_known && !is_alone;
    print_line_number(output);
    (void)fprintf(output->complaints, "Error: %s%s%s%s%s%s\n",
                  is_alone ? detail : kvapp_err_sentence(status), detailed ? " (" : "",
                  detailed ? detail : "", detailed ? ")" : "", hint == NULL ? "" : "; ",
                  hint == NULL ? "" : hint);
}

/* Names the commands that find out whether a write with an unknown outcome was applied. */
static void print_outcome_commands(struct output *output, const struct kvapp_reply *reply)
{
    if (reply->session == 0) {
        return;
    }
    const char *program = output_program(output);
    (void)fprintf(output->complaints,
                  "%s'%soutcome %llu %llu' shows whether it was applied, and '%scancel %llu %llu' "
                  "also makes sure that it is not applied later\n",
                  output->program == NULL ? "Before this client's next write, " : "", program,
                  (unsigned long long)reply->session, (unsigned long long)reply->sequence, program,
                  (unsigned long long)reply->session, (unsigned long long)reply->sequence);
}

/* ---- JSON ---- */

void output_json(struct output *output, json_t *object)
{
    CHECK(object != NULL);
    CHECK(json_dumpf(object, output->out, JSON_COMPACT | JSON_REAL_PRECISION(9)) == 0 ||
          ferror(output->out));
    (void)fputc('\n', output->out);
    json_decref(object);
}

static json_t *json_of(struct slice text)
{
    return json_stringn(text.size == 0 ? "" : (const char *)text.data, text.size);
}

json_t *output_json_text(const char *text)
{
    json_t *string = json_string(text);
    if (string == NULL) {
        struct buf escaped = {0};
        escape_text(slice_of_string(text), &escaped);
        string = json_of(buf_slice(&escaped));
        buf_done(&escaped);
    }
    return string;
}

json_t *output_json_number(bool is_known, uint64_t number)
{
    return is_known ? json_integer((json_int_t)number) : json_null();
}

json_t *output_json_hash(uint64_t hash)
{
    return json_sprintf("%016llx", (unsigned long long)hash);
}

void output_set_bytes(struct output *output, json_t *object, const char *name, struct slice bytes)
{
    if (utf8_is_valid(bytes)) {
        output_set(object, name, json_of(bytes));
        return;
    }
    char long_name[32];
    (void)snprintf(long_name, sizeof long_name, "%s_base64", name);
    buf_clear(&output->scratch);
    base64_encode(bytes, &output->scratch);
    output_set(object, long_name, json_of(buf_slice(&output->scratch)));
}

void output_set(json_t *object, const char *name, json_t *value)
{
    CHECK(json_object_set_new(object, name, value) == 0);
}

void output_set_number(json_t *object, const char *name, uint64_t number)
{
    output_set(object, name, json_integer((json_int_t)number));
}

void output_add(json_t *array, json_t *value)
{
    CHECK(json_array_append_new(array, value) == 0);
}

static json_t *new_object(bool ok)
{
    json_t *object = json_object();
    output_set(object, "ok", json_boolean(ok));
    return object;
}

static void set_line(const struct output *output, json_t *object)
{
    if (output->line != 0) {
        output_set_number(object, "line", output->line);
    }
}

/* Sets "error" and "message". */
static void set_error(json_t *object, const char *name, const char *message)
{
    char lower[32];
    size_t size = 0;
    for (; name[size] != '\0' && size + 1 < sizeof lower; size++) {
        lower[size] = (char)tolower((unsigned char)name[size]);
    }
    lower[size] = '\0';
    output_set(object, "error", json_string(lower));
    output_set(object, "message", output_json_text(message));
}

/* Sets "detail" if the client library's message is worth showing. */
static void set_detail(json_t *object, int status, const char *detail)
{
    if (has_detail(status) && detail[0] != '\0') {
        output_set(object, "detail", output_json_text(detail));
    }
}

/* ---- replies ---- */

void output_ok(struct output *output, struct slice key, const struct kvapp_reply *reply)
{
    if (!output->json) {
        (void)fputs("OK\n", output->out);
        return;
    }
    json_t *object = new_object(true);
    output_set_bytes(output, object, "key", key);
    output_set_number(object, "revision", reply->revision);
    output_json(output, object);
}

/* ---- the age of stale reads ---- */

static bool is_stale(const struct kvapp_reply *reply)
{
    return reply->age_ms != 0 || reply->applied_index != 0;
}

void output_age(struct output *output, const struct kvapp_reply *reply)
{
    if (output->json || !is_stale(reply)) {
        return;
    }
    (void)fflush(output->out);
    if (reply->age_ms == UINT64_MAX) {
        (void)fprintf(output->complaints, "(of unknown age, at index %llu)\n",
                      (unsigned long long)reply->applied_index);
    } else {
        (void)fprintf(output->complaints, "(at most %llu ms old, at index %llu)\n",
                      (unsigned long long)reply->age_ms, (unsigned long long)reply->applied_index);
    }
}

void output_set_age(json_t *object, const struct kvapp_reply *reply)
{
    if (is_stale(reply)) {
        output_set(object, "age_ms",
                   output_json_number(reply->age_ms != UINT64_MAX, reply->age_ms));
        output_set_number(object, "applied_index", reply->applied_index);
    }
}

/* ---- values ---- */

void output_value(struct output *output, struct slice key, const struct kvapp_reply *reply)
{
    struct slice value = slice_of(reply->data, reply->size);
    if (!output->json) {
        output_bytes(output, value);
        if (!output->exact) {
            (void)fputc('\n', output->out);
        }
        return;
    }
    json_t *object = new_object(true);
    output_set_bytes(output, object, "key", key);
    output_set_bytes(output, object, "value", value);
    output_set_number(object, "revision", reply->revision);
    output_set_age(object, reply);
    output_json(output, object);
}

void output_number(struct output *output, struct slice key, const struct kvapp_reply *reply)
{
    int64_t number = (int64_t)reply->count;
    if (!output->json) {
        (void)fprintf(output->out, "%lld\n", (long long)number);
        return;
    }
    json_t *object = new_object(true);
    output_set_bytes(output, object, "key", key);
    output_set(object, "number", json_integer(number));
    output_set_number(object, "revision", reply->revision);
    output_json(output, object);
}

void output_size(struct output *output, struct slice key, const struct kvapp_reply *reply)
{
    if (!output->json) {
        (void)fprintf(output->out, "OK, %llu %s\n", (unsigned long long)reply->count,
                      reply->count == 1 ? "byte" : "bytes");
        return;
    }
    json_t *object = new_object(true);
    output_set_bytes(output, object, "key", key);
    output_set_number(object, "size", reply->count);
    output_set_number(object, "revision", reply->revision);
    output_json(output, object);
}

void output_ttl(struct output *output, struct slice key, const struct kvapp_reply *reply,
                const struct kvapp_stat *stat)
{
    bool stays = stat->ttl_ms == UINT64_MAX;
    if (!output->json && stays) {
        (void)fputs("never\n", output->out);
        return;
    }
    if (!output->json) {
        (void)fprintf(output->out, "%llu\n", (unsigned long long)stat->ttl_ms);
        return;
    }
    json_t *object = new_object(true);
    output_set_bytes(output, object, "key", key);
    output_set(object, "ttl_ms", output_json_number(!stays, stat->ttl_ms));
    output_set_number(object, "revision", stat->revision);
    output_set_number(object, "created", stat->created);
    output_set_number(object, "version", stat->version);
    output_set_number(object, "size", stat->size);
    output_set_age(object, reply);
    output_json(output, object);
}

void output_deleted(struct output *output, uint64_t count)
{
    if (!output->json) {
        (void)fprintf(output->out, "OK, %llu %s deleted\n", (unsigned long long)count,
                      count == 1 ? "key" : "keys");
        return;
    }
    json_t *object = new_object(true);
    output_set_number(object, "deleted", count);
    output_json(output, object);
}

void output_backup(struct output *output, const char *file, uint64_t size, uint64_t index)
{
    if (!output->json) {
        (void)fprintf(output->out, "OK, %llu bytes, all up to revision %llu\n",
                      (unsigned long long)size, (unsigned long long)index);
        return;
    }
    json_t *object = new_object(true);
    output_set_bytes(output, object, "file", slice_of_string(file));
    output_set_number(object, "bytes", size);
    output_set_number(object, "revision", index);
    output_json(output, object);
}

static void print_failure(struct output *output, struct slice key, const struct kvapp_reply *reply,
                          const char *detail)
{
    if (reply->status == KV_ERR_NOT_FOUND) {
        (void)fputs("Key not found\n", output->complaints);
    } else if (reply->status == KV_ERR_CONDITION && reply->revision == 0) {
        (void)fputs("Condition not met: the key does not exist\n", output->complaints);
    } else if (reply->status == KV_ERR_CONDITION) {
        (void)fprintf(output->complaints, "Condition not met: the key is at revision %llu\n",
                      (unsigned long long)reply->revision);
    } else {
        print_error(output, key, reply->status, detail);
        print_outcome_commands(output, reply);
    }
    if (reply->count > 0) {
        (void)fprintf(output->complaints, "%llu %s deleted before the error\n",
                      (unsigned long long)reply->count,
                      reply->count == 1 ? "key was" : "keys were");
    }
}

void output_failure(struct output *output, struct slice key, const struct kvapp_reply *reply,
                    const char *detail)
{
    CHECK(reply->status != 0);
    output->has_missed = reply->status == KV_ERR_NOT_FOUND || reply->status == KV_ERR_CONDITION;
    if (!output->json) {
        print_failure(output, key, reply, detail);
        return;
    }
    json_t *object = new_object(false);
    set_error(object, kvapp_err_name(reply->status),
              reply->status == KV_ERR_NOT_FOUND ? "Key not found"
                                                : kvapp_err_sentence(reply->status));
    set_detail(object, reply->status, detail);
    set_line(output, object);
    if (key.size > 0) {
        output_set_bytes(output, object, "key", key);
    }
    if (reply->status == KV_ERR_CONDITION) {
        output_set_number(object, "revision", reply->revision);
    }
    if (reply->count > 0) {
        output_set_number(object, "deleted", reply->count);
    }
    if (reply->session != 0) {
        output_set_number(object, "session", reply->session);
        output_set_number(object, "sequence", reply->sequence);
    }
    output_set_age(object, reply);
    output_json(output, object);
}

enum exit_status output_error(struct output *output, int status, const char *detail)
{
    output_failure(output, slice_of(NULL, 0), &(struct kvapp_reply){.status = status}, detail);
    return output_exit_status(status);
}

/* ---- other errors ---- */

__attribute__((format(printf, 4, 0))) static void
print_message(struct output *output, const char *name, const char *prefix, const char *format,
              va_list arguments)
{
    struct buf text = {0};
    buf_vprint(&text, format, arguments);
    buf_put_u8(&text, 0);
    const char *message = (const char *)text.data;
    if (output->json) {
        json_t *object = new_object(false);
        set_error(object, name, message);
        set_line(output, object);
        output_json(output, object);
    } else {
        print_line_number(output);
        (void)fprintf(output->complaints, "%s%s\n", prefix, message);
    }
    buf_done(&text);
}

enum exit_status output_usage(struct output *output, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    print_message(output, "usage", "", format, arguments);
    va_end(arguments);
    return EXIT_USAGE;
}

enum exit_status output_refusal(struct output *output, const char *name, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    print_message(output, name, "Error: ", format, arguments);
    va_end(arguments);
    return EXIT_NOT;
}

/* ---- lists ---- */

void output_list_begin(struct output_list *list, struct output *output, bool values)
{
    *list = (struct output_list){.output = output, .values = values};
    if (output->json) {
        (void)fprintf(output->out, "{\"%s\":[", values ? "items" : "keys");
    }
}

static void print_json_item(struct output_list *list, const struct kvapp_item *item)
{
    struct output *output = list->output;
    struct slice key = slice_of(item->key, item->key_size);
    json_t *element;
    if (!list->values && utf8_is_valid(key)) {
        element = json_of(key);
    } else {
        element = json_object();
        output_set_bytes(output, element, "key", key);
    }
    if (list->values) {
        output_set_bytes(output, element, "value", slice_of(item->value, item->value_size));
        output_set_number(element, "revision", item->revision);
    }
    if (list->count > 0) {
        (void)fputc(',', output->out);
    }
    CHECK(json_dumpf(element, output->out, JSON_COMPACT | JSON_ENCODE_ANY) == 0 ||
          ferror(output->out));
    json_decref(element);
}

void output_list_item(struct output_list *list, const struct kvapp_item *item)
{
    struct output *output = list->output;
    if (output->json) {
        print_json_item(list, item);
    } else {
        output_bytes(output, slice_of(item->key, item->key_size));
        if (list->values) {
            (void)fputc('\t', output->out);
            output_bytes(output, slice_of(item->value, item->value_size));
        }
        (void)fputc('\n', output->out);
    }
    list->count++;
}

void output_list_age(struct output_list *list, const struct kvapp_reply *page)
{
    if (page->age_ms >= list->oldest.age_ms) {
        list->oldest =
            (struct kvapp_reply){.age_ms = page->age_ms, .applied_index = page->applied_index};
    }
}

void output_list_end(struct output_list *list, int status, const char *detail)
{
    struct output *output = list->output;
    if (!output->json) {
        if (status != 0) {
            print_error(output, slice_of(NULL, 0), status, detail);
        } else if (list->count == 0 && !output->quiet) {
            (void)fputs("No keys found\n", output->complaints);
        }
        output_age(output, &list->oldest);
        return;
    }
    json_t *object = json_object();
    output_set_number(object, "count", list->count);
    output_set(object, "ok", json_boolean(status == 0));
    if (status != 0) {
        set_error(object, kvapp_err_name(status), kvapp_err_sentence(status));
        set_detail(object, status, detail);
    }
    output_set_age(object, &list->oldest);
    (void)fputs("],", output->out);
    CHECK(json_dumpf(object, output->out, JSON_COMPACT | JSON_EMBED) == 0 || ferror(output->out));
    (void)fputs("}\n", output->out);
    json_decref(object);
}
