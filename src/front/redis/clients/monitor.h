/*
 * MONITOR: shows operators the requests of this server's Redis clients, one line for each:
 *
 *     +1718000000.123456 [0 127.0.0.1:40000] "SET" "planet" "earth"
 *
 * A request is shown when it is executed, so those of a transaction stand before its EXEC.
 * Passwords are not shown, nor are the commands of operators. The calls of scripts are shown by the
 * leader, which runs them. As long as nobody looks, a request for the store costs nothing.
 */
#ifndef FRONT_REDIS_CLIENTS_MONITOR_H
#define FRONT_REDIS_CLIENTS_MONITOR_H

#include "base/bytes.h"
#include "base/list.h"

struct monitors {
    struct list all;     /* struct redis_connection */
    uint64_t clock_us;   /* Unix time minus the time of io_clock_us */
    struct buf text;     /* scratch space: a line */
    struct buf of_calls; /* lines of a script that is not logged yet */
};

#endif
