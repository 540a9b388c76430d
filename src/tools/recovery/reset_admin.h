/* `kvapp reset-admin`: restores an administrator through the data directory of a running server.
 * server/admin_reset.h has the server's side. */
#ifndef TOOLS_RECOVERY_RESET_ADMIN_H
#define TOOLS_RECOVERY_RESET_ADMIN_H

#include "config/options.h"

int reset_admin_main(const struct options *options);

#endif
