/* The question whether the server that runs here is well. */
#ifndef TOOLS_PROBE_PROBE_H
#define TOOLS_PROBE_PROBE_H

struct options;

/* Asks for what --probe names, and prints the answer. Returns the exit status: 0 means yes. */
int probe_main(const struct options *options);

#endif
