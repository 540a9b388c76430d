/*
 * The options of a running server: struct kvapp_settings for `kvapp server`.
 *
 *     command line, environment ─► options_parse ─┐
 *     configuration file, also after SIGHUP ──────┼─► struct options ─► kvapp_node_change_options
 *     changes of clients (CONFIG SET) ────────────┘
 *
 * A client's change overrides everything else until the server exits, or until somebody changes the
 * same option in the configuration file and sends SIGHUP. `save` writes these changes to the file.
 * Clients read and change cluster-wide settings in the store, so these are not listed here.
 */
#ifndef SERVER_PROCESS_SETTINGS_H
#define SERVER_PROCESS_SETTINGS_H

#include "config/options.h"
#include "server/process/log.h"

struct settings;

/* Borrows `options` and `style`; `options` are those with which the server starts. */
struct settings *settings_new(const struct options *options, enum kvapp_log_level log_level,
                              struct log_style *style);
void settings_free(struct settings *settings);

/* Returns the functions for kvapp_node_options. */
const struct kvapp_settings *settings_functions(struct settings *settings);

/* Changes go to this node from now on, and reports to `manager` (service_manager.h). */
void settings_set_node(struct settings *settings, struct kvapp_node *node, int manager);

#endif
