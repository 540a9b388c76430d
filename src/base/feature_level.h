/*
 * The feature level of each message, format and command. A cluster uses a feature only when all its
 * servers know that level; cluster/level.h explains how it rises. A released level never changes,
 * so a new feature gets LEVEL_NEWEST. Command rows may also name a level by its number.
 */
#ifndef BASE_FEATURE_LEVEL_H
#define BASE_FEATURE_LEVEL_H

enum feature_level {
    LEVEL_FIRST = 2, /* the first release */

    LEVEL_SECTORS = 3,   /* Log batches do not share a physical sector. */
    LEVEL_MEMORY = 3,    /* Members report their free memory to the leader. */
    LEVEL_PUBSUB = 3,    /* Servers exchange subscriptions and messages. */
    LEVEL_DATABASES = 3, /* Servers know more than one database. */

    LEVEL_COLLECTIONS = 4, /* Servers know hashes, lists, sets and sorted sets. */
    LEVEL_SERIES = 4,      /* Several entries can be applied as one: series.c. */

    LEVEL_FORWARDED = 5, /* The log says which commands were forwarded: ENTRY_FORWARDED. */
    LEVEL_USERS = 5,     /* Servers know users: users.c. */

    LEVEL_OFFERS = 6,      /* The leader offers elements to waiting clients: waits.h. */
    LEVEL_FULL_DISKS = 6,  /* A server whose disk is full forwards reads to the leader. */
    LEVEL_REPLICAS = 6,    /* The leader reports its followers' indexes, for WAIT. */
    LEVEL_REPORTS = 6,     /* Servers exchange status reports for the web page. */
    LEVEL_ADMISSION = 6,   /* A server without data may replace a lost one. */
    LEVEL_SHOWN_USERS = 6, /* Native clients can list users: KV.USERS. */
    LEVEL_FUNCTIONS = 6,   /* Servers know libraries of functions: functions.c. */

    LEVEL_LARGE_ANSWERS = 7, /* The reply to a forwarded script may come in parts. */
    LEVEL_MESSAGES = 7,      /* The log has the messages of scripts: ENTRY_PUBLISHING. */
    LEVEL_RIGHTS = 7,        /* Servers report their users: user_changes.h. */
    LEVEL_STEPS = 7,         /* The leader reports its steps for a traced forwarded write. */
    LEVEL_ADMIN = 7,         /* Servers forward admin requests to the leader. */
    LEVEL_LARGE_STRINGS = 7, /* Strings may be stored in blocks: string_value.h. */
    LEVEL_BACKUPS = 7,       /* Servers remember backups: backups.c. */
    LEVEL_SETTINGS = 7,      /* Servers know settings of the cluster, and evictions. */
    LEVEL_UPLOADS = 7,       /* Large writes are logged in parts: uploads.h. */
    LEVEL_ETCD = 7,          /* Servers know etcd's keyspace. */
    LEVEL_MIXED = 7,         /* A SCRIPT_PIPELINE may have commands and transactions. */

    LEVEL_SMALL_DISKS = 8,    /* A member reports that its disk limits a cache. */
    LEVEL_QUARANTINE = 8,     /* The log has decisions of the quarantine. */
    LEVEL_LARGE_ELEMENTS = 8, /* Elements may be stored in blocks: element_value.h. */
    LEVEL_MIGRATION = 8,      /* Servers follow sources: store/records/follow.h. */
    LEVEL_BUDGETS = 8,        /* Entries have a memory budget. */
    LEVEL_TOKEN_TIMES = 8,    /* etcd's tokens have the time of their issue. */
    LEVEL_HISTORY = 8,        /* Servers exchange their history for the web page. */
    LEVEL_MESSAGE_PARTS = 8,  /* A published message may be sent in parts. */
    LEVEL_CONFIGURED = 8,     /* Servers know KV.CONFIGURE and KV.SETTINGS. */
    LEVEL_ETCD_EXTENDED = 8,  /* Servers know the extended calls of etcd's keyspace. */

    LEVEL_READ_TERMS = 9,    /* A request for the read index has the follower's term. */
    LEVEL_LONG_KEYS = 9,     /* Keys may be empty, or longer than SHORT_KEY_SIZE_MAX. */
    LEVEL_LARGE_MEMBERS = 9, /* Servers know OPTION_LARGE_MEMBERS. */
    LEVEL_BATCH_REPLIES = 9, /* A batch in a session may have OPTION_RETURN. */
    LEVEL_WORK = 9,          /* An entry's budget has a work limit and a reply mode. */
    LEVEL_CLEARED = 9,       /* A report of the quarantine can clear a suspect. */
    LEVEL_ARCHIVES = 9,      /* Servers remember log archives. */
    LEVEL_SHARED_TEXTS = 9,  /* Leaders know SCRIPT_SHARES_TEXT. */

