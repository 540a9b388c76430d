/*
 * The buffer that collects the effects of one entry. It encodes commands, selects databases, and
 * enforces the limit: once that is exceeded, nothing more is appended.
 */
#ifndef TYPES_EFFECTS_EMITTER_H
#define TYPES_EFFECTS_EMITTER_H

#include "store/values/string_value.h"

/* Everything that a rollback restores. */
struct emitter_state {
    size_t size;        /* of `bytes`; only in a mark */
    size_t fields_size; /* the same for `fields` */
    uint64_t count;     /* of commands, without SELECT */
    uint32_t needs;     /* what a replica needs for them: dump/needs.h */
    bool is_lost;
    bool has_selected;
    uint8_t first_selected;
    uint8_t selected;
    uint8_t origins[DATABASES]; /* the number that each database had when the entry began */
};

struct emitter {
    struct buf bytes;
    size_t start;      /* of the finished effects in `bytes` */
    struct buf fields; /* whose expiry must be sent: origin u8, key and field, both sized */
    struct buf trail;  /* effects_trail */
    size_t limit;
    struct emitter_state state;
    /* the command that is being written */
    const char *name; /* NULL: none */
    size_t command_at;
    size_t argument_count;
};

/* A key in its database. */
struct emitter_key {
    uint8_t database;
    struct slice name;
};

void emitter_done(struct emitter *out);

void emitter_begin_entry(struct emitter *out);

/* Adds MULTI and EXEC if needed, and the expiries that the noted fields have in the map. */
void emitter_end_entry(struct emitter *out, const struct map *map);

/* Both end the current command. */
struct emitter_state emitter_mark(struct emitter *out);
void emitter_rewind(struct emitter *out, const struct emitter_state *mark);

/* Whether `size` more bytes fit. If not, the effects are lost. */
bool emitter_fits(struct emitter *out, uint64_t size);

/* ---- commands ---- */

/* Each of these ends the current command and begins another. `name` must outlive the command. */
void emitter_command(struct emitter *out, const char *name); /* for no particular database */
void emitter_command_in(struct emitter *out, uint8_t database, const char *name);
void emitter_key_command(struct emitter *out, const char *name, struct emitter_key key);

/* As emitter_key_command, but continues the current command if it has this name and is still short.
 * Call emitter_end_command after the key's last element. */
void emitter_variadic(struct emitter *out, const char *name, struct emitter_key key);
void emitter_end_command(struct emitter *out);

/* ---- arguments ---- */

void emitter_bytes(struct emitter *out, struct slice bytes);
void emitter_word(struct emitter *out, const char *word);
void emitter_number(struct emitter *out, int64_t number);
void emitter_string(struct emitter *out, const struct string_value *string, size_t from,
                    size_t size);
void emitter_element(struct emitter *out, struct element_value value);

/* ---- expiries of fields ---- */

/* HPEXPIREAT rejects later times, which KV.LOAD can store. This one is in the year 4199. */
static const uint64_t FIELD_EXPIRY_SENT_MAX = (UINT64_C(1) << 46) - 1;

/* Sends the field's expiry at the end of the entry, if it has one then. */
void emitter_note_field(struct emitter *out, struct emitter_key key, struct slice field);

/* Makes the noted fields follow their databases through a swap. */
void emitter_note_swap(struct emitter *out, uint8_t first, uint8_t second);

#endif
