#include "scripts/state/script_header.h"

#include "scripts/state/functions.h"

/* Returns the part up to the next separator, and removes both. */
static struct slice cut(struct slice *text, uint8_t separator)
{
    const uint8_t *end = text->size == 0 ? NULL : memchr(text->data, separator, text->size);
    const size_t size = end == NULL ? text->size : (size_t)(end - text->data);
    const struct slice part = slice_of(text->data, size);
    const size_t used = end == NULL ? size : size + 1;
    *text = slice_of(text->data + used, text->size - used);
    return part;
}

static bool fail(const struct resp_writer *writer, const char *what, struct slice part)
{
    if (writer != NULL) {
        resp_error(writer, "ERR %s: %.*s", what, SLICE_ARGS(part));
    }
    return false;
}

static bool read_flags(struct slice list, const struct resp_writer *writer,
                       struct script_header *header)
{
    bool is_more = list.size > 0;
    while (is_more) {
        const size_t before = list.size;
        const struct slice name = cut(&list, ',');
        is_more = name.size < before; /* There was a comma. */
        size_t i = 0;
        while (function_flag_name(i) != NULL &&
               !slice_equal(name, slice_of_string(function_flag_name(i)))) {
            i++;
        }
        if (function_flag_name(i) == NULL) {
            return fail(writer, "Unexpected flag in script shebang", name);
        }
        header->flags |= 1U << i;
    }
    return true;
}

bool script_header_read(struct slice text, const struct resp_writer *writer,
                        struct script_header *ret_header)
{
    static const char option[] = "flags=";
    *ret_header = (struct script_header){0};
    if (!slice_has_prefix(text, slice_of_string("#!"))) {
        return true;
    }
    if (memchr(text.data, '\n', text.size) == NULL) {
        if (writer != NULL) {
            resp_error(writer, "ERR Invalid script shebang");
        }
        return false;
    }
    struct slice line = cut(&text, '\n');
    ret_header->size = line.size;
    const struct slice engine = cut(&line, ' ');
    if (!slice_equal(engine, slice_of_string("#!lua"))) {
        return fail(writer, "Unexpected engine in script shebang", engine);
    }
    while (line.size > 0) {
        struct slice part = cut(&line, ' ');
        if (part.size == 0) {
            continue;
        }
        if (!slice_has_prefix(part, slice_of_string(option))) {
            return fail(writer, "Unknown lua shebang option", part);
        }
        const size_t skipped = sizeof option - 1;
        if (!read_flags(slice_of(part.data + skipped, part.size - skipped), writer, ret_header)) {
            return false;
        }
    }
    return true;
}
