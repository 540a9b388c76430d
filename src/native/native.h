/* The native protocol, and what a server keeps for it. */
#ifndef NATIVE_NATIVE_H
#define NATIVE_NATIVE_H

#include "native/backup.h"
#include "native/log.h"
#include "native/native_stats.h"

struct native_front {
    struct native_stats stats;
    struct backup backups[BACKUPS_MAX];
    struct log_slot log_slots[LOG_SLOTS];
};

void native_init(struct kvapp_node *node);
void native_done(struct kvapp_node *node);

#endif
