/*
 * The item has, for each claim, these u64:
 *
 *     destination │ program │ every_ms │ count │ span_ms │ expires_ms
 */
#include "store/records/backup_claims.h"

#include "base/amounts.h"
#include "base/codec.h"
#include "store/commands/arguments.h"
#include "store/records/backups.h"

enum {
    CLAIMS_MAX = 32,               /* One more replaces the claim that was renewed longest ago. */
    ONE_OFF_MS = 24 * 3600 * 1000, /* the interval that is assumed for a cron job */
    MARGIN_MS = 60 * 1000,
};

static struct slice item_key(void)
{
    return slice_of_string("claims");
}

static void claim_fields(struct codec *codec, struct backup_claim *claim, uint64_t *expires_ms)
{
    codec_u64(codec, &claim->destination);
    codec_u64(codec, &claim->program);
    codec_u64(codec, &claim->every_ms);
    codec_u64(codec, &claim->count);
    codec_u64(codec, &claim->span_ms);
    codec_u64(codec, expires_ms);
}

void backup_claims_execute(struct store *store, const struct backup_claim *claim)
{
    struct map *map = &store->map;
    struct item room;
    const struct item *item = map_find_stored(map, BACKUPS_DATABASE, item_key(), &room);
    struct codec old = codec_decoder(item == NULL ? slice_of(NULL, 0) : item->value);
    buf_clear(&store->value);
    struct codec out = codec_encoder(&store->value);
    struct backup_claim all = *claim;
    if (claim->count > 0) {
        const uint64_t every_ms = claim->every_ms == 0 ? ONE_OFF_MS : claim->every_ms;
        uint64_t expires_ms = map->time_ms + 2 * every_ms + MARGIN_MS;
        claim_fields(&out, &all, &expires_ms);
    }
    for (size_t count = 1; old.in.left > 0 && !old.in.failed && count < CLAIMS_MAX;) {
        struct backup_claim other = {0};
        uint64_t expires_ms = 0;
        claim_fields(&old, &other, &expires_ms);
        const bool is_shared = other.destination == claim->destination;
        if (expires_ms <= map->time_ms || (is_shared && other.program == claim->program)) {
            continue;
        }
        claim_fields(&out, &other, &expires_ms);
        count++;
        if (is_shared && (claim->every_ms != 0 || other.every_ms != 0)) {
            all.count = larger(all.count, other.count);
            all.span_ms = larger(all.span_ms, other.span_ms);
        }
    }
    backups_store_item(store, item_key());
    (void)reply_put_many(&store->page, VALUE_ARRAY, 2);
    reply_put_integer(&store->page, (int64_t)all.count);
    reply_put_integer(&store->page, (int64_t)all.span_ms);
}

void backup_claims_forget(struct map *map)
{
    backups_delete_item(map, item_key());
}
