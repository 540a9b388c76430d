/*
 * The keys of one link among several. A link has the slots of its primary, and those of the shards
 * that were split from it, until these have links of their own. Such a link *branches* off:
 *
 *     where the stream announces the split    It begins at the start of the new shard's stream.
 *     before a full sync of the parent        Both need a full sync.
 *
 * All of the cluster's shards have the parent's writes before any gets the new link, and the parent
 * passes the announcement only when all have that link. So each key's writes stay in order.
 */
#include "tools/migrate/from_redis/follower.h"

#include <stdlib.h>

/* ---- slots ---- */

static bool has_slot(const struct follower *follower, unsigned slot)
{
    const struct source *source = follower->source;
    unsigned owner = source->layout.owners[slot];
    while (owner < source->count && source->shards[owner].awaits_link) {
        owner = source->directory->rows[owner].parent;
    }
    return owner == follower_number(follower) || source->count == 1;
}

void follower_compare_slots(struct follower *follower)
{
    const struct layout *layout = &follower->migration->layout;
    unsigned with_own = 0;
    unsigned with_others = 0;
    for (unsigned slot = 0; slot <= SLOT_OF_FIRST_SHARD; slot++) {
        *(has_slot(follower, slot) ? &with_own : &with_others) |= SHARD_BIT(layout->owners[slot]);
    }
    /* A key that only one side has pinned can be in any slot on the other side. */
    if (follower->source->count > 1 &&
        pin_rules_differ_in_placement(&layout->pins.rules, &follower->source->layout.pins.rules)) {
        with_own = with_others = migration_all_shards(follower->migration);
    }
    follower->swept = with_own & with_others;
    follower->base.applier.flushed = with_own & ~with_others;
}

bool follower_may_sweep(struct follower *follower)
{
    struct applier *applier = &follower->base.applier;
    uint64_t level = SPLITS_LEVEL;
    if (follower->swept != 0 && !follower->is_clear && applier_drain(applier)) {
        (void)target_read_level(applier->target, &level);
    }
    return level >= SPLITS_LEVEL ||
           applier_fail(applier,
                        "%s needs a full sync, and the cluster needs feature level %d to replace "
                        "the keys of one primary. Nothing was deleted. Run `kvapp client upgrade "
                        "finish` and then this command, or start again with --replace",
                        follower->base.name, SPLITS_LEVEL);
}

static bool sweep_lane(struct applier *applier, struct lane *lane, struct slice slots)
{
    struct buf cursor = {0};
    struct response reply = {0};
    bool is_sent;
    do {
        buf_set(&cursor, reply.text);
        is_sent = applier_poll(applier) && applier_drain(applier) &&
                  applier_call(applier, lane, "SWEEP",
                               (const struct slice[]){slots, buf_slice(&cursor)}, &reply);
    } while (is_sent && reply.type == '$' && reply.number >= 0);
    buf_done(&cursor);
    return is_sent;
}

bool follower_sweep(struct link_follower *base)
{
    struct follower *follower = CONTAINER_OF(base, struct follower, base);
    struct applier *applier = &base->applier;
    const unsigned swept = follower->is_clear ? 0 : follower->swept;
    uint8_t slots[FOLLOWED_SLOTS_SIZE] = {0};
    follower->is_clear = false;
    for (unsigned slot = 0; slot <= SLOT_OF_FIRST_SHARD; slot++) {
        slots[slot / 8] |= (uint8_t)(has_slot(follower, slot) << slot % 8);
    }
    struct buf keys = {0};
    bool is_swept = true;
    buf_append(&keys, slots, sizeof slots);
    pins_encode(&follower->source->layout.pins, &keys);
    for (struct lane *lane = applier->lanes; is_swept && lane < applier_lanes_end(applier);
         lane++) {
        is_swept = (swept & SHARD_BIT(lane->target->shard)) == 0 ||
                   sweep_lane(applier, lane, buf_slice(&keys));
    }
    buf_done(&keys);
    if (!is_swept || (swept & SHARD_BIT(0)) == 0 || base->is_secondary) {
        return is_swept;
    }
    for (unsigned database = 1; database < DATABASES; database++) {
        request_put(applier_add_in(applier, database), WORDS("FLUSHDB"));
    }
    return applier_submit(applier, POSITION_NOTHING_COPIED) && applier_drain(applier);
}

