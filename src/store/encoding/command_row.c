#include "store/encoding/command_row.h"

#include "base/assert.h"
#include "base/number.h"

bool command_row_fits_arity(const struct command_row *row, size_t count)
{
    return row->arity >= 0 ? count == (size_t)row->arity : count >= (size_t)-row->arity;
}

struct fixed_keys command_row_fixed_keys(const struct command_row *row)
{
    if (row->keys.first != 0 || row->syntax == NULL || strncmp(row->syntax, "key", 3) != 0) {
        return row->keys;
    }
    const char *behind = row->syntax + 3;
    const int place = strchr(row->name, '|') != NULL ? 2 : 1;
    if (*behind == '\0' || *behind == ' ') {
        return (struct fixed_keys){place, place, 1};
    }
    return strcmp(behind, "...") == 0 ? (struct fixed_keys){place, -1, 1} : row->keys;
}

/* Returns the places of the keys that are always at the same ones. */
static struct key_range fixed_range(const struct command_row *row, size_t count)
{
    const struct fixed_keys keys = command_row_fixed_keys(row);
    if (keys.first == 0) {
        return (struct key_range){0};
    }
    const size_t first = (size_t)keys.first;
    const size_t step = (size_t)keys.step;
    const int last = keys.last;
    const size_t end = last < 0 ? count - (size_t)-last + 1 : (size_t)last + 1;
    CHECK(end <= count);
    return (struct key_range){
        .first = first,
        .step = step,
        .count = end > first ? (end - first + step - 1) / step : 0,
    };
}

struct key_places command_row_keys(const struct command_row *row, size_t count,
                                   struct slice key_count, size_t word_at)
{
    struct key_places places = {.ranges = {fixed_range(row, count)}};
    const size_t step = row->counts_pairs ? 2 : 1;
    int64_t number = 0;
    /* The command itself rejects a wrong number. */
    if (row->key_count_at != 0 && number_parse(key_count, &number) && number > 0 &&
        (uint64_t)number <= (count - row->key_count_at - 1) / step) {
        places.ranges[1] = (struct key_range){
            .first = row->key_count_at + 1u, .step = step, .count = (size_t)number};
    }
    if (word_at != 0) {
        places.ranges[1] =
            (struct key_range){.first = word_at + 1, .step = 1, .count = (count - word_at - 1) / 2};
    }
    return places;
}

bool command_row_uses_keys(const struct command_row *row)
{
    if ((row->flags & (ROW_READS | ROW_WRITES)) == 0) {
        return false;
    }
    if (strcmp(row->group, "generic") != 0) {
        return strcmp(row->group, "server") != 0;
    }
    return strcmp(row->name, "touch") == 0 || strcmp(row->name, "dump") == 0 ||
           strncmp(row->name, "sort", 4) == 0;
}
