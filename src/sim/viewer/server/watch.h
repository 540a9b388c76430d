/* `kvapp sim --watch`: a simulated cluster on a web page (docs/architecture/simulator.md). */
#ifndef SIM_VIEWER_SERVER_WATCH_H
#define SIM_VIEWER_SERVER_WATCH_H

#include "sim/viewer/watch.h"

/*
 * Serves the page on this port of 127.0.0.1 until SIGINT or SIGTERM; 0: any free port. Begins with
 * the recipe. Returns the program's exit status.
 */
int watch_serve(const struct watch_recipe *recipe, uint16_t port);

#endif
