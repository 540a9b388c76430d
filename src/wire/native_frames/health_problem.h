/* The problems that a server reports, by name, in admin responses, INFO and metrics. Shards
 * exchange their numbers, so add new ones at the end. */
#ifndef WIRE_NATIVE_FRAMES_HEALTH_PROBLEM_H
#define WIRE_NATIVE_FRAMES_HEALTH_PROBLEM_H

enum health_problem {
    HEALTH_STARTING,      /* The server is still loading its data. */
    HEALTH_STOPPING,      /* The server was told to stop, or has failed. */
    HEALTH_NO_MEMBER,     /* The server does not belong to the cluster yet, or not any more. */
    HEALTH_NO_LEADER,     /* No leader is known, or this server cannot ask it. */
    HEALTH_REPAIRING,     /* The server lost its log or started from a copy, and cannot vote yet. */
    HEALTH_DISK_FULL,     /* The log's next segment cannot be allocated. */
    HEALTH_MEMORY_FULL,   /* Puts are refused, since a member has too little memory. */
    HEALTH_MEMORY_LOW,    /* Puts will soon be refused. */
    HEALTH_MEMBER_AWAY,   /* leader: a member is not connected */
    HEALTH_MEMBER_BEHIND, /* leader: a member lacks entries that were committed seconds ago */
    HEALTH_AUDIT,         /* The audit log cannot be written. */
    HEALTH_LOG,           /* The server's message log cannot be written. */
    HEALTH_CERTIFICATE,   /* A server's certificate is rejected, or soon will be. */
    HEALTH_OPEN,          /* Other machines reach the server without TLS or a password. */
    HEALTH_NO_ADMIN,      /* leader: no user can manage users. Everything is still served. */
    HEALTH_OTHER_CLUSTER, /* Servers that are meant to be one cluster are not. */
    HEALTH_BACKUP,        /* leader: regular backups are overdue. Everything is still served. */
    HEALTH_HELD,          /* The server does not apply an entry that crashes servers. */
    HEALTH_QUARANTINE,    /* A request that has crashed a server is refused. */
    HEALTH_LINK_BROKEN,   /* leader: a write of a migration's source has failed here */
    HEALTH_LINK_SILENT,   /* leader: `kvapp migrate` has stopped, or cannot reach its source */
    HEALTH_ARCHIVE,     /* leader: the log archive is not keeping up. Everything is still served. */
    HEALTH_ARCHIVE_GAP, /* leader: the same, and the entries that it needs are gone here */
    HEALTH_ARCHIVE_DAMAGED, /* leader: an archiver has found missing or damaged files */
    HEALTH_PROTECTIONS,     /* The members' security options differ. */
    HEALTH_INDEX_MEMORY,    /* A search index does not fit, so its queries fail. */
    HEALTH_INDEX_BUILDING,  /* A search index has been incomplete for a while. */
    HEALTH_INDEX_KEYS,      /* Some keys cannot be indexed, so no query finds them. */
    HEALTH_INDEX_ROUNDED,   /* Only a server of version 0.8 reports it. */
    HEALTH_DIVERGED,        /* Two states differ, and no third one shows which is right. */
    HEALTH_WRITES_BLOCKED,  /* No quorum stores writes. On a follower also: the leader refuses them.
                             */
    HEALTH_EARLY_EVICTION,  /* leader: a disk, or one small member, makes a cache evict keys */
    HEALTH_TOO_SMALL, /* A learner, or a former witness, has too little memory for the data. */
    HEALTH_CLIENT_CERTIFICATE, /* A user's certificate expires soon. */
    HEALTH_PROTECTIONS_LOST,   /* A restored cluster has weaker protections than its backup. */
    HEALTH_ETCD_TAKEOVER,      /* leader: an application's user may manage etcd's users */
    HEALTH_CLOCK,              /* Cluster time and the clocks are far apart. */
    /* only in clusters with a witness */
    HEALTH_NO_REDUNDANCY,   /* leader: one more failure would cause an outage */
    HEALTH_ONE_DATA_VOTER,  /* leader: all other voters are witnesses */
    HEALTH_SLOW_FAILOVER,   /* leader: the data members that could take over are behind */
    HEALTH_WITNESS_LEADS,   /* Requests wait until a data member has caught up. */
    HEALTH_WITNESS_DAMAGED, /* witness: its newest snapshot or its log is damaged */
    HEALTH_WITNESS_DISK,    /* witness: the next snapshot does not fit on its disk */
    HEALTH_WITNESS_LEVEL,   /* Only a witness of version 0.8 reports it. */
    /* only in clusters with shards */
    HEALTH_SHARD_NOT_SERVING, /* This shard is not assembled, was replaced, or lacks the users. */
    HEALTH_SHARD_UNAVAILABLE, /* Another shard does not serve its keys. */
    HEALTH_SHARD_USERS,       /* A shard lacks a change of the users or settings. */
    HEALTH_SHARD_PROBLEM,     /* Another shard serves, but reports problems. */
    HEALTH_SPLIT_WAITS,       /* leader: a split cannot continue without the operator */
    /* in any cluster */
    HEALTH_REPLICA_REFUSED, /* A Redis replica cannot store the data, so it gets no writes. */
    HEALTH_LINK_PARTIAL,    /* leader: a migration's copy is incomplete, so reads are refused */
    HEALTH_LINK_LEASES,     /* leader: leases cannot expire, because the old etcd may renew them */
    HEALTH_LINK_LOSSES,     /* leader: a migration has losses that nobody has accepted */
    HEALTH_DIRECT_PORT,     /* This server cannot listen on its direct port. */
    HEALTH_PROBLEM_COUNT,
};

static inline bool health_problem_is_of_shards(enum health_problem problem)
{
    return problem >= HEALTH_SHARD_NOT_SERVING && problem <= HEALTH_SHARD_PROBLEM;
}

/* Returns a machine-readable name, such as "disk_full". */
const char *health_problem_name(enum health_problem problem);

#endif
