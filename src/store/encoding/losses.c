#include "store/encoding/losses.h"

#include "base/escape.h"
#include "base/fixed_text.h"
#include "base/glob.h"
#include "base/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static const char *const kind_names[LOSS_KINDS] = {
    [LOSS_KEY] = "key",
    [LOSS_TYPE] = "type",
    [LOSS_DIGITS] = "digits",
    [LOSS_FIELD_TTL] = "field-ttl",
    [LOSS_PRODUCER_IDS] = "producer-ids",
    [LOSS_USER] = "user",
    [LOSS_INDEX] = "index",
    [LOSS_COVERAGE] = "coverage",
    [LOSS_LIBRARY] = "library",
};

/* ---- names ---- */

void loss_name(enum loss_kind kind, struct slice subject, char ret_name[LOSS_NAME_SIZE])
{
    size_t size = (size_t)snprintf(ret_name, LOSS_NAME_SIZE, "%s:", kind_names[kind]);
    for (size_t i = 0; i < subject.size; i++) {
        if (size + sizeof "%XX*" > LOSS_NAME_SIZE) {
            ret_name[size++] = '*';
            break;
        }
        const uint8_t byte = subject.data[i];
        if (byte <= ' ' || byte > '~' || strchr("%,*?[\\", byte) != NULL) {
            size += (size_t)snprintf(ret_name + size, LOSS_NAME_SIZE - size, "%%%02X", byte);
        } else {
            ret_name[size++] = (char)byte;
        }
    }
    ret_name[size] = '\0';
}

bool loss_kind_of(struct slice name, enum loss_kind *ret_kind)
{
    for (enum loss_kind kind = 0; kind < LOSS_KINDS; kind++) {
        const struct slice word = slice_of_string(kind_names[kind]);
        if (name.size > word.size && slice_has_prefix(name, word) && name.data[word.size] == ':') {
            *ret_kind = kind;
            return true;
        }
    }
    return false;
}

bool loss_put_subject(const struct loss *loss, struct buf *out)
{
    for (const char *at = strchr(loss->name, ':') + 1; *at != '\0'; at++) {
        if (*at == '%' && at[1] != '\0' && at[2] != '\0') {
            buf_put_u8(out, (uint8_t)strtoul((const char[]){at[1], at[2], '\0'}, NULL, 16));
            at += 2;
        } else {
            buf_put_u8(out, (uint8_t)*at);
        }
    }
    return strpbrk(loss->name, "*?[\\") == NULL;
}

const char *loss_kind_name(enum loss_kind kind)
{
    return kind_names[kind];
}

/* ---- acceptance ---- */

bool losses_next_pattern(const char **list, struct slice *ret_pattern)
{
    if (*list == NULL) {
        return false;
    }
    *list += strspn(*list, ", ");
    *ret_pattern = slice_of(*list, strcspn(*list, ", "));
    *list += ret_pattern->size;
    return ret_pattern->size > 0;
}

bool losses_check_accepted(const char *accepted, char *error, size_t error_size)
{
    struct slice pattern;
    enum loss_kind kind;
    while (losses_next_pattern(&accepted, &pattern)) {
        if (!loss_kind_of(pattern, &kind)) {
            struct buf kinds = {0};
            for (kind = 0; kind < LOSS_KINDS; kind++) {
                buf_print(&kinds, "%s%s", kind == 0 ? "" : ", ", kind_names[kind]);
            }
            (void)snprintf(error, error_size,
                           "--skip needs KIND:NAME, such as index:shop, but got \"%.*s\". The "
                           "kinds are %.*s",
                           (int)pattern.size, (const char *)pattern.data, (int)kinds.size,
                           (const char *)kinds.data);
            buf_done(&kinds);
            return false;
        }
    }
    return true;
}

/* A name that ends with "*" stands for many subjects, so the pattern must end with "*" too. A
 * stored loss may have the name of the pattern that accepts it. */
static bool find_pattern(const char *accepted, const char *name, struct slice *ret_pattern)
{
    const struct slice text = slice_of_string(name);
    const bool is_open = text.data[text.size - 1] == '*';
    while (losses_next_pattern(&accepted, ret_pattern)) {
        if (slice_equal(*ret_pattern, text) ||
            (loss_kind_of(*ret_pattern, &(enum loss_kind){0}) && glob_matches(*ret_pattern, text) &&
             (!is_open || ret_pattern->data[ret_pattern->size - 1] == '*'))) {
            return true;
        }
    }
    return false;
}

