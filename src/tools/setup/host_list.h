/* Parses the servers that a user names: db1, db1:8081, fd00::7, [fd00::7]:8081 or 4=db1. */
#ifndef TOOLS_SETUP_HOST_LIST_H
#define TOOLS_SETUP_HOST_LIST_H

#include "base/address_list.h"
#include "kvapp/client.h"

/* Each word has one server, or several with commas or spaces between them. The default port is
 * 8080. Returns 0, or KV_ERR_INVALID with a message if a host name is not valid in a
 * certificate. */
int host_list_parse(const struct slice *words, size_t count, struct address_list *ret_members,
                    char *error, size_t error_size);

/* Checks that the servers can form one cluster: they can reach each other, and share no port.
 * `offset` is --client-port-offset. Returns 0, or KV_ERR_INVALID with a message. */
int host_list_check(const struct address_list *members, uint32_t offset, char *error,
                    size_t error_size);

void host_list_of_peers(const struct kvapp_peers *peers, struct address_list *ret_members);

/* Moves a member to the end. The administrator's file lists witnesses last, because commands such
 * as `info` go to the first server. */
void host_list_move_last(struct address_list *members, uint64_t id);

/* Appends the members as --cluster takes them, with their ids, and a zero byte. */
void host_list_write(const struct address_list *members, struct buf *out);

/* Whether two addresses have the same host. */
bool host_is_same(const char *address, const char *other);

#endif
