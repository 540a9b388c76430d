/* `kvapp migrate etcd://...` in all its modes. */
#ifndef APP_MIGRATE_ETCD_ETCD_H
#define APP_MIGRATE_ETCD_ETCD_H

#include "app/migrate/migrate.h"

/* Returns false after it has printed why. */
bool migrate_etcd(struct migration *migration);

#endif
