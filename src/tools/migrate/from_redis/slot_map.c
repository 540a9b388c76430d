#include "tools/migrate/from_redis/slot_map.h"

#include "base/memory.h"

#include <stdlib.h>

/* `range` is an element of CLUSTER SLOTS. An empty host stands for that of the node itself. */
static void read_address(struct response range, const struct channel *node,
                         char ret_address[ADDRESS_SIZE_MAX])
{
    char own_host[ADDRESS_SIZE_MAX];
    const char *own_port;
    (void)response_next(&range);
    (void)response_next(&range);
    struct response primary = response_next(&range);
    struct slice host = response_next(&primary).text;
    address_host_and_port(node->address, own_host, &own_port);
    host = host.size > 0 ? host : slice_of_string(own_host);
    address_join(host, response_next(&primary).number, ret_address);
}

/* Returns the index of the primary with this address, and adds it if it is new. */
static size_t find_primary(struct slot_map *map, const struct slot_primary *primary)
{
    size_t i = 0;
    while (i < map->count && strcmp(map->primaries[i].address, primary->address) != 0) {
        i++;
    }
    if (i == map->count) {
        map->primaries[map->count++] = *primary;
    }
    return i;
}

/* Redis before 7.0 does not sort the ranges. Returns an array with each range at the index of its
 * first slot, or NULL if one is invalid. */
static struct response *sort_ranges(struct response ranges)
{
    struct response *sorted = memory_new(SLOTS, sizeof *sorted);
    while (ranges.text.size > 0) {
        const struct response range = response_next(&ranges);
        struct response bounds = range;
        const int64_t first = response_next(&bounds).number;
        const int64_t last = response_next(&bounds).number;
        if (range.type != '*' || first < 0 || last < first || last >= SLOTS) {
            free(sorted);
            return NULL;
        }
        sorted[first] = range;
    }
    return sorted;
}

struct slot_map *slot_map_read(struct channel *node)
{
    struct response ranges;
    if (!channel_demand(node, WORDS("CLUSTER", "SLOTS"), &ranges)) {
        return NULL;
    }
    const bool has_ranges = ranges.type == '*' && ranges.number > 0;
    struct response *sorted = has_ranges ? sort_ranges(ranges) : NULL;
    if (sorted == NULL) {
        (void)channel_fail(node, has_ranges ? "the reply to CLUSTER SLOTS is malformed"
                                            : "no slots are assigned");
        return NULL;
    }
    struct slot_map *map = memory_new(1, sizeof *map);
    map->primaries = memory_new((size_t)ranges.number, sizeof *map->primaries);
    size_t owner = NO_PRIMARY;
    for (unsigned slot = 0, end = 0; slot < SLOTS; slot++) {
        if (sorted[slot].type != 0) {
            struct slot_primary primary = {.first_slot = slot};
            read_address(sorted[slot], node, primary.address);
            owner = find_primary(map, &primary);
            (void)response_next(&sorted[slot]);
            end = (unsigned)response_next(&sorted[slot]).number + 1;
        }
        map->owners[slot] = (uint16_t)(slot < end ? owner : NO_PRIMARY);
    }
    free(sorted);
    return map;
}

void slot_map_free(struct slot_map *map)
{
    if (map != NULL) {
        free(map->primaries);
        free(map);
    }
}

unsigned slot_map_find_difference(const struct slot_map *map, const uint16_t *owners)
{
    unsigned slot = 0;
    while (slot < SLOTS && (map->owners[slot] == owners[slot] || map->owners[slot] == NO_PRIMARY)) {
        slot++;
    }
    return slot;
}

bool slot_map_has_new_gap(const struct slot_map *map, const uint16_t *owners)
{
    unsigned slot = 0;
    while (slot < SLOTS && (map->owners[slot] != NO_PRIMARY || owners[slot] == NO_PRIMARY)) {
        slot++;
    }
    return slot < SLOTS;
}

/* The node's own line of CLUSTER NODES ends with words like "[93->-ID]" and "[77-<-ID]". */
bool slot_map_check_at_rest(struct channel *primary)
{
    struct response nodes;
    if (!channel_demand(primary, WORDS("CLUSTER", "NODES"), &nodes)) {
        return false;
    }
    while (nodes.text.size > 0) {
        struct slice word = text_split(&nodes.text, ' ');
        if (slice_has_prefix(word, slice_of_string("["))) {
            (void)text_split(&word, '[');
            const struct slice slot = text_split(&word, '-');
            return channel_fail(primary,
                                "slot %.*s is moving; wait for the resharding to end, or finish "
                                "it with `redis-cli --cluster fix`",
                                SHOWN(slot));
        }
    }
    return true;
}
