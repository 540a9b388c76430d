/*
 * The keys that the mistake has changed, in key order, each with a struct key_note. An open key
 * also has an *intended value*: the value that it would have without the mistake. If there is none,
 * the key would not exist.
 *
 * After a flush, the intended values are the old tree itself. Its keys all have the same note,
 * which is *implied*: it is stored only once it changes.
 */
#ifndef TOOLS_UNDO_AFFECTED_KEYS_H
#define TOOLS_UNDO_AFFECTED_KEYS_H

#include "store/kv/kv.h"
#include "store/values/savepoint.h"
#include "tools/undo/key_value.h"
#include "types/repair/repair.h"

enum key_state {
    KEY_OPEN,     /* It differs from its intended value. */
    KEY_CONFLICT, /* Also open, but a later write has depended on the mistake. */
    /* In the other states, the key is *settled*: it has its intended value. */
    KEY_RESTORED,
    KEY_REPLACED, /* or deleted, by a later write */
    KEY_EXPIRED,  /* The old value expired before a later write. */
};

/* The result of this process's last write to a key, according to the reply. */
enum send_result { SEND_NONE, SEND_ACCEPTED, SEND_RACED, SEND_EXPIRED, SEND_REFUSED };

/* Trailing zeros are not stored, so the fields that every note needs come first. */
struct key_note {
    uint8_t state;         /* enum key_state */
    uint8_t result;        /* enum send_result */
    uint8_t attempts;      /* writes of this process */
    bool had_value : 1;    /* The key existed before the mistake. */
    bool has_old : 1;      /* `old` has the intended value from before the later writes. */
    bool is_used : 1;      /* A later write has changed its elements. */
    bool is_permanent : 1; /* No later write ends its conflict. */
    bool is_counter : 1;   /* It was incremented while in conflict. */
    bool is_inexact : 1;   /* A client has computed a write, so the intended value is unknown. */
    bool was_read : 1;     /* Its conflict began with a write that followed a read. */
    bool is_revoked : 1;   /* The mistake has revoked its lease. */
    bool has_own : 1;      /* Undo has written it since it was last settled. */
    uint64_t first;        /* the first and the last entry of the mistake that changed the key */
    uint64_t last;
    /* The key's modify revision when it became KEY_RESTORED, unless key_note_was_sent. */
    uint64_t restored_revision;
    int64_t lease_ttl;    /* of an etcd key's lease */
    uint64_t guard_index; /* the last entry that has checked its revision */
    uint64_t conflict_index;
    const char *conflict; /* what happened in that entry; static */
    struct conflicts conflicts;
    struct list_hints list;
};

static inline bool key_note_is_open(const struct key_note *note)
{
    return note->state == KEY_OPEN || note->state == KEY_CONFLICT;
}

/* Whether this process has written the key, and the log shows a write of undo. */
static inline bool key_note_was_sent(const struct key_note *note)
{
    return note->has_own && note->attempts > 0;
}

struct affected_keys {
    struct store *intended;
    struct store *old;
    struct kv *owners[2];        /* of these two */
    struct elements notes;       /* database u8, name ─► struct key_note */
    struct elements list_values; /* types/repair/repair.h */
    uint64_t flushes[DATABASES]; /* the entry of each database's implied note; 0: none */
    uint64_t note_moves;         /* Counts the writes that invalidate places in `notes`, */
    uint64_t value_moves;        /* and in `intended`. */
    /* The last search. The next one is mostly for the same key, or for the following note. */
    struct {
        struct buf key;
        bool is_valid;
        bool is_found;
        struct elements_place place;
    } known;
    struct {
        bool is_set;
        struct elements notes;
        uint64_t flushes[DATABASES];
        struct savepoint intended;
        struct savepoint old;
    } saved;
};

void affected_keys_init(struct affected_keys *keys);
void affected_keys_done(struct affected_keys *keys); /* takes a zeroed struct */

bool affected_keys_are_empty(const struct affected_keys *keys);

bool affected_keys_get(struct affected_keys *keys, struct key_name key, struct key_note *ret_note);

/* Stores the note. Drops the stored values of a settled key. */
void affected_keys_put(struct affected_keys *keys, struct key_name key,
                       const struct key_note *note);

/* Opens all keys of a database in constant time, as deleted by the entry `index`. Removing an
 * intended value takes its key out again. Returns false, and does nothing, if a note is stored or
 * the database has affected keys. */
bool affected_keys_open_database(struct affected_keys *keys, const struct map *before,
                                 unsigned database, uint64_t index);

/* Call it after changing intended values. Frees the values that were replaced or removed. */
void affected_keys_collect(struct affected_keys *keys);

/* A savepoint for all notes and values. While one is set, affected_keys_save does nothing. */
void affected_keys_save(struct affected_keys *keys);
void affected_keys_release(struct affected_keys *keys);
void affected_keys_roll_back(struct affected_keys *keys);

/* An iterator over the keys, which may be modified between steps. A zeroed struct starts at the
 * first key. */
struct key_cursor {
    struct buf position;
    bool has_begun;
    uint64_t note_moves; /* when the places were valid */
    uint64_t value_moves;
    struct elements_place note_place;
    unsigned database; /* of `value_place`, which finds the keys with implied notes */
    struct elements_place value_place;
};

/* Makes a new cursor begin at this key. */
void key_cursor_seek(struct key_cursor *cursor, struct key_name key);

/* The name is valid until the next step. */
bool key_cursor_next(struct key_cursor *cursor, const struct affected_keys *keys,
                     struct key_name *ret_key, struct key_note *ret_note);
void key_cursor_done(struct key_cursor *cursor);

#endif
