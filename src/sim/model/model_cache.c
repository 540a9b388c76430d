/* The correct behaviour of KV.CONFIG and KV.EVICT, written from their descriptions. */
#include "sim/model/model_parts.h"

#include "store/commands/call.h"
#include "store/encoding/reply_value.h"

#include <inttypes.h>
#include <stdio.h>

static const uint8_t ok[] = {VALUE_OK};
static const uint8_t integers[2][9] = {{VALUE_INTEGER, 0}, {VALUE_INTEGER, 1}};

static bool may_go(const struct model_cache *cache, const struct version *version,
                   struct slice revision)
{
    char text[24];
    if (version == NULL || !version->present) {
        return false;
    }
    (void)snprintf(text, sizeof text, "%" PRIu64, version->index);
    return slice_equal(revision, slice_of_string(text)) &&
           (slice_has_prefix(cache->policy, slice_of_string("allkeys-")) ||
            (slice_has_prefix(cache->policy, slice_of_string("volatile-")) &&
             version->expires_ms != MODEL_NEVER));
}

bool model_cache_call(struct model_cache *cache, const struct model *model, uint64_t index,
                      const struct command *command, struct slice *ret_value,
                      struct slice *ret_evicted)
{
    const char *name = call_row(command->number)->name;
    const bool evicts = strcmp(name, "kv.evict") == 0;
    struct reader arguments = reader_of(command->arguments);
    const struct slice first = reader_sized(&arguments);
    const struct slice second = reader_sized(&arguments);
    *ret_evicted = slice_of(NULL, 0);
    if (evicts) {
        uint64_t until;
        const bool goes =
            may_go(cache, model_at(model, command->database, first, index, &until), second);
        *ret_evicted = goes ? first : *ret_evicted;
        *ret_value = slice_of(integers[goes], sizeof integers[goes]);
        return true;
    }
    if (strcmp(name, "kv.config") != 0) {
        return false;
    }
    cache->policy = slice_is_word(first, "maxmemory-policy") ? second : cache->policy;
    *ret_value = slice_of(ok, sizeof ok);
    return true;
}
