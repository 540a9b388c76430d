/*
 * A protection is a per-server option that controls access, or what is audited. A cluster is only
 * as secure as its weakest member, so all members should have the same values. The table in
 * protections.c is the only list of them. Users and passwords are replicated, and cannot differ.
 *
 *     options ─► protections_encode ─► every other member ─► differences.h ─► health, the log
 */
#ifndef CLUSTER_PROTECTIONS_PROTECTIONS_H
#define CLUSTER_PROTECTIONS_PROTECTIONS_H

#include "base/bytes.h"
#include "base/limits.h"

struct kvapp_node;

enum { PROTECTION_COUNT = 14, PROTECTION_CHOICES_MAX = 3 };

struct protection {
    const char *option;
    /* Appends this server's value. Appends nothing if the option has no effect here, like
     * tls-clients without TLS, so that one cause is reported once. Servers of different versions
     * compare these texts, so a released text must not change. */
    void (*describe)(const struct kvapp_node *node, struct buf *out);
    /* The values from the strictest to the weakest, if they have such an order. */
    const char *by_strictness[PROTECTION_CHOICES_MAX];
    const char *remedy;  /* NULL: set the option to the strictest value that a member has */
    bool covers_witness; /* Most options protect only keys, which a witness does not serve. */
    bool is_name_list; /* The values may differ, but no member may lack a name that others share. */
};

extern const struct protection protection_table[PROTECTION_COUNT];

/* The option must be in the table. */
const struct protection *protection_named(const char *option);

struct member_value {
    uint64_t id;
    const char *address; /* borrowed */
    struct slice value;  /* borrowed */
};

/* The members' values of one protection. */
struct member_values {
    size_t count;
    struct member_value at[MEMBERS_MAX];
};

/* Appends a frame with this server's values (wire/peer_frames/report.h). At run time, they
 * change only when `tls.version` does. */
void protections_encode(const struct kvapp_node *node, struct buf *out);

#endif
