/* The hash slots of a Redis request in a sharded cluster, for connections and for scripts. */
#ifndef REDIS_STATE_REQUEST_SLOTS_H
#define REDIS_STATE_REQUEST_SLOTS_H

#include "base/pins.h"
#include "redis/state/handlers.h"

/* Iterates over the slots of a request's keys or shard channels. Keys outside database 0 have none,
 * and neither have local keys. Pinned keys have SLOT_OF_FIRST_SHARD. */
struct request_slots {
    const struct slice *arguments;
    struct key_places places;
    const struct pins *pins;
    struct slice key; /* or channel, that has the last slot */
    size_t next;
    bool has_channels;
};

static inline void request_slots_begin(struct request_slots *slots, const struct command_row *row,
                                       const struct resp_request *request, uint8_t database,
                                       const struct pins *pins)
{
    const bool has_channels = (row->flags & ROW_PUBSUB) != 0;
    slots->arguments = request->arguments;
    slots->places =
        database == 0 || has_channels ? redis_key_places(row, request) : (struct key_places){0};
    slots->pins = pins;
    slots->next = 0;
    slots->has_channels = has_channels;
}

/* Returns false at the end. */
static inline bool request_slots_next(struct request_slots *slots, unsigned *ret_slot)
{
    while (slots->next < key_places_count(&slots->places)) {
        const struct slice key = slots->arguments[key_places_at(&slots->places, slots->next++)];
        if (slots->has_channels || !key_is_local(key)) {
            slots->key = key;
            *ret_slot = slots->has_channels ? key_slot(key) : pins_slot(slots->pins, key);
            return true;
        }
    }
    return false;
}

/* Checks a SELECT at the shard with this number. Returns false after it has appended an error. */
static inline bool request_may_select(unsigned shard, const struct resp_request *select,
                                      const struct resp_writer *writer)
{
    uint64_t database = 0;
    return shard == 0 || !redis_parse_number(select->arguments[1], &database) || database == 0 ||
           WITH_ERROR(false, writer,
                      "ERR SELECT is not allowed at shard %u: databases 1 to 15 are in shard 0",
                      shard);
}

#endif
