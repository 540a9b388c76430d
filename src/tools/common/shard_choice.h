/* The option --shard of the tools that connect to a cluster. */
#ifndef TOOLS_COMMON_SHARD_CHOICE_H
#define TOOLS_COMMON_SHARD_CHOICE_H

#include "base/limits.h"
#include "kvapp/client.h"

enum { SHARD_LIST_SIZE = MEMBERS_MAX * (ADDRESS_SIZE_MAX + 24) };

/*
 * If the options choose a shard, but list only one, that may be any shard of the cluster. Asks it
 * for the members of the chosen one, and writes them as --cluster takes them. Returns false if the
 * list needs no change, or if the servers cannot tell: the first request will then say why.
 */
bool shard_choice_find_members(const struct kvapp_client_options *options,
                               char ret_list[SHARD_LIST_SIZE]);

#endif
