/* `kvapp sim --watch`: a simulated cluster on a web page (docs/architecture/simulator.md). */
#ifndef SIM_VIEWER_WEB_WATCH_H
#define SIM_VIEWER_WEB_WATCH_H

#include "sim/viewer/watch.h"

/*
 * Serves the page on 127.0.0.1 until SIGINT or SIGTERM. If `port` is 0, uses any free port.
 * `recipe` is the first run shown. Returns the program's exit status.
 */
int watch_serve(const struct watch_recipe *recipe, uint16_t port);

#endif
