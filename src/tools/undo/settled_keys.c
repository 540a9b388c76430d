#include "tools/undo/settled_keys.h"

#include "base/glob.h"
#include "base/memory.h"
#include "search/state/definitions/catalog.h"

#include <ctype.h>
#include <stdlib.h>

/* The whole text is a pattern, too, since a key may have a comma. */
struct settled_keys settled_keys_parse(struct slice text)
{
    struct settled_keys settled = {.patterns = memory_new(text.size + 2, sizeof(struct glob *))};
    settled.patterns[settled.count++] = glob_new(text);
    for (size_t begin = 0, end = 0; end <= text.size; end++) {
        if (end + 1 < text.size && text.data[end] == '\\') {
            end++;
        } else if (end == text.size || text.data[end] == ',') {
            settled.patterns[settled.count++] = glob_new(slice_of(text.data + begin, end - begin));
            begin = end + 1;
        }
    }
    return settled;
}

void settled_keys_done(struct settled_keys *settled)
{
    for (size_t i = 0; i < settled->count; i++) {
        glob_free(settled->patterns[i]);
    }
    free(settled->patterns);
    *settled = (struct settled_keys){0};
}

static struct slice name_of(struct key_name key)
{
    return key.database == INDEXES_DATABASE ? catalog_name_of(key.name) : key.name;
}

bool settled_keys_have(const struct settled_keys *settled, struct key_name key)
{
    for (size_t i = 0; i < settled->count; i++) {
        if (glob_fits(settled->patterns[i], name_of(key))) {
            return true;
        }
    }
    return false;
}

/* A byte that cannot be typed becomes "?". */
void settled_keys_put_pattern(struct key_name key, struct buf *list)
{
    const struct slice name = name_of(key);
    if (list->size > 0) {
        buf_put_u8(list, ',');
    }
    for (size_t i = 0; i < name.size; i++) {
        const uint8_t byte = name.data[i];
        if (isprint(byte) && strchr("*?[\\,", byte) != NULL) {
            buf_put_u8(list, '\\');
        }
        buf_put_u8(list, isprint(byte) ? byte : '?');
    }
}
