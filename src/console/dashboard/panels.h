/*
 * The part of /cluster that fills the panels of the web page. A panel is null while its feature is
 * not in use, and is omitted while the server cannot tell.
 *
 * The page may be open to clients without a login. So panels never contain keys, values, command
 * arguments, passwords, or names that clients have chosen.
 */
#ifndef CONSOLE_DASHBOARD_PANELS_H
#define CONSOLE_DASHBOARD_PANELS_H

struct buf;
struct front;

/* Appends the panels about this server to the open JSON object. */
void panels_put_own(struct front *front, struct buf *out);

/* Appends "migration", which is replicated state and therefore the same on all members. */
void panels_put_migration(struct front *front, struct buf *out);

#endif