bool follower_loses_key(struct follower *follower, uint64_t database, struct slice key)
{
    if (!follower->source->is_kvapp || !follower->base.is_secondary || database != 0 ||
        !key_is_local(key)) {
        return false;
    }
    (void)losses_add(&follower->writer.losses, LOSS_KEY, key,
                     "it is a local key of shard %u, and only those of shard 0 are copied",
                     follower_number(follower));
    return true;
}

/* ---- splits of the source ---- */

static bool lacks_link(const struct follower *follower, unsigned shard)
{
    return shard >= follower->source->count || follower->source->shards[shard].awaits_link;
}

bool follower_finds_split(const struct follower *follower, struct slice text, unsigned *ret_child,
                          char ret_position[LINK_TEXT_SIZE])
{
    struct position start = {0};
    uint64_t child = 0;
    if (!follower->source->is_kvapp || !slice_is_word(text_split(&text, ' '), LINK_SPLIT_NAME) ||
        !number_parse_digits(text_split(&text, ' '), &child) || child >= SHARDS_MAX ||
        !position_set_id(&start, text)) {
        return false;
    }
    *ret_child = (unsigned)child;
    position_format(&start, ret_position);
    return lacks_link(follower, *ret_child);
}

static bool add_link(struct follower *follower, unsigned child, const char *position)
{
    struct applier *applier = &follower->base.applier;
    const struct link_name name = source_link_name(child);
    const struct slice words[] = {slice_of_string(name.text), slice_of_string(position)};
    bool is_added = applier_drain(applier);
    for (struct lane *lane = applier->lanes; is_added && lane < applier_lanes_end(applier);
         lane++) {
        is_added = applier_call(applier, lane, "BRANCH", words, &(struct response){0});
    }
    if (is_added) {
        migrate_say("%s: a split has moved slots to shard %u of the source", follower->base.name,
                    child);
    }
    return is_added;
}

bool follower_branch(struct follower *follower, unsigned child, const char *position)
{
    return add_link(follower, child, position) &&
           applier_end(&follower->base.applier, LINK_NEW_LAYOUT);
}

/* The parent gives up its position first. If it resumed, it would still write the moved keys. */
bool follower_branch_for_copy(struct follower *follower, const struct shard_directory *directory)
{
    struct applier *applier = &follower->base.applier;
    const char *position = position_parse(applier->committed).id[0] != '\0'
                               ? POSITION_WITHOUT_STREAM
                               : POSITION_NOTHING_COPIED;
    bool has_branched = false;
    for (unsigned child = 0; child < directory->count; child++) {
        const struct shard_row *row = &directory->rows[child];
        if (row->has_parent && row->parent == follower_number(follower) &&
            lacks_link(follower, child)) {
            applier->skipped = 0;
            if (!applier_submit(applier, position) || !add_link(follower, child, position)) {
                return false;
            }
            has_branched = true;
        }
    }
    return !has_branched || applier_end(applier, LINK_NEW_LAYOUT);
}

bool follower_check_server(struct follower *follower, struct channel *server, bool copies)
{
    struct shard_directory *directory = NULL;
    unsigned number = 0;
    bool is_right = source_ask_server(server, &number, &directory);
    if (is_right && number != follower_number(follower)) {
        is_right = channel_fail(server, "it belongs to shard %u", number);
    }
    is_right =
        is_right && (!copies || directory == NULL || follower_branch_for_copy(follower, directory));
    if (is_right && copies && directory != NULL && directory->count == follower->source->count &&
        layout_is_outdated(&follower->source->layout, directory)) { /* The sweep needs the pins. */
        is_right = applier_end(&follower->base.applier, LINK_NEW_LAYOUT);
    }
    free(directory);
    return is_right;
}
