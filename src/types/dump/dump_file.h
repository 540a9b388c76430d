/* Writes the keys, functions and indexes of a map as an RDB file, for exports and replicas. */
#ifndef TYPES_DUMP_DUMP_FILE_H
#define TYPES_DUMP_DUMP_FILE_H

#include "store/encoding/losses.h"
#include "store/values/map.h"
#include "types/dump/needs.h"

/* The caller sets the fields up to `takes_library`, and zeroes the others. */
struct dump_file {
    const struct map *map;
    uint32_t abilities; /* of the reader (needs.h), which gets nothing that it cannot load */
    unsigned version;   /* RDB_VERSION_USUAL, _FIELDS, _PRODUCERS or _VALKEY */
    uint64_t created_s; /* Unix time */
    bool omits_keys;
    bool omits_functions;
    bool omits_change_stream;
    bool omits_local_keys;
    bool keeps_expired; /* The file also gets keys and fields that are stored, but have expired. */
    bool is_brief;      /* dump_file_survey names only the first key with each unmet need. */
    bool has_more_maps; /* The caller will write another map into the file, with this struct. */
    /* Takes the next bytes of the file. Returns false to stop. */
    bool (*write)(struct dump_file *file, struct slice chunk);
    /* Returns whether there is memory to serialize a large collection of this weight, which is done
     * in one buffer. False stops the dump. If NULL, memory is assumed to suffice, also for
     * compressing strings. */
    bool (*admits)(struct dump_file *file, uint64_t weight);
    /* Returns whether the file gets this library. NULL: all */
    bool (*takes_library)(struct dump_file *file, struct slice name, struct slice code);

    uint64_t keys;
    uint64_t bytes;

    struct buf out; /* what is not written yet */
    uint64_t checksum;
};

/* Adds to `losses` whatever the file's reader would not get unchanged. Returns all needs of the
 * data, whether met or not. Ignores `version` and the callbacks. May pause. */
uint32_t dump_file_survey(const struct dump_file *file, struct losses *losses);

/* Returns false if a callback has stopped it. May pause (base/pause.h). */
bool dump_file_write(struct dump_file *file);

/* Adds the parts of the state for which an RDB file has no place: etcd's keys, and users. The users
 * `default` and `admin` are no loss, because every new cluster gets its own. */
void dump_file_add_losses(const struct map *map, struct losses *losses);

#endif
