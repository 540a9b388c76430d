/*
 * Parses the arguments of HEXPIRE and its relatives, which are
 *
 *     key [time] [option]... FIELDS count field...
 *
 * where an option may also follow the fields.
 */
#ifndef TYPES_HASH_FIELD_REQUEST_H
#define TYPES_HASH_FIELD_REQUEST_H

#include "store/commands/arguments.h"

enum field_option {
    /* conditions for a new expiry: the field has none, has one, has an earlier or a later one */
    IF_NONE = 1 << 0,
    IF_ANY = 1 << 1,
    IF_LATER = 1 << 2,
    IF_EARLIER = 1 << 3,
    /* all fields, or none of them, exist */
    IF_ABSENT = 1 << 4,
    IF_PRESENT = 1 << 5,
    /* what becomes of the expiries */
    UNTIL = 1 << 6,
    KEEP = 1 << 7,
    PERSIST = 1 << 8,
    IF_NEW_KEY = 1 << 9, /* NX and XX of Valkey's HSETEX are about the key. */
    IF_OLD_KEY = 1 << 10,

    CONDITIONS = IF_NONE | IF_ANY | IF_LATER | IF_EARLIER | IF_ABSENT | IF_PRESENT,
    EXPIRIES = UNTIL | KEEP | PERSIST,
};

struct field_request {
    unsigned given;       /* bits of enum field_option: at most one condition and one expiry */
    uint64_t expires_ms;  /* cluster time of UNTIL */
    struct reader fields; /* in HSETEX with their values */
    size_t count;
};

/* Reads everything after the key and the time. `taken` has the options that the command knows. */
bool field_request_parse(struct store *store, struct reader *arguments, unsigned taken,
                         size_t width, struct field_request *ret_request);

/* Converts a time argument to cluster time, or writes an error. */
bool field_request_parse_until(struct store *store, struct slice argument, enum time_form form,
                               uint64_t *ret_expires_ms);

/* Whether HSETEX has NX or XX. The arguments begin with the key. */
bool field_request_has_key_condition(struct reader arguments);

#endif
