/* `kvapp server --probe`: a health check of the local server. */
#ifndef TOOLS_PROBE_PROBE_H
#define TOOLS_PROBE_PROBE_H

struct options;

/* Runs the check that --probe names, and prints the result. Returns the exit status: 0 if the check
 * passed. */
int probe_main(const struct options *options);

#endif
