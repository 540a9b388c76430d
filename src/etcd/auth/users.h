/* A frozen copy of etcd's users, so that permissions can be checked in every turn. */
#ifndef ETCD_AUTH_USERS_H
#define ETCD_AUTH_USERS_H

#include "store/tree/items.h"

struct front;

/* Returns the users (etcd/state/auth.h), even while an entry is suspended or a snapshot is being
 * loaded. They are valid until the next entry is applied. */
const struct items *etcd_users(struct front *front);

void etcd_users_done(struct front *front);

#endif
