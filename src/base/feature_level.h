/* The feature levels of messages and formats. node/level.h explains how a cluster's level rises. */
#ifndef NODE_INTERFACE_FEATURE_LEVEL_H
#define NODE_INTERFACE_FEATURE_LEVEL_H

#include "protocol/peer/peer.h"

enum feature_level {
    LEVEL_FIRST = PEER_PROTOCOL_MIN, /* the first release */
    LEVEL_SECTORS = 3,               /* log batches do not share a physical sector of the disk */
    LEVEL_MEMORY = 3,                /* members tell the leader what memory they have left */
    LEVEL_PUBSUB = 3,                /* messages about subscriptions, and published messages */
    LEVEL_FORWARDED = 5,     /* The log says which commands were forwarded: ENTRY_FORWARDED. */
    LEVEL_OFFERS = 6,        /* The leader offers elements to waiting clients: waits.h. */
    LEVEL_FULL_DISKS = 6,    /* A server whose disk is full forwards reads to the leader. */
    LEVEL_REPLICAS = 6,      /* The leader reports its followers' indexes: ask_for_replicas. */
    LEVEL_REPORTS = 6,       /* Servers exchange status reports for the web page. */
    LEVEL_ADMISSION = 6,     /* A server without data asks to be admitted in place of a lost one. */
    LEVEL_LARGE_ANSWERS = 7, /* The reply to a forwarded script may come in parts. */
    LEVEL_MESSAGES = 7,      /* The log has the messages of scripts: ENTRY_PUBLISHING. */
    LEVEL_RIGHTS = 7,        /* Servers tell the leader which users they know: user_changes.h. */
    LEVEL_STEPS = 7,         /* The leader reports its steps for a traced forwarded write. */
    LEVEL_ADMIN = 7,         /* The leader accepts admin requests that other servers forward. */
    LEVEL_SMALL_DISKS = 8,   /* A member reports that its disk limits a cache. */
    LEVEL_QUARANTINE = 8,    /* ENTRY_DECISION, and the reports of quarantine/quarantine.h */
    LEVEL_READ_TERMS = 9,    /* A request for the read index has the follower's term. */
    LEVEL_AHEAD = 10,        /* A script's reply precedes its effects: peers/replies_ahead.h. */
    LEVEL_RENEWALS = 10,     /* Keepalives of etcd's leases need not wait for the log. */
    LEVEL_PROTECTIONS = 10,  /* Servers compare their security options: peers/protections.c. */
    LEVEL_WITNESS = 10,      /* A member may be a witness: node/witness/witness.h. */
    LEVEL_COMPACTION = 11,   /* A member reports that it is compacting its memory. */
    LEVEL_AUTOMATIC_MAX = 7, /* Released versions let requests raise the level this far. */
    LEVEL_NEWEST = PEER_PROTOCOL_MAX,
};

#endif
