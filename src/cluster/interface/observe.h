/*
 * Notifications about applied entries. Every observer gets each entry once, in log order, unless a
 * snapshot replaces it. A feature adds its observers when the server starts.
 *
 *     the entry is applied ─► before_reply ─► its client gets the reply ─► after_reply
 */
#ifndef CLUSTER_INTERFACE_OBSERVE_H
#define CLUSTER_INTERFACE_OBSERVE_H

#include "store/encoding/command.h"

struct caller;
struct effects;
struct kvapp_node;

/* Its slices are borrowed for the call. */
struct applied_entry {
    uint64_t index;
    struct slice command; /* encoded; empty if the entry has none, or is void */
    const struct reply *reply;
    struct slice events;     /* for keyspace notifications: kv_last_events */
    struct slice messages;   /* what a script has published */
    struct slice written;    /* its keys, as from kv_journal_take: see observe_written_keys */
    struct effects *effects; /* commands for replicas, or NULL: see observe_effects */
    bool is_own;             /* This server has logged it, and still leads. */
    bool is_replayed;        /* This server had applied it before its restart. */
    /* Logged before this process heard from a leader, so before any client connected. */
    bool is_old;
    /* For after_reply: the request's caller, for comparison only; NULL: not known */
    const struct caller *writer;
};

typedef void observer_function(struct kvapp_node *node, const struct applied_entry *entry);

/* Either function may be NULL. */
struct observer {
    observer_function *before_reply;
    observer_function *after_reply;
};

enum { OBSERVERS_MAX = 16 };

/* Adds an observer after the others. */
void observe_entries(struct kvapp_node *node, const struct observer *observer);

/* Sets whether entries list the keys that they write. Loading a snapshot turns this off. */
void observe_written_keys(struct kvapp_node *node, bool are_listed);

/* Lets entries have up to `limit` bytes of effects (types/effects/effects.h). A limit of 0
 * turns them off, as does loading a snapshot. view_map must not be NULL. */
void observe_effects(struct kvapp_node *node, size_t limit);

#endif
