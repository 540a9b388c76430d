/*
 * Keyspace notifications: what happened to keys, in the order of the log, for clients that have
 * subscribed to it. Every server notes the same events when it applies an entry. Which classes of
 * events are noted is part of the state, so that CONFIG SET holds for the whole cluster.
 *
 * An operation or call sets the event names for its writes (event_begin). The map then notes an
 * event for each key that it writes or deletes. A record of JOURNAL_EVENTS has the database u8, and
 * the event and the key, both sized.
 */
#ifndef STORE_VALUES_EVENTS_H
#define STORE_VALUES_EVENTS_H

#include "store/tree/item.h"

struct map;

/* The bits of map->notify, in the order of their letters in notify-keyspace-events. */
enum event_class {
    EVENT_KEYSPACE = 1 << 0,      /* K: messages to __keyspace@0__:key */
    EVENT_KEYEVENT = 1 << 1,      /* E: messages to __keyevent@0__:event */
    EVENT_GENERIC = 1 << 2,       /* g */
    EVENT_STRING = 1 << 3,        /* $ */
    EVENT_LIST = 1 << 4,          /* l */
    EVENT_SET = 1 << 5,           /* s */
    EVENT_HASH = 1 << 6,          /* h */
    EVENT_SORTED_SET = 1 << 7,    /* z */
    EVENT_EXPIRED = 1 << 8,       /* x */
    EVENT_EVICTED = 1 << 9,       /* e */
    EVENT_STREAM = 1 << 10,       /* t */
    EVENT_NEW = 1 << 11,          /* n: a key is created */
    EVENT_MODULE = 1 << 12,       /* d: JSON */
    EVENT_OVERWRITTEN = 1 << 13,  /* o: a key's whole value is replaced */
    EVENT_TYPE_CHANGED = 1 << 14, /* c: the new value has another type */
};

/* The event names of the running command. */
struct event_names {
    const char *written;
    const char *deleted;
    enum event_class class; /* 0: that of the value's type */
    bool is_silent;         /* The events go only to the change stream. */
    bool is_replacing;      /* The key is deleted and then written, which counts as one write. */
};

/* Reads the letters of notify-keyspace-events. Returns false for an unknown letter. */
bool event_classes_parse(struct slice letters, uint32_t *ret_classes);

/* Writes the letters as Redis shows them. */
void event_classes_format(uint32_t classes, struct buf *out);

/* Sets the event names for subsequent writes and deletions. */
void event_begin(struct map *map, const char *written, const char *deleted, enum event_class class);

/* Changes the event name for subsequent writes. NULL acts like event_silence. */
void event_rename(struct map *map, const char *written);

/* Hides subsequent writes and deletions from subscribers, until a new event name is set. */
void event_silence(struct map *map);

/* Notes an event, if its class is enabled. */
void event_note(struct map *map, enum event_class class, const char *name, struct slice key);

/* Notes that a command replaces the whole value of a key. `before` is the type of the old item. */
void event_overwritten(struct map *map, struct slice key, unsigned before, unsigned type);

/* Notes the events of a write, for a command that deletes the key instead. */
void event_written(struct map *map, unsigned type, struct slice key, bool is_new);

#endif
