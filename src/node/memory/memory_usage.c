#include "node/memory/memory_usage.h"

#include "kv/kv.h"
#include "values/changes.h"

#include <inttypes.h>
#include <stdio.h>

static const struct {
    const char *subject;
    const char *remedy;
} advice[MEMORY_CONSUMERS] = {
    [MEMORY_KEYS] = {"keys take", "delete keys or add memory"},
    [MEMORY_ETCD_HISTORY] = {"etcd's history takes",
                             "run `etcdctl compact`, and lower --etcd-history"},
    [MEMORY_CHANGE_STREAM] = {"the change stream takes",
                              "XTRIM it, and lower changes-stream-length"},
    [MEMORY_CLIENTS] = {"clients take", "find them with CLIENT LIST on that node, or add memory"},
};

const char *memory_size_text(uint64_t bytes, char text[SIZE_TEXT])
{
    const uint64_t tenths = bytes / (1024 * 1024 / 10);
    if (tenths < 100) {
        (void)snprintf(text, SIZE_TEXT, "%" PRIu64 ".%" PRIu64 " MiB", tenths / 10, tenths % 10);
    } else {
        (void)snprintf(text, SIZE_TEXT, "%" PRIu64 " MiB", tenths / 10);
    }
    return text;
}

void memory_usage_measure(struct memory_usage *usage, const struct kv *kv)
{
    const struct map *map = kv_map(kv);
    if (map == NULL) {
        return;
    }
    const uint64_t state = kv_memory(kv);
    const uint64_t history = kv_history_bytes(map);
    const uint64_t stream = changes_size(map).memory;
    usage->bytes[MEMORY_KEYS] = state > history + stream ? state - history - stream : 0;
    usage->bytes[MEMORY_ETCD_HISTORY] = history;
    usage->bytes[MEMORY_CHANGE_STREAM] = stream;
}

enum memory_consumer memory_usage_largest(const struct memory_usage *usage)
{
    enum memory_consumer largest = MEMORY_KEYS;
    for (enum memory_consumer one = MEMORY_KEYS; one < MEMORY_CONSUMERS; one++) {
        largest = usage->bytes[one] > usage->bytes[largest] ? one : largest;
    }
    return largest;
}

void memory_usage_advise(const struct memory_usage *usage, char *text, size_t size)
{
    const enum memory_consumer largest = memory_usage_largest(usage);
    char bytes[SIZE_TEXT];
    (void)snprintf(text, size, "%s %s: %s", advice[largest].subject,
                   memory_size_text(usage->bytes[largest], bytes), advice[largest].remedy);
}
