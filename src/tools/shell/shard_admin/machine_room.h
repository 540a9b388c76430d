/* Whether a machine has the ports, the memory and the disk space for new members of a shard. */
#ifndef TOOLS_SHELL_SHARD_ADMIN_MACHINE_ROOM_H
#define TOOLS_SHELL_SHARD_ADMIN_MACHINE_ROOM_H

#include "tools/setup/host_list.h"
#include "tools/shell/commands.h"

/* Parses a host with an optional port. Returns false after printing an error with the `example`. */
bool machine_place_parse(struct cli *cli, struct slice word, const char *example,
                         struct machine_place *ret_place);

/* Raises the port of `address` until it is free of all members in the shards' directory. Returns
 * false if there is no such port. */
bool machine_room_find_port(const struct shard_directory *shards, uint32_t offset,
                            char address[ADDRESS_SIZE_MAX]);

/* Whether a shard other than `own` has a member on the host of `address`. */
bool machine_room_has_host(const struct shard_directory *shards, unsigned own, const char *address);

/* What a new member of a shard needs, in bytes. */
struct member_needs {
    uint64_t memory; /* for the keys and indexes, unless it is a witness */
    uint64_t disk;
};

/* Takes a data member's reply to INFO, with the sections `memory` and `persistence`. */
struct member_needs member_needs_of(const struct kvapp_reply *info);

/* Asks a data member. The result is zero if it does not reply. */
struct member_needs member_needs_ask(struct cli *cli, const char *member);

/* The new members of one shard on one machine. */
struct machine_guests {
    const char *address; /* of any of them */
    size_t count;
    size_t witness_count;      /* which are included in `count` */
    struct member_needs needs; /* of each */
};

/* Asks the running data members on that machine whether its memory and disk suffice, and prints a
 * refusal if not. A machine without such members passes, and sets *ret_is_known to false. */
enum exit_status machine_room_check(struct cli *cli, const struct shard_directory *shards,
                                    const struct machine_guests *guests, bool *ret_is_known);

#endif
