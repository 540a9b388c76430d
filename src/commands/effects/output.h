/*
 * The buffer that collects the effects of one entry. It encodes commands, selects databases, and
 * enforces the limit: once that is exceeded, all functions append nothing.
 */
#ifndef COMMANDS_EFFECTS_OUTPUT_H
#define COMMANDS_EFFECTS_OUTPUT_H

#include "values/element_value.h"

/* Everything that a rollback restores. */
struct output_state {
    size_t size;        /* of `bytes`; only in a mark */
    size_t fields_size; /* the same for `fields` */
    uint64_t count;     /* of commands, without SELECT */
    bool is_lost;
    bool has_selected;
    uint8_t first_selected;
    uint8_t selected;
    uint8_t origins[DATABASES]; /* the number that each database had when the entry began */
};

struct output {
    struct buf bytes;
    size_t start;      /* of the finished effects in `bytes` */
    struct buf fields; /* whose expiry must be sent: origin u8, key and field, both sized */
    size_t limit;
    struct output_state state;
    /* the command that is being written */
    const char *name; /* NULL: none */
    size_t command_at;
    size_t argument_count;
};

/* A key in its database. */
struct output_key {
    uint8_t database;
    struct slice name;
};

void output_done(struct output *out);

void output_begin_entry(struct output *out);

/* Adds MULTI and EXEC if needed, and the expiries that the noted fields have in the map. */
void output_end_entry(struct output *out, const struct map *map);

/* Both end the present command. */
struct output_state output_mark(struct output *out);
void output_rewind(struct output *out, const struct output_state *mark);

/* Whether `size` more bytes fit. If not, the effects are lost. */
bool output_fits(struct output *out, uint64_t size);

/* ---- commands ---- */

/* Each of these ends the present command and begins another. `name` must outlive the command. */
void output_command(struct output *out, const char *name); /* for no particular database */
void output_command_in(struct output *out, uint8_t database, const char *name);
void output_key_command(struct output *out, const char *name, struct output_key key);

/* As output_key_command, but continues the present command if it has this name and is still short.
 * Call output_end_command after the key's last element. */
void output_variadic(struct output *out, const char *name, struct output_key key);
void output_end_command(struct output *out);

/* ---- arguments ---- */

void output_bytes(struct output *out, struct slice bytes);
void output_word(struct output *out, const char *word);
void output_number(struct output *out, int64_t number);
void output_string(struct output *out, const struct string_value *string, size_t from, size_t size);
void output_element(struct output *out, struct element_value value);

/* ---- expiries of fields ---- */

/* HPEXPIREAT rejects later times, which KV.LOAD can store. This one is in the year 4199. */
static const uint64_t FIELD_EXPIRY_SENT_MAX = (UINT64_C(1) << 46) - 1;

/* Sends the field's expiry at the end of the entry, if it has one then. */
void output_note_field(struct output *out, struct output_key key, struct slice field);

/* Lets the noted fields move with their databases. */
void output_note_swap(struct output *out, uint8_t first, uint8_t second);

#endif
