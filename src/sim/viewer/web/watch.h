/* `kvapp sim --watch`: a simulated cluster on a web page (docs/architecture/simulator.md). */
#ifndef SIM_VIEWER_WEB_WATCH_H
#define SIM_VIEWER_WEB_WATCH_H

#include "sim/cli/sim.h"

/* Serves the page on 127.0.0.1 until SIGINT or SIGTERM. Without --port, uses any free port. */
int watch_main(const struct options *options, const struct sim_plan *plan);

#endif
