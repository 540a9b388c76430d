/*
 * The feature level of each message, format and command. A cluster uses a feature only when all its
 * servers know that level; cluster/level.h explains how it rises. A released level never changes,
 * so a new feature gets LEVEL_NEWEST.
 *
 * The levels up to LEVEL_FLOOR only describe old log entries and files, and what a native client
 * leaves out, which translates its requests for level 0.
 */
#ifndef BASE_FEATURE_LEVEL_H
#define BASE_FEATURE_LEVEL_H

enum feature_level {
    LEVEL_FIRST = 2, /* the first release */

    LEVEL_LARGE_STRINGS = 7, /* Strings may be stored in blocks: string_value.h. */
    LEVEL_SETTINGS = 7,      /* Servers know settings of the cluster, and evictions. */
    LEVEL_ETCD = 7,          /* Servers know etcd's keyspace. */

    LEVEL_LARGE_ELEMENTS = 8, /* Elements may be stored in blocks: string_value.h. */
    LEVEL_MIGRATION = 8,      /* Servers follow sources: store/records/follow.h. */
    LEVEL_BUDGETS = 8,        /* Entries have a memory budget. */

    LEVEL_LONG_KEYS = 9,     /* Keys may be empty, or longer than SHORT_KEY_SIZE_MAX. */
    LEVEL_LARGE_MEMBERS = 9, /* Servers know OPTION_LARGE_MEMBERS. */
    LEVEL_BATCH_REPLIES = 9, /* A batch in a session may have OPTION_RETURN. */
    LEVEL_WORK = 9,          /* An entry's budget has a work limit and a reply mode. */

    LEVEL_HELD = 10,            /* An entry's budget may have `limits_held`. */
    LEVEL_CLOCK_VERSION = 10,   /* An archive has format 2, with the clock of sessions. */
    LEVEL_SEARCH_SETTINGS = 10, /* Servers know the settings of search. */

    LEVEL_CAPACITY = 11, /* An entry's budget has the capacity. */
    LEVEL_ROLES = 11,    /* The membership says which members are witnesses. */
    LEVEL_REDIS_8 = 11,  /* Servers know redis-compatibility, and the later settings. */
    LEVEL_ORIGINS = 11,  /* The log names users and scripts: store/encoding/origin.h. */
    LEVEL_SHARDS = 11,   /* A cluster may be a shard: src/shards. */

    LEVEL_SESSION_IDS = 12,      /* The log has the ids of sessions: store/encoding/command.h. */
    LEVEL_DAILY_ENTRY = 12,      /* The log has an entry for each day: cluster/cluster_clock.h. */
    LEVEL_DISPUTES = 12,         /* A follower never discards its state without being outvoted. */
    LEVEL_PROTECTED_MODE = 12,   /* Older servers serve the whole network without a password. */
    LEVEL_FOUNDING = 12,         /* An empty server may ask its peers without replacing a member. */
    LEVEL_PRODUCER_IDS = 12,     /* Streams store the ids of XADD IDMP, and KV.LOAD accepts them. */
    LEVEL_SCRIPT_READS = 12,     /* The log says which written keys were read: origin.h. */
    LEVEL_TOMBSTONES = 12,       /* A guard can detect deletes: store/values/tombstones.h. */
    LEVEL_LOGGED_REPLIES = 12,   /* A follower reads a script's large reply from the log. */
    LEVEL_REPORTED_READS = 12,   /* A script's reply may list its reads: script_reads.h. */
    LEVEL_EXACT_JSON = 12,       /* Invalid patterns and rounded integers are errors in JSON. */
    LEVEL_EXACT_FILTERS = 12,    /* An index's FILTER does not round integers. */
    LEVEL_SYNONYM_TREES = 12,    /* Long synonym lists are trees: synonym_tree.h. */
    LEVEL_IDLE_INDEX = 12,       /* Consumer groups index entries by their delivery time. */
    LEVEL_IDLE_TIME = 12,        /* OBJECT IDLETIME fails without an eviction policy. */
    LEVEL_BIT_RANGES = 12,       /* BITCOUNT and BITPOS check the range of a missing key. */
    LEVEL_NEWEST_SETTINGS = 12,  /* Servers know direct-port-offset, and the events o and c. */
    LEVEL_CONTACTS = 12,         /* Members tell each other how clients reach them: contact.h. */
    LEVEL_SHARED_PATCHES = 12,   /* Shards copy only changes: store/slots/shared_items.h. */
    LEVEL_TUNNELS = 12,          /* Any server serves any key: shards/proxy/README.md. */
    LEVEL_MACHINES = 12,         /* The cluster describes its machines: description.h. */
    LEVEL_ROOM = 12,             /* Members tell each other about indexes and shares of machines. */
    LEVEL_PINS = 12,             /* Prefix rules keep keys in shard 0: pins.h. */
    LEVEL_SHARED_FUNCTIONS = 12, /* Shards share their functions: store/slots/shared_items.h. */
    LEVEL_SEARCH_STUBS = 12,     /* Shards omit the contents of hits that a page does not need. */

    LEVEL_FLOOR = 11, /* that of the last release. No server serves below it: cluster/level.h. */
    LEVEL_NEWEST = 12,
};

#endif