bool losses_accept(const char *accepted, const char *name)
{
    return find_pattern(accepted, name, &(struct slice){0});
}

/* ---- the list ---- */

static struct loss *find(const struct losses *losses, const struct loss *wanted)
{
    for (size_t i = 0; i < losses->count; i++) {
        if (strcmp(losses->at[i].name, wanted->name) == 0) {
            return &losses->at[i];
        }
    }
    return NULL;
}

static size_t count_named(const struct losses *losses, enum loss_kind kind)
{
    size_t count = 0;
    for (size_t i = 0; i < losses->count; i++) {
        count += losses->at[i].kind == kind && !losses->at[i].is_accepted;
    }
    return count;
}

bool losses_merge(struct losses *losses, const struct loss *loss)
{
    struct loss entry = *loss;
    struct slice pattern;
    entry.has_changed = true;
    entry.is_accepted = find_pattern(losses->accepted, entry.name, &pattern);
    if (entry.is_accepted) {
        text_copy_printable(entry.name, sizeof entry.name, pattern);
    } else if (find(losses, &entry) == NULL &&
               count_named(losses, entry.kind) >= LOSSES_NAMED_MAX) {
        (void)snprintf(entry.name, sizeof entry.name, "%s:*", kind_names[entry.kind]);
    }
    struct loss *known = find(losses, &entry);
    if (known != NULL) {
        known->count += entry.count;
        known->has_changed = true;
    } else {
        losses->at = memory_make_room(losses->at, losses->count, &losses->capacity, sizeof entry);
        losses->at[losses->count++] = entry;
    }
    return entry.is_accepted;
}

static __attribute__((format(printf, 3, 0))) bool add(struct losses *losses, struct loss *loss,
                                                      const char *format, va_list arguments)
{
    char reason[LOSS_REASON_SIZE];
    (void)vsnprintf(reason, sizeof reason, format, arguments);
    text_copy_printable(loss->reason, sizeof loss->reason, slice_of_string(reason));
    return losses_merge(losses, loss);
}

bool losses_add(struct losses *losses, enum loss_kind kind, struct slice subject,
                const char *format, ...)
{
    struct loss loss = {.kind = kind, .count = 1};
    va_list arguments;
    loss_name(kind, subject, loss.name);
    va_start(arguments, format);
    const bool is_accepted = add(losses, &loss, format, arguments);
    va_end(arguments);
    return is_accepted;
}

bool losses_add_unnamed(struct losses *losses, enum loss_kind kind, const char *format, ...)
{
    struct loss loss = {.kind = kind, .count = 1};
    va_list arguments;
    (void)snprintf(loss.name, sizeof loss.name, "%s:*", kind_names[kind]);
    va_start(arguments, format);
    const bool is_accepted = add(losses, &loss, format, arguments);
    va_end(arguments);
    return is_accepted;
}

size_t losses_count_unaccepted(const struct losses *losses)
{
    size_t count = 0;
    for (size_t i = 0; i < losses->count; i++) {
        count += !losses->at[i].is_accepted;
    }
    return count;
}

void losses_describe(const struct losses *losses, struct buf *out)
{
    struct buf names = {0};
    for (size_t i = 0; i < losses->count; i++) {
        const struct loss *loss = &losses->at[i];
        buf_print(out, "%s %s", loss->is_accepted ? "Skipped" : "Not copied whole:", loss->name);
        if (loss->count > 1) {
            buf_print(out, " (%" PRIu64 " times)", loss->count);
        }
        buf_print(out, ": %s\n", loss->reason);
        if (!loss->is_accepted) {
            buf_print(&names, "%s%s", names.size == 0 ? "" : ",", loss->name);
        }
    }
    if (names.size > 0) {
        buf_put_u8(&names, '\0');
        buf_print(out, "To accept %s, add --skip ",
                  losses_count_unaccepted(losses) == 1 ? "this loss" : "these losses");
        escape_shell_word((const char *)names.data, out);
        buf_print(out, "\n");
    }
    buf_done(&names);
}

void losses_done(struct losses *losses)
{
    free(losses->at);
    *losses = (struct losses){.accepted = losses->accepted};
}