    LEVEL_RENEWALS = 10,        /* Keepalives of etcd's leases need not wait for the log. */
    LEVEL_PROTECTIONS = 10,     /* Servers compare their security options. */
    LEVEL_WITNESS = 10,         /* A member may be a witness: cluster/witness/witness.h. */
    LEVEL_HELD = 10,            /* An entry's budget may have `limits_held`. */
    LEVEL_CLOCK_VERSION = 10,   /* An archive has format 2, with the clock of sessions. */
    LEVEL_CLAIMS = 10,          /* The notes of backups also have KEEP and DAMAGE. */
    LEVEL_SEARCH_SETTINGS = 10, /* Servers know the settings of search. */
    LEVEL_INITIAL_ADMIN = 10,   /* Servers know KV.INITADMIN. */
    LEVEL_LOGGED_REMOVALS = 10, /* A script's removals are always logged. */
    LEVEL_SEARCH = 10,          /* Servers know search indexes. */
    LEVEL_MODULE_TYPES = 10,    /* Servers know JSON documents and Bloom filters. */

    LEVEL_COMPACTION = 11,  /* A member reports that it is compacting its memory. */
    LEVEL_CAPACITY = 11,    /* An entry's budget has the capacity. */
    LEVEL_OBSTACLES = 11,   /* The leader tells followers why it refuses writes. */
    LEVEL_DISK_LIMITS = 11, /* A cache's member reports its disk beside its memory. */
    LEVEL_CATCH_UP = 11,    /* A member that is too small asks for a snapshot: catch_up.h. */
    LEVEL_ROLES = 11,       /* The membership says which members are witnesses. */
    LEVEL_HYBRID = 11,      /* Servers know FT.HYBRID and FT.PROFILE. */
    LEVEL_REBUILDS = 11,    /* A member reports that it is rebuilding its search indexes. */
    LEVEL_TRUST = 11,       /* Servers know certificates and protections: store/records/trust.h. */
    LEVEL_SYNONYMS = 11,    /* Servers know the synonyms of search indexes. */
    LEVEL_CHINESE = 11,     /* FT.CREATE accepts LANGUAGE chinese. */
    LEVEL_SUGGESTIONS = 11, /* Servers know suggestion dictionaries: FT.SUGADD. */
    LEVEL_REDIS_8 = 11,     /* Servers know the setting redis-compatibility. */
    LEVEL_LAST_ARRAY = 11,  /* A legacy JSON path gets the result of Redis's last array. */
    LEVEL_EMPTY_JSON = 11,  /* Servers know the setting json-empty-documents. */
    LEVEL_ORIGINS = 11,     /* The log names users and scripts: store/encoding/origin.h. */
    LEVEL_SHARDS = 11,      /* A cluster may be a shard: src/shards. */

    LEVEL_SESSION_IDS = 12,    /* The log has the ids of sessions: store/encoding/session_id.h. */
    LEVEL_DAILY_ENTRY = 12,    /* The log has an entry for each day: cluster/cluster_clock.h. */
    LEVEL_DISPUTES = 12,       /* A follower never discards its state without being outvoted. */
    LEVEL_PROTECTED_MODE = 12, /* Older servers serve the whole network without a password. */
    LEVEL_FOUNDING = 12,       /* An empty server may ask its peers without replacing a member. */
    LEVEL_PRODUCER_IDS = 12,   /* Streams store the ids of XADD IDMP, and KV.LOAD accepts them. */
    LEVEL_SCRIPT_READS =
        12,                /* The log says which written keys were read: store/encoding/origin.h. */
    LEVEL_TOMBSTONES = 12, /* A guard can detect deletes: store/values/tombstones.h. */
    LEVEL_LOGGED_REPLIES = 12,   /* A follower reads a script's large reply from the log. */
    LEVEL_REPORTED_READS = 12,   /* A script's reply may list its reads: script_tracking.h. */
    LEVEL_EXACT_JSON = 12,       /* Invalid patterns and rounded integers are errors in JSON. */
    LEVEL_EXACT_FILTERS = 12,    /* An index's FILTER does not round integers. */
    LEVEL_SYNONYM_TREES = 12,    /* Long synonym lists are trees: synonym_tree.h. */
    LEVEL_IDLE_INDEX = 12,       /* Consumer groups index entries by their delivery time. */
    LEVEL_IDLE_TIME = 12,        /* OBJECT IDLETIME fails without an eviction policy. */
    LEVEL_BIT_RANGES = 12,       /* BITCOUNT and BITPOS check the range of a missing key. */
    LEVEL_OVERWRITE_EVENTS = 12, /* Servers know the event classes o and c. */

    LEVEL_FLOOR = 11, /* that of the last release. No server serves below it: cluster/level.h. */
    LEVEL_NEWEST = 12,
    LEVEL_AUTOMATIC_MAX = 7, /* Released versions let requests raise the level this far. */
};

#endif
