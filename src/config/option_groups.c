#include "config/option_groups.h"

#include "base/glob.h"

/* An option belongs to the first group that has a pattern for its name. */
static const struct {
    const char *title;
    const char *patterns;
} groups[] = {
    {"Common options", "config bind cluster join data-dir maxmemory maxmemory-policy "
                       "requirepass-file etcd-port help version"},
    {"Cluster and network",
     "node-id listen replace-lost priority hold-feature-level client-port-offset clients-max "
     "client-timeout command-time-limit reads network-threads io"},
    {"Security", "tls* requirepass audit* enable-debug-command"},
    {"Memory and cache", "memory-* maxmemory-* lfu-*"},
    {"Redis clients", "redis-* script-* repl* notify-* changes-* tracking-*"},
    {"etcd clients", "etcd-*"},
    {"Web page, monitoring and logs", "http-* log-* slowlog-* latency-* verbose probe watchdog"},
    {"Storage", "segment-* snapshot-* cache-size"},
    {"Timing", "*-mode *-delay heartbeat-* election-*"},
    {"Other options", "*"},
};

enum { GROUPS = sizeof groups / sizeof groups[0] };

const char *option_group_title(size_t group)
{
    return group < GROUPS ? groups[group].title : NULL;
}

size_t option_group_of(const struct option *option)
{
    for (size_t group = 0; group < GROUPS; group++) {
        for (const char *at = groups[group].patterns; *at != '\0'; at += strspn(at, " ")) {
            const struct slice pattern = slice_of(at, strcspn(at, " "));
            if (glob_matches(pattern, slice_of_string(option->name))) {
                return group;
            }
            at += pattern.size;
        }
    }
    return GROUPS - 1;
}
