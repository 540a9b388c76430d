#include "sim/generated/requests.h"

#include "base/limits.h"
#include "redis/state/syntax.h"
#include "store/commands/call.h"

/* Beyond this size, a request gets no more repeated arguments. */
enum { REQUEST_SIZE_MAX = 3 * COMMAND_SIZE_MAX };

/* ---- rows ---- */

/* Most drawn rows are rejected, so command_rows_at would take half of the fuzzer's time. */
static size_t row_count(size_t file)
{
    return call_blocks[file] == NULL ? 0 : call_blocks[file]->count;
}

static const struct command_row *any_row(struct generator *generator)
{
    size_t count = 0;
    for (size_t i = 0; i < CALL_BLOCKS; i++) {
        count += row_count(i);
    }
    size_t index = generate_below(generator, count);
    size_t file = 0;
    for (; index >= row_count(file); file++) {
        index -= row_count(file);
    }
    return &call_blocks[file]->rows[index];
}

/* Returns how often a row is chosen, in eighths. Keys must grow faster than they are deleted. */
static size_t weight_of(const struct command_row *row)
{
    if (strncmp(row->name, "flush", 5) == 0 || strcmp(row->name, "swapdb") == 0) {
        return 1;
    }
    return (row->flags & ROW_DENYOOM) != 0 ? 8 : (row->flags & ROW_WRITES) != 0 ? 5 : 2;
}

const struct command_row *generate_row(struct generator *generator)
{
    const char *group = generate_one_in(generator, 4) ? NULL : generator->focus;
    const struct command_row *row;
    do {
        row = any_row(generator);
    } while ((group != NULL && strcmp(row->group, group) != 0) ||
             generate_below(generator, 8) >= weight_of(row));
    return row;
}

void generate_focus(struct generator *generator)
{
    generator->focus = any_row(generator)->group;
}

/* ---- requests ---- */

static size_t choose_repeats(struct generator *generator)
{
    static const size_t maxima[] = {1, 1, 1, 1, 1, 2, 2, 2, 3, 3, 4, 8, 8, 40, 40, 300};
    const size_t choice = generate_below(generator, sizeof maxima / sizeof maxima[0]);
    return 1 + generate_below(generator, maxima[choice]);
}

static void put_group(struct generator *generator, const char *group, struct buf *out);

/* Appends one occurrence of an argument, without its token. */
static void put_value(struct generator *generator, const struct syntax_argument *argument,
                      struct buf *out)
{
    if (argument->group != NULL) {
        put_group(generator, argument->group, out);
    } else if (argument->name.size > 0 &&
               !slice_equal(argument->type, slice_of_string("pure-token"))) {
        const size_t at = out->size;
        buf_put_u32(out, 0);
        generate_argument(generator, argument->name, syntax_type(argument), out);
        put_u32(out->data + at, (uint32_t)(out->size - at - sizeof(uint32_t)));
    }
}

static void put_argument(struct generator *generator, const struct syntax_argument *argument,
                         struct buf *out)
{
    if (argument->is_optional && generate_below(generator, 5) >= 2) {
        return;
    }
    const size_t count = argument->is_multiple ? generator->repeats : 1;
    for (size_t i = 0; i < count && (i == 0 || out->size < REQUEST_SIZE_MAX); i++) {
        if (argument->token.size > 0 && (i == 0 || argument->repeats_token)) {
            buf_put_sized(out, argument->token);
        }
        put_value(generator, argument, out);
    }
}

/* Appends all arguments of a block, or one of a choice. */
static void put_group(struct generator *generator, const char *group, struct buf *out)
{
    struct syntax_argument argument;
    size_t count = 0;
    for (const char *at = group; syntax_next(&at, &argument);) {
        count++;
    }
    const bool is_choice = syntax_is_choice(group);
    const size_t chosen = generate_below(generator, count);
    for (size_t i = 0; syntax_next(&group, &argument); i++) {
        if (!is_choice || i == chosen) {
            put_argument(generator, &argument, out);
        }
    }
}

/* Drops, repeats or replaces one of the arguments. */
static void put_spoiled(struct generator *generator, struct slice arguments, struct buf *out)
{
    struct reader reader = reader_of(arguments);
    const size_t place = generate_below(generator, reader_count_sized(reader));
    for (size_t i = 0; reader.left > 0; i++) {
        const struct slice argument = reader_sized(&reader);
        const size_t copies = i == place ? generate_below(generator, 3) : 1;
        if (i == place && copies == 1) {
            put_group(generator, "value | count | score:double | id | key", out);
            continue;
        }
        for (size_t copy = 0; copy < copies; copy++) {
            buf_put_sized(out, argument);
        }
    }
}

void generate_request(struct generator *generator, const struct command_row *row,
                      const char *syntax, struct buf *out)
{
    generator->row = row;
    generator->repeats =
        generator->is_tame ? 1 + generate_below(generator, 2) : choose_repeats(generator);
    generator->has_long_ids = false;
    generator->path = PATH_TO_ROOT;
    generator->uses_ranks = !generate_one_in(generator, 3);
    const size_t name_size = strcspn(row->name, "|");
    buf_put_sized(out, slice_of(row->name, name_size));
    if (row->name[name_size] == '|') {
        buf_put_sized(out, slice_of_string(row->name + name_size + 1));
    }
    struct buf arguments = {0};
    if (syntax != NULL) {
        put_group(generator, syntax, &arguments);
    }
    if (arguments.size > 0 && !generator->is_tame && generate_one_in(generator, 24)) {
        put_spoiled(generator, buf_slice(&arguments), out);
    } else {
        buf_append_slice(out, buf_slice(&arguments));
    }
    buf_done(&arguments);
}
