/*
 * A client library without a cluster. It has the same functions and works on a sorted array in
 * memory. Tests can inject faults. Clients that share an event loop share the array.
 */
#ifndef TEST_FAKE_CLIENT_H
#define TEST_FAKE_CLIENT_H

#include "kvapp/client.h"

enum fake_fault {
    FAKE_NO_FAULT,
    FAKE_FOREIGN_VALUE, /* reads return the value of another key */
    FAKE_STALE_VALUE,   /* reads return an older revision */
    FAKE_NOT_FOUND,     /* reads find nothing */
    FAKE_LOST_WRITE,    /* writes get an old revision */
};

/* Injects the fault into every `period`th reply of kvapp_submit, for all clients that are created
 * from now on. */
void fake_client_set_fault(enum fake_fault fault, uint64_t period);

/* Lets the next call fail with this status; 0: no more failures. */
void fake_client_fail(struct kvapp_client *client, int status, const char *detail);

/* Gives the next write an unknown outcome, with this session and sequence number. */
void fake_client_doubt(struct kvapp_client *client, uint64_t session, uint64_t sequence);

/* Sets the result of kvapp_status. */
void fake_client_set_members(struct kvapp_client *client, const struct kvapp_member *members,
                             size_t count);

/* Sets the result of kvapp_members, and of kvapp_change after it has applied its edits. With each
 * call of kvapp_members, every member stores `growth` more entries, up to the leader's last one. */
void fake_client_set_peers(struct kvapp_client *client, const struct kvapp_peers *peers,
                           uint64_t growth);

/* Lets the next kvapp_change that is not a dry run fail with this status. With KV_ERR_REFUSED, it
 * returns a plan. */
void fake_client_refuse(struct kvapp_client *client, int status, const char *detail);

/* Returns all changes as text. "k4 p4r3" has added node 4 as a permanent learner, then promoted it
 * and removed node 3. '?' precedes a dry run, and '!' a forced change. */
const char *fake_client_changes(const struct kvapp_client *client);

/* Returns how many pages were requested, and the largest limit. */
uint64_t fake_client_pages(const struct kvapp_client *client);
uint32_t fake_client_limit_max(const struct kvapp_client *client);

#endif
