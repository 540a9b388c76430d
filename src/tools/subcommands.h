/* The subcommands that need no header of their own. Each returns the program's exit status. */
#ifndef TOOLS_SUBCOMMANDS_H
#define TOOLS_SUBCOMMANDS_H

#include "config/options.h"

int init_main(const struct options *options);
int join_main(const struct options *options);
int machine_main(const struct options *options); /* kvapp server */
int cert_main(const struct options *options);
int config_main(const struct options *options);
int restore_main(const struct options *options);
int recover_main(const struct options *options);
int reset_admin_main(const struct options *options);
int rewind_main(const struct options *options);
int undo_main(const struct options *options);
int import_main(const struct options *options);
int export_main(const struct options *options);

#endif
