/* `kvapp server --probe`: a health check of the local server. */
#ifndef TOOLS_PROBE_PROBE_H
#define TOOLS_PROBE_PROBE_H

struct io;
struct options;

/* Runs the check that --probe names, and prints the result. Returns the exit status: 0 if the check
 * passed. */
int probe_main(const struct options *options);

enum probe_access {
    PROBE_ACCESS_UNKNOWN,
    PROBE_ACCESS_OPEN, /* The user `default` has no password. */
    PROBE_ACCESS_LOGIN,
};

/* Asks the running server with these options whether it needs a login. The caller makes sure that
 * its listen address belongs to this machine. */
enum probe_access probe_access(struct io *io, const struct options *options);

#endif
