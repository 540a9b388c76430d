#include "tools/history/cluster_log.h"

#include "client/log.h"
#include "store/kv/kv.h"

struct fetching {
    struct log_fetch fetch;
    struct history_visitor *visitor;
};

/* A fetch does not say which entries are void, so it ends if any are. */
static bool on_entries(struct log_fetch *fetch, struct slice entries, const struct log_cursor *last)
{
    struct history_visitor *visitor = CONTAINER_OF(fetch, struct fetching, fetch)->visitor;
    (void)last;
    bool continues = fetch->voided_index == 0;
    while (continues && entries.size > 0) {
        struct entry entry;
        size_t size;
        CHECK(entry_decode(entries, &entry, &size) == 0);
        continues = visitor->on_entry(visitor, &entry, false);
        entries = slice_of(entries.data + size, entries.size - size);
    }
    return continues;
}

static void read_entries(void *client, uint64_t cluster_id, const struct history_state *after,
                         struct history_visitor *visitor)
{
    struct fetching fetching = {
        .fetch = {.after = {cluster_id, kv_applied_index(after->kv), after->term, 0},
                  .on_entries = on_entries},
        .visitor = visitor,
    };
    (void)client_log_fetch(client, &fetching.fetch);
}

void cluster_log_attach(struct history *history, struct kvapp_client *client)
{
    history->substitute = (struct history_substitute){.read = read_entries, .context = client};
}
